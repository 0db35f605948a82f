//! One direction of a simulated connection.

use std::{
    collections::{BTreeMap, VecDeque},
    task::Waker,
};

use bytes::Bytes;
use tokio::time::Instant;

use super::{scanner::Scanner, watchers::Notes};

/// Bytes in flight before a sender has to wait.
const CAPACITY: usize = 1024 * 1024;

/// All cables of a network.
#[derive(Default)]
pub(super) struct Cables {
    cables: BTreeMap<u64, Cable>,
    next: u64,
    /// Tasks that wait to connect.
    pub(super) connecting: Vec<Waker>,
}

/// One direction of a connection, from the place `from` to the place `to`.
#[derive(Default)]
pub(super) struct Cable {
    pub(super) from: String,
    pub(super) to: String,
    /// Pieces in flight, each with its time of arrival. They arrive in the order in which they were sent.
    under_way: VecDeque<(Instant, Bytes)>,
    /// The bytes in all of `under_way`.
    length: usize,
    /// Number of bytes that have arrived.
    arrived: u64,
    /// Number of bytes after which the connection breaks.
    pub(super) break_at: Option<u64>,
    /// Position from which data is held back, and the number of the hold.
    pub(super) hold_at: Option<(u64, u64)>,
    pub(super) scanner: Scanner,
    /// Calls that were sent and have not fully arrived.
    pub(super) notes: Notes,
    /// `true` if the sender has closed its end. Data in flight still arrives.
    pub(super) ended: bool,
    /// `true` if the connection is broken. Nothing more arrives.
    pub(super) broken: bool,
    pub(super) receiver: Option<Waker>,
    pub(super) sender: Option<Waker>,
}

impl Cables {
    /// Adds a cable and returns its number.
    pub(super) fn add(&mut self, from: &str, to: &str) -> u64 {
        self.next += 1;
        self.cables.insert(self.next, Cable { from: from.into(), to: to.into(), ..Cable::default() });
        self.next
    }

    pub(super) fn get(&mut self, number: u64) -> Option<&mut Cable> {
        self.cables.get_mut(&number)
    }

    /// Removes a cable. To change it together with the rest of the network, take it, and `put` it back afterwards.
    pub(super) fn take(&mut self, number: u64) -> Option<Cable> {
        self.cables.remove(&number)
    }

    pub(super) fn put(&mut self, number: u64, cable: Cable) {
        self.cables.insert(number, cable);
    }

    /// Takes the wakers of all waiting tasks.
    pub(super) fn take_wakers(&mut self) -> Vec<Waker> {
        let connecting = std::mem::take(&mut self.connecting);
        self.cables.values_mut().flat_map(Cable::take_wakers).chain(connecting).collect()
    }

    /// Breaks all cables between two nodes. Returns the wakers of their tasks.
    pub(super) fn reset(&mut self, one: &str, other: &str) -> Vec<Waker> {
        self.break_where(|cable| (cable.from == one && cable.to == other) || (cable.from == other && cable.to == one))
    }

    /// Breaks all cables of a node. Returns the wakers of their tasks.
    pub(super) fn isolate(&mut self, name: &str) -> Vec<Waker> {
        self.break_where(|cable| cable.from == name || cable.to == name)
    }

    /// Breaks each existing cable from one node to another after this many more bytes.
    pub(super) fn break_after(&mut self, from: &str, to: &str, bytes: u64) {
        for cable in self.cables.values_mut().filter(|cable| cable.from == from && cable.to == to) {
            cable.break_at = Some(cable.arrived + bytes);
        }
    }

    fn break_where(&mut self, is_meant: impl Fn(&Cable) -> bool) -> Vec<Waker> {
        let mut wakers = Vec::new();
        for cable in self.cables.values_mut().filter(|cable| is_meant(cable)) {
            cable.broken = true;
            wakers.extend(cable.take_wakers());
        }
        wakers
    }
}

impl Cable {
    pub(super) fn has_room(&self) -> bool {
        self.length < CAPACITY
    }

    /// Queues a piece that arrives at `at`, or with the piece before it if that is later. So jitter keeps the order.
    pub(super) fn send(&mut self, at: Instant, bytes: Bytes) {
        let at = self.under_way.back().map_or(at, |(last, _)| at.max(*last));
        self.length += bytes.len();
        self.under_way.push_back((at, bytes));
    }

    /// Returns when the next piece arrives.
    pub(super) fn next_arrival(&self) -> Option<Instant> {
        self.under_way.front().map(|(at, _)| *at)
    }

    /// Takes the next piece, or its first `room` bytes.
    pub(super) fn arrive(&mut self, room: u64) -> Option<Bytes> {
        let (_, piece) = self.under_way.front_mut()?;
        let bytes = piece.split_to(piece.len().min(usize::try_from(room).unwrap_or(usize::MAX)));
        if piece.is_empty() {
            self.under_way.pop_front();
        }
        self.length -= bytes.len();
        self.arrived += bytes.len() as u64;
        Some(bytes)
    }

    pub(super) fn arrived(&self) -> u64 {
        self.arrived
    }

    /// Returns how many more bytes can arrive before the connection breaks or data is held back.
    pub(super) fn room(&self) -> u64 {
        let end = self.break_at.into_iter().chain(self.hold_at.map(|(at, _)| at)).min();
        end.map_or(u64::MAX, |end| end.saturating_sub(self.arrived))
    }

    pub(super) fn breaks_now(&self) -> bool {
        self.break_at.is_some_and(|at| at <= self.arrived)
    }

    pub(super) fn take_wakers(&mut self) -> Vec<Waker> {
        [self.receiver.take(), self.sender.take()].into_iter().flatten().collect()
    }
}
