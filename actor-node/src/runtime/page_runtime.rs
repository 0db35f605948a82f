//! Takes the place of a node's own runtime in a web page, which has no threads.

use actor_wire::runtime::Handle;

/// Never exists.
pub(crate) enum OwnRuntime {}

impl OwnRuntime {
    /// Returns `None`, because a page always has timers.
    pub(crate) fn for_timers() -> Option<Self> {
        None
    }

    pub(crate) fn handle(&self) -> &Handle {
        match *self {}
    }
}
