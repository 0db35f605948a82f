//! Waits for the work that has begun so far, however much more begins meanwhile.

use std::{
    mem,
    sync::{Arc, Mutex, Weak},
};

use actor_wire::lock;

use crate::context::cancel::Latch;

/// The work that has begun since the last [`close`](Self::close).
#[derive(Default)]
pub(crate) struct Cohort(Mutex<Weak<Membership>>);

/// Shared by all work of one cohort, until it ends.
#[derive(Default)]
pub(crate) struct Membership(Arc<Latch>);

impl Cohort {
    /// Adds work, which lasts until the result is dropped.
    pub(crate) fn join(&self) -> Arc<Membership> {
        let mut current = lock(&self.0);
        current.upgrade().unwrap_or_else(|| {
            let membership = Arc::default();
            *current = Arc::downgrade(&membership);
            membership
        })
    }

    /// Returns a latch that is set when the present work has ended, or `None` if there is none.
    pub(crate) fn close(&self) -> Option<Arc<Latch>> {
        let mut current = lock(&self.0);
        let membership = mem::take(&mut *current).upgrade()?;
        Some(membership.0.clone())
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        self.0.set();
    }
}
