//! A store that is slow, loses answers and writes late.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use distributed_actor::{
    BoxFuture, MemoryStore, NodeId,
    entities::{Change, Claim, Claimed, Entities, EntityId, Epoch, Saved, StateStore, StoreError},
};
use tokio::time::sleep;

/// A store in memory behind a bad line. Checks that no epoch is written after a higher one.
#[derive(Clone, Default)]
pub(crate) struct Shaky {
    store: MemoryStore,
    is_steady: bool,
    /// The number of the last request. It decides what happens to the next one.
    requests: Arc<AtomicU64>,
    seen: Arc<Mutex<Seen>>,
    line: Arc<Mutex<Line>>,
}

/// The connection of a node to the store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Line {
    #[default]
    Works,
    Refused,
    /// Requests arrive when the line works again.
    Silent,
}

#[derive(Default)]
struct Seen {
    written: BTreeMap<EntityId, Epoch>,
    claimed: BTreeMap<EntityId, u64>,
    violations: Vec<String>,
}

impl Shaky {
    pub(crate) fn new(seed: u64) -> Self {
        Self { requests: Arc::new(AtomicU64::new(seed << 32)), ..Self::default() }
    }

    /// Creates a store that works well, and counts claims.
    pub(crate) fn steady() -> Self {
        Self { is_steady: true, ..Self::default() }
    }

    /// Returns the same store, behind a line of its own.
    pub(crate) fn other_line(&self) -> Self {
        Self { line: Arc::default(), ..self.clone() }
    }

    pub(crate) fn set_line(&self, line: Line) {
        *self.line.lock().unwrap() = line;
    }

    /// Returns a number that rises with each request.
    pub(crate) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    /// Returns how entities are kept in this store, with a time limit that some requests exceed.
    pub(crate) fn entities<A>(&self) -> Entities<A> {
        Entities::new(self.clone()).store_timeout(Duration::from_secs(1))
    }

    /// Returns how often each entity was claimed.
    pub(crate) fn claims(&self) -> BTreeMap<EntityId, u64> {
        self.seen.lock().unwrap().claimed.clone()
    }

    pub(crate) fn check(&self) {
        assert_eq!(self.seen.lock().unwrap().violations, [""; 0]);
    }

    /// Sends a request. Like a real one, it goes on if its sender gives up.
    fn send<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, StoreError>> + Send + 'static,
    ) -> BoxFuture<'_, Result<T, StoreError>> {
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        let luck = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let (delay, has_answer) = match luck % 200 {
            _ if self.is_steady => (1, true),
            0 => (5000, true),
            1 | 2 => (20, false),
            3..=9 => (400, true),
            luck => (1 + luck % 8, true),
        };
        let line = self.line.clone();
        let sent = tokio::spawn(async move {
            sleep(Duration::from_millis(delay)).await;
            loop {
                let line = *line.lock().unwrap();
                match line {
                    Line::Works => break,
                    Line::Refused => return Err(StoreError::new("connection refused")),
                    Line::Silent => sleep(Duration::from_millis(250)).await,
                }
            }
            let answer = request.await?;
            if has_answer { Ok(answer) } else { Err(StoreError::new("the connection was lost")) }
        });
        Box::pin(async move { sent.await.map_err(StoreError::new)? })
    }
}

impl StateStore for Shaky {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        let me = self.clone();
        self.send(async move {
            let ids: Vec<_> = claims.iter().map(|claim| claim.id.clone()).collect();
            let results = me.store.claim(owner, claims).await?;
            let mut seen = me.seen.lock().unwrap();
            for (id, _) in ids.into_iter().zip(&results).filter(|(_, result)| matches!(result, Claimed::Won { .. })) {
                *seen.claimed.entry(id).or_default() += 1;
            }
            Ok(results)
        })
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        let me = self.clone();
        self.send(async move {
            let ids: Vec<_> = changes.iter().map(|change| (change.id.clone(), change.epoch)).collect();
            let results = me.store.save(changes).await?;
            let mut seen = me.seen.lock().unwrap();
            for ((id, epoch), _) in ids.into_iter().zip(&results).filter(|(_, result)| **result == Saved::Written) {
                let last = seen.written.insert(id.clone(), epoch);
                if last > Some(epoch) {
                    seen.violations.push(format!("{id}: epoch {epoch} was written after {last:?}"));
                }
            }
            Ok(results)
        })
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        let me = self.clone();
        self.send(async move { me.store.release(held).await })
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        let me = self.clone();
        self.send(async move { me.store.due(now, limit).await })
    }
}
