//! Shows the actors that are overloaded: to tools that ask, and in the log.

use std::{
    fmt,
    sync::{Arc, MutexGuard, Weak},
};

use actor_wire::{Instant, OneLine, StateLog, StateWarning, after, later, lock, now};

use super::{Overload, flood::Flood, rule::Cause};
use crate::{ActorSystem, Statistics, cell::ActorCell, push_and_tidy, statistics::overloads::Overloads};

/// The cure for methods that keep their places while a backend hangs.
const OVERRUN_HINT: &str = "some of its methods wait for their own calls beyond their deadlines; to free their places, mark \
                            them `cancellable`, or the methods that they call `idempotent`";

/// What was reported of one actor.
#[derive(Default)]
pub(super) struct Report {
    /// The cause of the latest miss or refusal that the log has not seen.
    pub(super) news: Option<Cause>,
    /// When a method that waits for calls of its own has last taken longer than its call's whole time.
    pub(super) last_overrun: Option<Instant>,
    /// When a caller has last given up a call that was still queued.
    pub(super) last_given_up: Option<Instant>,
    pub(super) flood: Option<Flood>,
    /// `true` once the system's `Overloads` know the actor.
    is_listed: bool,
    /// `true` while a task follows the overload. That task has the `log` meanwhile.
    is_followed: bool,
    log: StateLog,
}

/// An actor that is overloaded, for tools.
#[doc(hidden)]
#[derive(Debug)]
pub struct OverloadedActor<Id> {
    pub id: Id,
    pub type_name: &'static str,
    /// Set for an entity.
    pub key: Option<Arc<str>>,
    /// The cause and its cure, if the actor's mailbox is far beyond its limit.
    pub flood: Option<String>,
}

impl<Id: fmt::Display> fmt::Display for OverloadedActor<Id> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.key {
            Some(key) => write!(f, "entity \"{}\" of type `{}`", OneLine(key), self.type_name),
            None => write!(f, "actor {} of type `{}`", OneLine(&self.id), self.type_name),
        }
    }
}

/// Returns the actors of a system that are overloaded now.
#[doc(hidden)]
pub fn overloaded_actors<S: ActorSystem>(statistics: &Statistics) -> Vec<OverloadedActor<S::ActorId>> {
    let listed: Vec<_> = lock(&statistics.overloads.cells).iter().filter_map(Weak::upgrade).collect();
    let mut actors = Vec::new();
    for cell in listed {
        let Ok(cell) = cell.downcast::<ActorCell<S>>() else { continue };
        let is_overloaded = cell.overload_at(now()).rule.cause().is_some();
        let flood = cell.flood().map(|flood| flood.to_string());
        if is_overloaded || flood.is_some() {
            actors.push(OverloadedActor { flood, ..describe(&cell) });
        }
    }
    actors
}

pub(super) fn describe<S: ActorSystem>(cell: &ActorCell<S>) -> OverloadedActor<S::ActorId> {
    let key = cell.owner().and_then(|owner| owner.key());
    OverloadedActor { id: cell.id.clone(), type_name: (cell.actor_type.name)(), key, flood: None }
}

/// Adds the actor to those at which tools look.
pub(super) fn list<S: ActorSystem>(cell: &ActorCell<S>, report: &mut Report) {
    if !report.is_listed
        && let Some(statistics) = cell.system.statistics()
    {
        report.is_listed = true;
        push_and_tidy(&mut lock(&statistics.overloads.cells), cell.me.clone(), |known| known.strong_count() > 0);
    }
}

pub(super) fn overloads_of(system: &impl ActorSystem) -> &Overloads {
    static WITHOUT_STATISTICS: Overloads = Overloads::new();
    system.statistics().map_or(&WITHOUT_STATISTICS, |statistics| &statistics.overloads)
}

/// Makes a miss or a refusal known, and unlocks the state.
pub(super) fn report<S: ActorSystem>(cell: &ActorCell<S>, mut overload: MutexGuard<'_, Overload>) {
    let report = &mut overload.report;
    if report.is_followed || report.news.is_none() {
        return;
    }
    list(cell, report);
    report.is_followed = true;
    let log = std::mem::take(&mut report.log);
    drop(overload);
    drop(cell.execute(Box::pin(follow(cell.me.clone(), cell.system.clone(), describe(cell), log))));
}

/// Logs an overload, and checks it until it is over. No further call may arrive that would notice that.
async fn follow<S: ActorSystem>(
    cell: Weak<ActorCell<S>>,
    system: S,
    actor: OverloadedActor<S::ActorId>,
    mut log: StateLog,
) {
    let overloads = overloads_of(&system);
    let mut has_hinted = false;
    while let Some(cell) = cell.upgrade() {
        let now = now();
        let cause = cell.overload_at(now).take_cause();
        if let Some(cause) = cause {
            let last_overrun = cell.overload().report.last_overrun;
            let needs_hint =
                !has_hinted && last_overrun.is_some_and(|at| now < later(at, system.settings().call_timeout));
            let warning = log.note_bad(now, || overloads.admit(actor.type_name, &actor.id));
            let StateWarning { skipped, remark } = warning.unwrap_or(StateWarning { skipped: None, remark: "" });
            // Such methods may end only after the first warning.
            if needs_hint && !log.is_settled() {
                has_hinted = true;
                tracing::warn!(target: "distributed_actor", skipped, "{actor} is overloaded: {cause}; {OVERRUN_HINT}{remark}");
            } else if warning.is_some() {
                tracing::warn!(target: "distributed_actor", skipped, "{actor} is overloaded: {cause}{remark}");
            }
        } else {
            if log.note_good(now) {
                tracing::info!(target: "distributed_actor", "{actor} is no longer overloaded");
            }
            let report = &mut cell.overload().report;
            if log.is_settled() && report.news.is_none() {
                report.is_followed = false;
                report.log = log;
                return;
            }
        }
        drop(cell);
        system.sleep_until(after(StateLog::INTERVAL)).await;
    }
    if !log.is_settled() {
        tracing::info!(target: "distributed_actor", "{actor} is no longer overloaded: it has ended");
    }
}
