//! Random scenarios: nodes call each other over a simulated network with every kind of fault.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a scenario that cannot be set up has failed")]

mod caller;
mod clerk;
mod mail;
mod trouble;
mod world;

use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use tokio::{runtime::Builder, time::Instant};

use self::world::World;
use crate::{LogLines, Panics, Tally, network::Random};

/// A random test run that follows from its seed.
///
/// Callers on several nodes call, cast, relay, drop and watch. Meanwhile the network has latency, jitter, slow lines,
/// partitions, one-way cuts, resets, and connections that break at a certain byte, and nodes pause, crash, shut down and restart.
/// At the end the network is healed, and the [invariants](crate::Invariants) must hold. A seventh one holds for each shutdown:
/// a message that was accepted has run, or was reported as a dead letter.
///
/// With an odd seed, the nodes send no pings, and any poll of a connection may return `Pending` once.
///
/// ```
/// use actor_testkit::Scenario;
///
/// let report = Scenario::seeded(7).run()?;
/// assert_eq!(Scenario::seeded(7).run()?.trace_hash, report.trace_hash);
/// # Ok::<(), actor_testkit::BrokenScenario>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scenario {
    seed: u64,
}

/// The report of a scenario in which all invariants held.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScenarioReport {
    /// A hash of everything that has arrived, including order and times.
    pub trace_hash: u64,
    /// Number of pieces of data that have arrived.
    pub deliveries: u64,
    /// Duration of the run, in virtual time.
    pub time: Duration,
    /// Number of faults.
    pub troubles: usize,
    /// The outcomes of the calls.
    pub calls: Tally,
}

/// An error: a scenario has broken an invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokenScenario {
    /// The seed, to repeat the run.
    pub seed: u64,
    /// The violations.
    pub violations: Vec<String>,
    /// The faults of the network, with their times.
    pub troubles: Vec<String>,
}

impl Scenario {
    /// Creates the scenario that follows from this seed.
    #[must_use]
    pub fn seeded(seed: u64) -> Self {
        Self { seed }
    }

    /// Runs the scenario on this thread, in virtual time.
    ///
    /// # Errors
    /// Returns all violations, with the seed.
    ///
    /// # Panics
    /// Within a tokio runtime: each run creates its own.
    pub fn run(self) -> Result<ScenarioReport, BrokenScenario> {
        let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        let panics = Panics::on_this_thread();
        let lines = LogLines::on_this_thread();
        let world = World::new(self.seed);
        let run = AssertUnwindSafe(|| runtime.block_on(run(world.clone(), Random::new(self.seed))));
        let (report, mut violations) = catch_unwind(run).unwrap_or_else(|_| (None, vec!["it panicked".into()]));
        let panics = Panics::on_this_thread() - panics;
        if panics > 0 {
            violations.push(format!("invariant 6: {panics} panics"));
        }
        let lines = LogLines::on_this_thread() - lines;
        let time = report.as_ref().map_or(Duration::ZERO, |report| report.time);
        if lines as u64 > LINES_PER_SECOND_MAX * (time.as_secs() + 1) {
            violations.push(format!("invariant 6: {lines} log lines in {time:?}"));
        }
        match report {
            Some(report) if violations.is_empty() => Ok(report),
            _ => Err(BrokenScenario { seed: self.seed, violations, troubles: world.troubles() }),
        }
    }
}

/// Log lines allowed per second in the whole run. A node may log this many about one peer, and there are at least two
/// nodes.
const LINES_PER_SECOND_MAX: u64 = 10;

/// Runs callers and faults together, heals the network, and shuts down. Returns the report and the violations.
async fn run(world: World, mut random: Random) -> (Option<ScenarioReport>, Vec<String>) {
    let began = Instant::now();
    world.begin(&mut random).await;
    let mut callers = Vec::new();
    for number in 0..3 + random.below(4) {
        let own_random = Random::new(random.next());
        callers.push(tokio::spawn(caller::calls(world.clone(), number, own_random)));
    }
    let troubles = trouble::make(&world, Random::new(random.next())).await;
    let mut violations = Vec::new();
    for caller in callers {
        if caller.await.is_err() {
            violations.push("a caller panicked".into());
        }
    }
    violations.extend(world.rest().await);
    violations.extend(world.recovers().await);
    violations.extend(world.end(&mut random).await);
    let (trace_hash, deliveries) = world.trace();
    match world.ledger().check() {
        Ok(calls) => {
            (Some(ScenarioReport { trace_hash, deliveries, time: began.elapsed(), troubles, calls }), violations)
        }
        Err(broken) => {
            violations.extend(broken.iter().map(ToString::to_string));
            (None, violations)
        }
    }
}

impl fmt::Display for BrokenScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "the scenario of seed {} is broken:", self.seed)?;
        for violation in &self.violations {
            writeln!(f, "  {violation}")?;
        }
        writeln!(f, "meanwhile:")?;
        for trouble in &self.troubles {
            writeln!(f, "  {trouble}")?;
        }
        write!(f, "again: cargo run -p actor-testkit --example scenarios -- --from {} --seeds 1", self.seed)
    }
}

impl std::error::Error for BrokenScenario {}
