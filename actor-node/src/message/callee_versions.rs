//! Methods that a peer has in another version than this node.

use std::{
    collections::HashMap,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use actor_core::Results;
use actor_wire::lock;

/// What a caller knows of its callee's versions.
#[derive(Default)]
pub(crate) struct CalleeVersions {
    /// `true` if `results` is not empty. Most callers need no lock to find out.
    any: AtomicBool,
    /// How to read the results of a method, by this node's structure of it.
    results: Mutex<HashMap<u64, Results>>,
}

impl CalleeVersions {
    /// Records how to read the callee's results of the method whose structure on this node is `structure`.
    pub(crate) fn insert(&self, structure: u64, results: Results) {
        lock(&self.results).insert(structure, results);
        self.any.store(true, Ordering::Release);
    }

    /// Returns what `read` finds out about the results of a method, if the callee has another version of it.
    #[inline]
    pub(crate) fn read<R>(&self, structure: u64, read: impl FnOnce(&Results) -> R) -> Option<R> {
        if !self.any.load(Ordering::Acquire) {
            return None;
        }
        lock(&self.results).get(&structure).map(read)
    }
}
