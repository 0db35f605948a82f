//! A store for tests.

use std::{
    collections::{BTreeSet, HashMap},
    fmt,
    ops::Bound,
    sync::{Arc, Mutex, MutexGuard},
};

use actor_core::{BoxFuture, NodeId};

use crate::{Change, Claim, Claimed, DuePage, EntityId, Epoch, Saved, StateStore, StoreError, row::Row};

/// Keeps entities in memory, for tests.
///
/// Clones share their content. So nodes of one process can share a store, and a test can start a node again with the
/// state of the last one.
///
/// # Examples
/// ```
/// use distributed_actor::{MemoryStore, Node, distributed_actor};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Default, Serialize, Deserialize)]
/// struct Account {
///     cents: u64,
/// }
///
/// #[distributed_actor]
/// impl Account {
///     #[distributed]
///     fn deposit(&mut self, cents: u64) -> u64 {
///         self.cents += cents;
///         self.cents
///     }
/// }
///
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let store = MemoryStore::new();
/// let node = Node::builder().entities::<Account>(store.clone()).start().await?;
/// node.entity::<Account>("anna").deposit(500).await?;
/// node.shutdown().await;
///
/// let node = Node::builder().entities::<Account>(store).start().await?;
/// assert_eq!(node.entity::<Account>("anna").deposit(1).await?, 501);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Default)]
pub struct MemoryStore {
    content: Arc<Mutex<Content>>,
}

#[derive(Default)]
struct Content {
    rows: HashMap<EntityId, Row>,
    /// The times of the next reminders, by kind.
    reminders: HashMap<Box<str>, BTreeSet<(u64, EntityId)>>,
}

impl MemoryStore {
    /// Creates an empty store.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

impl StateStore for MemoryStore {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        Box::pin(async move {
            let rows = &mut self.lock().rows;
            Ok(claims.into_iter().map(|claim| rows.entry(claim.id).or_default().claim(owner, claim.replaces)).collect())
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        Box::pin(async move {
            let mut content = self.lock();
            Ok(changes.into_iter().map(|change| content.save(change)).collect())
        })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let rows = &mut self.lock().rows;
            for (id, epoch) in held {
                if let Some(row) = rows.get_mut(&id) {
                    row.release(epoch);
                }
            }
            Ok(())
        })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let of_kinds = content.reminders.values();
            let mut due: Vec<_> =
                of_kinds.flat_map(|times| times.iter().take_while(|(at, _)| *at <= now).take(limit)).collect();
            due.sort();
            Ok(due.into_iter().take(limit).map(|(_, id)| id.clone()).collect())
        })
    }

    fn due_of_kind<'a>(
        &'a self,
        kind: &'a str,
        now: u64,
        after: Option<(u64, EntityId)>,
        limit: usize,
    ) -> BoxFuture<'a, Result<DuePage, StoreError>> {
        Box::pin(async move {
            let content = self.lock();
            let Some(times) = content.reminders.get(kind) else { return Ok(DuePage::default()) };
            let later = times.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
            let due: Vec<_> = later.take_while(|(at, _)| *at <= now).take(limit).collect();
            let next = due.last().filter(|_| due.len() == limit).map(|last| (*last).clone());
            Ok(DuePage { ids: due.into_iter().map(|(_, id)| id.clone()).collect(), next })
        })
    }
}

impl Content {
    fn save(&mut self, Change { id, epoch, record }: Change) -> Saved {
        let Some(row) = self.rows.get_mut(&id) else { return Saved::Fenced };
        let before = row.remind_at();
        let saved = row.save(epoch, record);
        if row.remind_at() != before {
            let times = self.reminders.entry(id.kind().into()).or_default();
            if let Some(at) = before {
                times.remove(&(at, id.clone()));
            }
            times.extend(row.remind_at().map(|at| (at, id)));
        }
        saved
    }
}

impl fmt::Debug for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryStore").field("entities", &self.lock().rows.len()).finish()
    }
}
