//! What must hold in every run with replicas. Their requests have no order, and do not wait for a server that is down.

use std::collections::{BTreeSet, HashSet};

use distributed_actor::Outcome;

use super::{
    plan::{Event, MS, Plan},
    rules::{Verdict, calls_succeed_again, holds, is_message, orderly_restarts_lose_nothing, results_are_true},
    traffic::{History, Kind},
    world::SERVERS,
};

pub(super) fn check(plan: &Plan, history: &History) -> Verdict {
    check_truth(plan, history)?;
    calls_succeed_again(plan, history)?;
    if plan.uses_both_servers() || !plan.has(Event::ends_node) {
        orderly_restarts_lose_nothing(plan, history)?;
    }
    idempotent_calls_outlast_one_server(plan, history)?;
    orderly_failures_have_not_run(plan, history)?;
    connections_are_bounded(history)
}

/// Checks the rules that hold even if requests rightly fail.
pub(super) fn check_truth(_: &Plan, history: &History) -> Verdict {
    let mut ran = BTreeSet::new();
    let mut ran_at = HashSet::new();
    for run in &history.records.runs {
        let is_idempotent = history.requests.get(run.number).is_some_and(|it| it.kind == Kind::IdempotentCall);
        holds(ran.insert(run.number) || is_idempotent, || format!("a request ran twice: {run:?}"))?;
        holds(ran_at.insert((run.number, run.actor.node())), || format!("a call ran twice on one server: {run:?}"))?;
    }
    results_are_true(history, &ran)?;
    messages_run_or_are_reported(history, &ran)
}

/// The break of a connection excuses the messages from before the news of it.
pub(super) fn messages_run_or_are_reported(history: &History, ran: &BTreeSet<usize>) -> Verdict {
    let mut lost = 0;
    for (number, request) in history.requests.iter().enumerate() {
        let is_excused = history.breaks.iter().any(|time| request.at <= time.end + 500 * MS);
        if is_message(request) && request.result.is_ok() && !ran.contains(&number) && !is_excused {
            lost += 1;
        }
    }
    let reported = history.records.dead_letters.len();
    holds(lost <= reported, || format!("{lost} messages did not run, and {reported} were reported"))?;
    let [at_shutdown, in_the_end] = history.client_letters;
    holds(at_shutdown == in_the_end, || "messages were reported after the shutdown".into())
}

fn idempotent_calls_outlast_one_server(plan: &Plan, history: &History) -> Verdict {
    if !plan.uses_both_servers() || plan.events.len() > 1 || plan.leaves_early {
        return Ok(());
    }
    let failed = history.requests.iter().find(|it| it.kind == Kind::IdempotentCall && it.result.is_err());
    holds(failed.is_none(), || format!("an idempotent call has failed: {failed:?}"))
}

fn orderly_failures_have_not_run(plan: &Plan, history: &History) -> Verdict {
    if plan.has(Event::breaks_connections) || plan.has(|it| matches!(it, Event::Stall(_))) || plan.leaves_early {
        return Ok(());
    }
    let mut patient = history.requests.iter().filter(|request| request.kind != Kind::HastyCall);
    let unknown = patient.find(|it| it.result.as_ref().is_err_and(|error| error.outcome() != Outcome::NotExecuted));
    holds(unknown.is_none(), || format!("an orderly run has an unknown outcome: {unknown:?}"))
}

fn connections_are_bounded(history: &History) -> Verdict {
    holds(history.idle_attempts == 0, || format!("{} dials without a request", history.idle_attempts))?;
    let attempts_max = (12 + 5 * history.time.as_secs() as usize) * history.dial_factor;
    holds(history.attempts <= attempts_max, || format!("{} dials in {:?}", history.attempts, history.time))?;
    let [idle, in_the_end] = history.connections;
    holds(idle <= SERVERS.len() && in_the_end == 0, || format!("open connections: {:?}", history.connections))
}
