//! What must hold in every run.

use std::collections::{BTreeSet, HashMap};

use distributed_actor::Outcome;

use super::{
    plan::{Event, MS, Plan, Reference, Way},
    traffic::{History, Kind, Request},
};

/// Returns the rule that a run has broken, with its evidence.
type Verdict = Result<(), String>;

pub(super) fn check(plan: &Plan, history: &History) -> Verdict {
    let ran: BTreeSet<_> = history.records.runs.iter().map(|run| run.number).collect();
    holds(ran.len() == history.records.runs.len(), || "a request ran twice".into())?;
    results_are_true(history, &ran)?;
    calls_succeed_again(plan, history)?;
    messages_run_or_are_reported(history, &ran)?;
    orderly_restarts_lose_nothing(plan, history)?;
    order_holds(plan, history)?;
    connections_are_bounded(plan, history)
}

fn holds(condition: bool, evidence: impl FnOnce() -> String) -> Verdict {
    if condition { Ok(()) } else { Err(evidence()) }
}

fn is_message(request: &Request) -> bool {
    matches!(request.kind, Kind::Cast | Kind::Send)
}

fn results_are_true(history: &History, ran: &BTreeSet<usize>) -> Verdict {
    history.requests.iter().enumerate().try_for_each(|(number, request)| {
        let is_true = match &request.result {
            Ok(()) => is_message(request) || ran.contains(&number),
            Err(error) => error.outcome() != Outcome::NotExecuted || !ran.contains(&number),
        };
        holds(is_true, || format!("the result of request {number} is not true: {request:?}"))
    })
}

/// Returns `true` if the reference can outlive the node of its actor.
fn outlives_nodes(plan: &Plan) -> bool {
    match plan.reference {
        Reference::Plain => false,
        // The address of a given connection stands for one node.
        Reference::Service | Reference::Entity => plan.way != Way::Given,
    }
}

fn calls_succeed_again(plan: &Plan, history: &History) -> Verdict {
    let is_reachable = outlives_nodes(plan) || !plan.has(Event::ends_node);
    holds(!is_reachable || history.has_recovered != Some(false), || "calls do not succeed again".into())
}

/// Messages that are in the network when a connection breaks, or in the mailbox of a server that crashes, are excused.
fn messages_run_or_are_reported(history: &History, ran: &BTreeSet<usize>) -> Verdict {
    let is_lost = |(number, request): &(usize, &Request)| {
        let is_excused = history.broken_until.is_some_and(|until| request.at <= until + 200 * MS);
        is_message(request) && request.result.is_ok() && !ran.contains(number) && !is_excused
    };
    let (lost, letters) = (history.requests.iter().enumerate().filter(is_lost).count(), &history.records.dead_letters);
    holds(lost <= letters.len(), || format!("{lost} messages did not run, and {} were reported", letters.len()))?;
    let [at_shutdown, in_the_end] = history.client_letters;
    holds(at_shutdown == in_the_end, || {
        format!("{} messages were reported after the shutdown", in_the_end - at_shutdown)
    })
}

fn orderly_restarts_lose_nothing(plan: &Plan, history: &History) -> Verdict {
    let is_disorderly = |event| event != Event::Restart && event != Event::NewRegistration;
    if plan.has(is_disorderly) || plan.leaves_early || (plan.has(Event::ends_node) && !outlives_nodes(plan)) {
        return Ok(());
    }
    let letters = &history.records.dead_letters;
    holds(letters.is_empty(), || format!("an orderly run has {} dead letters: {}", letters.len(), letters[0]))?;
    // A stream can be sent only once.
    let may_fail = |request: &Request| matches!(request.kind, Kind::HastyCall | Kind::CallWithStream);
    let failed = history.requests.iter().find(|request| request.result.is_err() && !may_fail(request));
    holds(failed.is_none(), || format!("an orderly run has a failure: {failed:?}"))
}

fn order_holds(plan: &Plan, history: &History) -> Verdict {
    let mut runs = history.records.runs.clone();
    if plan.reference == Reference::Entity && plan.has(Event::ends_node) {
        // While an entity moves, only its messages keep their order.
        runs.retain(|run| history.requests.get(run.number).is_some_and(is_message));
    }
    let mut latest = HashMap::new();
    for run in &runs {
        let before = latest.insert(run.actor, run.number);
        holds(before < Some(run.number), || format!("order: {run:?} ran after {before:?} in the same actor"))?;
    }
    // An actor that the client has lost sight of may go on with its mailbox.
    if plan.has(|event| event.loses_server() || event == Event::NewRegistration) {
        return Ok(());
    }
    let overtaken = runs.windows(2).find(|pair| pair[0].number > pair[1].number);
    holds(overtaken.is_none(), || format!("order: a request was overtaken on another server: {overtaken:?}"))?;
    let has_stayed = runs.iter().all(|run| run.server == runs[0].server);
    holds(has_stayed || plan.has(Event::ends_node), || "the client has left a healthy server".into())
}

fn connections_are_bounded(plan: &Plan, history: &History) -> Verdict {
    let attempts_max =
        8 + 16 * plan.events.len() + 6 * history.time.as_secs() as usize * usize::from(has_dead_end(plan));
    holds(history.attempts <= attempts_max, || format!("{} dials in {:?}", history.attempts, history.time))?;
    holds(matches!(history.connections, [0..=2, 0]), || format!("open connections: {:?}", history.connections))
}

/// Returns `true` if the client may go on dialing, because what it calls is gone for good.
fn has_dead_end(plan: &Plan) -> bool {
    plan.has(Event::ends_node) && !outlives_nodes(plan)
}
