//! A local call that waits for its result.
//!
//! The caller waits at a `ReplyCell`, and sets no timer at first. The system's next tick wakes it within 20 ms
//! (`scheduler/tick.rs`). Only a caller that still has to wait then sets a timer for its deadline.

use std::{
    mem,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll, ready},
};

use actor_wire::runtime::PanicWatch;

use crate::{
    ActorSystem, CallError, MethodInfo, Never, Outcome, SystemError,
    cell::{
        ActorCell, Ticket,
        pending_reply::PendingReply,
        reply_cell::{CountLate, Waited},
        result_to::ResultCell,
    },
    context::{
        wait_recording::record_wait,
        waits::{Turn, Wait, WaitFor, Waits},
    },
    scheduler::deadline::Expiry,
    system::any_result::{AnyResult, AwaitedResult},
};

/// The result of a call's method, or why there is none.
type Ended<S> = Result<Box<dyn AnyResult<S>>, CallError<Never, Box<SystemError>>>;

/// The caller's side of a call in a mailbox, or of a method that the scheduler runs.
pub(crate) struct QueuedCall<'a, S: ActorSystem> {
    reply: PendingReply<S>,
    actor: &'a ActorCell<S>,
    /// `None` once the method runs.
    ticket: Option<Ticket<S>>,
    expiry: Expiry,
    /// In a web page, notices a panic, after which no reply would come.
    page: PanicWatch,
    /// Set if an actor waits for this call, and has found it still queued.
    wait: Option<Arc<Wait>>,
    /// `true` until the first poll, if the reply has got the caller's waker when it was made.
    has_waker: bool,
    /// `true` once the result was taken.
    is_over: bool,
}

impl<'a, S: ActorSystem> QueuedCall<'a, S> {
    #[inline]
    pub(super) fn new(actor: &'a ActorCell<S>, reply: PendingReply<S>, ticket: Option<Ticket<S>>) -> Self {
        Self {
            reply,
            actor,
            ticket,
            expiry: Expiry::Unset,
            page: PanicWatch::default(),
            wait: None,
            has_waker: false,
            is_over: false,
        }
    }

    /// Notes that the reply has the waker of the first poll, which therefore need not lock it.
    pub(super) fn skip_first_look(&mut self) {
        self.has_waker = true;
    }

    /// Lists the call for the tick at its first poll. Returns `false` if its deadline needs a timer.
    #[inline]
    fn list(&mut self) -> bool {
        if let Expiry::Unset = self.expiry
            && let Some(deadline) = self.reply.times.deadline
        {
            return self.expiry.list(&self.actor.system, deadline, self.reply.cell.clone());
        }
        false
    }

    /// Waits until the caller has to give up. Most calls end before the next tick, and never get here.
    #[cold]
    fn poll_give_up(&mut self, cx: &mut Context<'_>) -> Poll<Ended<S>> {
        self.note_wait();
        let Some(deadline) = self.reply.times.deadline else { return Poll::Pending };
        ready!(self.expiry.poll(&self.actor.system, deadline, cx));
        if self.reply.times.has_overtime && self.actor.lost_runtime().is_none() {
            return self.begin_overtime(cx);
        }
        let after = self.reply.times.timeout;
        // The end of the runtime ends the timer, too.
        let never_began =
            self.actor.lost_runtime().unwrap_or(SystemError::Deadline { after, outcome: Outcome::NotExecuted });
        let running = SystemError::Deadline { after, outcome: Outcome::Unknown };
        Poll::Ready(self.give_up(never_began, running))
    }

    /// Lets the actor decide about the call at its inherited deadline, and goes on waiting.
    fn begin_overtime(&mut self, cx: &mut Context<'_>) -> Poll<Ended<S>> {
        let actor = self.ticket.as_ref().map_or(self.actor, |ticket| ticket.taker(self.actor));
        actor.pass_deadline(&self.reply.times, &*self.reply.cell, self.ticket.as_ref().map(|ticket| ticket.number));
        self.reply.times = self.reply.times.times_to_reply();
        self.expiry = Expiry::Unset;
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Abandons the call. Returns its result if that has just come, and otherwise the error for its state.
    #[cold]
    fn give_up(&mut self, never_began: SystemError, running: SystemError) -> Ended<S> {
        match self.abandon() {
            Waited::NeverBegan => Err(CallError::System(Box::new(never_began))),
            Waited::Running => Err(CallError::System(Box::new(running))),
            Waited::Done(ended) => ended,
        }
    }

    /// Records the wait, if an actor makes this call and it is still queued.
    #[cold]
    fn note_wait(&mut self) {
        // Without a ticket, the call has found its actor idle. Only a condition or an owner can then hold it up.
        let may_be_held_up = self.ticket.is_some() || self.actor.rare.is_some();
        if self.wait.is_some() || !may_be_held_up || !self.reply.cell.is_queued() {
            return;
        }
        let callee = self.ticket.as_ref().map_or(self.actor, |ticket| ticket.taker(self.actor));
        self.wait = record_wait(|| {
            let turn = QueuedTurn { reply: Arc::downgrade(&self.reply.cell), callee: callee.me.clone() };
            (callee.waits(), WaitFor::Turn(Box::new(turn)))
        });
    }

    /// Gives up waiting. A call that has not begun is removed from the mailbox, and its arguments are dropped.
    #[cold]
    fn abandon(&mut self) -> Waited<Box<dyn AnyResult<S>>, Never, Box<SystemError>> {
        let waited = self.reply.cell.abandon(&|| late_reply(self.actor, self.reply.method));
        if let Some(cancel) = self.reply.cancel.take() {
            cancel.cancel();
        }
        if let (Waited::NeverBegan, Some(ticket)) = (&waited, self.ticket.take()) {
            ticket.withdraw(self.actor);
        }
        waited
    }
}

impl<S: ActorSystem> AwaitedResult<S> for QueuedCall<'_, S> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        let polled = if mem::take(&mut self.has_waker) { Poll::Pending } else { self.reply.cell.poll(cx.waker()) };
        let ended = if let Poll::Ready(ended) = polled {
            self.is_over = true;
            ended
        } else if self.page.has_panicked(cx) {
            self.give_up(SystemError::ShuttingDown, SystemError::Cancelled)
        } else if self.list() {
            // An end may depend on this call, and should not have to wait for the tick.
            if self.ticket.is_some() && self.actor.is_known_to_be_down() {
                self.note_wait();
            }
            // The cell has the caller's waker already.
            return Poll::Pending;
        } else {
            ready!(self.poll_give_up(cx))
        };
        match ended {
            Ok(mut returned) => {
                result.take_from(&mut *returned);
                Poll::Ready(Ok(()))
            }
            Err(CallError::System(error)) => Poll::Ready(Err((*error).into())),
            Err(CallError::Actor(never)) => match never {},
        }
    }

    fn has_failed_late(&self) -> bool {
        self.reply.cell.has_failed_late()
    }
}

impl<S: ActorSystem> Drop for QueuedCall<'_, S> {
    fn drop(&mut self) {
        if !self.is_over {
            self.abandon();
        }
    }
}

/// The turn of a call that an actor waits for.
struct QueuedTurn<S: ActorSystem> {
    reply: Weak<ResultCell<S>>,
    callee: Weak<ActorCell<S>>,
}

impl<S: ActorSystem> Turn for QueuedTurn<S> {
    fn has_come(&self) -> bool {
        self.reply.upgrade().is_none_or(|reply| !reply.is_queued())
    }

    fn is_set_aside(&self) -> bool {
        let Some(callee) = self.callee.upgrade() else { return false };
        let Some(reply) = self.reply.upgrade() else { return false };
        callee.mailbox.holds_aside(|job| job.replies_to(&*reply))
    }

    fn workers(&self) -> usize {
        let Some(callee) = self.callee.upgrade() else { return 0 };
        let workers = callee.owner().map_or(1, |owner| owner.workers());
        workers.min(callee.concurrency().unwrap_or(usize::MAX))
    }

    fn restarter(&self) -> Option<Arc<Waits>> {
        self.callee.upgrade()?.owner()?.restarter()
    }

    fn refuse(&self) {
        let Some(callee) = self.callee.upgrade() else { return };
        let Some(reply) = self.reply.upgrade() else { return };
        for job in callee.mailbox.remove_all(|job| job.replies_to(&*reply)) {
            callee.refuse(job, callee.stopped());
        }
    }
}

/// Returns a function that counts a reply which comes when its caller has gone, and logs a fault that would be lost with it.
fn late_reply<S: ActorSystem>(
    actor: &ActorCell<S>,
    method: &'static MethodInfo,
) -> Option<CountLate<Box<dyn AnyResult<S>>>> {
    actor.system.statistics()?;
    let system = actor.system.unguarded();
    let id = actor.id.clone();
    Some(Box::new(move |reply| {
        if let Some(statistics) = system.statistics() {
            if let Some(thrown) = reply.thrown() {
                statistics.log_fault(method, &id, thrown.class(method), &|| thrown.text(method));
            }
            statistics.late_reply();
        }
    }))
}
