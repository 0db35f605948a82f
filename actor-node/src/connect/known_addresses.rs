//! Remembers which node has answered at an address, and how the latest dial has ended there.

use std::{
    collections::{HashMap, HashSet},
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::{NodeId, Pauses, SystemError, later};
use actor_transport::Address;
use actor_wire::{Instant, lock, now};

use super::backoff;
use crate::Limits;

/// Maximum number of addresses for which a node remembers who answered.
const KNOWN_MAX: usize = 4096;
/// A failure that is older than this does not make the next pause longer.
const FAILURE_AGE_MAX: Duration = Duration::from_secs(2);
/// How long a node keeps an answer that it doubts, by how often it has got the same one. The last time repeats.
const DOUBT_PAUSES: [Duration; 3] = [Duration::from_millis(250), Duration::from_secs(3), Duration::from_secs(15)];

/// An address, or one of the IP addresses of its host.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Endpoint {
    pub(crate) address: Address,
    pub(crate) socket: Option<SocketAddr>,
}

impl Endpoint {
    /// Returns the endpoint at which any server of the address may answer.
    pub(crate) fn any(address: &Address) -> Self {
        Self { address: address.clone(), socket: None }
    }
}

#[derive(Default)]
pub(crate) struct KnownAddresses(Mutex<AddressTable>);

#[derive(Default)]
struct AddressTable {
    answers: HashMap<Endpoint, AnsweringNode>,
    /// Addresses at which several nodes answer in turn, as behind a load balancer.
    shared: HashSet<Address>,
    /// Addresses whose latest dial was refused for its login.
    denied: HashSet<Address>,
    attempts: HashMap<Endpoint, Arc<SharedAttempts>>,
}

/// The node that has answered at an endpoint.
struct AnsweringNode {
    node: NodeId,
    at: Instant,
    /// How often this node has dialed again, to see whether another one answers.
    doubts: usize,
    /// `true` if the next request has to dial.
    is_doubted: bool,
}

/// What the requests for an endpoint share. Each lock is held during the work whose result it keeps.
#[derive(Default)]
pub(super) struct SharedAttempts {
    pub(super) dial: Arc<tokio::sync::Mutex<Option<FailedDial>>>,
    /// The IP addresses of the host, and when they were found.
    pub(super) sockets: tokio::sync::Mutex<Option<(Instant, Vec<SocketAddr>)>>,
}

/// The latest dial of an endpoint, if it has failed.
pub(super) struct FailedDial {
    pub(super) error: SystemError,
    pub(super) begun: Instant,
    /// Until this time, callers that retry get `error` without a new dial.
    pub(super) retry_at: Instant,
    pauses: Pauses,
}

impl KnownAddresses {
    /// Returns the node that has last answered at an endpoint, unless the next request has to dial again.
    pub(crate) fn get(&self, endpoint: &Endpoint) -> Option<NodeId> {
        lock(&self.0).answers.get(endpoint).filter(|answer| !answer.is_doubted).map(|answer| answer.node)
    }

    /// Returns the IP address of a host at which a node has answered within `age_max`.
    pub(super) fn socket_of(&self, node: NodeId, address: &Address, age_max: Duration) -> Option<SocketAddr> {
        let now = now();
        for (endpoint, answer) in &lock(&self.0).answers {
            let is_recent = now < later(answer.at, age_max);
            if answer.node == node && is_recent && endpoint.address == *address && endpoint.socket.is_some() {
                return endpoint.socket;
            }
        }
        None
    }

    /// Records that a node has answered at an endpoint. A full table is emptied, which only causes more dials.
    pub(super) fn set(&self, endpoint: &Endpoint, node: NodeId) {
        let answers = &mut lock(&self.0).answers;
        if answers.len() >= KNOWN_MAX {
            answers.clear();
        }
        let doubts = answers.get(endpoint).filter(|answer| answer.node == node).map_or(0, |answer| answer.doubts);
        answers.insert(endpoint.clone(), AnsweringNode { node, at: now(), doubts, is_doubted: false });
    }

    /// Has the next request at this endpoint dial, even if `node` is still connected.
    pub(crate) fn forget(&self, endpoint: &Endpoint, node: NodeId) {
        let answers = &mut lock(&self.0).answers;
        if answers.get(endpoint).is_some_and(|answer| answer.node == node) {
            answers.remove(endpoint);
        }
    }

    /// Has the next request at this endpoint dial, unless `node` has answered there only a short time ago. The endpoint
    /// may be a load balancer, behind which another node could answer.
    ///
    /// `is_announced` is `true` if the node calls the address its own. A load balancer is then unlikely, so the pause
    /// is long.
    pub(crate) fn doubt(&self, endpoint: &Endpoint, node: NodeId, is_announced: bool) {
        let AddressTable { answers, shared, .. } = &mut *lock(&self.0);
        let Some(answer) = answers.get_mut(endpoint).filter(|answer| answer.node == node) else { return };
        let [shortest, .., longest] = DOUBT_PAUSES;
        let pause = match DOUBT_PAUSES.get(answer.doubts) {
            _ if shared.contains(&endpoint.address) => shortest,
            Some(pause) if !is_announced => *pause,
            _ => longest,
        };
        if now() >= later(answer.at, pause) {
            *answer = AnsweringNode { node, at: now(), doubts: answer.doubts.saturating_add(1), is_doubted: true };
        }
    }

    /// Makes the next request dial this endpoint again, because `node` shuts down. `is_urgent` is `true` if calls are
    /// waiting. If none is, an answer that was doubted before is kept, because each dial may be a login.
    pub(crate) fn look_past(&self, endpoint: &Endpoint, node: NodeId, is_urgent: bool) {
        let answers = &mut lock(&self.0).answers;
        if let Some(answer) = answers.get_mut(endpoint)
            && answer.node == node
            && (is_urgent || answer.doubts == 0)
        {
            answer.doubts = answer.doubts.saturating_add(1);
            answer.is_doubted = true;
        }
    }

    /// Goes back to the node that has answered before, because no other one has.
    pub(super) fn end_doubt(&self, endpoint: &Endpoint) {
        if let Some(answer) = lock(&self.0).answers.get_mut(endpoint) {
            answer.is_doubted = false;
        }
    }

    pub(crate) fn is_shared(&self, address: &Address) -> bool {
        lock(&self.0).shared.contains(address)
    }

    /// Notes that several nodes answer at an address in turn, as behind a load balancer.
    pub(super) fn set_shared(&self, address: &Address) {
        let shared = &mut lock(&self.0).shared;
        if shared.len() >= KNOWN_MAX {
            shared.clear();
        }
        shared.insert(address.clone());
    }

    /// Returns `true` if the latest dial was refused for its login. The next request dials without a pause.
    pub(crate) fn is_denied(&self, address: &Address) -> bool {
        lock(&self.0).denied.contains(address)
    }

    pub(crate) fn set_denied(&self, address: &Address, is_denied: bool) {
        let denied = &mut lock(&self.0).denied;
        if !is_denied {
            denied.remove(address);
            return;
        }
        if denied.len() >= KNOWN_MAX {
            denied.clear();
        }
        denied.insert(address.clone());
    }

    /// Returns what the requests for an endpoint share, and adds it if necessary.
    pub(super) fn attempts(&self, endpoint: &Endpoint) -> Arc<SharedAttempts> {
        let attempts = &mut lock(&self.0).attempts;
        // Remove unused entries before the table grows. Then make room for as many again, so that this happens rarely.
        if attempts.len() == attempts.capacity() && !attempts.contains_key(endpoint) {
            attempts.retain(|_, attempts| attempts.is_of_use());
            attempts.reserve(attempts.len());
        }
        attempts.entry(endpoint.clone()).or_default().clone()
    }

    /// Frees what is kept for an endpoint, unless it is still of use.
    pub(super) fn release_attempts(&self, endpoint: &Endpoint) {
        let attempts = &mut lock(&self.0).attempts;
        if attempts.get(endpoint).is_some_and(|attempts| !attempts.is_of_use()) {
            attempts.remove(endpoint);
        }
        if attempts.is_empty() {
            attempts.shrink_to_fit();
        }
    }
}

impl SharedAttempts {
    /// Returns `true` if a dial is awaited or under way, or has just failed.
    fn is_of_use(self: &Arc<Self>) -> bool {
        Arc::strong_count(self) > 1
            || self.dial.try_lock().map_or(true, |failed| failed.as_ref().is_some_and(FailedDial::is_recent))
    }
}

impl FailedDial {
    /// Records a failure. If the `former` one is recent, the pause goes on growing from there.
    pub(super) fn new(error: SystemError, begun: Instant, former: Option<Self>, limits: &Limits) -> Self {
        let mut pauses =
            former.filter(Self::is_recent).map_or_else(|| backoff::of_address(limits), |former| former.pauses);
        Self { error, begun, retry_at: later(now(), pauses.take()), pauses }
    }

    fn is_recent(&self) -> bool {
        now() < later(self.retry_at, FAILURE_AGE_MAX)
    }
}
