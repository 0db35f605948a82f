//! Reports calls that keep their places on a connection although their callers have given up.

use actor_core::ActorId;
use actor_wire::sort_by;

use crate::{
    health::{Problem, ProblemKind},
    node::Inner,
    protocol::Session,
};

/// This many calls are a problem, and so is a quarter of a connection's places.
const REPORTED_MIN: u32 = 256;

/// Returns a problem for each direction of a connection that has many such calls.
pub(crate) fn problems(inner: &Inner) -> Vec<Problem> {
    let mut problems = Vec::new();
    for link in inner.peers.links() {
        let peer = link.peer();
        let places = link.session.peek(|session| session.agreed().calls_in_flight_max);
        let reported_min = places.div_ceil(4).min(REPORTED_MIN) as usize;

        let mut callees = link.session.peek(Session::abandoned_calls_in);
        if callees.len() >= reported_min {
            let instance = most_frequent(&mut callees);
            let name = inner.kept.name_of_number(instance);
            let actor = name.unwrap_or_else(|| ActorId::new(inner.id, instance).to_string());
            problems.push(problem(&format!("{} calls from node {peer}", callees.len()), &actor, places));
        }

        let mut callees = link.session.peek(Session::abandoned_calls_out);
        if callees.len() >= reported_min {
            let actor = ActorId::new(peer, most_frequent(&mut callees)).to_string();
            problems.push(problem(&format!("{} calls to node {peer}", callees.len()), &actor, places));
        }
    }
    problems
}

fn most_frequent(instances: &mut [u64]) -> u64 {
    sort_by(instances, Ord::cmp);
    let longest = instances.chunk_by(u64::eq).max_by_key(|run| run.len());
    longest.and_then(<[u64]>::first).copied().unwrap_or_default()
}

fn problem(calls: &str, actor: &str, places: u32) -> Problem {
    let blocks_readiness = false;
    let message = format!(
        "{calls} have not ended although their callers have given up, and actor {actor} has the most; \
         each keeps one of the connection's {places} places, so check for a `complete` method that hangs"
    );
    Problem::new(ProblemKind::Overloaded, blocks_readiness, message)
}
