//! Holds back the start of an actor that exists already, and the first call of an actor that has started.

use std::{
    future::poll_fn,
    sync::{Arc, Mutex, MutexGuard},
    task::{Poll, Waker},
};

use actor_wire::{lock, wake};

use super::hooks::{StartCell, run_start};
use crate::{DistributedActor, system::Job};

/// How far an actor may proceed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StartStage {
    /// It may not start yet.
    Built,
    /// It may start.
    Started,
    /// It may take calls.
    Open,
}

/// Lets an actor proceed in stages.
pub(super) struct StartGate(Mutex<GateState>);

struct GateState {
    stage: StartStage,
    waiting: Option<Waker>,
}

impl StartGate {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(GateState { stage: StartStage::Built, waiting: None }))
    }

    /// Returns how far the actor may proceed now.
    pub(crate) fn stage(&self) -> StartStage {
        self.lock().stage
    }

    /// Lets the actor proceed as far as `stage`.
    pub(super) fn go(&self, stage: StartStage) {
        let waiting = {
            let mut inner = self.lock();
            inner.stage = inner.stage.max(stage);
            inner.waiting.take()
        };
        wake(waiting);
    }

    async fn reached(&self, stage: StartStage) {
        poll_fn(|cx| {
            let mut inner = self.lock();
            if inner.stage >= stage {
                return Poll::Ready(());
            }
            inner.waiting = Some(cx.waker().clone());
            Poll::Pending
        })
        .await;
    }

    fn lock(&self) -> MutexGuard<'_, GateState> {
        lock(&self.0)
    }
}

/// Creates the first job of an actor that is held back. The job starts the actor, reports that to `told`, and lets it
/// take calls, each as soon as `gate` allows it.
pub(super) fn start_held<A: DistributedActor>(gate: Arc<StartGate>, told: Arc<StartCell>) -> Box<Job<A>> {
    let tell = told.clone();
    Job::begin(
        move |actor: &mut A, context| {
            Box::pin(async move {
                gate.reached(StartStage::Started).await;
                if run_start(actor, context).await {
                    tell.fill(Ok(()));
                    gate.reached(StartStage::Open).await;
                }
            })
        },
        told,
    )
}
