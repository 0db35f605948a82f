//! References that exist before their actors.
//!
//! A reservation is a cell whose state has not arrived yet. To its mailbox the actor is busy, so calls wait there.

use std::{
    fmt,
    future::poll_fn,
    marker::PhantomData,
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use actor_wire::lock;

use super::{hooks, options::SpawnOptions};
use crate::{
    ActorRef, ActorSystem, Callable, CancelToken, Context, DistributedActor, Exit, ExitReason, Local, Terminated,
    WeakLocal,
    cell::{ActorCell, CellCore, access::TypedActor},
};

/// Returns a reference to an actor that does not exist yet, and the [`Reserved`] that spawns it on `system`.
///
/// This is for actor systems of your own. The usual way is `Node::reserve`, which describes it.
pub fn reserve<A: DistributedActor>(system: &A::System) -> (ActorRef<A>, Reserved<A>) {
    let core = CellCore::new(system.assign_id::<A>(), system.unguarded());
    let cell = ActorCell::spawn(core, TypedActor::<A>::TYPE, SpawnOptions::<A>::new().into(), None, &mut |_| None);
    let reservation = Reservation::of(&cell);
    system.actor_ready::<A>(&cell.id, WeakLocal(cell.me.clone(), None));
    (ActorRef::of_local(Local::of_cell(cell)), Reserved { reservation, actor: PhantomData })
}

/// The right to spawn an actor whose reference exists already: see `Node::reserve`.
///
/// If this is dropped, the waiting calls and all later ones fail with `UnknownActor`, whose text names the cause. `kill` and
/// the node's shutdown end a reservation, too. So does `stop`, unless calls or messages are queued: it then waits for the spawn, and
/// for them to run.
#[must_use = "calls fail if the reservation is dropped before its actor is spawned"]
pub struct Reserved<A: Callable> {
    reservation: Arc<Reservation<A::System>>,
    actor: PhantomData<fn(A)>,
}

impl<A: DistributedActor> Reserved<A> {
    /// Spawns the actor. It runs its method under `#[on_start]`, and then the calls that have waited.
    ///
    /// If the reservation has been ended, this drops `actor` without running its hooks.
    pub fn spawn(self, actor: A) {
        let Some(cell) = self.reservation.take() else { return };
        if has_to_end(&cell) {
            return cell.finish(None, Terminated::Stopped);
        }
        let state = TypedActor::state(actor, Context::of_cell(&cell));
        if A::HAS_ON_START { cell.schedule(state, Some(hooks::start::<A>().into())) } else { cell.give_back(state) }
    }
}

impl<A: Callable> Drop for Reserved<A> {
    fn drop(&mut self) {
        let Some(cell) = self.reservation.take() else { return };
        let reason = ExitReason::new(Exit::StartFailed, "its reservation was dropped");
        cell.note_start_failure(&reason);
        cell.finish_vacant(Terminated::Failed(Box::new(reason)));
    }
}

impl<A: Callable> fmt::Debug for Reserved<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reserved").finish_non_exhaustive()
    }
}

/// Returns `true` if a reserved actor was asked to stop, and has nothing to run first.
fn has_to_end<S: ActorSystem>(cell: &ActorCell<S>) -> bool {
    cell.mailbox.is_stopping() || (!cell.mailbox.takes_input() && !cell.has_queued_call())
}

/// Stands for the holder of a state that does not exist yet. To its mailbox, the actor is busy.
struct Reservation<S: ActorSystem> {
    /// `None` once the actor was spawned, or has ended.
    cell: Mutex<Option<Arc<ActorCell<S>>>>,
    is_taken: CancelToken,
}

impl<S: ActorSystem> Reservation<S> {
    /// Creates the reservation, and a task that ends the cell if it is asked to stop before its actor is spawned.
    fn of(cell: &Arc<ActorCell<S>>) -> Arc<Self> {
        // The mailbox of a cell without a state begins with a request to stop, which would end the reservation at once.
        cell.mailbox.revive();
        let this = Arc::new(Self { cell: Mutex::new(Some(cell.clone())), is_taken: CancelToken::new() });
        let watched = this.clone();
        // A shutdown ends the reservation, because it would wait in vain for the queued calls. One that is made during the
        // shutdown stays: it comes from work that the shutdown waits for.
        let ends_at_shutdown = !cell.is_draining();
        drop(cell.execute(Box::pin(async move {
            let stopped = poll_fn(|cx| watched.poll_stopped(ends_at_shutdown, cx.waker()));
            if watched.is_taken.or_cancelled(stopped).await.is_some()
                && let Some(cell) = watched.take()
            {
                cell.finish(None, Terminated::Stopped);
            }
        })));
        this
    }

    /// Waits for a request to stop, as a running method would.
    ///
    /// The lock is held meanwhile. Otherwise the actor could be spawned, and this would replace the waker of its method.
    fn poll_stopped(&self, ends_at_shutdown: bool, waker: &Waker) -> Poll<()> {
        let is_stopped = lock(&self.cell).as_ref().is_none_or(|cell| {
            cell.mailbox.poll_stop_now(waker) || has_to_end(cell) || (ends_at_shutdown && cell.is_draining())
        });
        if is_stopped { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Takes the cell, and ends the watching task. Only the first call gets the cell.
    fn take(&self) -> Option<Arc<ActorCell<S>>> {
        self.is_taken.cancel();
        lock(&self.cell).take()
    }
}
