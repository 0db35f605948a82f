//! Chooses the server for a request.
//!
//! A call goes to the server with the lowest cost, multiplied by its calls in flight plus one. Messages get no replies from
//! which to learn, so they go to the servers in turn.

use actor_core::NodeId;

use super::{
    cost::{Fading, Record, Tolerance, Verdict},
    random::Random,
};
use crate::client::forwarder::RequestKind;

/// In a large fleet, a call compares only this many servers that are not poor.
const COMPARED_MAX: usize = 8;
/// A server with a higher cost is *poor*: it gets no call while a healthy one is idle.
const FAIR_COST_MAX: f32 = 2.0;

pub(super) struct Balancer {
    /// Sorted by their nodes.
    servers: Vec<Server>,
    tolerance: Tolerance,
    fading: Fading,
    /// Equal servers get one call in each round, in a random order. A fixed order could match a pattern of the calls.
    round: u64,
    /// Number of replies so far.
    replies: u64,
    /// Where the search for the next message's server begins.
    turn: usize,
    /// Where the search for the next call's server begins. A random place would favour the servers that follow poor ones.
    start: usize,
    random: Random,
}

struct Server {
    node: NodeId,
    /// Where the directory has its answer. `None` while it has none.
    entry: Option<usize>,
    in_flight: usize,
    /// How many of these requests are messages.
    messages: usize,
    latest_round: u64,
    latest_reply: u64,
    record: Record,
}

/// The best server for a request.
#[derive(Clone, Copy)]
pub(super) struct Choice {
    position: usize,
    pub(super) entry: usize,
    pub(super) is_poor: bool,
}

/// Tells whether the server at this entry of the directory is a candidate.
pub(super) type Fits<'a> = &'a dyn Fn(usize) -> bool;

impl Balancer {
    pub(super) fn new(mut random: Random) -> Self {
        Self {
            servers: Vec::new(),
            tolerance: Tolerance::new(),
            fading: Fading::new(),
            round: 1,
            replies: 0,
            // Clients that send one message each must not all begin with the same server.
            turn: random.number() as usize,
            start: random.number() as usize,
            random,
        }
    }

    /// Sets the servers that have the name, each with its entry in the directory. One with several entries counts once.
    pub(super) fn set_servers(&mut self, found: impl Iterator<Item = (NodeId, usize)>) {
        for server in &mut self.servers {
            server.entry = None;
        }
        for (node, entry) in found {
            let entry = Some(entry);
            match self.position_of(node) {
                Ok(position) => self.servers[position].entry = entry,
                Err(position) => {
                    let record = Record::default();
                    let server =
                        Server { node, entry, in_flight: 0, messages: 0, latest_round: 0, latest_reply: 0, record };
                    self.servers.insert(position, server);
                }
            }
        }
        self.servers.retain(|server| server.entry.is_some() || server.in_flight > 0);
    }

    pub(super) fn choose(&mut self, kind: RequestKind, fits: Fits<'_>) -> Option<Choice> {
        if kind == RequestKind::Message { self.next_in_turn(fits) } else { self.cheapest(fits) }
    }

    /// Counts a request as in flight until [`finish`](Self::finish).
    pub(super) fn begin(&mut self, choice: Choice, kind: RequestKind) {
        self.fading.count_request();
        let server = &mut self.servers[choice.position];
        server.in_flight += 1;
        if kind == RequestKind::Message {
            server.messages += 1;
            self.turn = choice.position + 1;
            return;
        }
        if server.latest_round == self.round {
            self.round += 1;
        }
        server.latest_round = self.round;
    }

    /// Records the end of a request. `is_ready` tells which servers are.
    pub(super) fn finish(&mut self, node: NodeId, kind: RequestKind, verdict: Verdict, is_ready: Fits<'_>) {
        let Ok(position) = self.position_of(node) else { return };
        let server = &mut self.servers[position];
        server.in_flight -= 1;
        if kind == RequestKind::Message {
            server.messages -= 1;
        }
        if matches!(verdict, Verdict::Replied(_) | Verdict::Failed(_)) {
            self.replies += 1;
            server.latest_reply = self.replies;
        }
        server.record.add(verdict, &self.tolerance);
        if server.record.cost(&self.tolerance) > 1.0 {
            self.raise_tolerance(is_ready);
        }
    }

    /// Lets what is known fade. It is done here, so that a call need not read the clock.
    pub(super) fn review(&mut self, is_ready: Fits<'_>) {
        let factor = self.fading.take_factor();
        self.tolerance.fade(factor);
        for server in &mut self.servers {
            server.record.fade(factor);
        }
        self.raise_tolerance(is_ready);
    }

    pub(super) fn has(&self, node: NodeId) -> bool {
        self.position_of(node).is_ok_and(|position| self.servers[position].entry.is_some())
    }

    /// Returns the number of servers that have the name.
    pub(super) fn count(&self) -> usize {
        self.servers.iter().filter(|server| server.entry.is_some()).count()
    }

    pub(super) fn replies(&self) -> u64 {
        self.replies
    }

    /// Tells whether a server has capacity to spare: it has not been overloaded lately, and is idle or has sent a reply with a
    /// number above `replies`. Returns `None` until that is known.
    pub(super) fn has_spare(&self, fits: Fits<'_>, replies: u64) -> Option<bool> {
        let mut answer = Some(false);
        for server in self.servers.iter().filter(|server| server.entry.is_some_and(fits)) {
            if server.record.was_overloaded_lately() || server.record.is_doubted(&self.tolerance) {
                continue;
            }
            if server.in_flight == 0 || server.latest_reply > replies {
                return Some(true);
            }
            answer = None;
        }
        answer
    }

    /// Returns the number of messages that wait for room at a server.
    pub(super) fn messages(&self, node: NodeId) -> usize {
        self.position_of(node).map_or(0, |position| self.servers[position].messages)
    }

    /// Returns `true` if there is a server at which no message waits, and which is not stuck.
    pub(super) fn may_have_room(&self, fits: Fits<'_>) -> bool {
        let may_have_room = |server: &Server| server.messages == 0 && !server.record.is_stuck(&self.tolerance);
        self.servers.iter().any(|server| server.entry.is_some_and(fits) && may_have_room(server))
    }

    fn cheapest(&mut self, fits: Fits<'_>) -> Option<Choice> {
        let count = self.servers.len();
        let start = if count > COMPARED_MAX { self.start % count } else { 0 };
        let mut best = None;
        let mut least = f32::INFINITY;
        let mut compared = 0;
        for position in (start..count).chain(0..start) {
            if compared >= COMPARED_MAX && best.is_some_and(|best: Choice| !best.is_poor) {
                break;
            }
            let server = &self.servers[position];
            let Some(entry) = server.entry else { continue };
            let cost = server.record.cost(&self.tolerance);
            let is_poor = cost > FAIR_COST_MAX;
            if !is_poor {
                compared += 1;
            }
            // Less than one call, so that it only decides between servers that are nearly equal.
            let lot = (f32::from(server.latest_round == self.round) + self.random.fraction()) / 2.0;
            let loaded_cost = cost * (server.in_flight as f32 + 1.0 + lot);
            if loaded_cost < least && fits(entry) {
                least = loaded_cost;
                best = Some(Choice { position, entry, is_poor });
            }
        }
        self.start = best?.position + 1;
        best
    }

    /// Returns the next server that does not fail, or else the next one.
    fn next_in_turn(&self, fits: Fits<'_>) -> Option<Choice> {
        let count = self.servers.len();
        let mut first = None;
        for position in (self.turn..self.turn + count).map(|turn| turn % count) {
            let Server { entry, record, .. } = &self.servers[position];
            let Some(entry) = entry.filter(|entry| fits(*entry)) else { continue };
            let is_poor = record.is_doubted(&self.tolerance) || record.is_stuck(&self.tolerance);
            let choice = Choice { position, entry, is_poor };
            if !is_poor {
                return Some(choice);
            }
            first.get_or_insert(choice);
        }
        first
    }

    #[cold]
    fn raise_tolerance(&mut self, is_ready: Fits<'_>) {
        let has_ready = self.servers.iter().any(|server| server.entry.is_some_and(is_ready));
        let is_candidate = |server: &&Server| server.entry.is_some_and(|entry| is_ready(entry) || !has_ready);
        self.tolerance.raise(self.servers.iter().filter(is_candidate).map(|server| (&server.record, server.in_flight)));
    }

    fn position_of(&self, node: NodeId) -> Result<usize, usize> {
        self.servers.binary_search_by_key(&node, |server| server.node)
    }
}
