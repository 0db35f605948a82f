//! What the scheduler needs of an actor system.

use actor_wire::Instant;

use super::settings::Settings;
use crate::BoxFuture;

/// The tasks, timers and settings of an actor system.
///
/// Every [`ActorSystem`](crate::ActorSystem) implements this with its methods of the same names.
pub trait Executor: Clone + Send + Sync + 'static {
    /// Returns the settings of the local runtime.
    fn settings(&self) -> &Settings;

    /// Runs a task. Returns it if there is no runtime to run it.
    fn execute(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>>;

    /// Waits until the deadline.
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()>;

    /// Returns a handle that does not keep the system running.
    fn unguarded(&self) -> Self;

    /// Returns `true` for a node. The scheduler remembers the runtimes of other systems.
    fn keeps_runtime(&self) -> bool;
}
