//! The children of a state that has ended. Its end waits for those that end with it, as long as they can go on.
//!
//! A child ends with its parent if nothing else refers to it, or if it is stopping anyway. Nothing reports that a child
//! is left with references, so the parent looks at its children again and again.
//!
//! The wait must not harm a child. So the parent does not wait for a child that is [blocked](Wait) by another actor, or
//! in a shutdown. It also gives up before the child's hook or a call to the parent would run out of time.

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_wire::{Pauses, after, lock, now, runtime::workers};

use super::{ActorCell, CellCore};
use crate::{
    ActorSystem, AnyLocal, WeakAnyLocal,
    call::blocked::Wait,
    lifecycle::{end_listeners::EndListeners, hooks::within_limit},
    push_and_tidy, yield_now,
};

/// Pauses between two looks at the children.
const LOOK_PAUSE_MIN: Duration = Duration::from_millis(1);
const LOOK_PAUSES: Pauses = Pauses::new(LOOK_PAUSE_MIN, Duration::from_millis(20));
/// Looks in a row that have to find references to all children that are left. Another thread may hold one for just a moment.
const LOOKS_MIN: u32 = 10;
/// Replaces `LOOKS_MIN` while the scheduler or an input may hold a reference, too. Their thread may have been
/// preempted.
const LOOKS_MAX: u32 = 100;
/// Time for the methods of a child whose parent was killed. The parent may have hung in one of them.
const KILLED_TIME_MAX: Duration = Duration::from_millis(500);

/// What an actor from `Context::spawn` shares with the end of its parent.
#[derive(Default)]
pub(crate) struct AsChild {
    /// `true` if the parent has ended, and nothing else refers to the child.
    is_abandoned: AtomicBool,
    waits: Mutex<Vec<Weak<Wait>>>,
}

impl AsChild {
    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Relaxed)
    }

    pub(crate) fn add_wait(&self, wait: &Arc<Wait>) {
        push_and_tidy(&mut lock(&self.waits), Arc::downgrade(wait), |known| known.strong_count() > 0);
    }

    /// Returns `true` if the child has waited long for another actor, which may in turn wait for the parent's end.
    fn is_blocked(&self) -> bool {
        let waits = lock(&self.waits).clone();
        waits.iter().filter_map(Weak::upgrade).any(|wait| wait.blocks())
    }
}

/// A child that its parent no longer keeps alive.
pub(crate) struct Child<S: ActorSystem> {
    pub(super) actor: WeakAnyLocal<S>,
    listeners: Arc<EndListeners<S>>,
    is_awaited: bool,
}

/// How far a child is from its end.
#[derive(PartialEq)]
enum ChildStage {
    Referenced,
    /// It has no references, and ends when its methods have run.
    Abandoned,
    /// It has references, but was asked to stop.
    Stopping,
    /// It runs its stop hook, or is being dropped.
    Ending,
}

impl<S: ActorSystem> Child<S> {
    /// Drops the parent's reference.
    pub(super) fn release(child: AnyLocal<S>) -> Self {
        Self { actor: child.downgrade(), listeners: child.0.listeners().clone(), is_awaited: false }
    }

    /// Finds out whether the parent has to wait for this child. Returns `false` if the child has ended.
    ///
    /// Unless `may_work` is set, the parent waits only for a child that is past its methods.
    fn look(&mut self, may_work: bool) -> bool {
        if self.listeners.terminated.initialized() {
            return false;
        }
        let stage = self.stage();
        let shared = self.listeners.as_child();
        let is_abandoned = stage == ChildStage::Abandoned;
        // `Context::is_stopping` reads this flag. The child's pending methods are polled again, so that they see it.
        let was_abandoned = shared.is_abandoned.swap(is_abandoned, Relaxed);
        if is_abandoned
            && !was_abandoned
            && let Some(actor) = self.actor.upgrade()
        {
            actor.wake_running();
        }
        let ends = match stage {
            ChildStage::Referenced => false,
            ChildStage::Abandoned | ChildStage::Stopping => may_work,
            ChildStage::Ending => true,
        };
        self.is_awaited = ends && !shared.is_blocked();
        true
    }

    /// Returns `true` if the child is idle and has no inputs. Its references can then be counted.
    fn is_settled(&self) -> bool {
        self.actor.upgrade().is_none_or(|AnyLocal(cell)| !cell.input_calls().has_any.load(Relaxed) && !cell.is_busy())
    }

    /// Finds the stage from the child's mailbox, and from the references that are not those of its own methods.
    fn stage(&self) -> ChildStage {
        let Some(AnyLocal(cell)) = self.actor.upgrade() else { return ChildStage::Ending };
        if cell.mailbox.has_ended() {
            return ChildStage::Ending;
        }
        // A method may begin or end meanwhile, and must not hide a reference.
        let before = cell.references_of_activity();
        let references = Arc::strong_count(&cell);
        let of_activity = before.min(cell.references_of_activity());
        // One reference is that of this function.
        if references <= 1 + of_activity {
            return ChildStage::Abandoned;
        }
        if cell.mailbox.takes_input() { ChildStage::Referenced } else { ChildStage::Stopping }
    }
}

/// Waits for the children that end with `parent`. `cell` is set unless the parent has lost its last reference.
pub(super) async fn await_children<S: ActorSystem>(
    parent: &CellCore<S>,
    cell: Option<Arc<ActorCell<S>>>,
    mut children: Vec<Child<S>>,
) {
    let settings = parent.system.settings();
    // A child's stop hook may wait for the parent in a way that is not recorded, as through a channel. The limit is
    // below `hook_time_max`, so that the parent gives up before that hook is cut short.
    let limit = settings.hook_time_max / 10 * 9;
    let deadline = after(limit);
    let killed_deadline = after(KILLED_TIME_MAX);
    let mut pauses = LOOK_PAUSES;
    let mut quiet_looks = 0;
    let mut settled_looks = 0;
    parent.listeners().awaits_children.store(true, Relaxed);
    // A shutdown waits for all actors itself. A supervisor would add up the times of its children's children.
    while !parent.is_leaving() {
        let may_work = now() < killed_deadline || !cell.as_ref().is_some_and(|cell| cell.mailbox.was_killed());
        // A child with references stays on the list, because they may be those of a sibling that is ending.
        children.retain_mut(|child| child.look(may_work));
        // A look is quiet if no child is awaited. It is settled if, in addition, nothing runs that could hold a
        // reference.
        let is_quiet = !children.iter().any(|child| child.is_awaited);
        quiet_looks = if is_quiet { quiet_looks + 1 } else { 0 };
        let is_idle = settings.pool.as_ref().is_none_or(|pool| pool.is_idle());
        let is_settled = is_quiet && is_idle && children.iter().all(Child::is_settled);
        settled_looks = if is_settled { settled_looks + 1 } else { 0 };
        if children.is_empty() || settled_looks >= LOOKS_MIN || quiet_looks >= LOOKS_MAX {
            break;
        }
        if now() >= deadline {
            if !is_quiet {
                tracing::warn!(
                    target: "distributed_actor",
                    "actor {} ends without one of its children, which has not ended within {limit:?} (see \
                     `Limits::hook_time_max`)",
                    parent.id
                );
            }
            break;
        }
        if !is_quiet {
            let all_ended = async {
                for child in children.iter().filter(|child| child.is_awaited) {
                    child.listeners.terminated.wait().await;
                }
            };
            within_limit(&parent.system, pauses.take(), all_ended).await;
        } else if workers() > 1 {
            parent.system.sleep_until(after(LOOK_PAUSE_MIN)).await;
        } else {
            // No other thread can be in the middle of a turn.
            yield_now().await;
        }
    }
    parent.listeners().awaits_children.store(false, Relaxed);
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
        // One each for the activity, for `Interleaving`, for every pending job, and for every scope.
        1 + usize::from(running.interleave) + running.pending + scopes
    }
}

impl<S: ActorSystem> CellCore<S> {
    /// Returns what the actor shares with its parent, if it is a child.
    pub(crate) fn as_child(&self) -> Option<&AsChild> {
        self.listeners.get()?.as_child.get().map(Box::as_ref)
    }
}
