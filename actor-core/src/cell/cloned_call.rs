//! A call of a cloned server: one task, which owns the clone and the running job.
//!
//! The job begins and waits like that of any actor, with the server's cell. Only its state is not the one of that cell.

use std::{
    future::poll_fn,
    mem,
    sync::Arc,
    task::{Context, Poll},
};

use actor_wire::drop_safely;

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
    ActorSystem, BoxFuture,
    call::{
        frame::{MethodKind, as_method},
        parts::Purpose,
    },
    scheduler::{
        budget::return_without_budget,
        estimate::{Estimate, RunMode},
        inline::begin_to_run,
        next_task::{HeldWakes, begin_long_method, run_long},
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
        let line = server.line_at(Arc::as_ptr(&server).addr(), job.head.method);
        let turn = clones.add(number, kind, run);
        let call = Self { stage: Stage::Queued(job, clone), server: server.clone(), turn };
        server.spawn_task(line, call.run());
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
                let _long = if this.server.never_blocks() { None } else { Some(run_long(&this.server.system)) };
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
        let never_blocks = server.never_blocks();
        let _method = if never_blocks { None } else { server.prepare_thread(method, estimate) };
        // A long method may wait in `block_in_place` for an actor that it has woken, so that wake must not be held back.
        let _long = if never_blocks && estimate.mode == RunMode::Schedule { Some(begin_long_method()) } else { None };
        if queued.head.kind == MethodKind::Shared {
            queued = Sharing::around(server, queued);
        }
        let mut job = RunningJob::new(method, queued.head.kind);
        job.frame.is_on_clone = true;
        server.run_alone(clone, queued, &mut job, estimate, Runner::Task(cx.waker()))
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
            Stage::Waiting(method) => drop_safely(method),
            Stage::Ended => {}
        }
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
