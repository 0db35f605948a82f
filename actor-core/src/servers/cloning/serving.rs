//! The activity of the front, which hands out jobs. It lasts until no call is queued or running.
//!
//! The *front* is the actor that references point to. Its state is the *original*, of which each call gets a clone.

use std::{
    collections::VecDeque,
    mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use actor_wire::drop_safely;

use super::{Cloner, orphan::Orphan};
use crate::{
    ActorSystem, MethodInfo, ResultHandler, catch_panic,
    cell::{
        ActorCell, AnyActor, CellState, CloneAttempt, Envelope, Job, JobEnd,
        cloned_call::ClonedCall,
        clones::{CallKind, Clones},
        enqueue::{Stop, panicked},
        input_calls::pause_if_unreferenced,
        mailbox::LongRun,
        parts::Purpose,
    },
    context::frame::{MethodKind, PanicText, as_method},
};

/// The future that holds the original while calls run on its clones. To the cell, it is one pending method.
pub(super) struct ClonerActivity<S: ActorSystem> {
    front: Arc<ActorCell<S>>,
    /// `None` once the state was returned.
    original: Option<Box<CellState<S>>>,
    clone: fn(&mut dyn AnyActor<S>) -> Box<CellState<S>>,
    swap: fn(&mut dyn AnyActor<S>, &mut dyn AnyActor<S>),
    calls: Arc<Clones>,
    next_number: u64,
    /// Marks that have left the queue, so that later jobs need not wait for them. A mark is a job that only marks a
    /// place in the mailbox. Each has the number of the next call, and passes when all calls below it have ended.
    marks: VecDeque<(u64, Box<Job<S>>)>,
    /// Calls whose condition cannot be checked yet, because an earlier call with a condition has not reached an await.
    unchecked: VecDeque<Envelope<S>>,
    /// The latest request to stop, which the running calls have received.
    stop: Stop,
}

/// What an activity without a task needs now.
pub(super) enum Need {
    Nothing,
    Task,
    End,
}

/// Nothing in it is structurally pinned.
impl<S: ActorSystem> Unpin for ClonerActivity<S> {}

impl<S: ActorSystem> Future for ClonerActivity<S> {
    type Output = (Box<CellState<S>>, JobEnd);

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(mut original) = self.original.take() else { return Poll::Pending };
        let is_each_end_needed = self.front.actor_type.has_conditions || !self.marks.is_empty();
        let has_failed = self.calls.listen(cx.waker(), is_each_end_needed);
        // All calls below this number have ended. It is read before the conditions are checked, so that a mark cannot
        // overtake a waiting call whose condition one of them has made true.
        let ended_below =
            if self.marks.is_empty() { None } else { Some(self.calls.oldest().unwrap_or(self.next_number)) };
        let stop = self.wanted_stop(has_failed, cx);
        if stop > Stop::No {
            self.stop(stop, &mut original);
        } else if self.hand_out_jobs(&mut original) {
            cx.waker().wake_by_ref();
        }
        let passed = self.marks.partition_point(|(behind, _)| Some(*behind) <= ended_below);
        let passed_marks: Vec<_> = self.marks.drain(..passed).collect();
        // A mark runs no method. It passes by being refused.
        for (_, mark) in passed_marks {
            self.front.refuse(mark.into(), self.front.stopped());
        }
        let is_idle = self.calls.stop_listening_if_idle();
        if !is_idle || !self.marks.is_empty() || !self.unchecked.is_empty() {
            if is_idle {
                // No running call is left that could wake the front.
                cx.waker().wake_by_ref();
            }
            self.original = Some(original);
            return Poll::Pending;
        }
        let end = match self.stop {
            _ if self.calls.has_failed() => {
                original.shared().panicked(None, None);
                JobEnd::Panicked
            }
            Stop::Now => JobEnd::StoppedNow,
            Stop::AfterCurrent | Stop::No => JobEnd::Done,
        };
        Poll::Ready((original, end))
    }
}

impl<S: ActorSystem> ClonerActivity<S> {
    pub(super) fn new(front: Arc<ActorCell<S>>, owner: &Cloner<S>, original: Box<CellState<S>>) -> Self {
        Self {
            front,
            original: Some(original),
            clone: owner.clone,
            swap: owner.swap,
            calls: owner.calls.clone(),
            next_number: 0,
            marks: VecDeque::new(),
            unchecked: VecDeque::new(),
            stop: Stop::No,
        }
    }

    /// Returns how urgently the server has to stop. A failed server stops like one that was killed.
    fn wanted_stop(&self, has_failed: bool, cx: &Context<'_>) -> Stop {
        if has_failed || self.front.mailbox.poll_stop_now(cx.waker()) {
            Stop::Now
        } else if self.front.mailbox.is_stopping() {
            Stop::AfterCurrent
        } else {
            Stop::No
        }
    }

    /// Passes a request to stop on to the running calls, and refuses the waiting jobs. Unless the stop is immediate, a
    /// job that a running call has sent to this server still runs, if it has no condition.
    fn stop(&mut self, stop: Stop, original: &mut CellState<S>) {
        let earlier = mem::replace(&mut self.stop, stop);
        if earlier < stop {
            if stop == Stop::Now { self.calls.cut() } else { self.calls.wake_all() }
        }
        while let Some(job) = original.first.take().or_else(|| self.any_waiting_job()) {
            let is_needed =
                stop < Stop::Now && self.front.is_nested_in_own(&job) && !self.front.has_condition(job.method());
            match job {
                Envelope::Job(job) if is_needed => self.hand_out(job, original),
                job => self.front.refuse(job, self.front.stopped()),
            }
        }
    }

    /// Takes a job from wherever jobs wait, without checking its condition.
    fn any_waiting_job(&mut self) -> Option<Envelope<S>> {
        let mailbox = &self.front.mailbox;
        mailbox.take_aside(|_| true).or_else(|| self.unchecked.pop_front()).or_else(|| mailbox.displace())
    }

    /// Hands out the jobs that can begin now. Returns `true` if the front should look again when their tasks have run.
    fn hand_out_jobs(&mut self, original: &mut CellState<S>) -> bool {
        let mut permits = self.calls.permits();
        let marks = self.marks.len();
        let mut may_be_ready = true;
        for _ in 0..permits.calls {
            if permits.places == 0 {
                // A call that has ended meanwhile wakes the front only if it saw all places taken.
                permits.places = self.calls.permits().places;
                may_be_ready = true;
            }
            let has_place = permits.places > 0;
            let Some(job) = original.first.take().or_else(|| self.next_job(original, has_place, &mut may_be_ready))
            else {
                return self.marks.len() > marks;
            };
            // A front's mailbox holds only jobs.
            if let Envelope::Job(job) = job {
                if job.needs_place() {
                    permits.places -= 1;
                }
                // A closure may make a condition true.
                may_be_ready |= is_closure(&job);
                self.hand_out(job, original);
            }
        }
        permits.calls > 0
    }

    /// Returns the next job whose condition holds, and sets aside those whose condition does not. `may_be_ready` is
    /// reset once none of the jobs that were set aside is ready, so that `hand_out_jobs` does not check them again.
    /// Unless the server `has_place`, only a job that needs none is returned.
    fn next_job(
        &mut self,
        original: &mut CellState<S>,
        has_place: bool,
        may_be_ready: &mut bool,
    ) -> Option<Envelope<S>> {
        let Self { front, unchecked, .. } = self;
        let fits = |job: &Envelope<S>| has_place || !job.needs_place();
        if !front.actor_type.has_conditions {
            return front.mailbox.displace_if(fits);
        }
        // A method must have had the chance to make its condition false, before that is checked for the next call.
        if self.calls.is_condition_in_use() {
            while unchecked.len() < front.mailbox.room() {
                let job = front.mailbox.displace_if(|job| job.purpose() != Purpose::Mark && fits(job))?;
                if !front.has_condition(job.method()) {
                    return Some(job);
                }
                unchecked.push_back(job);
            }
            return None;
        }
        if *may_be_ready {
            if let Some(job) = front.take_ready(original, &fits) {
                return Some(job);
            }
            *may_be_ready = false;
        }
        let mut next_unchecked = || unchecked.remove(unchecked.iter().position(fits)?);
        while let Some(job) = next_unchecked().or_else(|| front.mailbox.displace_if(fits)) {
            if let Some(job) = front.unless_set_aside(original, job) {
                return Some(job);
            }
        }
        None
    }

    /// Clones the original, and starts a task that runs the job on that clone. A mark is kept until earlier calls have ended.
    fn hand_out(&mut self, job: Box<Job<S>>, original: &mut CellState<S>) {
        let front = &*self.front;
        let method = job.head.method;
        let purpose = job.purpose();
        if purpose == Purpose::Mark {
            // A shutdown begins with a mark, and the methods may wait for `is_stopping`.
            self.calls.wake_all();
            return self.marks.push_back((self.next_number, job));
        } else if purpose == Purpose::Input && self.calls.are_all_inputs() {
            // All running calls come from the server's own inputs (streams, futures and timers). If it has no references
            // left, they have to pause: calls that overlap would keep it from becoming idle, and so from ending.
            pause_if_unreferenced(front);
        }
        let clone = match as_method(|| catch_panic(|| (self.clone)(&mut *original.actor))) {
            Ok(clone) => clone,
            Err(text) => return self.fail_after_panic(job, text),
        };
        if is_closure(&job) {
            return self.run_on_original(job, original, clone);
        }
        let has_condition = front.actor_type.has_conditions && front.has_condition(method);
        let kind = CallKind { purpose, has_condition, needs_place: job.needs_place() };
        ClonedCall::start(self.front.clone(), &self.calls, self.next_number, kind, job, clone);
        self.next_number += 1;
        if kind.has_condition {
            // The call may have been set aside before the marks came, so they wait for it, too.
            for (behind, _) in &mut self.marks {
                *behind = self.next_number;
            }
        }
    }

    /// Runs the closure of a timer or of `when_local`. It gets `&mut`, so the later clones have to see its changes. If it
    /// panics, the `backup` takes the place of what it has left.
    fn run_on_original(&self, mut job: Box<Job<S>>, original: &mut CellState<S>, mut backup: Box<CellState<S>>) {
        let answer = job.head.call.as_ref().and_then(|call| call.answer.as_ref());
        let is_wanted = answer.is_none_or(|answer| answer.begin());
        as_method(|| {
            let ran = if is_wanted { catch_panic(|| job.work.run(&mut *original.actor)) } else { Ok(()) };
            match ran {
                Ok(()) => drop_safely(job),
                Err(text) => {
                    (self.swap)(&mut *original.actor, &mut *backup.actor);
                    self.fail_after_panic(job, text);
                }
            }
            drop(CellState::end(Some(backup)));
        });
    }

    fn fail_after_panic(&self, job: Box<Job<S>>, text: PanicText) {
        let name = job.head.method.map_or("when_local", MethodInfo::name);
        let text = if self.front.system.settings().send_panic_text { text } else { None };
        self.front.refuse(job.into(), panicked(name, text));
    }
}

/// Returns `true` for the job of a closure that takes the state.
fn is_closure<S: ActorSystem>(job: &Job<S>) -> bool {
    job.head.method.is_none() && job.head.kind == MethodKind::Sync
}

/// The steps of an activity that has no task: see `parked.rs`.
impl<S: ActorSystem> ClonerActivity<S> {
    /// Hands out a job that has not been in the mailbox. Returns it if it has to wait there.
    pub(super) fn try_hand_out(&mut self, job: Box<Job<S>>) -> Option<Box<Job<S>>> {
        if !self.is_free() {
            return Some(job);
        }
        let Some(mut original) = self.original.take() else { return Some(job) };
        // The user's `Clone` may block, like a method.
        S::ResultHandler::on_begin();
        self.hand_out(job, &mut original);
        self.original = Some(original);
        None
    }

    /// Lists a call that has not been in the mailbox, and returns its clone. Returns `None` if the call has to wait there.
    pub(super) fn try_clone(&mut self, run: LongRun) -> Option<CloneAttempt<S>> {
        if !self.is_free() {
            return None;
        }
        let original = self.original.as_mut()?;
        // The user's `Clone` may block, like a method.
        S::ResultHandler::on_begin();
        let clone = match as_method(|| catch_panic(|| (self.clone)(&mut *original.actor))) {
            Ok(clone) => clone,
            Err(text) => return Some(Err(text)),
        };
        let kind = CallKind { purpose: Purpose::default(), has_condition: false, needs_place: true };
        let turn = self.calls.add(self.next_number, kind, run);
        self.next_number += 1;
        Some(Ok((clone, turn)))
    }

    /// Returns `true` if a call may begin, and would overtake none.
    fn is_free(&self) -> bool {
        let permits = self.calls.permits();
        permits.calls > 0 && permits.places > 0 && !self.front.mailbox.needs_attention()
    }

    /// Returns what the activity needs. `waker` is woken when that may have changed.
    pub(super) fn listen(&self, waker: &Waker) -> Need {
        let mailbox = &self.front.mailbox;
        if !self.calls.listen_if_busy(waker) {
            return if mailbox.needs_attention() { Need::Task } else { Need::End };
        }
        if mailbox.poll_stop_now(waker) || mailbox.needs_attention() { Need::Task } else { Need::Nothing }
    }

    pub(super) fn spawn(self) {
        self.front.clone().go_on_in_task(Box::pin(self));
    }

    pub(super) fn end(mut self) {
        if let Some(original) = self.original.take() {
            self.front.give_back(original);
        }
    }
}

impl<S: ActorSystem> Drop for ClonerActivity<S> {
    fn drop(&mut self) {
        for job in mem::take(&mut self.unchecked) {
            self.front.refuse(job, self.front.stopped());
        }
        match self.original.take() {
            Some(original) if self.front.has_on_stop() => Orphan::end(self.front.clone(), self.calls.clone(), original),
            Some(original) => self.front.discard(original),
            None => {}
        }
    }
}
