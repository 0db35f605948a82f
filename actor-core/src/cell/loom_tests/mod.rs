//! Tests of the mailbox's races, in every interleaving. Run them with
//! `RUSTFLAGS="--cfg loom" cargo test -p actor-core --lib --release loom_`.
//!
//! The state of the actor is the list of jobs that have run. Only the thread that has taken the state can add to it, or
//! this would not compile.

mod interleaving;
mod order;
mod references;
mod room;
mod stop;
mod wakes;

use std::{
    sync::atomic::{AtomicBool, Ordering},
    task::{Wake, Waker},
    time::Duration,
};

use loom::{
    sync::{Arc, Mutex},
    thread,
};

use super::mailbox::{Batch, Mailbox, MailboxItem, Next, Pushed, Sent};
use crate::{cell::enqueue::Stop, scheduler::estimate::RunMode};

/// Jobs from this number on may interleave.
const SHARED: u32 = 100;

impl MailboxItem for u32 {
    fn is_plain(&self) -> bool {
        *self < SHARED
    }

    fn is_shared(&self) -> bool {
        *self >= SHARED
    }

    fn is_urgent(&self) -> bool {
        false
    }
}

const LIMIT: Duration = Duration::from_secs(1);

/// A capacity that no test fills.
const ROOMY: u32 = 8;

/// An actor without tasks. The thread that takes the state runs the waiting jobs to the end.
struct Actor {
    mailbox: Mailbox<Vec<u32>, u32>,
    /// The jobs that did not run.
    refused: Mutex<Vec<u32>>,
    /// The jobs that had run when the actor ended, once for each end.
    ends: Mutex<Vec<Vec<u32>>>,
}

impl Actor {
    fn with_mailbox(capacity: u32) -> Arc<Self> {
        let mailbox = Mailbox::new(Vec::new(), capacity);
        // The method has proved short.
        mailbox.estimates().record(0, 1, Duration::from_nanos(1));
        Arc::new(Self { mailbox, refused: Mutex::default(), ends: Mutex::default() })
    }

    fn new() -> Arc<Self> {
        Self::with_mailbox(ROOMY)
    }

    /// Makes a call on the slow path. Returns the ticket if the call waits.
    fn push(&self, job: u32) -> Option<u64> {
        match self.mailbox.push(job, usize::MAX, None, |_, _| false) {
            Pushed::Start(mut state, job, mode) => {
                assert!(mode == RunMode::Schedule);
                state.push(job);
                self.work(state);
                None
            }
            Pushed::Queued { ticket, .. } => Some(ticket),
            Pushed::Ended(job) | Pushed::Closed(job) => {
                self.refused.lock().unwrap().push(job);
                None
            }
            Pushed::Full(_) | Pushed::Deadlock(_) => panic!("it was asked to wait, and descends from nothing"),
        }
    }

    /// Runs `job` on this thread, and gives the state back.
    fn run_here(&self, mut state: Vec<u32>, job: u32) {
        state.push(job);
        if let Some(state) = self.mailbox.restore(state) {
            self.work(state);
        }
    }

    /// Calls a short `fn`: on this thread if the actor is idle.
    fn call(&self, job: u32) {
        match self.mailbox.take(0, LIMIT) {
            Some((state, _)) => self.run_here(state, job),
            None => {
                self.push(job);
            }
        }
    }

    /// Sends a one-way message.
    fn send(&self, job: u32) {
        match self.mailbox.take_for_later() {
            Some(state) => self.run_here(state, job),
            None => match self.mailbox.send(job, || 0, |_| ()) {
                Sent::Start(state) => self.work(state),
                Sent::Queued => {}
                Sent::NotPlain(job) => {
                    self.push(job);
                }
            },
        }
    }

    /// Does the work of the actor's task, taking several messages at once.
    fn work_through(&self, mut state: Vec<u32>) {
        let mut more = None;
        loop {
            if self.mailbox.is_stopping() {
                self.mailbox.put_back(&mut more);
            }
            if let Some(job) = more.as_mut().and_then(Batch::next) {
                state.push(job);
                continue;
            }
            match self.mailbox.next(state, false) {
                Next::Job(returned, job) => {
                    state = returned;
                    state.push(job);
                    self.mailbox.take_more(&mut more);
                }
                Next::Pause(_) => panic!("it was not asked to pause"),
                Next::Idle => return,
                Next::Stop(state) => return self.end(state),
            }
        }
    }

    /// Does the work of the actor's task.
    fn work(&self, mut state: Vec<u32>) {
        let mut pause = true;
        loop {
            match self.mailbox.next(state, pause) {
                Next::Job(returned, job) => {
                    state = returned;
                    state.push(job);
                }
                Next::Pause(returned) => {
                    state = returned;
                    pause = false;
                }
                Next::Idle => return,
                Next::Stop(state) => return self.end(state),
            }
        }
    }

    fn stop(&self) {
        if let Some(state) = self.mailbox.stop(Stop::AfterCurrent) {
            self.end(state);
        }
    }

    fn end(&self, state: Vec<u32>) {
        self.refused.lock().unwrap().extend(self.mailbox.end());
        self.ends.lock().unwrap().push(state);
    }

    /// Returns the jobs that have run. The actor must be idle.
    fn ran(&self) -> Vec<u32> {
        let state = self.mailbox.stop(Stop::AfterCurrent);
        assert!(self.mailbox.end().is_empty(), "an idle actor has work");
        state.expect("the state was not given back")
    }

    /// Returns the jobs that have run and those that have not. The actor must have ended exactly once.
    fn ran_and_refused(&self) -> (Vec<u32>, Vec<u32>) {
        let ends = self.ends.lock().unwrap();
        assert_eq!(ends.len(), 1, "it has to end once");
        (ends[0].clone(), self.refused.lock().unwrap().clone())
    }
}

fn spawn<T: 'static>(actor: &Arc<Actor>, run: impl FnOnce(&Actor) -> T + 'static) -> thread::JoinHandle<T> {
    let actor = actor.clone();
    thread::spawn(move || run(&actor))
}

fn sorted(mut jobs: Vec<u32>) -> Vec<u32> {
    jobs.sort_unstable();
    jobs
}

#[derive(Default)]
struct Woken(AtomicBool);

impl Woken {
    /// Returns whether there has been a wake, and forgets it.
    fn take(&self) -> bool {
        self.0.swap(false, Ordering::SeqCst)
    }

    fn wait(&self) {
        while !self.take() {
            thread::yield_now();
        }
    }
}

impl Wake for Woken {
    fn wake(self: std::sync::Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

fn waker() -> (std::sync::Arc<Woken>, Waker) {
    let woken = std::sync::Arc::new(Woken::default());
    (woken.clone(), Waker::from(woken))
}

/// Explores what three threads do, with at most four preemptions. All interleavings would be too many.
fn three_threads(run: impl Fn() + Send + Sync + 'static) {
    let mut model = loom::model::Builder::new();
    model.preemption_bound = Some(4);
    model.check(run);
}

/// Explores every interleaving of `run`, which gets an actor and the state that has been taken from it.
fn with_busy_actor(capacity: u32, run: impl Fn(Arc<Actor>, Vec<u32>) + Send + Sync + 'static) {
    loom::model(move || {
        let actor = Actor::with_mailbox(capacity);
        let (state, _) = actor.mailbox.take(0, LIMIT).unwrap();
        run(actor, state);
    });
}
