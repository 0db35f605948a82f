//! The children of a state that has ended. Its end waits for those that end with it.
//!
//! A child ends with its parent if nothing else refers to it, or if it is stopping anyway. Nothing reports that a child
//! is left with references, so the parent looks at its children again and again.

use std::{
    any::Any,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use actor_wire::{Pauses, after, now};

use super::{ActorCell, CellCore, Envelope};
use crate::{
    ActorSystem, AnyLocal, WeakAnyLocal,
    lifecycle::{end_listeners::EndListeners, hooks::within_limit},
};

/// Pauses between two looks at the children.
const LOOK_PAUSE_MIN: Duration = Duration::from_millis(1);
const LOOK_PAUSES: Pauses = Pauses::new(LOOK_PAUSE_MIN, Duration::from_millis(20));
/// Looks in a row that have to find references to all children that are left. Another thread may hold one for just a moment.
const LOOKS_MIN: u32 = 10;
/// That number while the scheduler or an input may have a reference, too. Their thread may have been preempted.
const LOOKS_MAX: u32 = 100;
/// Time for the methods of a child during a shutdown, where they have had the drain time already.
const LEAVING_TIME_MAX: Duration = Duration::from_secs(1);

/// A child that its parent no longer keeps alive.
pub(crate) struct Child<S: ActorSystem> {
    actor: WeakAnyLocal<S>,
    listeners: Arc<EndListeners<S>>,
    is_awaited: bool,
}

/// How far a child is from its end.
#[derive(PartialEq)]
enum Stage {
    Referenced,
    /// It ends when its methods have run.
    Working,
    /// It runs its stop hook, or is being dropped.
    Ending,
}

impl<S: ActorSystem> Child<S> {
    /// Drops the parent's reference.
    pub(super) fn release(child: AnyLocal<S>) -> Self {
        Self { actor: child.downgrade(), listeners: child.0.listeners().clone(), is_awaited: false }
    }

    /// Finds out whether `parent` has to wait for this child. Returns `false` if the child has ended.
    fn look(&mut self, parent: &Arc<EndListeners<S>>, may_work: bool) -> bool {
        if self.listeners.terminated.initialized() {
            return false;
        }
        self.is_awaited = match self.stage() {
            Stage::Referenced => false,
            Stage::Working => may_work,
            Stage::Ending => true,
        };
        self.listeners.link_state().awaited_by = self.is_awaited.then(|| Arc::downgrade(parent));
        true
    }

    /// Returns `true` if the child has no inputs, and is idle or waits in a method. Its references can then be counted.
    fn is_settled(&self) -> bool {
        let Some(AnyLocal(cell)) = self.actor.upgrade() else { return false };
        let has_inputs = cell.input_calls().has_any.load(Relaxed);
        !has_inputs && (!cell.is_busy() || cell.mailbox.running_methods().pending > 0)
    }

    /// Returns `true` if the child has a task or a turn. Until that begins, its references cannot be told from others.
    fn is_busy(&self) -> bool {
        self.actor.upgrade().is_some_and(|child| child.0.is_busy())
    }

    fn stage(&self) -> Stage {
        let Some(AnyLocal(cell)) = self.actor.upgrade() else { return Stage::Ending };
        if cell.mailbox.has_ended() {
            return Stage::Ending;
        }
        // One reference is that of this function.
        let is_referenced = Arc::strong_count(&cell) > 1 + cell.references_of_activity();
        if is_referenced && cell.mailbox.takes_input() { Stage::Referenced } else { Stage::Working }
    }
}

/// Waits for the children that end with `parent`. `cell` is set if the parent's mailbox outlives its state.
///
/// The methods of the children get the time of a hook, and their hooks that time again.
pub(super) async fn await_children<S: ActorSystem>(
    parent: &CellCore<S>,
    cell: Option<Arc<ActorCell<S>>>,
    mut children: Vec<Child<S>>,
) {
    let settings = parent.system.settings();
    let limit = settings.hook_time_max;
    let work_until = after(if settings.leaving().is_some() { limit.min(LEAVING_TIME_MAX) } else { limit });
    let deadline = after(limit.saturating_mul(2));
    let listeners = parent.listeners();
    let mut pauses = LOOK_PAUSES;
    let mut quiet_looks = 0;
    let mut settled_looks = 0;
    loop {
        let may_work = now() < work_until;
        // A child with references stays on the list, because they may be those of a sibling that is ending.
        children.retain_mut(|child| child.look(listeners, may_work));
        if children.is_empty() || listeners.is_watched_by_awaited_child() {
            break;
        }
        let is_quiet = !children.iter().any(|child| child.is_awaited);
        quiet_looks = if is_quiet { quiet_looks + 1 } else { 0 };
        let is_idle = settings.pool.as_ref().is_none_or(|pool| pool.is_idle());
        let is_settled = is_quiet && is_idle && children.iter().all(|child| child.is_settled() && !child.is_busy());
        settled_looks = if is_settled { settled_looks + 1 } else { 0 };
        if settled_looks >= LOOKS_MIN || quiet_looks >= LOOKS_MAX || now() >= deadline {
            if !may_work && children.iter().any(|child| child.stage() != Stage::Referenced) {
                tracing::warn!(
                    target: "distributed_actor",
                    "actor {} ends without one of its children, which has not ended in time (see `Limits::hook_time_max`)",
                    parent.id
                );
            }
            break;
        }
        if is_quiet {
            parent.system.sleep_until(after(LOOK_PAUSE_MIN)).await;
            continue;
        }
        if let Some(cell) = &cell {
            cell.refuse_calls_of_children();
        }
        let all_ended = async {
            for child in children.iter().filter(|child| child.is_awaited) {
                child.listeners.terminated.wait().await;
            }
        };
        within_limit(&parent.system, pauses.take(), all_ended).await;
    }
    for child in children {
        child.listeners.link_state().awaited_by = None;
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// Returns how many references to the cell only serve its running methods.
    fn references_of_activity(&self) -> usize {
        if !self.is_busy() {
            return 0;
        }
        let running = self.mailbox.running_methods();
        // The scope of an input's call does not refer to the cell.
        let scopes = running.scopes.saturating_sub(self.input_calls().pending.load(Relaxed));
        1 + usize::from(running.interleave) + running.pending + scopes
    }

    /// Fails the calls that wait for the next state, while that waits for their callers.
    fn refuse_calls_of_children(&self) {
        let listeners = self.listeners();
        let is_of_child = |job: &Envelope<S>| {
            job.has_caller() && job.parent().is_some_and(|caller| caller.is_awaited_by(&**listeners))
        };
        for job in self.mailbox.remove_all(is_of_child) {
            self.refuse(job, self.stopped());
        }
    }
}

impl<S: ActorSystem> CellCore<S> {
    /// Returns `true` if the end of the ancestor with these listeners waits for this actor.
    pub(super) fn is_awaited_by(&self, ancestor: &dyn Any) -> bool {
        let awaited_by = |child: &Arc<EndListeners<S>>| child.link_state().awaited_by.as_ref()?.upgrade();
        let parent = self.listeners.get().and_then(awaited_by);
        std::iter::successors(parent, awaited_by).any(|known| std::ptr::addr_eq(Arc::as_ptr(&known), ancestor))
    }
}
