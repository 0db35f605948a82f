//! Reports calls that keep their places on a connection although their callers have given up.

use std::sync::{
    Arc, Mutex, Weak,
    atomic::{AtomicBool, Ordering},
};

use actor_core::{ActorId, NodeId, OneLine};
use actor_wire::{StateLog, StateWarning, after, lock, now};

use crate::{
    health::{Problem, ProblemKind},
    node::{Inner, PeerLink},
    protocol::Session,
};

/// This many calls are a problem, and so is a quarter of a connection's places.
const REPORTED_MIN: u32 = 256;

/// What the log has said about one link.
#[derive(Default)]
struct Logged {
    /// `true` while a task follows the link's calls.
    is_followed: AtomicBool,
    log: Mutex<StateLog>,
}

/// Returns a problem for each direction of a connection that has many such calls.
pub(crate) fn problems(inner: &Inner) -> Vec<Problem> {
    let mut problems = Vec::new();
    for link in inner.peers.links() {
        for message in describe(&link) {
            let blocks_readiness = false;
            problems.push(Problem::new(ProblemKind::Overloaded, blocks_readiness, message));
        }
    }
    problems
}

/// Has the log follow a link on which callers may have given up, if it has enough calls for a problem.
pub(crate) fn check(link: &PeerLink) {
    if !link.session.peek(is_crowded) {
        return;
    }
    let logged = link.state::<Logged>();
    if !logged.is_followed.swap(true, Ordering::AcqRel) {
        let peer = link.peer();
        let weak = link.this.clone();
        link.inner.clone().run_until_closed(|inner| follow(inner, weak, peer, logged));
    }
}

/// Logs the problems of a link, until it has too few calls to have any.
async fn follow(inner: Arc<Inner>, link: Weak<PeerLink>, peer: NodeId, logged: Arc<Logged>) {
    loop {
        // Most calls end a moment after their callers have given up.
        inner.runtimes.sleep_until(after(StateLog::INTERVAL)).await;
        let Some(link) = link.upgrade().filter(|link| !link.is_closed()) else { break };
        let messages = describe(&link);
        let mut log = lock(&logged.log);
        if messages.is_empty() {
            if log.note_good(now()) {
                tracing::info!("the connection to node {peer} is no longer overloaded");
            }
            if log.is_settled() && !link.session.peek(is_crowded) {
                logged.is_followed.store(false, Ordering::Release);
                return;
            }
        } else if let Some(StateWarning { skipped, remark }) = log.note_bad(now(), || inner.abandoned_lines.admit(peer))
        {
            let why = OneLine(messages.join("; "));
            tracing::warn!(skipped, "the connection to node {peer} is overloaded: {why}{remark}");
        }
    }
    if !lock(&logged.log).is_settled() {
        tracing::info!("the connection to node {peer} is no longer overloaded: it has ended");
    }
}

fn is_crowded(session: &Session) -> bool {
    let stats = session.stats();
    stats.calls_in.max(stats.calls_out) >= reported_min(session.agreed().calls_in_flight_max)
}

fn reported_min(places: u32) -> usize {
    places.div_ceil(4).min(REPORTED_MIN) as usize
}

/// Returns a message for each direction of the link that has many such calls.
fn describe(link: &PeerLink) -> Vec<String> {
    let inner = &link.inner;
    let peer = link.peer();
    let places = link.session.peek(|session| session.agreed().calls_in_flight_max);
    let mut messages = Vec::new();

    let mut callees = link.session.peek(Session::abandoned_calls_in);
    if callees.len() >= reported_min(places) {
        let instance = most_frequent(&mut callees);
        let name = inner.kept.name_of_number(instance);
        let actor = name.unwrap_or_else(|| ActorId::new(inner.id, instance).to_string());
        messages.push(message(&format!("{} calls from node {peer}", callees.len()), &actor, places));
    }

    let mut callees = link.session.peek(Session::abandoned_calls_out);
    if callees.len() >= reported_min(places) {
        let actor = ActorId::new(peer, most_frequent(&mut callees)).to_string();
        messages.push(message(&format!("{} calls to node {peer}", callees.len()), &actor, places));
    }
    messages
}

fn most_frequent(instances: &mut [u64]) -> u64 {
    instances.sort_unstable();
    let longest = instances.chunk_by(u64::eq).max_by_key(|run| run.len());
    longest.and_then(<[u64]>::first).copied().unwrap_or_default()
}

fn message(calls: &str, actor: &str, places: u32) -> String {
    format!(
        "{calls} have not ended although their callers have given up, and actor {actor} has the most; \
         each keeps one of the connection's {places} places, so check for a method that hangs, and mark it `cancellable` if it only reads"
    )
}
