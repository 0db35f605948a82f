//! Reports the actors that are overloaded.

use std::collections::BTreeMap;

use actor_core::{OverloadedActor, overloaded_actors};

use crate::{
    health::{Problem, ProblemKind},
    node::{Inner, Node},
};

/// How many actors get a problem of their own. One slow database can overload thousands of entities.
pub(super) const NAMED_MAX: usize = 32;

/// An overloaded node stays ready: without it, the other servers would get even more calls.
pub(super) fn overload_problems(inner: &Inner) -> Vec<Problem> {
    let actors = overloaded_actors::<Node>(&inner.statistics);
    if actors.is_empty() {
        return Vec::new();
    }
    let names = inner.kept.names();
    let mut messages = Vec::new();
    for OverloadedActor { id, type_name, key, flood } in actors.iter().take(NAMED_MAX) {
        let actor = match (key, names.get(&id.instance())) {
            (Some(key), _) => format!("entity {key:?}"),
            (None, Some(names)) => format!("actor {id} ({})", names.join(", ")),
            (None, None) => format!("actor {id}"),
        };
        let cause = flood.as_deref().unwrap_or("it cannot serve its calls in time");
        messages.push(format!("{actor} of type `{type_name}` is overloaded: {cause}"));
    }
    if actors.len() > NAMED_MAX {
        messages.push(format!("{} actors are overloaded in all", actors.len()));
    }
    let blocks_readiness = false;
    messages.into_iter().map(|message| Problem::new(ProblemKind::Overloaded, blocks_readiness, message)).collect()
}

/// Returns how many actors of each type are overloaded. Types without such actors are left out.
#[must_use]
pub fn overloaded_by_type(node: &Node) -> BTreeMap<&'static str, u64> {
    count_overloaded(&node.inner)
}

pub(super) fn count_overloaded(inner: &Inner) -> BTreeMap<&'static str, u64> {
    let mut counts = BTreeMap::new();
    for actor in overloaded_actors::<Node>(&inner.statistics) {
        *counts.entry(actor.type_name).or_default() += 1;
    }
    counts
}
