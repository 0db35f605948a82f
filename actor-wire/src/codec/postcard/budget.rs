//! Tracks how much of the limits is left while one value is decoded.

use super::{DecodeLimits, fault::Fault};
use crate::{
    DecodeMemory,
    codec::stack::{StackGauge, UNMEASURED},
};

/// The largest element for which preallocation surely stays within the budget, in bytes. With a smaller number, lists
/// of small elements grow less often. With a larger one, the bound is tighter.
const PREALLOCATED_ELEMENT: usize = 256;

/// The heap that a value may take before it reserves shared memory, in bytes. Most arguments are smaller.
pub(super) const UNSHARED: usize = 512;
/// The smallest reservation of shared memory, in bytes. Without it, a list of many short strings would reserve memory
/// for each string.
const ROOM_MIN: usize = 4096;

/// The number of elements that take no bytes that a value may have. Nothing else bounds the time that they take.
const EMPTY_MAX: u32 = 1 << 18;

/// The depth and heap that a value may still take.
pub(in crate::codec) struct Budget<'a> {
    depth_left: u32,
    /// The `depth_left` from which on the stack is measured.
    deep_from: u32,
    stack: StackGauge,
    /// The number of elements that took no bytes.
    empty: u32,
    /// Heap that may be taken without a reservation in `memory`.
    heap_left: usize,
    /// Heap that may be taken in addition, if there is room for it in `memory`.
    heap_beyond: usize,
    memory: Option<&'a dyn DecodeMemory>,
    /// Bytes reserved in `memory`.
    room: usize,
    /// The bytes left in the enclosing element, struct or enum, which are already charged. A value larger than that
    /// must be boxed. serde does not tell, so the value is charged.
    inline_left: usize,
}

/// The state to restore when a nested value has been read.
#[must_use]
#[derive(Default, Clone, Copy)]
pub(in crate::codec) struct Outer {
    depth_left: u32,
    inline_left: usize,
}

impl<'a> Budget<'a> {
    /// Creates the budget for a value of `size` bytes, in a message of `message_length` bytes.
    #[inline]
    pub(in crate::codec) fn new(
        limits: &DecodeLimits,
        memory: Option<&'a dyn DecodeMemory>,
        message_length: usize,
        size: usize,
    ) -> Self {
        let heap = limits.heap_bytes(message_length);
        let heap_left = if memory.is_some() { heap.min(UNSHARED) } else { heap };
        let heap_beyond = heap.saturating_sub(heap_left);
        let depth_left = limits.depth_max;
        let deep_from = limits.depth_max.saturating_sub(UNMEASURED);
        Self {
            depth_left,
            deep_from,
            stack: StackGauge::default(),
            empty: 0,
            heap_left,
            heap_beyond,
            memory,
            room: 0,
            inline_left: size,
        }
    }

    /// Releases the reserved memory that the complete value did not need.
    #[inline]
    pub(in crate::codec) fn settle(&self) {
        if let Some(memory) = self.memory
            && self.room > 0
        {
            memory.give_back(self.heap_left.min(self.room));
        }
    }

    /// Releases all reserved memory. This is for a temporary buffer, such as an unpacked message.
    pub(in crate::codec) fn release(&self) {
        if let Some(memory) = self.memory {
            memory.give_back(self.room);
        }
    }

    /// Goes one level deeper, into a value of `size` bytes. Charges them as heap if they exceed `inline_left`.
    #[inline]
    pub(in crate::codec) fn enter(&mut self, size: usize) -> Result<Outer, Fault> {
        let depth_left = self.depth_left;
        if depth_left <= self.deep_from {
            self.enter_deep()?;
        }
        let inline_left = match self.inline_left.checked_sub(size) {
            Some(left) => left,
            None => {
                self.charge(size)?;
                self.inline_left
            }
        };
        self.depth_left = depth_left.wrapping_sub(1);
        self.inline_left = size;
        Ok(Outer { depth_left, inline_left })
    }

    /// Acts like [`enter`](Self::enter) for a shallow value that needs no reservation. Does nothing for any other.
    #[inline]
    pub(in crate::codec) fn try_enter(&mut self, size: usize) -> Option<Outer> {
        let depth_left = self.depth_left;
        if depth_left <= self.deep_from {
            return None;
        }
        let inline_left = match self.inline_left.checked_sub(size) {
            Some(left) => left,
            None if self.try_charge(size) => self.inline_left,
            None => return None,
        };
        self.depth_left = depth_left.wrapping_sub(1);
        self.inline_left = size;
        Some(Outer { depth_left, inline_left })
    }

    /// Checks that a deep level is within the limit, and that the stack has room for it.
    #[cold]
    #[inline(never)]
    fn enter_deep(&mut self) -> Result<(), Fault> {
        if self.depth_left == 0 {
            return Err(Fault::TooDeep);
        }
        let depth_max = self.deep_from.saturating_add(UNMEASURED);
        let depth = depth_max.saturating_sub(self.depth_left);
        if self.stack.has_room(depth, depth_max) { Ok(()) } else { Err(Fault::NoStack) }
    }

    /// Counts an element that took no bytes.
    #[cold]
    pub(in crate::codec) fn count_empty(&mut self) -> Result<(), Fault> {
        self.empty = self.empty.saturating_add(1);
        if self.empty > EMPTY_MAX { Err(Fault::TooManyEmpty) } else { Ok(()) }
    }

    /// Leaves the level that `outer` was returned for.
    #[inline]
    pub(in crate::codec) fn leave(&mut self, outer: Outer) {
        self.depth_left = outer.depth_left;
        self.inline_left = outer.inline_left;
    }

    /// Charges `bytes` of heap.
    #[inline]
    pub(in crate::codec) fn charge(&mut self, bytes: usize) -> Result<(), Fault> {
        match self.heap_left.checked_sub(bytes) {
            Some(left) => {
                self.heap_left = left;
                Ok(())
            }
            None => self.charge_beyond(bytes),
        }
    }

    /// Acts like [`charge`](Self::charge) if that needs no reservation. Otherwise does nothing, and returns `false`.
    #[inline]
    pub(in crate::codec) fn try_charge(&mut self, bytes: usize) -> bool {
        let Some(left) = self.heap_left.checked_sub(bytes) else { return false };
        self.heap_left = left;
        true
    }

    /// Charges `bytes` of heap that need a reservation of shared memory.
    #[cold]
    fn charge_beyond(&mut self, bytes: usize) -> Result<(), Fault> {
        let missing = bytes.saturating_sub(self.heap_left);
        let memory = match self.memory {
            Some(memory) if missing <= self.heap_beyond => memory,
            _ => return Err(Fault::TooMuchHeap { left: self.heap_left.saturating_add(self.heap_beyond) }),
        };
        let room = missing.max(ROOM_MIN).min(self.heap_beyond);
        if !memory.take(room) {
            return Err(Fault::NoMemory(room));
        }
        self.room = self.room.saturating_add(room);
        self.heap_beyond = self.heap_beyond.saturating_sub(room);
        self.heap_left = room.saturating_sub(missing);
        Ok(())
    }

    /// Charges the heap of `count` elements of `size` bytes each.
    #[inline]
    pub(in crate::codec) fn charge_elements(&mut self, count: usize, size: usize) -> Result<(), Fault> {
        match count.checked_mul(size) {
            Some(bytes) => self.charge(bytes),
            None => Err(Fault::TooMuchHeap { left: self.heap_left.saturating_add(self.heap_beyond) }),
        }
    }

    /// Begins an element of `size` bytes that is already charged.
    #[inline]
    pub(in crate::codec) fn begin_element(&mut self, size: usize) {
        self.inline_left = size;
    }

    /// Returns how many elements may be preallocated before their size is known. If elements are so large that this
    /// exceeds the budget, the first one is refused. serde itself preallocates at most 1 MiB.
    #[inline]
    pub(in crate::codec) fn preallocated_max(&self) -> usize {
        self.heap_left.saturating_add(self.heap_beyond) / PREALLOCATED_ELEMENT
    }
}
