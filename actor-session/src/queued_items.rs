//! The items of all streams that wait for the transport, and which stream may add more.
//!
//! Items are queued only with credit, so a slow reader blocks no other stream here. A stream that has items queued may use only
//! a part of the room. The rest is for streams that have none, so that each gets its turn.

use std::task::Waker;

/// From this many queued bytes on, a stream has to wait until its own items have left.
const CROWDED: u64 = 1024 * 1024;
/// The room for each class of batches, in bytes. The last batch may exceed it.
const ROOM: u64 = 2 * CROWDED;
/// The longest batch of each class but the last, in bytes. Small items fill a batch to a little more than a chunk.
const CLASSES: [u64; 4] = [4 << 10, 24 << 10, 128 << 10, 768 << 10];

/// Batches of very different lengths have separate rooms, because long ones fill theirs for a long time.
#[derive(Debug, Default)]
pub(crate) struct QueuedItems {
    /// By class. Empty on a connection without streams.
    rooms: Vec<ClassQueue>,
}

#[derive(Debug, Default)]
struct ClassQueue {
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
        let Some(room) = self.room_for(length) else { return true };
        if room.used >= ROOM || !room.waiting.is_empty() {
            room.waiting.push(waker.clone());
            return false;
        }
        room.used = room.used.saturating_add(length);
        true
    }

    /// Removes a batch that has left, and adds the tasks that may go on to `wakers`.
    pub(crate) fn remove(&mut self, length: u64, wakers: &mut Vec<Waker>) {
        let Some(room) = self.room_for(length) else { return };
        room.used = room.used.saturating_sub(length);
        if room.used < ROOM / 2 {
            wakers.append(&mut room.waiting);
        }
    }

    fn bytes(&self) -> u64 {
        self.rooms.iter().map(|room| room.used).sum()
    }

    fn room_for(&mut self, length: u64) -> Option<&mut ClassQueue> {
        self.rooms.resize_with(const { CLASSES.len() + 1 }, ClassQueue::default);
        self.rooms.get_mut(CLASSES.partition_point(|longest| *longest < length))
    }
}
