//! A simulated network of nodes in one process.

mod cable;
mod faults;
mod freezer;
mod hesitant;
mod line;
mod nodes;
mod random;
mod scanner;
mod transport;
mod watch;
mod watchers;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    task::Waker,
    time::Duration,
};

use actor_node::Node;
use actor_transport::{Address, Connection};
use tokio::sync::mpsc::UnboundedSender;

use self::{
    cable::{Cable, Cables},
    freezer::Freezer,
    line::Line,
    scanner::Seen,
    watchers::{WatchedKind, Watchers},
};

pub(crate) use self::random::Random;
pub use self::{
    watch::{Held, Probe},
    watchers::Received,
};

/// A simulated network of nodes. Calls are encoded, framed and dispatched as usual; only the sockets are missing.
///
/// Under `#[tokio::test(start_paused = true)]` time is virtual. The same seed then gives the same run, as long as
/// actors use no threads or sockets of their own. Compare [`trace_hash`](Self::trace_hash) to check this.
///
/// ```
/// # use actor_testkit::Network;
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() {
/// let network = Network::seeded(7);
/// let [a, b] = network.nodes().await;
/// network.partition(&a, &b);
/// network.heal();
/// # }
/// ```
#[derive(Clone)]
pub struct Network {
    state: Arc<Mutex<NetworkState>>,
    /// All nodes so far. These handles do not keep them running.
    nodes: Arc<Mutex<Vec<Node>>>,
}

#[derive(Default)]
struct NetworkState {
    seed: u64,
    random: Random,
    /// How many nodes have been given a name. The next one is `node` with this number.
    named: usize,
    cables: Cables,
    listeners: BTreeMap<String, UnboundedSender<Box<dyn Connection>>>,
    /// The lines with settings of their own, by sender and receiver.
    lines: BTreeMap<(String, String), Line>,
    /// The number of times that a node has started or crashed at each place.
    started: BTreeMap<String, u64>,
    /// Places of the nodes that have become guests. They learn no addresses, and no other node learns theirs.
    clients: BTreeSet<String>,
    /// Places of paused nodes.
    paused: BTreeSet<String>,
    /// What suspends the tasks of the latest node at each place.
    freezers: BTreeMap<String, Freezer>,
    watchers: Watchers,
    /// For each place, the places at which nothing arrives from it.
    cut: BTreeMap<String, BTreeSet<String>>,
    latency: Duration,
    jitter: Duration,
    /// `true` if any poll of a new connection may return `Pending` once.
    hesitates: bool,
    trace: Trace,
}

/// A record of everything that has arrived: the number of pieces, and a hash of their contents, order and times.
#[derive(Debug, Clone, Copy, Default)]
struct Trace {
    began: Option<tokio::time::Instant>,
    deliveries: u64,
    hash: u64,
}

impl Network {
    /// Creates a network. Its ids and delays follow from `seed`.
    #[must_use]
    pub fn seeded(seed: u64) -> Self {
        let trace = Trace { hash: actor_wire::hash_bytes(&[]), ..Trace::default() };
        let state = NetworkState { seed, random: Random::new(seed), trace, ..NetworkState::default() };
        Self { state: Arc::new(Mutex::new(state)), nodes: Arc::default() }
    }

    /// Returns the seed.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.lock().seed
    }

    /// Returns a hash of everything that has arrived so far, including order and times. Identical runs have equal
    /// hashes.
    #[must_use]
    pub fn trace_hash(&self) -> u64 {
        self.lock().trace.hash
    }

    /// Returns the number of pieces of data that have arrived so far.
    #[must_use]
    pub fn deliveries(&self) -> u64 {
        self.lock().trace.deliveries
    }

    /// Returns a handle without the list of nodes, for the transports of the nodes. Otherwise each node would keep
    /// itself alive.
    fn without_nodes(&self) -> Self {
        Self { state: self.state.clone(), nodes: Arc::default() }
    }

    fn started_nodes(&self) -> MutexGuard<'_, Vec<Node>> {
        actor_wire::lock(&self.nodes)
    }

    fn lock(&self) -> MutexGuard<'_, NetworkState> {
        actor_wire::lock(&self.state)
    }
}

/// Returns the place of a node: the name in its address, regardless of the name given to its builder.
fn place(node: &Node) -> String {
    let simulated = node.addresses().iter().find(|address| address.scheme() == "sim");
    simulated.map_or(node.name(), Address::rest).to_owned()
}

impl NetworkState {
    /// Returns `true` if data from one place is held back on its way to the other, by a partition or a paused node.
    fn is_cut(&self, from: &str, to: &str) -> bool {
        let is_paused = |place: &str| !self.paused.is_empty() && self.paused.contains(place);
        is_paused(from) || is_paused(to) || self.cut.get(from).is_some_and(|places| places.contains(to))
    }

    /// Returns `true` if a node has neither crashed nor been replaced. `started` is the count that its place had in
    /// `Self::started` when the node began.
    fn is_current(&self, place: &str, started: u64) -> bool {
        self.started.get(place) == Some(&started)
    }

    /// Returns the settings between two places. Most networks have none, and then no key is allocated.
    fn line(&mut self, from: &str, to: &str) -> Option<&mut Line> {
        if self.lines.is_empty() { None } else { self.lines.get_mut(&(from.to_owned(), to.to_owned())) }
    }

    /// Returns the delay of the next piece.
    fn delay(&mut self, from: &str, to: &str) -> Duration {
        let jitter = u64::try_from(self.jitter.as_nanos()).unwrap_or(u64::MAX);
        let extra = if jitter == 0 { 0 } else { self.random.below(jitter) };
        let latency = self.line(from, to).and_then(|line| line.latency).unwrap_or(self.latency);
        latency + Duration::from_nanos(extra)
    }

    /// Scans data that is being sent for messages to hold back or record. Returns the waker of the `Held` that has
    /// found its message, if there is one.
    fn look(&mut self, cable: &mut Cable, bytes: &[u8], now: tokio::time::Instant) -> Option<Waker> {
        let mut seen = Vec::new();
        cable.scanner.feed(bytes, &mut seen);
        let mut woken = None;
        for seen in seen {
            let (kind, begin) = match &seen {
                Seen::Call { begin, .. } => (WatchedKind::Call, *begin),
                Seen::Answer { begin } => (WatchedKind::Answer, *begin),
            };
            if cable.hold_at.is_none()
                && let Some((hold, waker)) = self.watchers.seize(&cable.from, &cable.to, kind)
            {
                cable.hold_at = Some((begin, hold));
                woken = waker;
            }
            if let Seen::Call { end, instance, method, is_cast, length, .. } = seen {
                let call = Received { from: cable.from.clone(), method, is_cast, length, at: now };
                cable.notes.push_back((end, instance, call));
            }
        }
        woken
    }

    /// Records the calls whose last byte has arrived in the probes of their actors. Returns the wakers of those probes.
    fn note(&mut self, cable: &mut Cable, now: tokio::time::Instant) -> Vec<Waker> {
        let mut wakers = Vec::new();
        while cable.notes.front().is_some_and(|(end, ..)| *end <= cable.arrived())
            && let Some((_, instance, mut call)) = cable.notes.pop_front()
        {
            call.at = now;
            wakers.extend(self.watchers.received(&cable.to, instance, call));
        }
        wakers
    }

    /// Adds a piece that has arrived to the trace.
    fn delivered(&mut self, cable: &Cable, bytes: &[u8]) {
        let now = tokio::time::Instant::now();
        let began = *self.trace.began.get_or_insert(now);
        let at = u64::try_from(now.duration_since(began).as_nanos()).unwrap_or(u64::MAX);
        self.trace.deliveries += 1;
        // A greeting has random bits, which would give each run another hash.
        let content = if cable.arrived() <= cable.scanner.greetings_end() { &[] } else { bytes };
        let parts = [cable.from.as_bytes(), cable.to.as_bytes(), &at.to_le_bytes(), content];
        self.trace.hash = parts.into_iter().fold(self.trace.hash, actor_wire::hash_more);
    }
}

impl std::fmt::Debug for Network {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let state = self.lock();
        f.debug_struct("Network")
            .field("seed", &state.seed)
            .field("nodes", &state.named)
            .field("trace", &state.trace)
            .finish_non_exhaustive()
    }
}
