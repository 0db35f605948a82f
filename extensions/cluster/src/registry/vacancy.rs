//! Reports a singleton that does not start, or that may run twice, in the node's health and in the log.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use actor_core::{ActorId, LogLimit, OneLine, Terminated};
use actor_wire::now;

use super::shared::Shared;

/// How long a singleton may be without a host before that is reported. Its first start and its moves take less.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long an actor has to keep the name before its node counts as a host. An actor whose start fails has the name, too.
const PROBATION: Duration = Duration::from_millis(500);

/// The reason while this node waits for its actor to stop.
pub(super) const STILL_STOPPING: &str = "its former actor on this node has not ended yet";

/// Watches whether a singleton that this node offers to run has a host. Dropping it ends the report.
pub(super) struct Vacancy {
    shared: Arc<Shared>,
    name: String,
    /// Since when this node knows of no host.
    since: Option<Instant>,
    /// The actor that was last seen with the name, and since when.
    holder: Option<(ActorId, Instant)>,
    /// Why this node's latest attempt has failed, unless there was a host since then.
    failure: Option<String>,
    /// Why the singleton does not start.
    obstacle: Option<String>,
    /// Why the singleton runs twice, or could.
    excess: Option<String>,
    /// `true` if this offer has put a message into the health. Another offer on this node may have the same name.
    is_reported: bool,
    lines: LogLimit,
}

impl Vacancy {
    pub(super) fn new(shared: Arc<Shared>, name: String) -> Self {
        Self {
            shared,
            name,
            since: None,
            holder: None,
            failure: None,
            obstacle: None,
            excess: None,
            is_reported: false,
            lines: LogLimit::default(),
        }
    }

    /// Records that the function that makes the actor has panicked.
    pub(super) fn make_panicked(&mut self) {
        self.failure = Some("the function that makes it has panicked".into());
    }

    /// Records how the actor on this node has ended.
    pub(super) fn actor_ended(&mut self, how: &Terminated) {
        if matches!(how, Terminated::Stopped) {
            // However short its life was, it has started.
            self.end();
        } else {
            self.failure = Some(format!("its latest actor on this node has failed: {how}"));
        }
    }

    /// Updates the report. `why` gets the failure of this node's latest attempt. It returns what keeps this node from
    /// starting the actor, or `None` if nothing is wrong.
    pub(super) fn look(&mut self, why: impl FnOnce(Option<String>) -> Option<String>) {
        if let Some(actor) = self.shared.with(|state| state.directory.named(&self.name)) {
            return self.seen(actor);
        }
        let since = *self.since.get_or_insert_with(now);
        if now().saturating_duration_since(since) < PATIENCE {
            return;
        }
        let Some(why) = why(self.failure.clone()) else { return self.clear() };
        let message = format!("singleton `{}` does not start: {why}", self.name);
        if self.lines.admit(()).is_some() {
            tracing::warn!("{}", OneLine(&message));
        }
        self.obstacle = Some(message);
        self.report();
    }

    /// Sets why the singleton has run twice, or could. Logs a new reason.
    pub(super) fn set_excess(&mut self, why: Option<String>) {
        let message = why.map(|why| format!("singleton `{}` {why}", self.name));
        if message == self.excess {
            return;
        }
        if let Some(message) = &message {
            tracing::warn!("{}", OneLine(message));
        }
        self.excess = message;
        self.report();
    }

    /// Ends the vacancy once this actor has had the name for long enough.
    fn seen(&mut self, actor: ActorId) {
        let since = match self.holder {
            Some((holder, since)) if holder == actor => since,
            _ => now(),
        };
        self.holder = Some((actor, since));
        if now().saturating_duration_since(since) >= PROBATION {
            self.end();
        }
    }

    /// Records that the singleton has had a host, so the wait for the next one starts anew.
    fn end(&mut self) {
        self.since = None;
        self.failure = None;
        self.clear();
    }

    fn clear(&mut self) {
        self.obstacle = None;
        self.report();
    }

    /// Puts this offer's message into the node's health, or removes the one that it has put there.
    fn report(&mut self) {
        let message = self.obstacle.as_ref().or(self.excess.as_ref());
        if let Some(message) = message {
            self.shared.with(|state| state.vacancies.insert(self.name.clone(), message.clone()));
        } else if self.is_reported {
            self.shared.with(|state| state.vacancies.remove(&self.name));
        }
        self.is_reported = message.is_some();
    }
}

impl Drop for Vacancy {
    fn drop(&mut self) {
        self.excess = None;
        self.clear();
    }
}
