//! The messages that an actor has passed to its main task.

use crate::BoxFuture;

/// Work that waits outside its actor's mailbox: see [`await_backlog_at_end`](crate::await_backlog_at_end).
pub trait MainBacklog: Send + Sync {
    /// Returns a future that completes when the work that there is now has been done, or `None` if there is none.
    fn accepted(&self) -> Option<BoxFuture<'static, ()>>;

    /// Has the main task stop its actor when it has finished its present message. Returns `false` if it has none.
    fn stop_after_message(&self) -> bool;
}
