//! The actors that a node itself keeps alive, because they are registered under a name or retained.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use actor_core::{ActorId, ActorSystem, AnyLocal, SystemError};

use crate::lock::lock;

pub(crate) struct RetainedActors<S: ActorSystem> {
    table: Mutex<RetainedTable<S>>,
    /// Number of entries in both maps. Most actors are in neither, and need not take the lock when they end.
    count: AtomicUsize,
}

struct RetainedTable<S: ActorSystem> {
    /// `None` for a name that is reserved for an actor that is being spawned.
    names: BTreeMap<String, Option<(ActorId, AnyLocal<S>)>>,
    retained: BTreeMap<u64, AnyLocal<S>>,
    closed: bool,
}

impl<S: ActorSystem> RetainedActors<S> {
    pub(crate) fn new() -> Self {
        let table = RetainedTable { names: BTreeMap::new(), retained: BTreeMap::new(), closed: false };
        Self { table: Mutex::new(table), count: AtomicUsize::new(0) }
    }

    pub(crate) fn retain(&self, instance: u64, actor: AnyLocal<S>) {
        self.change(|table| {
            if !table.closed {
                table.retained.insert(instance, actor);
            }
        });
    }

    pub(crate) fn release(&self, instance: u64) {
        // Dropped without the lock, because this may be the actor's last reference.
        drop(self.change(|table| table.retained.remove(&instance)));
    }

    pub(crate) fn register(&self, name: String, id: ActorId, actor: AnyLocal<S>) -> Result<(), SystemError> {
        self.change(|table| {
            if table.closed {
                return Err(SystemError::ShuttingDown);
            }
            match table.names.get(&name) {
                Some(Some((other, _))) if *other == id => Ok(()),
                Some(_) => Err(SystemError::NameTaken { name: name.into() }),
                None => {
                    table.names.insert(name, Some((id, actor)));
                    Ok(())
                }
            }
        })
    }

    /// Reserves a name for an actor that is being spawned.
    pub(crate) fn reserve(&self, name: &str) -> Result<(), SystemError> {
        self.change(|table| {
            if table.closed {
                return Err(SystemError::ShuttingDown);
            }
            if table.names.contains_key(name) {
                return Err(SystemError::NameTaken { name: name.into() });
            }
            table.names.insert(name.into(), None);
            Ok(())
        })
    }

    /// Registers the actor for which a name was reserved.
    pub(crate) fn redeem(&self, name: &str, id: ActorId, actor: AnyLocal<S>) -> Result<(), SystemError> {
        self.change(|table| match table.names.get_mut(name) {
            Some(reserved @ None) => {
                *reserved = Some((id, actor));
                Ok(())
            }
            // The node was closed in the meantime.
            _ => Err(SystemError::ShuttingDown),
        })
    }

    /// Frees a reserved name, unless an actor was registered under it.
    pub(crate) fn unreserve(&self, name: &str) {
        self.change(|table| {
            if let Some(None) = table.names.get(name) {
                table.names.remove(name);
            }
        });
    }

    pub(crate) fn unregister(&self, name: &str) -> bool {
        // A name that is reserved for an actor that is being spawned stays.
        let remove = |table: &mut RetainedTable<S>| {
            if table.names.get(name)?.is_some() { table.names.remove(name)? } else { None }
        };
        self.change(remove).is_some()
    }

    pub(crate) fn named(&self, name: &str) -> Option<ActorId> {
        lock(&self.table).names.get(name)?.as_ref().map(|(id, _)| *id)
    }

    /// Returns the names of all registered actors, by instance number.
    pub(crate) fn names(&self) -> HashMap<u64, Vec<String>> {
        let mut names = HashMap::<_, Vec<_>>::new();
        for (name, named) in &lock(&self.table).names {
            if let Some((id, _)) = named {
                names.entry(id.instance()).or_default().push(name.clone());
            }
        }
        names
    }

    /// Returns the actor with this name.
    pub(crate) fn actor(&self, name: &str) -> Option<(ActorId, AnyLocal<S>)> {
        lock(&self.table).names.get(name)?.clone()
    }

    /// Removes all entries of an actor that has ended.
    pub(crate) fn forget(&self, instance: u64) {
        if self.count.load(Ordering::Acquire) == 0 {
            return;
        }
        drop(self.change(|table| {
            let mut gone: Vec<_> = table.retained.remove(&instance).into_iter().collect();
            table.names.retain(|_, named| match named {
                Some((id, _)) if id.instance() == instance => {
                    gone.extend(named.take().map(|(_, actor)| actor));
                    false
                }
                _ => true,
            });
            gone
        }));
    }

    /// Removes all entries, because the node ends.
    pub(crate) fn close(&self) {
        drop(self.change(|table| {
            table.closed = true;
            (std::mem::take(&mut table.names), std::mem::take(&mut table.retained))
        }));
    }

    fn change<R>(&self, change: impl FnOnce(&mut RetainedTable<S>) -> R) -> R {
        let mut table = lock(&self.table);
        let result = change(&mut table);
        self.count.store(table.names.len() + table.retained.len(), Ordering::Release);
        result
    }
}
