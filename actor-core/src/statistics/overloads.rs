//! The actors of a system that are overloaded, and the limits of their warnings.

use std::{
    any::Any,
    collections::BTreeMap,
    sync::{Mutex, Weak},
};

use actor_wire::{LogLimit, LogLine, lock};

/// What a system knows of the overloads of all its actors.
#[derive(Default)]
pub(crate) struct Overloads {
    /// The cells of the actors that are overloaded, or have been.
    pub(crate) cells: Mutex<Vec<Weak<dyn Any + Send + Sync>>>,
    /// A limit for each type of actor, so that thousands of entities do not hide the server beside them.
    lines: Mutex<BTreeMap<&'static str, LogLimit>>,
}

impl Overloads {
    pub(crate) const fn new() -> Self {
        Self { cells: Mutex::new(Vec::new()), lines: Mutex::new(BTreeMap::new()) }
    }

    pub(crate) fn admit(&self, type_name: &'static str, id: &impl std::hash::Hash) -> Option<LogLine> {
        lock(&self.lines).entry(type_name).or_default().admit(id)
    }
}
