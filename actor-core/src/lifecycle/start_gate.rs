//! Holds back the start of an actor that exists already, and the first call of an actor that has started.

use std::sync::Arc;

use super::hooks::{run_start, unattended};
use crate::{DistributedActor, cell::Job, context::cancel::Latch};

/// Lets an actor proceed in stages.
#[derive(Default)]
pub(crate) struct StartGate {
    pub(crate) may_start: Latch,
    pub(crate) has_started: Latch,
    may_take_calls: Latch,
}

impl StartGate {
    /// Creates a gate that holds back the start.
    pub(crate) fn closed() -> Arc<Self> {
        Arc::default()
    }

    /// Creates a gate that holds nothing back, and only reports the start.
    pub(crate) fn opened() -> Arc<Self> {
        let gate = Self::closed();
        gate.open();
        gate
    }

    /// Lets the actor start, and then take calls.
    pub(crate) fn open(&self) {
        self.may_take_calls.set();
        self.may_start.set();
    }

    pub(crate) fn is_open(&self) -> bool {
        self.may_take_calls.is_set()
    }

    /// Creates the first job of an actor, which starts it and ends when it may take calls.
    pub(crate) fn job<A: DistributedActor>(self: Arc<Self>) -> Box<Job<A::System>> {
        unattended(move |actor: &mut A, context| {
            Box::pin(async move {
                self.may_start.wait().await;
                if run_start(actor, context).await {
                    self.has_started.set();
                    self.may_take_calls.wait().await;
                }
            })
        })
    }
}
