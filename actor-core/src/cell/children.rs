//! The children of a state that has ended.
//!
//! Its end waits for the children that end with it, up to a time limit. Those are the ones without references
//! (`references.rs`), and the ones that are stopping anyway. It never waits for a child that is known to wait for it
//! (`context/waits.rs`).

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, Weak, atomic::Ordering::Relaxed},
    task::Poll,
    time::Duration,
};

use actor_wire::{Instant, later, lock, now, runtime::workers};

use super::{ActorCell, CellCore, references::Fate, released::ReleasedEnds};
use crate::{
    ActorSystem, AnyLocal,
    context::waits::{Changes, Reach, WaitFor, Waits},
    scheduler::deadline::within_limit,
    system::SharedContext,
    yield_now,
};

/// Replaces the usual limit where the runtime cannot know whether a child will ever end.
const DOUBT_TIME_MAX: Duration = Duration::from_millis(500);
/// Time for references to children that are just being dropped on other threads, as by the aborted tasks of a `JoinSet`. No event
/// tells the runtime that there are such tasks.
const RELEASE_TIME_MAX: Duration = Duration::from_millis(10);

/// The children of a state that was dropped.
pub(super) struct Children<S: ActorSystem> {
    pub(super) list: Vec<Child<S>>,
    pub(super) released: ReleasedEnds,
    /// The descendants of a singleton, which must not go on beside the next one. They are killed if the singleton is.
    pub(super) killed_along: Vec<Weak<ActorCell<S>>>,
}

/// A child that its parent no longer keeps alive.
pub(super) struct Child<S: ActorSystem> {
    pub(super) cell: Weak<ActorCell<S>>,
    core: CellCore<S>,
    type_name: &'static str,
    hook_time_max: Duration,
}

impl<S: ActorSystem> Child<S> {
    /// Drops the parent's reference.
    pub(super) fn release(child: AnyLocal<S>) -> Self {
        let cell = &child.0;
        cell.report_fate(cell.references.ask_for_fate());
        Self {
            cell: cell.me.clone(),
            core: cell.shared_core(),
            type_name: child.type_name(),
            hook_time_max: cell.hook_time_max(),
        }
    }

    fn has_ended(&self) -> bool {
        self.core.listeners().terminated.initialized()
    }
}

/// Waits for the children that end with `parent`. `cell` is set unless the parent has lost its last reference.
pub(super) async fn await_children<S: ActorSystem>(
    parent: &CellCore<S>,
    cell: Option<Arc<ActorCell<S>>>,
    children: Children<S>,
) {
    if children.list.is_empty() {
        return;
    }
    let mut end = ParentsEnd::begin(parent, cell);
    end.killed_along = children.killed_along;
    if workers() > 1 {
        end.release_deadline = Some(later(end.began, RELEASE_TIME_MAX));
    }
    let mut left = end.await_all(children.list).await;
    if end.has_met_kept_child && !left.is_empty() {
        await_released(&parent.system, children.released).await;
        left = end.await_all(left).await;
    }
    end.warn_of_late(&left);
}

/// Returns these children, their children, and so on.
pub(super) fn descendants<S: ActorSystem>(children: &[AnyLocal<S>]) -> Vec<Weak<ActorCell<S>>> {
    let mut found = Vec::new();
    let mut left = children.to_vec();
    while let Some(child) = left.pop() {
        found.push(child.0.me.clone());
        left.append(&mut child.0.children());
    }
    found
}

/// Waits for what the parent's state has owned, and what may refer to its children.
async fn await_released<S: ActorSystem>(system: &S, released: ReleasedEnds) {
    let all_ended = async {
        for ended in released {
            ended.await;
        }
    };
    within_limit(system, DOUBT_TIME_MAX, all_ended).await;
    // The tasks that the drop has woken or aborted go first.
    yield_now().await;
}

/// The end of a parent, while it waits for its children.
struct ParentsEnd<'a, S: ActorSystem> {
    parent: &'a CellCore<S>,
    cell: Option<Arc<ActorCell<S>>>,
    waits: Arc<Waits>,
    began: Instant,
    killed_along: Vec<Weak<ActorCell<S>>>,
    has_met_kept_child: bool,
    /// Set if the parent waits a moment even for children with references.
    release_deadline: Option<Instant>,
    /// Since when the parent has waited for children whose references may be momentary. Each child that ends resets it.
    undecided_since: Option<Instant>,
}

impl<'a, S: ActorSystem> ParentsEnd<'a, S> {
    fn begin(parent: &'a CellCore<S>, cell: Option<Arc<ActorCell<S>>>) -> Self {
        let waits = cell.as_ref().map_or_else(|| parent.own_waits(), |cell| cell.waits());
        parent.listeners().awaits_children.store(true, Relaxed);
        Self {
            parent,
            cell,
            waits,
            began: now(),
            killed_along: Vec::new(),
            has_met_kept_child: false,
            release_deadline: None,
            undecided_since: None,
        }
    }

    /// Waits for each child in turn, and returns those that have not ended.
    async fn await_all(&mut self, mut children: Vec<Child<S>>) -> Vec<Child<S>> {
        loop {
            for child in &children {
                self.await_child(child).await;
            }
            let count = children.len();
            children.retain(|child| !child.has_ended());
            // A child that has ended may have had the last reference to a sibling, or may have stopped it.
            if children.len() == count {
                return children;
            }
            // So a pipeline of siblings takes two passes, whichever way it points.
            children.reverse();
        }
    }

    /// Waits until the child has ended, will outlast the parent, or is out of time.
    async fn await_child(&mut self, child: &Child<S>) {
        if let Some(cell) = child.cell.upgrade() {
            cell.report_fate(cell.references.ask_for_fate());
        }
        let mut recorded = None;
        while !child.has_ended() {
            let mut changes = Changes::default();
            let was_killed = self.was_killed();
            if was_killed {
                for cell in self.killed_along.drain(..).filter_map(|cell| cell.upgrade()) {
                    drop(cell.begin_kill());
                }
            }
            let Some(deadline) = self.deadline(child, &mut changes) else { return };
            let time = deadline.saturating_duration_since(now());
            if time.is_zero() {
                return;
            }
            recorded.get_or_insert_with(|| self.waits.begin(child.core.own_waits(), WaitFor::Child));
            let mut ended = pin!(child.core.listeners().terminated.wait());
            let event = poll_fn(|cx| {
                let is_killed = self.cell.as_ref().is_some_and(|cell| cell.mailbox.poll_stop_now(cx.waker()));
                if is_killed != was_killed || ended.as_mut().poll(cx).is_ready() {
                    return Poll::Ready(());
                }
                changes.poll(cx)
            });
            within_limit(&self.parent.system, time, event).await;
            if child.has_ended() {
                self.undecided_since = None;
            }
        }
    }

    /// Returns until when the parent waits for the child, if it does. Lets `changes` listen for what may change that.
    fn deadline(&mut self, child: &Child<S>, changes: &mut Changes) -> Option<Instant> {
        let of_child = child.core.own_waits();
        changes.listen(&of_child);
        changes.listen(&self.waits);
        // A shutdown waits for all actors itself. A supervisor would add up the times of its children's children.
        if self.parent.is_leaving() {
            return None;
        }
        let deadline = match child.cell.upgrade().filter(|cell| !cell.mailbox.has_ended()) {
            Some(cell) => self.deadline_of_running(&cell)?,
            None => self.before_end_of_hook(child.hook_time_max),
        };
        if self.is_awaited_by(child, changes) {
            return None;
        }
        let Some(since) = of_child.open_ended_since() else { return Some(deadline) };
        Some(deadline.min(later(since.max(self.began), DOUBT_TIME_MAX)))
    }

    /// Returns the deadline for a child that may still run methods, or `None` if it lives on.
    fn deadline_of_running(&mut self, child: &ActorCell<S>) -> Option<Instant> {
        let is_stopping = !child.mailbox.takes_input();
        let doubted_since = match child.references.fate() {
            Fate::Kept if !is_stopping => {
                self.has_met_kept_child = true;
                return self.release_deadline;
            }
            Fate::Undecided | Fate::Revived if !is_stopping => *self.undecided_since.get_or_insert_with(now),
            // The parent may have hung in a method of this child.
            _ if self.was_killed() => self.began,
            _ => return Some(self.usual_deadline()),
        };
        Some(self.usual_deadline().min(later(doubted_since, DOUBT_TIME_MAX)))
    }

    fn usual_deadline(&self) -> Instant {
        self.before_end_of_hook(self.parent.system.settings().hook_time_max)
    }

    /// A child's stop hook may wait for the parent in a way that is not recorded, as through a channel. So the parent gives up
    /// before that hook is cut short.
    fn before_end_of_hook(&self, hook_time_max: Duration) -> Instant {
        later(self.began, hook_time_max / 10 * 9)
    }

    /// Returns `true` if the child is known to wait for this end.
    fn is_awaited_by(&self, child: &Child<S>, changes: &mut Changes) -> bool {
        let of_child = child.core.own_waits();
        let root = self.returning_root();
        if let Some(root) = &root {
            changes.listen(&root.waits());
            if child.core.listeners().returning_root.set(root.me.clone()).is_ok() {
                of_child.note_change();
            }
        }
        // Such a child finds the cycles through its own children itself.
        if child.core.awaits_children() {
            return false;
        }
        let reach = Reach::of(&of_child, |_| true);
        let is_awaited = reach.contains(&self.waits) || root.is_some_and(|root| is_called_by(&root, &reach));
        changes.add(reach.changes);
        is_awaited
    }

    /// Returns the parent, or the ancestor that waits for it, if calls wait for that actor's next state.
    fn returning_root(&self) -> Option<Arc<ActorCell<S>>> {
        match &self.cell {
            Some(cell) if cell.owner().is_some() => Some(cell.clone()),
            _ => self.parent.listeners().returning_root.get()?.upgrade(),
        }
    }

    fn was_killed(&self) -> bool {
        self.cell.as_ref().is_some_and(|cell| cell.mailbox.was_killed())
    }

    /// Names the first of the children that have not ended in time.
    fn warn_of_late(&mut self, children: &[Child<S>]) {
        let deadline = self.usual_deadline();
        if now() < deadline {
            return;
        }
        let mut late = children.iter().filter(|child| self.deadline(child, &mut Changes::default()) >= Some(deadline));
        let Some(first) = late.next() else { return };
        let others = match late.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        tracing::warn!(
            target: "distributed_actor",
            "actor {} ends without its child {} (`{}`){others}, after waiting {:.1?}; let the \
             child's methods return, and stop sending to itself, once `ctx.is_stopping()`; take its input with `ctx.attach`; \
             or `ActorRef::kill` it under the parent's `#[on_stop(always)]`",
            self.parent.id,
            first.core.id,
            first.type_name,
            now().saturating_duration_since(self.began)
        );
    }
}

impl<S: ActorSystem> Drop for ParentsEnd<'_, S> {
    fn drop(&mut self) {
        self.parent.listeners().awaits_children.store(false, Relaxed);
    }
}

/// Returns `true` if one of `actors` waits for a call that is queued for `cell` or for its pool, through another node.
fn is_called_by<S: ActorSystem>(cell: &ActorCell<S>, actors: &Reach) -> bool {
    // The calls within this node are recorded, and the mailbox may be long.
    if !actors.leads_to_other_node() {
        return false;
    }
    let mut callers = cell.mailbox.callers();
    if let Some(front) = cell.owner().and_then(|owner| owner.front()) {
        callers.extend(front.mailbox.callers());
    }
    callers.iter().any(|caller| caller.waiting_names().any(|name| actors.contains_name(&name)))
}

impl<S: ActorSystem> CellCore<S> {
    /// Makes this context known, so that a shutdown finds its children, its ties and its main work while the actor's state is in use.
    pub(crate) fn show_context(&self, context: &Arc<SharedContext<S>>) {
        self.listeners().link_state().context = Arc::downgrade(context);
    }

    pub(crate) fn shown_context(&self) -> Option<Arc<SharedContext<S>>> {
        self.listeners.get()?.link_state().context.upgrade()
    }

    /// Returns the children of the actor's present state.
    pub(crate) fn children(&self) -> Vec<AnyLocal<S>> {
        self.shown_context().map(|context| lock(&context.children).clone()).unwrap_or_default()
    }
}
