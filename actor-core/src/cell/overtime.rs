//! Nested calls that have not begun at their inherited deadline.
//!
//! Their callers wait on, so the actor has to say that such a call will not run. A local caller watches the deadline itself. For any
//! other, the system's next tick sets a timer if the call still waits then.

use std::sync::{Arc, OnceLock, Weak};

use super::ActorCell;
use crate::{
    ActorSystem, CancelToken, Header, Outcome,
    cell::{parts::CallParts, reply_cell::ReplyReceiver},
    context::cancel::CancelOnDrop,
    scheduler::tick::Listed,
};

/// Watches the deadline of one call, until the call's parts drop it.
pub(crate) struct DeadlineWatch<S: ActorSystem> {
    cell: Weak<ActorCell<S>>,
    answer: Weak<dyn ReplyReceiver>,
    times: Header,
    ticket: OnceLock<u64>,
    me: Weak<Self>,
    timer: CancelOnDrop,
}

impl<S: ActorSystem> ActorCell<S> {
    /// Returns a watch for a call that is about to be queued, if it needs one.
    #[inline]
    pub(crate) fn deadline_watch(&self, call: &mut CallParts) -> Option<Arc<DeadlineWatch<S>>> {
        if call.header.has_overtime { self.watch_nested(call) } else { None }
    }

    #[inline(never)]
    fn watch_nested(&self, call: &mut CallParts) -> Option<Arc<DeadlineWatch<S>>> {
        let header = &call.header;
        let has_found_actor_free = header.may_begin_late && (!header.is_follow_up || self.mailbox.seems_idle());
        if has_found_actor_free {
            return None;
        }
        let answer = Arc::downgrade(call.answer.as_ref()?);
        let watch = Arc::new_cyclic(|me| DeadlineWatch {
            cell: self.me.clone(),
            answer,
            times: header.times(),
            ticket: OnceLock::new(),
            me: me.clone(),
            timer: CancelOnDrop(CancelToken::new()),
        });
        call.wait.get_or_insert_default().deadline_watch = Some(watch.clone());
        Some(watch)
    }

    /// Refuses a call with these times unless it has begun, or may begin late. A follow-up that still waits is a miss.
    #[cold]
    pub(crate) fn pass_deadline(&self, times: &Header, answer: &dyn ReplyReceiver, ticket: Option<u64>) {
        if times.may_begin_late {
            if let Some(ticket) = ticket {
                self.note_overdue(ticket);
            }
        } else if answer.refuse(times.deadline_passed(Outcome::NotExecuted))
            && let Some(ticket) = ticket
        {
            // The arguments are user data.
            actor_wire::drop_safely(self.withdraw_given_up(ticket));
        }
    }
}

impl<S: ActorSystem> DeadlineWatch<S> {
    /// Begins to watch the call, which was queued under `ticket` if that is known.
    pub(crate) fn start(self: Arc<Self>, system: &S, ticket: Option<u64>) {
        if let Some(ticket) = ticket {
            let _ = self.ticket.set(ticket);
        }
        let pool = system.settings().pool.as_ref();
        if !pool.is_some_and(|pool| pool.ticker.list(system, self.times.deadline, self.clone())) {
            self.tick();
        }
    }
}

impl<S: ActorSystem> Listed for DeadlineWatch<S> {
    fn tick(&self) {
        // Without its answer, the call has ended.
        if self.answer.strong_count() == 0 {
            return;
        }
        let Some(cell) = self.cell.upgrade() else { return };
        let deadline = cell.system.sleep_until(self.times.end());
        let ended = self.timer.0.clone();
        let watch = self.me.clone();
        drop(cell.execute(Box::pin(async move {
            if ended.or_cancelled(deadline).await.is_some()
                && let Some(watch) = watch.upgrade()
                && let Some((cell, answer)) = watch.cell.upgrade().zip(watch.answer.upgrade())
            {
                cell.pass_deadline(&watch.times, &*answer, watch.ticket.get().copied());
            }
        })));
    }
}
