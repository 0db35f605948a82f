//! Finds out what an actor is doing.

use actor_wire::now;

use crate::{
    ActorState, ActorSystem, CallScope, MethodInfo, RunningCall, WaitingJob,
    cell::{
        ActorCell,
        mailbox::{LongRun, Seen},
    },
};

/// Describes an actor, with at most `waiting_max` of the calls that wait for it. Links are listed only if there is room
/// for calls.
pub(crate) fn look<S: ActorSystem>(cell: &ActorCell<S>, waiting_max: usize) -> ActorState<S::ActorId> {
    let Seen { queue, capacity, oldest, waiting, mut runs, latest, blocked } = cell.mailbox.look(waiting_max);
    // If no method waits, the one that began last is the one that runs.
    if runs.is_empty() && cell.is_busy() {
        let method = cell.methods().into_iter().map(|(method, _)| method).find(|method| method.hash() as u32 == latest);
        runs.push(LongRun { method, since: blocked.and_then(|time| now().checked_sub(time)), parent: None });
    }
    let callers = |parent: Option<CallScope>| parent.map(|parent| parent.describe()).unwrap_or_default();
    let running = runs
        .into_iter()
        .filter_map(|run| Some(RunningCall { method: run.method?, since: run.since, callers: callers(run.parent) }))
        .collect();
    let waiting = waiting
        .into_iter()
        .map(|(method, parent)| WaitingJob { method: method.map_or("", MethodInfo::name), callers: callers(parent) })
        .collect();
    let listeners = cell.listeners.get().filter(|_| waiting_max > 0);
    let links = listeners.map(|it| it.link_state().links.entries.keys().cloned().collect()).unwrap_or_default();
    ActorState { queue, oldest, mailbox_length_max: capacity, running, waiting, links }
}
