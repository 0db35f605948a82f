//! Invariants that must hold after every fault.

mod alone;
mod baseline;
mod ledger;
mod log_lines;
mod panics;
mod violation;

use actor_node::Node;

use self::baseline::settled;

pub use self::{
    alone::{alone, alone_in_virtual_time},
    baseline::{Baseline, NotAtRest},
    ledger::{Entry, Ledger, Tally},
    log_lines::LogLines,
    panics::Panics,
    violation::Violation,
};

/// Log lines allowed per second and peer.
const LINES_PER_SECOND_MAX: usize = 10;

/// Checks six invariants, for any test that injects faults.
///
/// 1. Every call ends no later than 250 ms after its deadline.
/// 2. Every acknowledged call was executed. No call was executed twice.
/// 3. No call that was reported as not executed was executed.
/// 4. At rest, no call is in flight, and tasks, sockets and heap are back at their baseline.
/// 5. Calls were executed in order, for each pair of caller and actor.
/// 6. No panic outside a handler, and at most 10 log lines per second and peer.
///
/// Call `begin` before you start the nodes. Make calls through the [`ledger`](Self::ledger), and let
/// the actor record in it what it executes. Call [`at_rest`](Self::at_rest) while the nodes run, and
/// [`ended`](Self::ended) when they are gone.
///
/// The heap is only checked if [`count_heap!`](crate::count_heap) is used. Tasks are counted per runtime, everything
/// else per process. Run the test [`alone`](crate::alone), so that other tests are not counted.
///
/// ```
/// use actor_core::{ActorRef, distributed_actor};
/// use actor_testkit::{Invariants, Ledger, Network};
/// use actor_node::Node;
/// use std::time::Duration;
///
/// struct Counter { ledger: Ledger }
///
/// #[distributed_actor(crate = actor_core, system = Node)]
/// impl Counter {
///     #[distributed]
///     fn add(&mut self, id: u64) {
///         self.ledger.executed(id);
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let invariants = Invariants::begin();
/// let network = Network::seeded(7);
/// let [a, b] = network.nodes().await;
/// let counter = a.spawn(Counter { ledger: invariants.ledger().clone() });
/// let remote: ActorRef<Counter> = b.resolve(counter.id())?;
/// for _ in 0..3 {
///     let time = Duration::from_secs(1);
///     // It may fail: what it says of itself has to be true.
///     let _ = invariants.ledger().call("b to counter", time, async |id| remote.add(id).timeout(time).await).await;
///     network.reset(&a, &b);
/// }
/// let tally = invariants.at_rest(&[&a, &b]).await;
/// assert!(tally.calls == 3 && tally.executed >= tally.acknowledged);
/// drop((a, b, counter, remote, network));
/// invariants.ended(64 * 1024).await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Invariants {
    ledger: Ledger,
    baseline: Baseline,
    panics: Panics,
    log: LogLines,
    panics_in_handlers: usize,
    peers: usize,
}

impl Invariants {
    /// Records the baseline before the test. The first call in a process installs a panic hook and a log subscriber.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    #[must_use]
    pub fn begin() -> Self {
        let panics = Panics::watch();
        let log = LogLines::watch();
        Self { ledger: Ledger::new(), baseline: Baseline::take(), panics, log, panics_in_handlers: 0, peers: 1 }
    }

    /// Returns the ledger, through which the test makes calls and actors record them.
    #[must_use]
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Allows this many more panics in handlers.
    pub fn expect_panics(&mut self, panics: usize) {
        self.panics_in_handlers += panics;
    }

    /// Sets how many peers may each cause [10 log lines per second](Self#). The default is one.
    pub fn expect_peers(&mut self, peers: usize) {
        self.peers = peers;
    }

    /// Waits until no call is in flight on any of these nodes, then checks the ledger, the panics and the log.
    ///
    /// # Panics
    /// If an invariant is broken.
    #[allow(clippy::panic, reason = "a broken invariant fails the test")]
    pub async fn at_rest(&self, nodes: &[&Node]) -> Tally {
        if !settled(|| nodes.iter().all(|node| is_idle(node))).await {
            panic!("invariant 4: calls stay in flight: {:#?}", nodes.iter().map(|node| node.peers()));
        }
        let panics = self.panics.so_far();
        assert!(
            panics == self.panics_in_handlers,
            "invariant 6: {panics} panics, and {} were to be expected",
            self.panics_in_handlers
        );
        let lines = self.log.busiest_second();
        assert!(lines <= LINES_PER_SECOND_MAX * self.peers, "invariant 6: {lines} log lines within a second");
        self.ledger.check().unwrap_or_else(|violations| panic!("{violations:#?}"))
    }

    /// Checks that tasks, sockets and heap are back at their baseline, after all nodes of the test are gone. Clears the
    /// ledger.
    ///
    /// The heap may have grown by `heap_growth_max` bytes, for memory that the process keeps after its first use.
    ///
    /// # Panics
    /// If anything is left.
    #[allow(clippy::panic, reason = "a broken invariant fails the test")]
    pub async fn ended(&self, heap_growth_max: usize) {
        self.ledger.clear();
        if let Err(left) = self.baseline.regained(heap_growth_max).await {
            panic!("invariant 4: {left}");
        }
    }
}

/// Returns `true` if no call is in flight in either direction and no message is buffered.
pub(crate) fn is_idle(node: &Node) -> bool {
    node.peers().iter().filter_map(|peer| peer.session).all(|session| {
        session.calls_in == 0
            && session.calls_out == 0
            && session.callers == 0
            && session.waiting == 0
            && session.inbound_bytes == 0
            && session.answers_bytes == 0
    })
}

#[cfg(test)]
mod tests;
