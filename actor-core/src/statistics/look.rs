//! Finds out what an actor is doing.

use actor_wire::now;

use crate::{
    ActorState, ActorSystem, CallScope, MethodInfo, MethodTypes, RunningCall, WaitingJob,
    cell::{
        ActorCell,
        mailbox::{LongRun, Seen},
    },
};

/// Describes an actor, with at most `waiting_max` of the calls that wait for it. Links are listed only if there is room
/// for calls.
pub(crate) fn look<S: ActorSystem>(cell: &ActorCell<S>, waiting_max: usize) -> ActorState<S::ActorId> {
    let mut seen = cell.mailbox.look(waiting_max);
    if seen.runs.is_empty() && cell.is_busy() {
        add_latest(&mut seen, &cell.methods());
    }
    let links = cell.listeners.get().filter(|_| waiting_max > 0);
    describe(seen, links.map(|links| links.link_state().links.entries.keys().cloned().collect()).unwrap_or_default())
}

/// Adds the method that began last as the one that runs.
fn add_latest(seen: &mut Seen, methods: &[(&'static MethodInfo, MethodTypes)]) {
    if let Some((method, _)) = methods.iter().find(|(method, _)| method.hash() as u32 == seen.latest) {
        let since = seen.blocked.and_then(|time| now().checked_sub(time));
        seen.runs.push(LongRun { method: Some(method), since, parent: None });
    }
}

fn describe<Id>(seen: Seen, links: Vec<Id>) -> ActorState<Id> {
    let running = seen
        .runs
        .into_iter()
        .filter_map(|run| Some(RunningCall { method: run.method?, since: run.since, callers: callers(run.parent) }));
    let waiting = seen
        .waiting
        .into_iter()
        .map(|(method, parent)| WaitingJob { method: method.map_or("", MethodInfo::name), callers: callers(parent) });
    ActorState {
        queue: seen.queue,
        oldest: seen.oldest,
        mailbox_length_max: seen.capacity,
        running: running.collect(),
        waiting: waiting.collect(),
        links,
    }
}

fn callers(scope: Option<CallScope>) -> Vec<String> {
    scope.map(|scope| scope.describe()).unwrap_or_default()
}
