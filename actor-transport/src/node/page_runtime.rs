//! Takes the place of a node's own runtime in a web page, which has no threads.

use actor_wire::runtime::Handle;

/// Never exists.
pub(crate) enum OwnRuntime {}

impl OwnRuntime {
    pub(crate) fn handle(&self) -> &Handle {
        match *self {}
    }
}
