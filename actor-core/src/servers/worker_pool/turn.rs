//! A job in the hands of a worker. The pool learns when it computes, waits and ends.

use std::{future::poll_fn, mem, sync::Arc, task::Poll, thread};

use super::{
    load::{Assignment, WorkerUse},
    workers::Workers,
};
use crate::{
    ActorSystem, BoxFuture, MethodInfo,
    cell::{AnyActor, AnyWork, Job, JobHead, access::Access, nothing},
    context::frame::MethodKind,
    scheduler::{blocking::outside_runtime, budget::without_budget},
};

/// A part of the load of a worker. Dropping this frees the worker, however its job has ended.
pub(super) struct WorkerTurn<S: ActorSystem> {
    workers: Arc<Workers<S>>,
    /// What the worker's load counts already. `None` for a job that needs no turn of its own.
    assignment: Option<Assignment>,
    method: Option<&'static MethodInfo>,
    /// `true` if the job interleaves with others.
    is_shared: bool,
    /// `true` while a job has not returned.
    is_open: bool,
}

impl<S: ActorSystem> WorkerTurn<S> {
    pub(super) fn new(workers: &Arc<Workers<S>>, assignment: Option<Assignment>) -> Self {
        Self { workers: workers.clone(), assignment, method: None, is_shared: false, is_open: false }
    }

    /// Returns a job that runs `job`, and ends the turn with it.
    pub(super) fn around(mut self, mut job: Box<Job<S>>) -> Box<Job<S>> {
        let head = JobHead { method: job.head.method, kind: job.head.kind, call: job.head.call.take() };
        self.method = head.method;
        self.is_shared = head.kind == MethodKind::Shared;
        self.is_open = true;
        Job::new(head, Handed { job, turn: Some(self) })
    }

    /// Runs user code.
    pub(super) fn compute(&self, run: &mut dyn FnMut()) {
        let _running = self.workers.cells[0].note_on_worker(self.method);
        run();
    }

    /// Tells the roster whether a job that interleaves computes or waits. Any other job claims its worker throughout.
    fn set_usage(&mut self, usage: WorkerUse) {
        if self.is_shared
            && let Some(assignment) = &mut self.assignment
            && assignment.usage != usage
        {
            let before = mem::replace(&mut assignment.usage, usage);
            self.workers.change(|roster| roster.loads.update(assignment.worker, |load| load.change(before, usage)));
        }
    }
}

impl<S: ActorSystem> Drop for WorkerTurn<S> {
    fn drop(&mut self) {
        let Some(assignment) = self.assignment else { return };
        self.workers.change(|roster| {
            roster.end_turn(assignment);
            // A job that has not returned may have panicked, which ends the worker's state. The probe keeps further
            // jobs away from the worker until it has dealt with that.
            if self.is_open && (!self.is_shared || thread::panicking()) {
                roster.probe(assignment.worker);
            }
        });
    }
}

/// The work of a job that was handed to a worker, together with its turn.
struct Handed<S: ActorSystem> {
    job: Box<Job<S>>,
    turn: Option<WorkerTurn<S>>,
}

impl<S: ActorSystem> AnyWork<S> for Handed<S> {
    fn run(&mut self, actor: &mut dyn AnyActor<S>) {
        if let Some(turn) = &mut self.turn {
            turn.compute(&mut || outside_runtime(|| without_budget(|| self.job.work.run(actor))));
            turn.is_open = false;
        }
    }

    fn begin<'a>(&mut self, access: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        let Some(mut turn) = self.turn.take() else { return nothing() };
        let mut access = Some(access);
        let mut method = None;
        let mut begin = || method = access.take().map(|access| self.job.work.begin(access));
        if turn.is_shared {
            // A `fn` of a reentrant actor runs at once.
            turn.set_usage(WorkerUse::Claim);
            turn.compute(&mut || without_budget(&mut begin));
        } else {
            begin();
        }
        let Some(mut method) = method else { return nothing() };
        Box::pin(poll_fn(move |cx| {
            let mut polled = Poll::Pending;
            turn.set_usage(WorkerUse::Claim);
            turn.compute(&mut || polled = method.as_mut().poll(cx));
            if polled.is_pending() {
                turn.set_usage(WorkerUse::Nothing)
            } else {
                turn.is_open = false
            }
            polled
        }))
    }
}
