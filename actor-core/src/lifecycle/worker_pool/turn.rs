//! A job in the hands of a worker. The pool learns when it computes, waits and ends.

use std::{future::poll_fn, sync::Arc, thread};

use super::{load::Hold, workers::Workers};
use crate::{
    ActorSystem, BoxFuture, SystemError,
    call::{frame::MethodKind, reply_cell::ReplyReceiver},
    cell::{AnyActor, AnyWork, Job, JobHead, access::Access, nothing},
};

/// A job's part in the load of a worker. Dropping this frees the worker, however the job has ended.
pub(super) struct Turn<S: ActorSystem> {
    workers: Arc<Workers<S>>,
    pub(super) worker: usize,
    /// The job's place in the order of the pool. `None` for a probe, which only waits for the worker's own work.
    pub(super) number: Option<u64>,
    pub(super) hold: Hold,
    is_shared: bool,
    /// `true` while a job has not returned.
    is_open: bool,
}

impl<S: ActorSystem> Turn<S> {
    /// Creates a turn that the worker's load counts already.
    pub(super) fn new(workers: Arc<Workers<S>>, worker: usize, number: Option<u64>, hold: Hold) -> Self {
        Self { workers, worker, number, hold, is_shared: false, is_open: false }
    }

    /// Returns a job that runs `job`, and ends the turn with it.
    pub(super) fn around(mut self, mut job: Box<Job<S>>) -> Box<Job<S>> {
        let head = JobHead { method: job.head.method, kind: job.head.kind, call: job.head.call.take() };
        (self.is_shared, self.is_open) = (head.kind == MethodKind::Shared, true);
        Job::new(head, Handed { job, turn: Some(self) })
    }

    /// Returns `true` if the job may have panicked, so that the worker's state is about to end.
    pub(super) fn may_end_worker(&self) -> bool {
        self.is_open && (!self.is_shared || thread::panicking())
    }

    fn set_hold(&mut self, hold: Hold) {
        if self.is_shared && hold != self.hold {
            self.workers.change_hold(self.worker, std::mem::replace(&mut self.hold, hold), hold);
        }
    }
}

impl<S: ActorSystem> Drop for Turn<S> {
    fn drop(&mut self) {
        self.workers.end_turn(self);
    }
}

impl<S: ActorSystem> ReplyReceiver for Turn<S> {
    fn begin(&self) -> bool {
        false
    }

    fn fail(&self, _: SystemError) {}
}

struct Handed<S: ActorSystem> {
    job: Box<Job<S>>,
    turn: Option<Turn<S>>,
}

impl<S: ActorSystem> AnyWork<S> for Handed<S> {
    fn run(&mut self, actor: &mut dyn AnyActor<S>) {
        self.job.work.run(actor);
        if let Some(turn) = &mut self.turn {
            turn.is_open = false;
        }
    }

    fn begin<'a>(&mut self, access: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        let Some(mut turn) = self.turn.take() else { return nothing() };
        turn.set_hold(Hold::Claim);
        let mut method = self.job.work.begin(access);
        Box::pin(async move {
            let mut turn = turn;
            poll_fn(|cx| {
                turn.set_hold(Hold::Claim);
                let polled = method.as_mut().poll(cx);
                if polled.is_pending() {
                    turn.set_hold(Hold::Nothing);
                }
                polled
            })
            .await;
            turn.is_open = false;
        })
    }
}
