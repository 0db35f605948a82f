//! Stops actors without losing the work that they have accepted.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex},
};

use actor_wire::{OnDrop, lock};

use crate::{
    ActorRef, ActorSystem, AnyLocal, BoxFuture, Callable, Terminated, Termination, WeakAnyLocal,
    call::reference::stop_remote,
    cell::{ActorCell, Job, enqueue::Stop},
    context::{cancel::Latch, wait_recording::await_request},
};

/// When an actor is to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopTime {
    /// When its running methods have ended. Queued calls fail.
    AfterMethod,
    /// When it has run all that it has accepted.
    AfterQueue,
}

impl<A: ?Sized + Callable> ActorRef<A> {
    /// Asks the actor to stop at this time. Another system than a node always lets a remote actor run its queue.
    #[doc(hidden)]
    pub fn __stop_at(this: &Self, time: StopTime) -> Termination {
        let Some(local) = this.target().as_local() else { return stop_remote(this.target(), time) };
        local.0.stop_at(time);
        Termination::after_stop(&local.0)
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// Refuses new calls, and stops the actor when the accepted ones have run. Does not wait for clients.
    pub(super) fn stop_after_queue(&self) {
        self.mailbox.stop_input();
        // An actor that returns runs later calls in its next state.
        if !self.may_return() {
            self.mailbox.close();
        }
        let busy = if self.is_busy() { WeakAnyLocal(self.me.clone()).upgrade() } else { None };
        // The calls of an entity also wait while it has no state.
        let Some(actor) = busy.filter(|actor| actor.is_stored() || actor.takes_jobs()) else {
            return self.stop_itself(Stop::AfterCurrent);
        };
        let me = self.me.clone();
        let is_stored = actor.is_stored();
        actor.mark(move || {
            // The request ends with the state for which it was made. Only an entity may have to be loaded for its queue.
            if let Some(me) = me.upgrade()
                && (is_stored || !me.mailbox.takes_input())
            {
                me.stop_itself(Stop::AfterCurrent);
            }
        });
        self.wake_running();
    }
}

impl<S: ActorSystem> AnyLocal<S> {
    /// Asks the actor to stop when it has run the calls and messages that it has accepted, like [`ActorRef::stop`].
    pub fn stop(&self) {
        self.0.stop_at(StopTime::AfterQueue);
    }

    /// Asks the actor to stop at this time.
    #[doc(hidden)]
    pub fn stop_at(&self, time: StopTime) {
        self.0.stop_at(time);
    }

    /// Waits until a stored actor that was asked to stop has been unloaded. Does not load it again.
    #[doc(hidden)]
    pub async fn unloaded(&self) {
        if self.0.is_busy() {
            // A state that stops takes no more jobs, so the mark outlasts it.
            let passed = Arc::<Latch>::default();
            let reached = passed.clone();
            self.mark(move || reached.set());
            await_request(self.0.waits(), passed.wait()).await;
        }
    }

    /// Waits until a call that is made now would begin, so that another actor can take it without overtaking earlier ones.
    #[doc(hidden)]
    pub async fn next_turn(self) {
        if self.keeps_order() && self.has_work() {
            let passed = Arc::<Latch>::default();
            let reached = passed.clone();
            self.0.notify(Job::mark_of_turn(&self.0, OnDrop(move || reached.set())));
            passed.wait().await;
        }
    }

    /// Waits until the last call that the actor has accepted is running. Never completes if that call ends at once.
    #[doc(hidden)]
    pub async fn last_call_begun(self) {
        self.0.mailbox.all_begun().await;
    }

    /// Returns a latch that is set when the calls and messages that the actor has accepted so far have run, or `None` if
    /// there is nothing to wait for.
    pub(crate) fn passed(&self) -> Option<Arc<Latch>> {
        if !self.has_work() {
            return None;
        }
        let passed = Arc::<Latch>::default();
        let reached = passed.clone();
        self.mark(move || reached.set());
        Some(passed)
    }

    /// Returns `true` if the actor is busy, and has a state that will go on taking jobs.
    fn has_work(&self) -> bool {
        self.0.is_busy() && self.takes_jobs()
    }

    pub(crate) fn takes_jobs(&self) -> bool {
        let is_vacant = self.0.owner().is_some_and(|owner| owner.is_vacant());
        !is_vacant && !self.0.mailbox.is_stopping() && !self.0.mailbox.has_ended()
    }

    /// Calls `reached` when the jobs that wait now have left the mailbox. A pending method is polled again.
    fn mark(&self, reached: impl FnMut() + Send + Sync + 'static) {
        self.0.notify(Job::mark(OnDrop(reached)));
        self.0.mailbox.wake_running();
    }
}

/// Stops those of `actors` that have a method under `#[on_stop]`, except the supervised ones.
///
/// A child stops after its parent, when it has run what the parent's hook has sent. Returns the actors that are stopped at
/// once, and the children that are stopped later. The caller should not keep the children alive, so that those without other
/// references end with their parents.
pub(crate) fn stop_parents_first<S: ActorSystem>(actors: &[AnyLocal<S>]) -> [Vec<AnyLocal<S>>; 2] {
    let families: HashMap<_, _> = actors.iter().filter_map(Family::of).collect();
    let children: HashSet<_> = families.values().flat_map(|family| &family.children).map(|(id, _)| id).collect();
    let (later, roots): (Vec<_>, Vec<_>) = actors.iter().cloned().partition(|actor| children.contains(&actor.0.id));
    let families = Arc::new(Mutex::new(families));
    for root in &roots {
        let follows_hook = false;
        stop_children_later(&families, &root.0.id, follows_hook);
    }
    let stopped_at_once: Vec<_> = roots.into_iter().filter(is_stopped_by_system).collect();
    let stopped_later: Vec<_> = later.into_iter().filter(is_stopped_by_system).collect();
    for actor in &stopped_at_once {
        actor.stop_at(StopTime::AfterMethod);
    }
    [stopped_at_once, stopped_later]
}

/// A parent and its children, none of which this keeps alive.
struct Family<S: ActorSystem> {
    system: S,
    parent: WeakAnyLocal<S>,
    /// The end of the parent, if it has a stop hook.
    ended: Option<BoxFuture<'static, Terminated>>,
    children: Vec<(S::ActorId, WeakAnyLocal<S>)>,
}

/// Families by the ids of their parents. A parent that has ended no longer knows its children.
type Families<S> = Arc<Mutex<HashMap<<S as ActorSystem>::ActorId, Family<S>>>>;

impl<S: ActorSystem> Family<S> {
    /// Returns the parent's id and its family, or `None` if it has no children.
    fn of(parent: &AnyLocal<S>) -> Option<(S::ActorId, Self)> {
        let children: Vec<_> =
            parent.0.children().iter().map(|child| (child.0.id.clone(), child.downgrade())).collect();
        if children.is_empty() {
            return None;
        }
        let ended: Option<BoxFuture<'static, _>> = if parent.has_on_stop() { Some(parent.0.ended()) } else { None };
        let family = Self { system: parent.0.system.clone(), parent: parent.downgrade(), ended, children };
        Some((parent.0.id.clone(), family))
    }
}

/// Stops the descendants of `parent` when it has ended. A parent without a stop hook is not stopped. If an ancestor has
/// a hook (`follows_hook`), such a parent first runs its queue, because it may pass on what that hook has sent.
fn stop_children_later<S: ActorSystem>(families: &Families<S>, parent: &S::ActorId, follows_hook: bool) {
    let Some(Family { system, parent, ended, children }) = lock(families).remove(parent) else { return };
    let families = families.clone();
    let stop: BoxFuture<'static, ()> = Box::pin(async move {
        let has_hook = ended.is_some();
        if let Some(ended) = ended {
            ended.await;
        } else if follows_hook && let Some(passed) = parent.upgrade().and_then(|parent| parent.passed()) {
            passed.wait().await;
        }
        for (id, child) in children {
            stop_children_later(&families, &id, follows_hook || has_hook);
            if let Some(child) = child.upgrade().filter(is_stopped_by_system) {
                child.stop();
            }
        }
    });
    drop(system.execute(stop));
}

/// Returns `true` if a shutdown has to stop this actor in order: it has a stop hook, and no supervisor stops it.
fn is_stopped_by_system<S: ActorSystem>(actor: &AnyLocal<S>) -> bool {
    actor.has_on_stop() && !actor.is_supervised()
}
