//! The messages that are held back or recorded.

use std::{
    collections::{BTreeMap, VecDeque},
    task::Waker,
};

use tokio::time::Instant;

/// The kind of message that a hold applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WatchedKind {
    Call,
    Answer,
}

/// A hold that waits for its message, or has found it.
pub(super) struct Hold {
    pub(super) number: u64,
    from: String,
    to: String,
    kind: WatchedKind,
    pub(super) is_held: bool,
    pub(super) waker: Option<Waker>,
}

#[derive(Default)]
pub(super) struct Watchers {
    pub(super) holds: Vec<Hold>,
    next: u64,
    /// The recordings, by the name of the actor's node and the actor's instance.
    pub(super) probes: BTreeMap<(String, u64), Recording>,
}

#[derive(Default)]
pub(super) struct Recording {
    /// How many probes share this recording. It is removed with the last one.
    pub(super) probes: usize,
    pub(super) calls: Vec<Received>,
    pub(super) wakers: Vec<Waker>,
}

impl Watchers {
    /// Adds a hold for the next message of this kind, and returns its number.
    pub(super) fn hold(&mut self, from: String, to: String, kind: WatchedKind) -> u64 {
        self.next += 1;
        self.holds.push(Hold { number: self.next, from, to, kind, is_held: false, waker: None });
        self.next
    }

    /// Finds a waiting hold for this message and marks it as found. Returns its number and its waker.
    pub(super) fn seize(&mut self, from: &str, to: &str, kind: WatchedKind) -> Option<(u64, Option<Waker>)> {
        let wanted = |hold: &&mut Hold| !hold.is_held && hold.kind == kind && hold.from == from && hold.to == to;
        let hold = self.holds.iter_mut().find(wanted)?;
        hold.is_held = true;
        Some((hold.number, hold.waker.take()))
    }

    /// Returns `true` until the test drops the `Held` with this number, whether or not it has found its message.
    pub(super) fn is_holding(&self, number: u64) -> bool {
        self.holds.iter().any(|hold| hold.number == number)
    }

    /// Records a call that has arrived at its node. Returns the wakers of the probes.
    pub(super) fn received(&mut self, to: &str, instance: u64, call: Received) -> Vec<Waker> {
        if self.probes.is_empty() {
            return Vec::new();
        }
        let Some(recording) = self.probes.get_mut(&(to.to_owned(), instance)) else { return Vec::new() };
        recording.calls.push(call);
        std::mem::take(&mut recording.wakers)
    }
}

/// A call or a cast that an actor has received from another node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Received {
    /// The caller's node, by its name in the network: `node0` is the first one.
    pub from: String,
    /// The method's mangled name: `crate::module::Actor::method`.
    pub method: String,
    /// `true` for a cast, `false` for a call.
    pub is_cast: bool,
    /// Length of the encoded arguments, in bytes.
    pub length: u64,
    /// The time at which the call, or the beginning of a large one, arrived at the node.
    pub at: Instant,
}

/// Calls on a cable that have not fully arrived: the position of the last byte, the actor's instance, and the call.
pub(super) type Notes = VecDeque<(u64, u64, Received)>;
