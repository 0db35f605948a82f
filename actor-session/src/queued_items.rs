//! The items of all streams that wait for the transport, and which stream may add more.
//!
//! Items are queued only with credit, so a slow reader blocks no other stream here. A stream that has items queued may use only
//! a part of the room. The rest is for streams that have none, so that each gets its turn.

use std::task::Waker;

/// From this many queued bytes on, a stream has to wait until its own items have left.
const CROWDED: u64 = 1024 * 1024;
/// The room for short batches, and that for long ones, in bytes. The last batch may exceed it.
const ROOM: u64 = 2 * CROWDED;
/// The longest short batch, in bytes. Small items fill a batch to a little more than a chunk.
const SHORT_MAX: u64 = 32 * 1024;

/// Short and long batches have separate room, because a single long one can fill its room for a long time.
#[derive(Debug, Default)]
pub(crate) struct QueuedItems {
    short: Room,
    long: Room,
}

#[derive(Debug, Default)]
struct Room {
    used: u64,
    /// The tasks that wait for `used` to fall, in order.
    waiting: Vec<Waker>,
}

impl QueuedItems {
    /// Returns `true` if only streams without queued items may add some.
    pub(crate) fn is_crowded(&self) -> bool {
        self.bytes() >= CROWDED
    }

    /// Returns `true` if so little is queued that it is worth waking a stream that still has items here.
    pub(crate) fn is_low(&self) -> bool {
        self.bytes() < CROWDED / 2
    }

    /// Counts a batch. Returns `false` if it has to wait: `waker` is then woken when there is room.
    pub(crate) fn add(&mut self, length: u64, waker: &Waker) -> bool {
        let room = self.room_for(length);
        if room.used >= ROOM || !room.waiting.is_empty() {
            room.waiting.push(waker.clone());
            return false;
        }
        room.used = room.used.saturating_add(length);
        true
    }

    /// Removes a batch that has left, and adds the tasks that may go on to `wakers`.
    pub(crate) fn remove(&mut self, length: u64, wakers: &mut Vec<Waker>) {
        let room = self.room_for(length);
        room.used = room.used.saturating_sub(length);
        if room.used < ROOM / 2 {
            wakers.append(&mut room.waiting);
        }
    }

    fn bytes(&self) -> u64 {
        self.short.used.saturating_add(self.long.used)
    }

    fn room_for(&mut self, length: u64) -> &mut Room {
        if length <= SHORT_MAX { &mut self.short } else { &mut self.long }
    }
}
