//! The memory limit that all connections of a node share.

mod queue;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use self::queue::ReservationQueue;

pub(crate) use self::queue::{Parked, Reservation, patience};

/// Bytes that a connection may always hold. Smaller amounts are not worth a comparison with other connections.
const SMALL: u64 = 16 * 1024;

/// A limit on the memory that all connections of a node hold together.
///
/// Up to half of the limit, each connection gets what it asks for. Beyond that, the connections that hold the most are
/// refused: each may hold an eighth of the limit, divided by the number of connections that hold more than 16 KiB. A
/// connection is never refused its first 16 KiB.
///
/// A connection is *modest* if it waits for room for its large messages. Such connections may fill all but that eighth.
#[derive(Debug)]
pub(crate) struct Memory {
    limit: u64,
    used: AtomicU64,
    /// Number of connections that hold more than 16 KiB.
    holders: AtomicU64,
    queue: ReservationQueue,
}

/// One connection's share of the node's memory, freed on drop.
#[derive(Debug)]
pub(crate) struct MemoryShare {
    memory: Arc<Memory>,
    held: AtomicU64,
    /// The part of `held` that the session has reported.
    reported: AtomicU64,
    /// How much the connection may hold as a modest one.
    allowance: AtomicU64,
}

/// What a report of a session has shown.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Reported {
    /// The session has freed memory, or has just begun to hold more than a little.
    Moved,
    /// It holds about as much as before, or more.
    Kept,
}

impl Memory {
    pub(crate) fn new(limit: u64) -> Arc<Self> {
        Arc::new(Self {
            limit,
            used: AtomicU64::new(0),
            holders: AtomicU64::new(0),
            queue: ReservationQueue::default(),
        })
    }

    pub(crate) fn share(self: &Arc<Self>) -> Arc<MemoryShare> {
        Arc::new(MemoryShare {
            memory: self.clone(),
            held: AtomicU64::new(0),
            reported: AtomicU64::new(0),
            allowance: AtomicU64::new(0),
        })
    }

    /// Returns `true` if all connections together exceed the limit.
    #[inline]
    pub(crate) fn is_used_up(&self) -> bool {
        self.used.load(Ordering::Relaxed) > self.limit
    }

    /// Returns how much of `used` does not belong to messages that wait for room.
    fn active(&self, used: u64) -> u64 {
        used.saturating_sub(self.queue.parked.load(Ordering::Relaxed))
    }

    /// Returns what each of this many connections may hold when memory is short.
    fn part_among(&self, connections: u64) -> u64 {
        self.limit / 8 / connections.max(1)
    }

    /// Returns what modest connections may fill.
    fn modest_limit(&self) -> u64 {
        self.limit - self.limit / 8
    }
}

impl MemoryShare {
    /// Takes `bytes`. Returns `false`, and takes nothing, if the connection may not hold as much.
    pub(crate) fn take(&self, bytes: u64) -> bool {
        let held = self.held.load(Ordering::Relaxed).saturating_add(bytes);
        let taken = self.memory.used.try_update(Ordering::Relaxed, Ordering::Relaxed, |used| {
            let used = used.saturating_add(bytes);
            if self.allows(held, used) { Some(used) } else { None }
        });
        if taken.is_ok() {
            self.change_held(bytes);
        }
        taken.is_ok()
    }

    /// Takes `bytes` that are in use already, even if the connection may not hold as much.
    pub(crate) fn add(&self, bytes: u64) {
        self.change(bytes);
    }

    /// Returns `true` if the connection may hold this many more bytes.
    #[inline]
    pub(crate) fn has_room(&self, bytes: u64) -> bool {
        let held = self.held.load(Ordering::Relaxed).saturating_add(bytes);
        held <= SMALL || self.allows(held, self.memory.used.load(Ordering::Relaxed).saturating_add(bytes))
    }

    /// Treats the connection as a modest one while it holds at most `bytes`.
    pub(crate) fn set_allowance(&self, bytes: u64) {
        self.allowance.store(bytes, Ordering::Relaxed);
    }

    #[inline]
    pub(crate) fn held(&self) -> u64 {
        self.held.load(Ordering::Relaxed)
    }

    #[inline]
    pub(crate) fn holds_little(&self) -> bool {
        self.held() <= SMALL
    }

    /// Returns `true` if the node uses at most a quarter of its limit, and so is far from refusing anything.
    pub(crate) fn is_plentiful(&self) -> bool {
        self.memory.used.load(Ordering::Relaxed) <= self.memory.limit / 4
    }

    /// Frees bytes that were taken.
    pub(crate) fn give_back(&self, bytes: u64) {
        self.change(bytes.wrapping_neg());
        self.memory.queue.note_freed();
    }

    /// Records how many bytes the session holds now, even if the connection may not hold that many. Only one task at a
    /// time may report, which the session's lock ensures.
    #[inline]
    pub(crate) fn report(&self, bytes: u64) -> Reported {
        let reported = self.reported.load(Ordering::Relaxed);
        // Small changes are not worth a write to memory that all connections share.
        if bytes.abs_diff(reported) >= SMALL || (bytes == 0 && reported > 0) {
            self.reported.store(bytes, Ordering::Relaxed);
            self.change(bytes.wrapping_sub(reported));
            if bytes < reported {
                self.memory.queue.note_freed();
            }
            if bytes < reported || reported < SMALL {
                return Reported::Moved;
            }
        }
        Reported::Kept
    }

    /// Returns `true` if the connection holds more than it may.
    #[inline]
    pub(crate) fn is_exceeded(&self) -> bool {
        !self.allows(self.held.load(Ordering::Relaxed), self.memory.used.load(Ordering::Relaxed))
    }

    /// Returns `true` if the connection holds more than a little, and all connections together exceed the whole limit.
    #[inline]
    pub(crate) fn is_used_up(&self) -> bool {
        !self.holds_little() && self.memory.is_used_up()
    }

    /// Returns `true` if the connection may hold `held` bytes while all connections together hold `used`.
    #[inline]
    fn allows(&self, held: u64, used: u64) -> bool {
        held <= SMALL || used <= self.memory.limit / 2 || self.allows_beyond_half(held, used)
    }

    #[cold]
    fn allows_beyond_half(&self, held: u64, used: u64) -> bool {
        let memory = &self.memory;
        if used <= memory.modest_limit()
            && (memory.active(used) <= memory.limit / 2 || held <= self.allowance.load(Ordering::Relaxed))
        {
            return true;
        }
        used <= memory.limit && held <= memory.part_among(memory.holders.load(Ordering::Relaxed))
    }

    /// Adds `change`, which wraps around if it is negative.
    fn change(&self, change: u64) {
        self.memory.used.fetch_add(change, Ordering::Relaxed);
        self.change_held(change);
    }

    /// Adds `change` to this connection's count only, and updates the number of holders.
    fn change_held(&self, change: u64) {
        let before = self.held.fetch_add(change, Ordering::Relaxed);
        let was_holder = before > SMALL;
        let is_holder = before.wrapping_add(change) > SMALL;
        if is_holder && !was_holder {
            self.memory.holders.fetch_add(1, Ordering::Relaxed);
        } else if was_holder && !is_holder {
            self.memory.holders.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Drop for MemoryShare {
    fn drop(&mut self) {
        let held = *self.held.get_mut();
        self.give_back(held);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn figures(memory: &Memory) -> (u64, u64) {
        (memory.used.load(Ordering::Relaxed), memory.holders.load(Ordering::Relaxed))
    }

    #[test]
    fn connections_that_hold_the_most_are_refused_first() {
        let memory = Memory::new(64 * MIB);
        let greedy = [(); 4].map(|()| memory.share());
        for share in &greedy {
            while share.take(MIB / 4) {}
        }
        assert!(greedy[0].held.load(Ordering::Relaxed) == 32 * MIB, "half of it has no shares");
        let modest = memory.share();
        assert!(modest.take(MIB), "{:?}", figures(&memory));
        assert!(greedy.iter().all(|share| !share.take(MIB / 4)));
        drop(greedy);
        assert_eq!(figures(&memory), (MIB, 1));
        modest.give_back(MIB);
        assert_eq!(figures(&memory), (0, 0));
    }

    #[test]
    fn a_little_is_never_refused() {
        let memory = Memory::new(MIB);
        let greedy = [(); 20].map(|()| memory.share());
        for share in &greedy {
            while share.take(1024) {}
        }
        let modest = memory.share();
        assert!(modest.take(SMALL) && !modest.take(1));
    }

    #[test]
    fn reported_session_memory_counts_until_it_shrinks_or_the_session_ends() {
        let memory = Memory::new(10 * SMALL);
        let one = memory.share();
        let other = memory.share();
        one.report(SMALL - 1);
        assert_eq!(figures(&memory), (0, 0));
        one.report(6 * SMALL);
        assert!(one.is_exceeded() && !other.is_exceeded());
        one.report(2 * SMALL);
        assert!(!one.is_exceeded() && one.take(1));
        one.report(0);
        assert_eq!(figures(&memory), (1, 0));
        drop(one);
        assert_eq!(figures(&memory), (0, 0));
    }
}
