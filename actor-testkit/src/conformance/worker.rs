//! The actor that the suite calls.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorRef, Bytes, Context, distributed_actor};
use actor_node::{Node, Streaming};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use crate::Ledger;

/// An actor whose methods do what the tests need. It records the calls that it executes.
pub struct Worker {
    ledger: Ledger,
    pub(super) control: WorkerControl,
    seen: Vec<u64>,
}

/// Controls and observes a worker from the test.
#[derive(Clone)]
pub(super) struct WorkerControl {
    /// Each call of `wait` takes one permit before it finishes.
    pub(super) gate: Arc<Semaphore>,
    /// Number of calls of `wait` that have begun.
    pub(super) begun: Arc<AtomicUsize>,
    /// Number of calls of `wait` that were cancelled.
    pub(super) given_up: Arc<AtomicUsize>,
}

/// A struct that contains references.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Team {
    pub(super) first: ActorRef<Worker>,
    pub(super) others: Vec<ActorRef<Worker>>,
    pub(super) missing: Option<ActorRef<Worker>>,
}

impl Worker {
    pub(super) fn new(ledger: &Ledger) -> Self {
        let control =
            WorkerControl { gate: Arc::new(Semaphore::new(0)), begun: Arc::default(), given_up: Arc::default() };
        Self { ledger: ledger.clone(), control, seen: Vec::new() }
    }
}

#[distributed_actor(crate = actor_core, system = Node)]
impl Worker {
    /// Records the call.
    #[distributed]
    pub fn note(&mut self, call: u64) -> u64 {
        self.ledger.executed(call);
        self.seen.push(call);
        call
    }

    /// Records the call and returns `load`.
    #[distributed]
    pub fn carry(&mut self, call: u64, load: Bytes) -> Bytes {
        self.note(call);
        load
    }

    #[distributed]
    pub async fn note_later(&mut self, call: u64) -> u64 {
        tokio::task::yield_now().await;
        self.note(call)
    }

    /// Stores a number. Returns how many are stored.
    #[distributed]
    pub fn mark(&mut self, number: u64, load: Bytes) -> usize {
        drop(load);
        self.seen.push(number);
        self.seen.len()
    }

    #[distributed]
    pub async fn mark_later(&mut self, number: u64) -> usize {
        tokio::task::yield_now().await;
        self.mark(number, Bytes::new())
    }

    #[distributed]
    pub fn seen(&self) -> Vec<u64> {
        self.seen.clone()
    }

    #[distributed]
    pub fn nothing(&self) {}

    #[distributed]
    pub fn echo(&self, load: Bytes) -> Bytes {
        load
    }

    #[distributed]
    pub fn made(&self, length: usize) -> Bytes {
        vec![7; length].into()
    }

    /// Returns this many parts of this length.
    #[distributed]
    pub fn parts(&self, count: usize, length: usize) -> Streaming<Bytes> {
        parts(count, length)
    }

    /// Counts parts, and checks that they are those that `parts` makes.
    #[distributed]
    pub async fn count(&self, mut parts: Streaming<Bytes>) -> Result<usize, String> {
        let mut count = 0;
        while let Some(part) = parts.next().await {
            let part = part.map_err(|error| error.to_string())?;
            if part != pattern(part.len(), count) {
                return Err(format!("part {count} has changed"));
            }
            count += 1;
        }
        Ok(count)
    }

    /// Reads only the first part.
    #[distributed]
    pub async fn first(&self, mut parts: Streaming<Bytes>) -> Option<Bytes> {
        parts.next().await?.ok()
    }

    #[distributed]
    pub fn panic_on_purpose(&mut self) {
        std::panic::resume_unwind(Box::new("on purpose"));
    }

    /// Waits until the test lets it finish.
    #[distributed(cancellable)]
    pub async fn wait(&mut self, number: u64) -> u64 {
        let mut waiting = WaitGuard { given_up: Some(self.control.given_up.clone()) };
        self.control.begun.fetch_add(1, Ordering::SeqCst);
        if let Ok(permit) = self.control.gate.clone().acquire_owned().await {
            permit.forget();
        }
        waiting.given_up = None;
        self.seen.push(number);
        number
    }

    /// Returns the milliseconds left until the deadline, and `true` if the caller is on another node.
    #[distributed]
    pub fn surroundings(&self, #[ctx] ctx: &Context<Self>) -> (u64, bool) {
        let now = tokio::time::Instant::now().into_std();
        let left = ctx.deadline().map_or(Duration::MAX, |deadline| deadline.saturating_duration_since(now));
        let from_elsewhere = ctx.caller().and_then(|caller| caller.node()).is_some();
        (u64::try_from(left.as_millis()).unwrap_or(u64::MAX), from_elsewhere)
    }

    /// Calls `surroundings` of another worker and returns its result.
    #[distributed]
    pub async fn surroundings_of(&mut self, other: ActorRef<Worker>) -> Option<(u64, bool)> {
        other.surroundings().await.ok()
    }

    #[distributed]
    pub fn same(&self, other: ActorRef<Worker>) -> ActorRef<Worker> {
        other
    }

    #[distributed]
    pub fn mixed(&self, team: Team) -> Vec<ActorRef<Worker>> {
        team.missing.into_iter().chain(team.others).chain([team.first]).collect()
    }
}

/// Counts a waiting method that is dropped before it finishes.
struct WaitGuard {
    given_up: Option<Arc<AtomicUsize>>,
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        if let Some(given_up) = &self.given_up {
            given_up.fetch_add(1, Ordering::SeqCst);
        }
    }
}

impl WorkerControl {
    pub(super) fn begun(&self) -> usize {
        self.begun.load(Ordering::SeqCst)
    }

    pub(super) fn given_up(&self) -> usize {
        self.given_up.load(Ordering::SeqCst)
    }

    /// Lets this many calls of `wait` finish.
    pub(super) fn open(&self, calls: usize) {
        self.gate.add_permits(calls);
    }
}

/// Returns a stream of parts. Each has other contents.
pub(super) fn parts(count: usize, length: usize) -> Streaming<Bytes> {
    (0..count).map(|number| pattern(length, number)).collect()
}

/// Length after which the test data repeats, so that megabytes are quick to create. It is a prime number, so no chunk
/// or read is a multiple of it.
const PERIOD: usize = 65_521;

/// Returns test data that depends on its position, so that lost or moved bytes are detected.
pub(super) fn pattern(length: usize, seed: usize) -> Bytes {
    let byte = |at: usize| (at.wrapping_mul(31).wrapping_add(at >> 8).wrapping_add(seed) % 251) as u8;
    let block: Vec<u8> = (0..length.min(PERIOD)).map(byte).collect();
    let mut bytes = Vec::with_capacity(length);
    while bytes.len() < length {
        let left = block.len().min(length - bytes.len());
        bytes.extend_from_slice(block.get(..left).unwrap_or_default());
    }
    bytes.into()
}
