//! Reports the actors whose hanging methods keep other calls waiting.

use std::collections::{BTreeMap, BTreeSet};

use actor_core::HangingMethod;

use super::overload::NAMED_MAX;
use crate::{
    health::{Problem, ProblemKind},
    node::Inner,
    protocol::Session,
};

/// The node stays ready, because its other actors work.
pub(super) fn hanging_problems(inner: &Inner) -> Vec<Problem> {
    let mut by_actor = BTreeMap::<_, Vec<HangingMethod>>::new();
    for hanging in inner.statistics.hanging_methods() {
        by_actor.entry(hanging.actor.clone()).or_default().push(hanging);
    }
    if by_actor.is_empty() {
        return Vec::new();
    }
    let paused = paused_actors(inner);
    by_actor.retain(|actor, methods| paused.contains(actor) || methods.iter().any(|hanging| hanging.has_queue));
    let mut messages = Vec::new();
    for (actor, methods) in by_actor.iter().take(NAMED_MAX) {
        let names: BTreeSet<_> = methods.iter().map(|hanging| format!("`{}`", hanging.method.name())).collect();
        let names = Vec::from_iter(names).join(", ");
        let count = methods.len();
        messages.push(format!(
            "actor {actor} keeps calls waiting, because {names} seems to hang ({count} running); give its waits a timeout"
        ));
    }
    if by_actor.len() > NAMED_MAX {
        messages.push(format!("{} actors have such methods in all", by_actor.len()));
    }
    let blocks_readiness = false;
    messages.into_iter().map(|message| Problem::new(ProblemKind::HangingMethod, blocks_readiness, message)).collect()
}

/// Returns the actors that have so many unfinished messages of a peer that its further calls wait on its own node.
fn paused_actors(inner: &Inner) -> BTreeSet<String> {
    let mut actors = BTreeSet::new();
    for link in inner.peers.links() {
        for instance in link.session.peek(Session::paused_actors) {
            actors.extend(inner.actors.get(instance).map(|actor| actor.actor_id().to_string()));
        }
    }
    actors
}
