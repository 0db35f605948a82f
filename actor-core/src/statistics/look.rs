//! Finds out what an actor is doing.

use crate::{
    ActorState, ActorSystem, CallScope, DistributedActor, MethodInfo, RunningCall, WaitingJob,
    cell::{
        actor_cell::ActorCell,
        mailbox::{LongRun, Seen},
    },
    lifecycle::end_listeners::LinkState,
};

impl<A: DistributedActor> ActorCell<A> {
    /// Describes the actor, with at most `waiting_max` of the calls that wait for it. Links are listed only if there is
    /// room for calls.
    pub(crate) fn look(&self, waiting_max: usize) -> ActorState<<A::System as ActorSystem>::ActorId> {
        let mut seen = self.mailbox.look(waiting_max);
        if seen.runs.is_empty()
            && self.is_busy()
            && let Some(latest) = A::METHODS.get(seen.latest)
        {
            seen.runs.push(LongRun { method: Some(latest.info), since: None, scope: None });
        }
        let links = self.listeners.get().filter(|_| waiting_max > 0);
        describe(seen, links.map(|links| LinkState::ids(&links.link_state())).unwrap_or_default())
    }

    /// Returns `true` if a method runs, or is about to.
    pub(crate) fn is_busy(&self) -> bool {
        match self.mailbox.take_unless_needed() {
            // A caller that comes at this moment waits for the state, as for a short method.
            Some(state) => {
                self.give_back(state);
                false
            }
            None => !self.mailbox.has_ended(),
        }
    }
}

fn describe<Id>(seen: Seen, links: Vec<Id>) -> ActorState<Id> {
    let running = seen.runs.into_iter().filter_map(|run| {
        let mut callers = callers(run.scope);
        // The last one is the method itself.
        callers.pop();
        Some(RunningCall { method: run.method?, since: run.since, callers })
    });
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
