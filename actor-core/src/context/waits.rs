//! What each actor and supervisor is known to wait for, so that an end never waits for something that waits for it.
//!
//! The waits form a graph. Queued calls and waits for an end add to it (`wait_recording.rs`). A parent follows it from the child
//! that it waits for (`cell/children.rs`), and so does a supervisor.

use std::{
    collections::HashSet,
    fmt,
    future::poll_fn,
    pin::{Pin, pin},
    ptr,
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
};

use actor_wire::{Instant, lock, now};
use tokio::sync::{Notify, futures::OwnedNotified};

use super::scope::CallScope;
use crate::tidy_list::push_and_tidy;

/// The waits of one actor or supervisor. All workers of a pool share them.
#[doc(hidden)]
#[derive(Default)]
pub struct Waits {
    /// The actor's id, as it appears in a chain of calls.
    pub(crate) name: OnceLock<String>,
    list: Mutex<Vec<Weak<Wait>>>,
    changed: Arc<Notify>,
}

/// A wait for another actor or supervisor. It lasts until it is dropped.
pub(crate) struct Wait {
    pub(crate) other: Arc<Waits>,
    pub(crate) awaited: WaitFor,
    pub(super) since: Instant,
    /// Returns `false` for an actor in the chain of calls that has given up its call since.
    pub(super) holds_up: Box<dyn Fn(&Waits) -> bool + Send + Sync>,
    /// `true` once a call has failed because of this wait.
    pub(super) has_failed_call: AtomicBool,
}

impl Wait {
    /// Returns `true` for a call of a pool in which some worker waits for no other actor.
    fn can_pass_waiting_workers(&self) -> bool {
        let WaitFor::Turn(turn) = &self.awaited else { return false };
        turn.workers() > 1 && self.other.current().len() < turn.workers()
    }
}

pub(crate) enum WaitFor {
    /// The turn of a call in the other's mailbox.
    Turn(Box<dyn Turn>),
    /// Something that the other was asked to do, such as to stop.
    Request,
    /// The other's end, which may never come. The function returns `true` once that has begun.
    End(Box<dyn Fn() -> bool + Send + Sync>),
    /// The reply of another node, whose waits are unknown here.
    Reply { may_be_long_poll: bool },
    /// The end of a child. The parent gives this wait up if it closes a cycle.
    Child,
}

/// The turn of a queued call.
pub(crate) trait Turn: Send + Sync {
    fn has_come(&self) -> bool;
    /// Returns `true` if the call waits for the condition of its method.
    fn is_set_aside(&self) -> bool;
    /// Returns how many workers of the callee could take the call.
    fn workers(&self) -> usize;
    /// Returns the callee's supervisor, if that has to restart it first.
    fn restarter(&self) -> Option<Arc<Waits>>;
    /// Fails the call as not executed.
    fn refuse(&self);
}

impl Waits {
    /// Awaits the end of a child that this supervisor stops.
    ///
    /// The supervisor restarts no other child meanwhile. So this refuses the calls that hold up that end, and that wait for
    /// such a restart.
    pub async fn await_child<F: Future>(self: &Arc<Self>, child: Arc<Self>, ended: F) -> F::Output {
        let _wait = self.begin(child.clone(), WaitFor::Request);
        let mut ended = pin!(ended);
        loop {
            let mut reach = Reach::of(&child, |awaited| !matches!(awaited, WaitFor::Child));
            for wait in reach.waits.drain(..) {
                if let WaitFor::Turn(turn) = &wait.awaited
                    && turn.restarter().is_some_and(|restarter| Arc::ptr_eq(&restarter, self))
                {
                    turn.refuse();
                }
            }
            let next = poll_fn(|cx| match ended.as_mut().poll(cx) {
                Poll::Ready(output) => Poll::Ready(Some(output)),
                Poll::Pending => reach.changes.poll(cx).map(|()| None),
            });
            if let Some(output) = next.await {
                return output;
            }
        }
    }

    /// Records a wait that belongs to no chain of calls.
    pub(crate) fn begin(&self, other: Arc<Self>, awaited: WaitFor) -> Arc<Wait> {
        let holds_up = Box::new(|_: &Self| true);
        let wait = Arc::new(Wait { other, awaited, since: now(), holds_up, has_failed_call: AtomicBool::new(false) });
        self.add(&wait);
        wait
    }

    pub(crate) fn add(&self, wait: &Arc<Wait>) {
        push_and_tidy(&mut lock(&self.list), Arc::downgrade(wait), |known| known.strong_count() > 0);
        self.note_change();
    }

    /// Wakes the ends that depend on this actor.
    pub(crate) fn note_change(&self) {
        self.changed.notify_waiters();
    }

    /// Returns since when the actor waits for something that may never happen.
    pub(crate) fn open_ended_since(&self) -> Option<Instant> {
        let is_open_ended = |wait: &Arc<Wait>| match &wait.awaited {
            WaitFor::Turn(turn) => turn.is_set_aside(),
            WaitFor::End(has_begun) => !has_begun(),
            WaitFor::Reply { may_be_long_poll } => *may_be_long_poll,
            WaitFor::Request | WaitFor::Child => false,
        };
        self.current().into_iter().filter(is_open_ended).map(|wait| wait.since).min()
    }

    /// Notes that a call which `caller` has made has failed in this actor's queue. Returns `true` if the actor awaits an end that waits
    /// for `caller`, and this is the first such call.
    pub(crate) fn note_failed_call(&self, caller: &CallScope) -> bool {
        let waits_for_caller = |wait: &&Arc<Wait>| {
            let reach = Reach::of(&wait.other, |_| true);
            caller.waiting_actors().any(|actor| reach.contains(&actor))
                || caller.waiting_names().any(|name| reach.contains_name(&name))
        };
        let waits = self.current();
        let mut ends = waits.iter().filter(|wait| matches!(wait.awaited, WaitFor::End(_) | WaitFor::Request));
        ends.find(waits_for_caller).is_some_and(|wait| !wait.has_failed_call.swap(true, Relaxed))
    }

    /// Returns the waits that hold this actor up now.
    fn current(&self) -> Vec<Arc<Wait>> {
        let mut waits: Vec<_> = lock(&self.list).iter().filter_map(Weak::upgrade).collect();
        // Once a method runs, its own waits are recorded for its callers.
        waits.retain(|wait| !matches!(&wait.awaited, WaitFor::Turn(turn) if turn.has_come()));
        waits.retain(|wait| (wait.holds_up)(self));
        waits
    }
}

impl fmt::Debug for Waits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Waits")
    }
}

/// An actor, and all that it waits for, directly or through others.
#[derive(Default)]
pub(crate) struct Reach {
    members: Vec<Arc<Waits>>,
    waits: Vec<Arc<Wait>>,
    /// Completes when the reach may have grown.
    pub(crate) changes: Changes,
}

impl Reach {
    pub(crate) fn of(first: &Arc<Waits>, follows: fn(&WaitFor) -> bool) -> Self {
        let mut reach = Self::default();
        let mut seen = HashSet::new();
        let mut unvisited = vec![first.clone()];
        reach.changes.listen(first);
        while let Some(member) = unvisited.pop() {
            if !seen.insert(Arc::as_ptr(&member)) {
                continue;
            }
            for wait in member.current().into_iter().filter(|wait| follows(&wait.awaited)) {
                // Listen before looking, so that no change is missed.
                reach.changes.listen(&wait.other);
                if wait.can_pass_waiting_workers() {
                    reach.members.push(wait.other.clone());
                } else {
                    unvisited.push(wait.other.clone());
                }
                if let WaitFor::Turn(turn) = &wait.awaited
                    && let Some(restarter) = turn.restarter()
                {
                    reach.changes.listen(&restarter);
                    unvisited.push(restarter);
                }
                reach.waits.push(wait);
            }
            reach.members.push(member);
        }
        reach
    }

    pub(crate) fn contains(&self, waits: &Waits) -> bool {
        self.members.iter().any(|member| ptr::eq(&**member, waits))
    }

    pub(crate) fn leads_to_other_node(&self) -> bool {
        self.waits.iter().any(|wait| matches!(wait.awaited, WaitFor::Reply { .. }))
    }

    pub(crate) fn contains_name(&self, name: &str) -> bool {
        self.members.iter().any(|member| member.name.get().is_some_and(|known| known == name))
    }
}

/// Waits for the first change of several actors.
#[derive(Default)]
pub(crate) struct Changes(Vec<Pin<Box<OwnedNotified>>>);

impl Changes {
    pub(crate) fn listen(&mut self, waits: &Waits) {
        self.0.push(Box::pin(waits.changed.clone().notified_owned()));
    }

    pub(crate) fn add(&mut self, more: Self) {
        self.0.extend(more.0);
    }

    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let has_changed = self.0.iter_mut().any(|change| change.as_mut().poll(cx).is_ready());
        if has_changed { Poll::Ready(()) } else { Poll::Pending }
    }
}
