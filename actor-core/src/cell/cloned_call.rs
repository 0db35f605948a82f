//! A call of a cloned server: one task, which owns the clone and the running job.
//!
//! A short method that another node has called begins on the reader of the connection, and gets its task only if it waits.
//!
//! The job begins and waits like that of any actor, with the server's cell. Only its state is not the one of that cell.

use std::{
    future::poll_fn,
    mem,
    sync::{Arc, Mutex, atomic::Ordering::Relaxed},
    task::{Context, Poll, Wake, Waker},
};

use actor_wire::{drop_safely, lock};

use super::{
    ActorCell, AnyActor, AnyWork, CellState, Job, JobEnd, JobHead, PendingMethod,
    access::{Access, Borrowed, Lend, LentState},
    activity::Runner,
    begin::Ran,
    clones::{CallKind, CloneTurn, Clones},
    mailbox::LongRun,
    nothing,
    running_job::RunningJob,
    task::Rest,
};
use crate::{
    ActorSystem, BoxFuture, Header, SystemError,
    cell::{
        any_call::{AnyCall, MethodFacts},
        direct::{Attempt, Begun, Recipient},
        enqueue::panicked,
        parts::Purpose,
    },
    context::frame::{MethodKind, as_method},
    scheduler::{
        blocking::outside_runtime,
        budget::return_without_budget,
        estimate::{Estimate, RunMode},
        inline::begin_to_run,
        next_task::{HeldWakes, begin_long_method, has_other_workers, wake_later},
    },
};

/// The work of a call's task. The turn is dropped last, so that the server cannot end before the clone is gone.
pub(crate) struct ClonedCall<S: ActorSystem> {
    stage: Stage<S>,
    server: Arc<ActorCell<S>>,
    turn: CloneTurn,
}

enum Stage<S: ActorSystem> {
    Queued(Box<Job<S>>, Box<CellState<S>>),
    Waiting(PendingMethod<S>),
    Ended,
}

impl<S: ActorSystem> ClonedCall<S> {
    /// Lists a call under `number`, and starts its task.
    pub(crate) fn start(
        server: Arc<ActorCell<S>>,
        clones: &Arc<Clones>,
        number: u64,
        kind: CallKind,
        job: Box<Job<S>>,
        clone: Box<CellState<S>>,
    ) {
        let run = LongRun {
            method: job.head.method,
            since: None,
            parent: job.head.call.as_ref().and_then(|call| call.header.parent.clone()),
            is_input: kind.purpose == Purpose::Input,
        };
        let turn = clones.add(number, kind, run);
        Self { stage: Stage::Queued(job, clone), server, turn }.spawn();
    }

    /// Begins the call of another node on this task, if its method has proved short and the server is free for it.
    #[inline(never)]
    pub(super) fn try_begin(
        server: &ActorCell<S>,
        facts: &MethodFacts,
        call: &mut dyn AnyCall<S>,
        header: &mut Header,
        caller: &mut dyn Recipient<S>,
    ) -> Option<Result<(), SystemError>> {
        let method = facts.info();
        let is_plain = !server.is_blocking() && !server.mailbox.is_overloaded() && !header.timeout.is_zero();
        if !is_plain || facts.delegates || !server.may_run_inline() {
            return None;
        }
        let (_, _, protocol) = call.parts();
        let entry = server.entry_in(protocol.unwrap_or(server.actor_type.own_methods), method)?;
        let mode = server.estimate(method).mode;
        // A method that interleaves needs a share of its state, which only a job has.
        if mode == RunMode::Schedule || entry.lend.is_some() {
            return None;
        }
        let run = LongRun { method: Some(method), since: None, parent: header.parent.clone(), is_input: false };
        let (mut clone, turn) = match server.owner()?.try_clone(server, run)? {
            Ok(cloned) => cloned,
            Err(text) => return Some(Err(panicked(method.name(), text))),
        };
        let kind = if entry.begin.is_some() { MethodKind::Async } else { MethodKind::Sync };
        let mut job = RunningJob::new(Some(method), kind);
        job.frame.is_on_clone = true;
        job.begin_call(server, method, header, mode);
        let mut ran = Ok(());
        if let Some(begin) = entry.begin {
            let (args, result, _) = call.parts();
            let mut attempt = Attempt { begin, args, result, recipient: caller, header, begun: Begun::Returned };
            clone = match server.begin_async(clone, &mut job, &mut attempt, Runner::Caller) {
                Ok((clone, _)) | Err(Rest::Jobs(clone)) => clone,
                Err(Rest::Method(rest) | Rest::Waiting(rest)) => {
                    Self { stage: Stage::Waiting(rest), server: server.arc(), turn }.spawn_after_batch();
                    return Some(Ok(()));
                }
            };
        } else {
            ran = server.run_sync(&mut clone, Some(method), Some(&mut job), |actor| call.run(actor, caller));
        }
        as_method(|| drop(CellState::end(Some(clone))));
        // The front can then do its work on this task.
        let _held = HeldWakes::for_call(server.system.settings());
        drop(turn);
        Some(ran.map_err(|error| *error))
    }

    fn spawn(self) {
        self.server.clone().spawn_task(self.server.thread_of_methods(), self.run());
    }

    /// Starts the task when the reader has begun the calls that came with this one. Another worker would otherwise wake up for
    /// each of them, and find it still waiting.
    fn spawn_after_batch(self) {
        if self.turn.is_alone() || !has_other_workers(self.server.system.settings()) {
            return self.spawn();
        }
        wake_later([Waker::from(Arc::new(UnspawnedCall(Mutex::new(Some(self)))))]);
    }

    /// Returns the future of the task.
    fn run(self) -> impl Future<Output = ()> + Send {
        let mut call = Some(self);
        poll_fn(move |cx| {
            let Some(this) = &mut call else { return Poll::Ready(()) };
            let settings = this.server.system.settings();
            begin_to_run(settings.pool.as_deref());
            // The reply and the front are woken when the call is gone, and can then do their work on this task.
            let _held = HeldWakes::for_call(settings);
            if !this.turn.is_cut() {
                let _long = if this.server.is_blocking() { Some(begin_long_method()) } else { None };
                as_method(|| this.advance(cx));
            }
            if matches!(this.stage, Stage::Waiting(_)) && !this.turn.is_cut() {
                return Poll::Pending;
            }
            as_method(|| call = None);
            Poll::Ready(())
        })
    }

    /// Goes on until the method waits or has ended.
    fn advance(&mut self, cx: &mut Context<'_>) {
        let mut ran = match mem::replace(&mut self.stage, Stage::Ended) {
            Stage::Queued(job, clone) => self.begin(job, clone, cx),
            Stage::Waiting(method) => Err(Rest::Method(method)),
            Stage::Ended => return,
        };
        if let Err(Rest::Method(method)) = &mut ran
            && let Poll::Ready(ended) = method.as_mut().poll(cx)
        {
            ran = Ok(ended);
        }
        match ran {
            Ok((clone, end)) => {
                if matches!(end, JobEnd::Panicked) {
                    self.turn.note_panic();
                }
                CellState::end(Some(clone));
            }
            Err(Rest::Method(method) | Rest::Waiting(method)) => {
                self.stage = Stage::Waiting(method);
                self.turn.waits(cx.waker());
            }
            Err(Rest::Jobs(clone)) => drop(CellState::end(Some(clone))),
        }
    }

    fn begin(&self, mut queued: Box<Job<S>>, clone: Box<CellState<S>>, cx: &Context<'_>) -> Ran<S> {
        let server = &self.server;
        let method = queued.head.method;
        let estimate = method.map_or(Estimate::UNKNOWN, |method| server.estimate(method));
        // A long method may wait in `block_in_place` for an actor that it has woken, so that wake must not be held back.
        let _long = if estimate.mode == RunMode::Schedule { Some(begin_long_method()) } else { None };
        if queued.head.kind == MethodKind::Shared {
            queued = Sharing::around(server, queued);
        }
        let mut job = RunningJob::new(method, queued.head.kind);
        job.frame.is_on_clone = true;
        let _running = server.note_on_worker(method);
        let is_sync = queued.head.kind == MethodKind::Sync;
        let run = || server.run_alone(clone, queued, &mut job, estimate, Runner::Task(cx.waker()));
        if is_sync { outside_runtime(run) } else { run() }
    }
}

/// Ends a call whose server was killed, or whose runtime is gone.
impl<S: ActorSystem> Drop for ClonedCall<S> {
    fn drop(&mut self) {
        match mem::replace(&mut self.stage, Stage::Ended) {
            Stage::Queued(job, clone) => {
                self.server.refuse(job.into(), self.server.stopped());
                CellState::end(Some(clone));
            }
            Stage::Waiting(method) => {
                self.server.listeners().has_cut_method.store(true, Relaxed);
                drop_safely(method);
            }
            Stage::Ended => {}
        }
    }
}

/// A call that gets its task when this is woken.
struct UnspawnedCall<S: ActorSystem>(Mutex<Option<ClonedCall<S>>>);

impl<S: ActorSystem> Wake for UnspawnedCall<S> {
    fn wake(self: Arc<Self>) {
        let Some(call) = lock(&self.0).take() else { return };
        call.server.clone().run_task(Box::pin(call.run()));
    }
}

/// The work of a method that interleaves. It expects a share of its state, although nothing else uses the clone.
struct Sharing<S: ActorSystem>(Option<(Box<Job<S>>, Lend<S>)>);

impl<S: ActorSystem> Sharing<S> {
    fn around(server: &ActorCell<S>, mut job: Box<Job<S>>) -> Box<Job<S>> {
        let head = JobHead { method: job.head.method, kind: MethodKind::Async, call: job.head.call.take() };
        let lend = head.method.and_then(|method| server.entry(method)?.lend?());
        Job::new(head, Self(lend.map(|lend| (job, lend))))
    }
}

impl<S: ActorSystem> AnyWork<S> for Sharing<S> {
    fn begin<'a>(&mut self, access: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        let (Some((mut job, lend)), Access::Alone(clone)) = (self.0.take(), access) else { return nothing() };
        Box::pin(async move {
            let lent = lend.0(clone.actor());
            let _lender = Lender { lent: Some(lent.clone()), actor: clone.actor() };
            let mut share = Access::Shared(Borrowed { lent, context: None });
            // A `fn` of a reentrant actor runs within `begin`.
            let method = return_without_budget(|| job.work.begin(&mut share));
            if let Some(method) = method {
                method.await;
            }
        })
    }
}

/// Puts a shared state back into its clone, however the method ends.
struct Lender<'a, S: ActorSystem> {
    lent: Option<Arc<dyn LentState<S>>>,
    actor: &'a mut dyn AnyActor<S>,
}

impl<S: ActorSystem> Drop for Lender<'_, S> {
    fn drop(&mut self) {
        if let Some(lent) = self.lent.take() {
            lent.give_back(self.actor);
        }
    }
}
