//! The interceptors of a run, on the client and on the servers.

use std::{
    collections::BTreeSet,
    future::pending,
    panic::resume_unwind,
    sync::{Arc, Mutex},
    time::Duration,
};

use distributed_actor::intercept::{Ended, Intercepted, Interceptor, Rejection};
use tokio::time::{sleep, timeout};

use super::{
    plan::{MS, Plan, one_of},
    replica_rules::messages_run_or_are_reported,
    rules::{Verdict, holds, results_are_true},
    traffic::{History, Kind},
    world::CREDENTIAL,
};
use crate::random::Random;

/// How the interceptors of a run behave.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Manners {
    /// They wait a little, and run each call once. So all rules of a run without them hold.
    Orderly,
    Careless,
}

/// An interceptor that draws what it does with each call.
pub(super) struct Drawn {
    manners: Manners,
    random: Mutex<Random>,
    /// The end of an earlier call.
    kept: Arc<Mutex<Option<Ended>>>,
}

#[derive(Debug, Clone, Copy)]
enum Deed {
    Run,
    Pause,
    /// Drops `run` after a while.
    RunBriefly,
    /// Moves the call to a task that runs it, and goes on without waiting for that.
    HandOver,
    KeepEnd,
    ReturnKeptEnd,
    Reject,
    Panic,
    Hang,
}

impl Drawn {
    /// `place` tells the interceptors of one run apart.
    pub(super) fn new(manners: Manners, seed: u64, place: u64) -> Self {
        Self { manners, random: Mutex::new(Random::seeded(seed ^ (place << 32))), kept: Arc::default() }
    }

    fn draw<T: Copy>(&self, all: &[T]) -> T {
        one_of(&mut self.random.lock().unwrap(), all)
    }

    fn pause(&self) -> Duration {
        self.draw(&[0, 1, 1, 10]) * MS
    }

    async fn misbehave(&self, call: Intercepted) -> Result<Ended, Rejection> {
        use Deed::*;
        let mut call = Some(call);
        let mut ends = Vec::new();
        for _ in 0..self.draw(&[1, 2, 3, 5]) {
            let deeds = [
                Run,
                Run,
                Run,
                Run,
                Run,
                Run,
                Pause,
                RunBriefly,
                HandOver,
                KeepEnd,
                ReturnKeptEnd,
                Reject,
                Panic,
                Hang,
            ];
            match (self.draw(&deeds), &mut call) {
                (Run, Some(call)) => ends.push(call.run().await),
                (RunBriefly, Some(call)) => ends.extend(timeout(self.draw(&[0, 5, 50, 200]) * MS, call.run()).await),
                (HandOver, call @ Some(_)) => drop(tokio::spawn(run_twice(call.take().unwrap(), self.pause()))),
                (KeepEnd, _) => *self.kept.lock().unwrap() = ends.pop(),
                (ReturnKeptEnd, _) => ends.splice(..0, self.kept.lock().unwrap().take()).for_each(drop),
                (Reject, _) => return Err(Rejection::overloaded("careless")),
                // This panic prints nothing.
                (Panic, _) => resume_unwind(Box::new("careless")),
                // Only its deadline ends such a call, and a message has none.
                (Hang, Some(call)) if call.deadline().is_some() && self.draw(&[true, false, false]) => pending().await,
                _ => sleep(self.pause()).await,
            }
        }
        ends.into_iter().next().ok_or(Rejection::too_many(10 * MS))
    }
}

async fn run_twice(mut call: Intercepted, pause: Duration) {
    for _ in 0..2 {
        sleep(pause).await;
        let _ = call.run().await;
    }
}

impl Interceptor for Drawn {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        if call.peer().is_none() {
            call.set_credential(CREDENTIAL);
        }
        if self.manners == Manners::Careless && self.draw(&[true, false]) {
            return self.misbehave(call).await;
        }
        if self.draw(&[true, false]) {
            sleep(self.pause()).await;
        }
        Ok(call.run().await)
    }
}

/// Checks that only idempotent calls run twice, and that no result hides a run.
pub(super) fn check_truth(_: &Plan, history: &History) -> Verdict {
    let mut ran = BTreeSet::new();
    for run in &history.records.runs {
        let is_idempotent = history.requests.get(run.number).is_some_and(|it| it.kind == Kind::IdempotentCall);
        holds(ran.insert(run.number) || is_idempotent, || format!("a request ran twice: {run:?}"))?;
    }
    results_are_true(history, &ran)?;
    messages_run_or_are_reported(history, &ran)
}
