//! Methods that have begun on their caller's task, and that this task goes on polling.
//!
//! The caller waits anyway, so its method needs no task, no round and no reply cell. Between two polls, the method lies in a
//! slot of its actor. The [actor's task](ActorTask) *takes it over* from there:
//!
//! - when the caller drops its call, or polls it in another span, or where no method may run;
//! - when another job or a stop waits for the actor, because the caller may have stopped polling;
//! - at the next tick, for that reason and for the deadline;
//! - when a poll has taken long, or has made so many calls that it yields;
//! - when a tool looks at the actor.
//!
//! A thread that leaves work in the mailbox looks into the slot afterwards, and a caller that fills the slot looks at the mailbox
//! afterwards. The slot's lock orders the two, so at least one of them sees the other.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
};

use actor_wire::{drop_safely, lock, now};

use super::{
    ActorCell,
    access::{Returning, no_state},
    begin::pending_alone,
    pending_job::PendingJob,
    running_job::{Interruption, RunningJob},
    spare,
    task::{ActorTask, Rest},
};
use crate::{
    ActorSystem, MethodInfo, SystemError,
    cell::{pending_reply::PendingReply, result_to::note_result},
    context::frame::notice_yield,
    scheduler::tick::{Listed, TICK},
    system::{
        any_result::{AnyResult, BegunMethod},
        spans::is_in_other_span,
    },
};

/// Holds an actor's method between two polls of its caller.
pub(crate) struct CallerSlot<S: ActorSystem>(Mutex<SlotState<S>>);

struct SlotState<S: ActorSystem> {
    pending: Option<PolledMethod<S>>,
    /// The number of the latest call.
    number: u64,
    /// `true` if the next tick looks here.
    is_listed: bool,
    /// The replies of methods that were taken over, until their callers fetch them.
    replies: BTreeMap<u64, PendingReply<S>>,
}

struct PolledMethod<S: ActorSystem> {
    /// The actor lives as long as its method runs, even if the caller leaks its call.
    cell: Arc<ActorCell<S>>,
    info: &'static MethodInfo,
    job: RunningJob,
    method: BegunMethod<S>,
    caller: Waker,
}

/// The result of a caller's poll.
pub(crate) enum Polled {
    /// The method has returned.
    Returned,
    Panicked(Box<SystemError>),
    Pending,
    /// The caller has to [leave](ActorCell::leave_method) the method, and wait for its reply.
    NotHere,
}

impl<S: ActorSystem> ActorCell<S> {
    /// Returns `true` if the caller of `job` may poll its method after the first await.
    #[inline]
    pub(super) fn may_stay_with_caller(&self, job: &RunningJob) -> bool {
        // The tick rescues a method whose caller stops polling. Only a system with a pool has a tick, and it has to
        // come before the deadline.
        self.system.settings().pool.is_some()
            && self.dispatcher().is_none()
            && job.frame.header.as_ref().is_some_and(|header| header.timeout > TICK)
    }

    /// Keeps a method that is pending after its first poll. Returns the number of its call.
    #[inline(always)]
    pub(super) fn keep_for_caller(
        &self,
        info: &'static MethodInfo,
        mut job: RunningJob,
        method: BegunMethod<S>,
        caller: &Waker,
    ) -> u64 {
        // The method keeps the state across its await, so other callers should not wait for the state.
        let is_short = false;
        self.mailbox.begins(is_short);
        job.waits_with_caller(self);
        let cell = self.arc();
        let caller = caller.clone();
        let slot = self.listeners().caller_slot.get_or_init(|| {
            let state = SlotState { pending: None, number: 0, is_listed: false, replies: BTreeMap::new() };
            Arc::new(CallerSlot(Mutex::new(state)))
        });
        let mut state = lock(&slot.0);
        // The slot is empty, because this method has the actor's state. Unlike an assignment, this has nothing to drop.
        state.pending.get_or_insert(PolledMethod { cell, info, job, method, caller });
        state.number += 1;
        let number = state.number;
        let was_listed = mem::replace(&mut state.is_listed, true);
        drop(state);
        if !was_listed && let Some(pool) = &self.system.settings().pool {
            pool.ticker.list(&self.system, None, slot.clone());
        }
        if self.mailbox.needs_attention() {
            slot.take_over();
        }
        number
    }

    /// Polls the method of the call with this number. If it returns, its result is in `result`.
    pub(crate) fn poll_for_caller(&self, number: u64, waker: &Waker, result: &mut dyn AnyResult<S>) -> Polled {
        let Some(slot) = self.caller_slot() else { return Polled::NotHere };
        if !self.may_run_inline() {
            return Polled::NotHere;
        }
        let mut taken = {
            let state = &mut *lock(&slot.0);
            if state.number == number && !self.mailbox.needs_attention() { state.pending.take() } else { None }
        };
        let Some(PolledMethod { info, job, method, caller, .. }) = &mut taken else { return Polled::NotHere };
        if is_in_other_span(job.spans()) {
            lock(&slot.0).pending = taken;
            return Polled::NotHere;
        }

        let returning = Returning::expect();
        let began = now();
        let poll = &mut || {
            method.future.poll_method(&mut Context::from_waker(waker), &mut |returned| {
                let has_caller = true;
                note_result(returned.thrown(), has_caller);
                result.take_from(returned);
            })
        };
        let (polled, has_yielded) = notice_yield(|| job.go_on(self, poll));
        let ended = now();
        let took = ended.saturating_duration_since(began);
        let is_long = self.measured_after_await(info, took);

        // The method still waits: put it back into the slot. Its future keeps the state, so `returning` has none.
        if let Ok(Poll::Pending) = polled {
            drop(returning.take::<S>());
            caller.clone_from(waker);
            let mut state = lock(&slot.0);
            state.pending = taken;
            // A tick during this poll has found the slot empty, and no further tick will look there.
            let has_missed_tick = !state.is_listed;
            drop(state);
            let needs_task = is_long || has_yielded || has_missed_tick || self.mailbox.needs_attention();
            return if needs_task { Polled::NotHere } else { Polled::Pending };
        }
        // The method has returned or panicked. Once its future is done with, the state is in `returning`.
        let Some(PolledMethod { mut job, method, .. }) = taken else { no_state() };
        if polled.is_ok() {
            spare::keep_future(method.key, method.future);
        } else {
            drop_safely(method);
        }
        let Some(mut state) = returning.take() else { no_state() };
        state.leave(&job);
        job.ends_at(ended);
        let Err(text) = polled else {
            job.close(self);
            self.give_back(state);
            return Polled::Returned;
        };
        state.note_panic(self, &job, &text);
        let (error, _) = job.fail(self, Interruption::Panicked(text));
        self.take_back_after_panic(state);
        Polled::Panicked(Box::new(error))
    }

    /// Lets the method of this call go on in a task. Returns the reply to wait for, unless the caller has it already.
    #[cold]
    pub(crate) fn leave_method(&self, number: u64) -> Option<PendingReply<S>> {
        let slot = self.caller_slot()?;
        slot.move_to_task_if(|latest| latest == number);
        lock(&slot.0).replies.remove(&number)
    }

    /// Takes over a method that waits for a poll of its caller, if there is one.
    #[inline]
    pub(crate) fn take_over_from_caller(&self) {
        if let Some(slot) = self.caller_slot() {
            slot.take_over();
        }
    }

    #[inline]
    fn caller_slot(&self) -> Option<&CallerSlot<S>> {
        Some(self.listeners.get()?.caller_slot.get()?)
    }
}

impl<S: ActorSystem> CallerSlot<S> {
    #[inline(never)]
    fn take_over(&self) {
        self.move_to_task_if(|_| true);
    }

    /// Moves the pending method to a task, if `is_meant` accepts the number of its call. Its caller learns of that when the reply
    /// or the tick wakes it.
    fn move_to_task_if(&self, is_meant: impl FnOnce(u64) -> bool) {
        let mut state = lock(&self.0);
        let number = state.number;
        if !is_meant(number) {
            return;
        }
        let Some(PolledMethod { cell, info, mut job, method, caller }) = state.pending.take() else { return };
        let header = job.frame.header.clone().unwrap_or_default();
        let delegates = false;
        let (reply, parts) = PendingReply::new(&cell, header, info, delegates, Some(caller));
        let receiver = reply.of_begun_method();
        job.follow_caller(&cell, parts);
        job.takes_long(&cell);
        state.replies.insert(number, reply);
        drop(state);
        let rest = pending_alone(PendingJob::new(cell.clone(), job, receiver.send_later(method)));
        ActorTask::new(cell, Rest::Method(rest)).spawn();
    }
}

impl<S: ActorSystem> Listed for CallerSlot<S> {
    /// Takes over the waiting method, and wakes the callers of moved methods, so that they set their deadline timers.
    fn tick(&self) {
        lock(&self.0).is_listed = false;
        self.take_over();
        // Collected first, because a waker may run any code.
        let waiting: Vec<_> = lock(&self.0).replies.values().map(PendingReply::listed).collect();
        for reply in waiting {
            reply.tick();
        }
    }
}
