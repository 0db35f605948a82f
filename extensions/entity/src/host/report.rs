//! What a host reports about its entities and their store.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use actor_core::{LATENCY_BOUNDS, LATENCY_BUCKETS, LogLimit, OneLine};
use tokio::time::Instant;

use crate::{EntityId, StoreError};

/// How many unreadable states are remembered, and for how long after the last attempt to read them.
const UNREADABLE_MAX: usize = 10;
const UNREADABLE_TIME: Duration = Duration::from_mins(10);
/// A store counts as down when it has failed to load so many entities in a row, each within this time. A node that is
/// not ready may get no calls, so the failures have to expire.
const UNLOADED_MAX: usize = 8;
const UNLOADED_TIME: Duration = Duration::from_secs(10);

/// The state of a host's store. For actor systems.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct StoreReport {
    /// Why the store does not work; `None` while it does.
    pub outage: Option<StoreError>,
    /// The damage that the store has seen in its data.
    pub damage: Option<StoreError>,
    /// Why this program must not load the entities: its type would lose values that earlier programs have stored.
    pub refusal: Option<Box<str>>,
    /// `true` once the host has written an entity to the store.
    pub has_saved: bool,
    /// The number of requests in each latency bucket: see [`LATENCY_BOUNDS`].
    pub latencies: [u64; LATENCY_BUCKETS],
    /// The sum of all latencies, in seconds.
    pub seconds: f64,
    /// The number of requests that have failed.
    pub errors: u64,
    /// The error of the latest request that has failed.
    pub last_error: Option<StoreError>,
    /// The latest entities whose states could not be read, with the reasons.
    pub unreadable: Vec<(EntityId, Box<str>)>,
    /// The posts of the host's entities that fail, at most 100. Those with the most attempts come first.
    pub failing_posts: Vec<FailingPost>,
    /// The kinds of which the store had states when the host last looked, which it does every hour.
    #[doc(hidden)]
    pub kinds: Vec<String>,
    /// How many entities have due reminders that the type has no method for, and one of them with its reminder.
    #[doc(hidden)]
    pub unhandled_reminders: Option<(usize, EntityId, Box<str>)>,
}

/// A post that has failed, and will be tried again. For actor systems.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FailingPost {
    /// The entity that has posted it.
    pub sender: EntityId,
    /// The entity or the service that it goes to.
    pub receiver: String,
    /// The method that fails: that of the receiver, or the sender's reply method.
    pub method: Box<str>,
    /// How often it has failed on this host.
    pub attempts: u32,
    /// The latest error.
    pub error: Box<str>,
}

/// A loaded entity. For actor systems.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct EntityReport {
    /// The entity.
    pub id: EntityId,
    /// The length of its stored state; zero if none was saved yet.
    pub bytes: u64,
    /// The name of its next reminder, and its time in milliseconds since 1970.
    pub reminder: Option<(Box<str>, u64)>,
}

/// Measures the requests to a store, and logs what goes wrong.
pub(crate) struct StoreMeter {
    state: Mutex<MeterState>,
    unloaded_lines: LogLimit,
    unsaved_lines: LogLimit,
    state_lines: LogLimit,
}

struct MeterState {
    report: StoreReport,
    answered_at: Instant,
    unreadable: VecDeque<(EntityId, Box<str>, Instant)>,
    /// The latest entities that the store has failed to load since it has loaded one, the latest first.
    unloaded: VecDeque<(EntityId, StoreError, Instant)>,
}

impl StoreMeter {
    pub(crate) fn new() -> Self {
        let state = MeterState {
            report: StoreReport::default(),
            answered_at: Instant::now(),
            unreadable: VecDeque::new(),
            unloaded: VecDeque::new(),
        };
        Self {
            state: Mutex::new(state),
            unloaded_lines: LogLimit::default(),
            unsaved_lines: LogLimit::default(),
            state_lines: LogLimit::default(),
        }
    }

    pub(crate) fn report(&self) -> StoreReport {
        let state = self.lock();
        let recent = state.unreadable.iter().filter(|(.., at)| at.elapsed() < UNREADABLE_TIME);
        // The list has the latest failure first, so all are recent if this one is.
        let unloaded = state.unloaded.get(UNLOADED_MAX - 1).filter(|(.., at)| at.elapsed() < UNLOADED_TIME);
        let unloaded = unloaded.map(|(id, why, _)| {
            StoreError::new(format_args!("it has failed to load {UNLOADED_MAX} entities in a row, such as {id}: {why}"))
        });
        StoreReport {
            outage: state.report.outage.clone().or(unloaded),
            unreadable: recent.map(|(id, why, _)| (id.clone(), why.clone())).collect(),
            ..state.report.clone()
        }
    }

    /// Returns when the store last answered a check, or a request of an entity.
    pub(crate) fn answered_at(&self) -> Instant {
        self.lock().answered_at
    }

    pub(crate) fn has_answered(&self) {
        self.lock().answered_at = Instant::now();
    }

    /// Counts a request that has ended.
    pub(crate) fn count(&self, begun: Instant, error: Option<&StoreError>) {
        let time = begun.elapsed();
        let report = &mut self.lock().report;
        let bucket = LATENCY_BOUNDS.partition_point(|bound| u128::from(*bound) < time.as_nanos());
        report.latencies[bucket] += 1;
        report.seconds += time.as_secs_f64();
        if let Some(error) = error {
            report.errors += 1;
            report.last_error = Some(error.clone());
        }
    }

    /// Sets why the store does not work, and logs when an outage begins or ends.
    pub(crate) fn set_outage(&self, kind: &str, outage: Option<&StoreError>) {
        let before = std::mem::replace(&mut self.lock().report.outage, outage.cloned());
        match (before, outage) {
            (None, Some(error)) => tracing::warn!(error = %OneLine(error), "the store of {kind} does not work"),
            (Some(_), None) => {
                self.has_loaded();
                tracing::info!("the store of {kind} works again");
            }
            _ => {}
        }
    }

    /// Notes that the store has answered a write, which may have had entities.
    pub(crate) fn has_written(&self, has_entities: bool) {
        let mut state = self.lock();
        state.answered_at = Instant::now();
        if has_entities {
            state.report.has_saved = true;
        }
    }

    /// Returns `true` if the store had states when it was last listed, or has got one from this host.
    pub(crate) fn knows_of_states(&self) -> bool {
        let report = &self.lock().report;
        report.has_saved || !report.kinds.is_empty()
    }

    pub(crate) fn set_kinds(&self, kinds: Vec<String>) {
        self.lock().report.kinds = kinds;
    }

    /// Notes that the store has loaded an entity, which ends a series of failed loads.
    pub(crate) fn has_loaded(&self) {
        self.lock().unloaded.clear();
    }

    /// Reports an entity for which the store has failed. It may have found the state damaged.
    pub(crate) fn not_loaded(&self, id: &EntityId, error: &StoreError) {
        // The store works, and another node would meet the same lock.
        if error.locked().is_none() {
            let unloaded = &mut self.lock().unloaded;
            unloaded.retain(|(known, ..)| known != id);
            unloaded.truncate(UNLOADED_MAX - 1);
            unloaded.push_front((id.clone(), error.clone(), Instant::now()));
        }
        if !self.has_outage()
            && let Some(line) = self.unloaded_lines.admit(error.to_string())
        {
            let kind = id.kind();
            let key = OneLine(id.key());
            let error = OneLine(error);
            tracing::error!(kind, %key, %error, skipped = line.skipped, "the state of an entity cannot be loaded");
        }
    }

    /// Logs that changes were lost, unless an outage is already reported.
    pub(crate) fn not_saved(&self, count: usize, why: &str) {
        if !self.has_outage()
            && let Some(line) = self.unsaved_lines.admit(why)
        {
            tracing::warn!(why = %OneLine(why), skipped = line.skipped, "changes of {count} entities could not be saved");
        }
    }

    /// Records whether the state of an entity could be read.
    pub(crate) fn was_read(&self, id: &EntityId, error: Option<&str>) {
        let mut state = self.lock();
        state.unreadable.retain(|(known, ..)| known != id);
        let Some(why) = error else { return };
        state.unreadable.truncate(UNREADABLE_MAX - 1);
        state.unreadable.push_front((id.clone(), why.into(), Instant::now()));
        drop(state);
        self.bad_state(id, why, "read");
    }

    /// Logs that a state cannot be read or written.
    pub(crate) fn bad_state(&self, id: &EntityId, why: &str, verb: &str) {
        if let Some(line) = self.state_lines.admit(id) {
            let kind = id.kind();
            let key = OneLine(id.key());
            let error = OneLine(why);
            tracing::error!(kind, %key, %error, skipped = line.skipped, "the state of an entity cannot be {verb}");
        }
    }

    fn has_outage(&self) -> bool {
        self.lock().report.outage.is_some()
    }

    fn lock(&self) -> MutexGuard<'_, MeterState> {
        actor_wire::lock(&self.state)
    }
}
