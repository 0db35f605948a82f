//! Reports a singleton that does not start, in the node's health and in the log.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use actor_core::{LogLimit, OneLine};
use actor_wire::now;

use super::shared::Shared;

/// How long a singleton may be without a host before that is reported. Its first start and its moves take less.
const PATIENCE: Duration = Duration::from_secs(10);

/// The reason if `make` has panicked.
pub(super) const MAKE_PANICKED: &str = "the function that makes it has panicked";

/// Watches whether a singleton that this node offers to run has a host. Dropping it ends the report.
pub(super) struct Vacancy {
    shared: Arc<Shared>,
    name: String,
    /// Since when this node knows of no host.
    since: Option<Instant>,
    lines: LogLimit,
}

impl Vacancy {
    pub(super) fn new(shared: Arc<Shared>, name: String) -> Self {
        Self { shared, name, since: None, lines: LogLimit::default() }
    }

    /// Updates the report. `why` returns what keeps this node from starting the actor, or `None` if nothing is wrong.
    pub(super) fn look(&mut self, why: impl FnOnce() -> Option<String>) {
        if self.shared.with(|state| state.directory.named(&self.name).is_some()) {
            self.since = None;
            return self.clear();
        }
        let since = *self.since.get_or_insert_with(now);
        if now().saturating_duration_since(since) < PATIENCE {
            return;
        }
        let Some(why) = why() else { return self.clear() };
        let message = format!("singleton `{}` does not start: {why}", self.name);
        if self.lines.admit(()).is_some() {
            tracing::warn!("{}", OneLine(&message));
        }
        self.shared.with(|state| state.vacancies.insert(self.name.clone(), message));
    }

    fn clear(&self) {
        self.shared.with(|state| state.vacancies.remove(&self.name));
    }
}

impl Drop for Vacancy {
    fn drop(&mut self) {
        self.clear();
    }
}
