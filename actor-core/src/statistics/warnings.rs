//! Warnings that are given once for each method.

use std::{collections::BTreeSet, sync::Mutex};

use actor_wire::lock;

use crate::MethodInfo;

/// The hashes of the methods that a warning was given for.
pub(crate) struct Warnings(Mutex<BTreeSet<u64>>);

impl Warnings {
    pub(crate) const fn new() -> Self {
        Self(Mutex::new(BTreeSet::new()))
    }

    /// Returns `true` the first time that it is asked about this method.
    pub(crate) fn is_first(&self, method: &MethodInfo) -> bool {
        lock(&self.0).insert(method.hash())
    }
}
