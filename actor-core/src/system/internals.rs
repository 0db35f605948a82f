//! What only a node does: it checks the references that peers pass, finds services again, and shuts down.
//!
//! The core gets these from the hidden method `ActorSystem::internals`, which returns `None` for other systems. The
//! node overrides one more hidden method, `untyped_remote_call`, to send a call without a future for each type of
//! result.

use std::sync::Arc;

use crate::{ActorSystem, BoxFuture, Ending, Hold, NodeId, SystemError};

/// The node's private part of [`ActorSystem`]. A node also keeps a runtime, and shows itself to the watchdog.
#[doc(hidden)]
pub trait Internals<S: ActorSystem> {
    /// Called before an actor without references resigns its id. The result is dropped when the actor has ended.
    fn count_ending(&self, id: &S::ActorId) -> Arc<Ending>;

    /// Runs a task that delivers a message, or reports a dead letter or an end. A shutdown waits for such tasks.
    ///
    /// # Errors
    /// Returns the task if there is no runtime to run it.
    fn execute_delivery(&self, task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>>;

    /// Asks a remote actor to stop, even if the future is never polled. For an entity, it completes when that is unloaded.
    /// For other actors, it need not complete unless the request fails.
    fn request_stop(&self, target: &S::ActorId, time: StopTime) -> BoxFuture<'static, Result<(), SystemError>>;

    /// Returns this handle of the node if the actor can be reached only through it, so that a reference has to keep it.
    /// Such a handle does not keep the node running.
    fn only_way_to(&self, id: &S::ActorId) -> Option<&S>;

    /// Returns what tells a guest's reference with this handle from others with the same id, if the id alone does not.
    fn origin(&self, id: &S::ActorId) -> Option<NodeId>;

    /// Returns the handle for a reference that is decoded. Replaces a guest's alias in `id` by the guest's own node id.
    ///
    /// # Errors
    /// Fails with the reason if the sender may not pass this reference.
    fn for_reference(&self, id: &mut S::ActorId) -> Result<S, String>;

    /// Returns the id to encode for a reference to a guest's actor. It has the guest's alias in place of its node id.
    /// Returns `None` if `id` is encoded unchanged.
    fn encoded_id(&self, id: &S::ActorId) -> Option<S::ActorId>;

    /// Returns the id to encode for a reference whose servers the program can change, and what keeps that id known. It stands for
    /// the servers of this moment. A reference whose addresses have secrets gets such a copy for other nodes, without the
    /// secrets. Returns `None` for all other references.
    fn fixed_copy(&self, id: &S::ActorId) -> Option<(S::ActorId, Hold)>;

    /// Returns `true` if the id leads to an actor of this node, to an entity that it hosts, or to a service at its own address.
    fn serves(&self, id: &S::ActorId) -> bool;

    /// Returns `true` if the node has stopped its actors because its last handle was dropped. Errors then say so.
    fn was_dropped(&self) -> bool;

    /// Returns `true` if the program has closed the node, or its shutdown has stopped all actors.
    fn was_closed(&self) -> bool;

    /// Returns `true` if the node's runtime has ended before the node. All its timers then complete at once.
    fn has_lost_runtime(&self) -> bool;

    /// Returns whether the node of a remote actor is connected now. `None` if a watch cannot tell whether the actor is alive.
    fn is_connected_to(&self, id: &S::ActorId) -> Option<bool>;

    /// Returns `true` if the node has learned that a remote actor has ended, or has lost that actor's node.
    fn knows_as_gone(&self, id: &S::ActorId) -> bool;

    /// Returns a guard for a weak reference to a service or an entity. While it lives, the node remembers which name
    /// the id stands for.
    fn hold_name(&self, id: &S::ActorId) -> Option<Hold>;
}

/// Runs a task that a node's shutdown waits for. Any other system runs it as an ordinary task.
pub(crate) fn execute_delivery(
    system: &impl ActorSystem,
    task: BoxFuture<'static, ()>,
) -> Result<(), BoxFuture<'static, ()>> {
    match system.internals() {
        Some(node) => node.execute_delivery(task),
        None => system.execute(task),
    }
}

#[inline]
pub(crate) fn only_way_to<'a, S: ActorSystem>(system: &'a S, id: &S::ActorId) -> Option<&'a S> {
    system.internals()?.only_way_to(id)
}

#[inline]
pub(crate) fn was_dropped(system: &impl ActorSystem) -> bool {
    system.internals().is_some_and(|node| node.was_dropped())
}

/// Returns `true` if the id is that of an entity of a node.
pub(crate) fn is_entity<S: ActorSystem>(system: &S, id: &S::ActorId) -> bool {
    system.internals().is_some() && system.stores_results(id)
}

pub(crate) fn hold_name<S: ActorSystem>(system: &S, id: &S::ActorId) -> Option<Hold> {
    system.internals()?.hold_name(id)
}

/// When an actor is to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopTime {
    /// When its running methods have ended. Queued calls fail.
    AfterMethod,
    /// When it has run all that it has accepted.
    AfterQueue,
}
