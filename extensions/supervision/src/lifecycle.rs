//! The stages in which a supervisor or an actor group stops.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::{BoxFuture, Exit, ExitReason, SpawnSystem, Waits, await_end, await_request};
use actor_wire::{after, lock};
use tokio::sync::watch;

use crate::time_limit::either;

/// When the children have to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// When they have run what they have accepted, because no later state will.
    AfterQueue,
    AfterMethod,
    /// At their next await, without their hooks.
    AtOnce,
}

/// Records whether a supervisor or an actor group was asked to stop, has stopped what runs below it, and has ended.
#[derive(Default)]
pub(crate) struct Lifecycle {
    /// `None` until a stop is requested.
    asked: watch::Sender<Option<Urgency>>,
    /// `true` when no child or member is left.
    stopped: watch::Sender<bool>,
    ended: watch::Sender<Option<ExitReason>>,
    /// Withdraws the system's report of a failure that the program has not noticed yet.
    failure_report: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    /// What the engine waits for.
    pub(crate) waits: Arc<Waits>,
}

impl Lifecycle {
    /// Requests a stop. A later request does not weaken a more urgent one.
    pub(crate) fn ask_to_stop(&self, urgency: Urgency) {
        self.asked.send_modify(|asked| *asked = (*asked).max(Some(urgency)));
    }

    pub(crate) fn asked_to_stop(&self) -> Option<Urgency> {
        *self.asked.borrow()
    }

    /// Waits until it is asked to end with at least this urgency.
    pub(crate) async fn until_asked(&self, urgency: Urgency) {
        // `self` keeps the sender alive.
        let _ = self.asked.subscribe().wait_for(|asked| *asked >= Some(urgency)).await;
    }

    /// Waits for children or members that were asked to stop. Returns `false` if that takes longer than `limit`, or if a request
    /// that is `too_urgent` comes first.
    pub(crate) async fn ends_in_time<T>(
        &self,
        system: &impl SpawnSystem,
        limit: Option<Duration>,
        too_urgent: Urgency,
        ended: impl Future<Output = T>,
    ) -> bool {
        let late: BoxFuture<'_, ()> = match limit {
            Some(limit) => system.sleep_until(after(limit)),
            None => Box::pin(std::future::pending()),
        };
        either(ended, either(late, self.until_asked(too_urgent))).await.is_ok()
    }

    /// Has the system report a failure until the program asks for the end, unless it is waiting for that already.
    pub(crate) fn report_unless_watched(&self, system: &impl SpawnSystem, reason: &ExitReason) {
        let mut report = lock(&self.failure_report);
        if self.ended.is_closed() {
            *report = Some(system.report_failed_tree(reason));
        }
    }

    /// Reports that no child or member is left.
    pub(crate) fn has_stopped(&self) {
        self.stopped.send_replace(true);
    }

    /// Waits until no child or member is left.
    pub(crate) async fn stopped(&self) {
        let _ = await_request(self.waits.clone(), self.stopped.subscribe().wait_for(|stopped| *stopped)).await;
    }

    /// Records the reason for the end, and wakes the tasks that wait in `ended`.
    pub(crate) fn end(&self, reason: ExitReason) {
        self.ended.send_replace(Some(reason));
    }

    /// Reports that the task is gone, because it has ended or because the runtime has dropped it.
    pub(crate) fn is_gone(&self) {
        self.has_stopped();
        self.ended.send_if_modified(|ended| {
            let is_first = ended.is_none();
            if is_first {
                *ended = Some(gone());
            }
            is_first
        });
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.borrow().is_some()
    }

    /// Waits for the end, and returns the reason.
    pub(crate) fn ended(&self) -> impl Future<Output = ExitReason> + Send + use<> {
        let mut ended = self.ended.subscribe();
        let report = lock(&self.failure_report).take();
        if let Some(withdraw) = report {
            withdraw();
        }
        let asked = self.asked.subscribe();
        let waits = self.waits.clone();
        async move {
            let is_stopping = move || asked.borrow().is_some();
            let reason = await_end(waits, is_stopping, ended.wait_for(Option::is_some)).await;
            reason.ok().and_then(|reason| reason.clone()).unwrap_or_else(gone)
        }
    }
}

/// Returns the exit reason for a task that is gone without having reported one.
fn gone() -> ExitReason {
    ExitReason::new(Exit::Shutdown, "its node has ended")
}
