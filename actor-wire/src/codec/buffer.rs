//! The buffer that encoders write to.

use std::{cell::RefCell, io, num::NonZeroUsize, ops::Range};

use bytes::Bytes;

use super::substitute::Substitutes;
use crate::{
    compression::{Compressed, Compression},
    message_buffer,
};

/// Shorter byte strings are copied: chaining one costs a reference count and an entry in the vector of a system call.
const CHAIN_FROM: usize = 2048;
/// The number of buffers that a thread keeps for later calls, and the largest capacity that a kept buffer may have.
const POOLED: usize = 16;
const POOLED_CAPACITY_MAX: usize = 16 * 1024;

thread_local! {
    static POOL: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// A buffer that a message is written to. Long byte strings are added without a copy.
///
/// Its memory comes from a small pool of the thread, and returns to the pool when the buffer is dropped.
#[derive(Debug)]
pub struct EncodeBuffer {
    bytes: Vec<u8>,
    /// Chained byte strings, each with the offset in `bytes` that it stands before.
    chained: Vec<(usize, Bytes)>,
    chained_length: usize,
    /// The capacity that `message_buffer` has given to `bytes`, if it has.
    spare_capacity: Option<NonZeroUsize>,
    /// The position of the stack at which it was first measured for the latest value, or 0.
    pub(super) stack_start: usize,
    /// `true` if the latest value was written in an unexpected way.
    pub(super) is_doubted: bool,
    /// `true` if the only doubt about that value is whether its IPv6 socket addresses have scopes.
    pub(super) doubts_only_scopes: bool,
    /// What the message needs for its shorter forms.
    pub(super) substitutes: Substitutes,
    /// The options of a reply to a gateway: see `set_json`, `want_names` and `set_for_gateway`.
    pub(super) is_json: bool,
    pub(super) wants_names: bool,
    pub(super) is_for_gateway: bool,
}

impl EncodeBuffer {
    /// Creates an empty buffer.
    #[must_use]
    #[inline]
    pub fn new() -> Self {
        let bytes = POOL.try_with(|pool| pool.borrow_mut().pop()).ok().flatten().unwrap_or_default();
        Self {
            bytes,
            chained: Vec::new(),
            chained_length: 0,
            spare_capacity: None,
            stack_start: 0,
            is_doubted: false,
            doubts_only_scopes: false,
            substitutes: Substitutes::default(),
            is_json: false,
            wants_names: false,
            is_for_gateway: false,
        }
    }

    /// Packs the values with names if the message is longer than `limit`.
    #[doc(hidden)]
    #[inline]
    pub fn fit(&mut self, limit: u64) {
        if !self.substitutes.is_empty() && self.len() as u64 > limit {
            Substitutes::pack_from(self, 0);
        }
    }

    /// Packs the values with names from the position `start` on. For the last item of a batch, if that is too long.
    #[doc(hidden)]
    pub fn shorten_from(&mut self, start: usize) {
        if !self.substitutes.is_empty() {
            Substitutes::pack_from(self, start);
        }
    }

    /// Adds a form of the message in which each of these `parts` is compressed by itself, if that is shorter. The message
    /// has to be complete.
    #[doc(hidden)]
    pub fn compress(&mut self, algorithm: Compression, parts: &[Range<usize>]) {
        if let Some(compressed) = Compressed::of(algorithm, self.pieces(), parts) {
            self.substitutes.set_compressed(compressed);
        }
    }

    /// Returns the form that [`compress`](Self::compress) has added.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn compressed(&self) -> Option<&Compressed> {
        self.substitutes.compressed()
    }

    /// Returns the message in a form that can be sent several times.
    #[doc(hidden)]
    #[must_use]
    pub fn keep(mut self) -> KeptMessage {
        KeptMessage { substitutes: std::mem::take(&mut self.substitutes), bytes: self.into_bytes() }
    }

    /// Lets values pass that do not write a required field, because a gateway reads them by their schema.
    #[doc(hidden)]
    pub fn set_for_gateway(&mut self, is_for_gateway: bool) {
        self.is_for_gateway = is_for_gateway;
    }

    /// Makes [`Postcard`](crate::Postcard) write the pieces of JSON, for a gateway.
    #[doc(hidden)]
    pub fn set_json(&mut self, is_json: bool) {
        self.is_json = is_json;
    }

    /// Has values with a structure written with names, for a gateway that does not know all of that structure.
    #[doc(hidden)]
    pub fn want_names(&mut self, wants_names: bool) {
        self.wants_names = wants_names;
    }

    /// Returns the bytes that were copied, to append to them.
    pub(super) fn copied_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    /// Makes room for this many more bytes.
    pub fn reserve(&mut self, length: usize) {
        self.bytes.reserve(length);
    }

    /// Appends a copy of `slice`.
    #[inline]
    pub fn put_slice(&mut self, slice: &[u8]) {
        self.bytes.extend_from_slice(slice);
    }

    /// Appends one byte.
    #[inline]
    pub fn put_u8(&mut self, byte: u8) {
        self.bytes.push(byte);
    }

    /// Returns `true` if one more byte needs no allocation.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn has_room(&self) -> bool {
        self.bytes.len() != self.bytes.capacity()
    }

    /// Appends a varint: seven bits per byte, the lowest first; the top bit says that another byte follows.
    #[inline]
    pub(crate) fn put_varint(&mut self, value: u64) {
        if value < 0x80 { self.put_u8(value as u8) } else { self.put_long_varint(value) }
    }

    /// Appends a varint of at least two bytes. It is inlined for the sake of streams of numbers.
    ///
    /// The cases that call other functions are moved to functions of their own. So this one has no registers to save,
    /// which would take as long as all its other work.
    #[inline]
    fn put_long_varint(&mut self, value: u64) {
        if self.bytes.capacity().wrapping_sub(self.bytes.len()) < 4 {
            return self.grow_for_varint(value);
        }
        let group = |shift: u32| (value >> shift) as u8;
        match value {
            0..0x4000 => self.put_slice(&[group(0) | 0x80, group(7)]),
            0x4000..0x20_0000 => self.put_slice(&[group(0) | 0x80, group(7) | 0x80, group(14)]),
            0x20_0000..0x1000_0000 => self.put_slice(&[group(0) | 0x80, group(7) | 0x80, group(14) | 0x80, group(21)]),
            _ => self.put_longer_varint(value),
        }
    }

    #[cold]
    #[inline(never)]
    fn grow_for_varint(&mut self, value: u64) {
        self.bytes.reserve(16);
        self.put_varint(value);
    }

    /// Appends a varint of more than four bytes: its lowest 28 bits, and then the rest.
    #[inline(never)]
    fn put_longer_varint(&mut self, value: u64) {
        self.put_slice(&[0, 7, 14, 21].map(|shift| (value >> shift) as u8 | 0x80));
        self.put_varint(value >> 28);
    }

    /// Appends the length of `slice`, and a copy of it.
    #[inline]
    pub(super) fn put_string(&mut self, slice: &[u8]) {
        if slice.len() >= 0x80 {
            return self.put_long_string(slice);
        }
        self.put_u8(slice.len() as u8);
        self.put_slice(slice);
    }

    /// Appends a string whose length takes several bytes. A large one gets the memory of an earlier message.
    #[inline(never)]
    fn put_long_string(&mut self, slice: &[u8]) {
        self.put_varint(slice.len() as u64);
        let room = self.bytes.capacity() - self.bytes.len();
        if slice.len() > room.max(POOLED_CAPACITY_MAX) {
            message_buffer::grow(&mut self.bytes, slice.len());
            self.spare_capacity = NonZeroUsize::new(self.bytes.capacity());
        }
        self.put_slice(slice);
    }

    /// Returns the position of the next byte that is copied into the buffer.
    #[inline]
    pub(super) fn position(&self) -> usize {
        self.bytes.len()
    }

    /// Returns what was appended since `position`, all of which was copied.
    #[inline]
    pub(super) fn since(&self, position: usize) -> &[u8] {
        self.bytes.get(position..).unwrap_or_default()
    }

    /// Removes and returns what was appended since `position`, all of which was copied.
    pub(super) fn split_off(&mut self, position: usize) -> Vec<u8> {
        let rest = self.since(position).to_vec();
        self.bytes.truncate(position);
        rest
    }

    /// Appends `bytes`. Long byte strings are not copied.
    pub fn put_bytes(&mut self, bytes: Bytes) {
        if bytes.len() < CHAIN_FROM {
            self.bytes.extend_from_slice(&bytes);
        } else {
            self.chained_length = self.chained_length.saturating_add(bytes.len());
            self.chained.push((self.bytes.len(), bytes));
        }
    }

    /// Appends borrowed `bytes`. Their reference count changes only if they are long enough to be chained.
    pub(crate) fn put_bytes_of(&mut self, bytes: &Bytes) {
        if bytes.len() < CHAIN_FROM { self.put_slice(bytes) } else { self.put_bytes(bytes.clone()) }
    }

    /// Shortens the message to its first bytes. Nothing that was appended at once may be cut.
    pub fn truncate(&mut self, length: usize) {
        // Drops the chained strings that begin at or after `length`. One begins after `before` copied bytes, and after
        // the other chained strings.
        while let Some((before, last)) = self.chained.last() {
            let others = self.chained_length.saturating_sub(last.len());
            if before.saturating_add(others) < length {
                break;
            }
            self.chained_length = others;
            self.chained.pop();
        }
        self.bytes.truncate(length.saturating_sub(self.chained_length));
        self.substitutes.truncate(length);
    }

    /// Returns the length of the message, in bytes.
    #[must_use]
    #[inline]
    pub fn len(&self) -> usize {
        self.bytes.len().saturating_add(self.chained_length)
    }

    /// Returns `true` if the message is large, and not because of a large string.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn has_many_parts(&self) -> bool {
        self.bytes.len() > POOLED_CAPACITY_MAX && !self.has_spare_memory()
    }

    /// Returns `true` if the memory returns to `message_buffer`. If it has grown since, the next message would not find it.
    #[inline]
    fn has_spare_memory(&self) -> bool {
        self.spare_capacity.is_some_and(|capacity| capacity.get() == self.bytes.capacity())
    }

    /// Returns `true` if nothing was appended yet.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the message as one slice, or `None` if long byte strings were added without a copy.
    #[must_use]
    #[inline]
    pub fn as_slice(&self) -> Option<&[u8]> {
        self.chained.is_empty().then_some(&self.bytes)
    }

    /// Returns the pieces of the message, in order. Some may be empty.
    fn pieces(&self) -> impl Iterator<Item = &[u8]> {
        let mut start = 0;
        let up_to_last_chained = self.chained.iter().flat_map(move |(before, long_string)| {
            let copied = &self.bytes[start..*before];
            start = *before;
            [copied, &long_string[..]]
        });
        let last_start = self.chained.last().map_or(0, |(before, _)| *before);
        up_to_last_chained.chain([self.since(last_start)])
    }

    /// Returns the message in one piece. Copies only if it is short, or consists of several pieces.
    #[must_use]
    pub fn into_bytes(self) -> Bytes {
        // The memory of a short message returns to the pool.
        if self.len() < CHAIN_FROM {
            return Bytes::copy_from_slice(&self.bytes);
        }
        let mut segments = self.into_segments();
        if segments.len() == 1 {
            return segments.pop().unwrap_or_default();
        }
        segments.concat().into()
    }

    /// Returns the pieces of the message, in order. None of them is empty.
    #[must_use]
    pub fn into_segments(mut self) -> Segments {
        let chained = std::mem::take(&mut self.chained);
        let is_spare = self.has_spare_memory();
        let copied = std::mem::take(&mut self.bytes);
        let bytes = if is_spare { message_buffer::message(copied) } else { Bytes::from(copied) };
        let mut segments = Vec::with_capacity(chained.len().saturating_mul(2).saturating_add(1));
        let mut start = 0;
        for (before, long_string) in chained {
            if before > start {
                segments.push(bytes.slice(start..before));
                start = before;
            }
            segments.push(long_string);
        }
        if bytes.len() > start {
            segments.push(bytes.slice(start..));
        }
        segments
    }
}

/// A message that can be sent several times.
#[doc(hidden)]
#[derive(Debug)]
pub struct KeptMessage {
    bytes: Bytes,
    substitutes: Substitutes,
}

impl KeptMessage {
    /// Returns the length of the message, in bytes.
    #[must_use]
    pub fn length(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the message, to send it.
    #[must_use]
    pub fn copy(&self) -> EncodeBuffer {
        let mut copy = EncodeBuffer::new();
        copy.put_bytes_of(&self.bytes);
        copy.substitutes = self.substitutes.clone();
        copy
    }
}

/// The pieces of a message, in order.
pub type Segments = Vec<Bytes>;

impl Default for EncodeBuffer {
    #[inline]
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for EncodeBuffer {
    #[inline]
    fn drop(&mut self) {
        if self.bytes.capacity() == 0 || self.bytes.capacity() > POOLED_CAPACITY_MAX {
            return;
        }
        let mut bytes = std::mem::take(&mut self.bytes);
        bytes.clear();
        // The pool may be gone if the thread is ending. The memory is then simply freed.
        let _ = POOL.try_with(|pool| {
            let mut pool = pool.borrow_mut();
            if pool.len() < POOLED {
                pool.push(bytes);
            }
        });
    }
}

impl io::Write for EncodeBuffer {
    fn write(&mut self, slice: &[u8]) -> io::Result<usize> {
        self.put_slice(slice);
        Ok(slice.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_byte_string_is_chained_without_a_copy() {
        let long = Bytes::from(vec![7; CHAIN_FROM]);
        let mut buffer = EncodeBuffer::new();
        buffer.put_slice(b"ab");
        buffer.put_bytes(long.clone());
        buffer.put_slice(b"c");
        assert_eq!(buffer.len(), CHAIN_FROM + 3);
        let segments = buffer.into_segments();
        assert_eq!(segments.len(), 3);
        assert_eq!(segments[1].as_ptr(), long.as_ptr());
    }

    #[test]
    fn the_pieces_in_order_are_the_message() {
        let mut buffer = EncodeBuffer::new();
        buffer.put_bytes(Bytes::from(vec![1; CHAIN_FROM]));
        buffer.put_u8(2);
        buffer.put_bytes(Bytes::from_static(b"short"));
        let mut expected = vec![1; CHAIN_FROM];
        expected.extend_from_slice(b"\x02short");
        assert_eq!(buffer.into_bytes(), expected);
        assert!(EncodeBuffer::new().into_bytes().is_empty());
    }

    #[test]
    fn a_byte_string_is_chained_from_two_kibibytes_on_and_copied_below() {
        for (length, pieces) in [(CHAIN_FROM - 1, 1), (CHAIN_FROM, 2)] {
            let bytes = Bytes::from(vec![7; length]);
            let mut given = EncodeBuffer::new();
            let mut shown = EncodeBuffer::new();
            given.put_u8(1);
            shown.put_u8(1);
            shown.put_bytes_of(&bytes);
            given.put_bytes(bytes.clone());
            for buffer in [given, shown] {
                assert_eq!(buffer.as_slice().is_some(), pieces == 1);
                assert_eq!(buffer.into_segments().len(), pieces);
            }
        }
    }

    #[test]
    fn a_message_is_shortened_to_any_of_its_pieces() {
        let long = |byte| vec![byte; CHAIN_FROM];
        let pieces = [b"ab".to_vec(), long(1), b"cd".to_vec(), b"e".to_vec(), long(2), long(3), b"f".to_vec()];
        for count in 0..=pieces.len() {
            let mut buffer = EncodeBuffer::new();
            for piece in &pieces {
                buffer.put_bytes(piece.clone().into());
            }
            let expected = pieces[..count].concat();
            buffer.truncate(expected.len());
            assert_eq!(buffer.len(), expected.len());
            buffer.put_slice(b"more");
            assert_eq!(buffer.into_bytes(), [expected, b"more".to_vec()].concat(), "{count} pieces");
        }
    }

    #[test]
    fn a_buffer_takes_all_that_is_written_to_it() {
        let mut buffer = EncodeBuffer::new();
        io::Write::write_all(&mut buffer, b"abc").unwrap();
        assert_eq!(buffer.into_bytes(), &b"abc"[..]);
    }

    #[test]
    fn large_strings_in_reused_memory_show_nothing_of_earlier_messages() {
        let _connection = message_buffer::KeepsBuffers::default();
        let lengths = [0, 127, 128, POOLED_CAPACITY_MAX, POOLED_CAPACITY_MAX + 1, 100_000, 90_000];
        for (byte, first) in (1..).zip(lengths) {
            for second in lengths {
                let strings = (vec![byte; first], vec![byte + 100_u8; second]);
                let mut buffer = EncodeBuffer::new();
                buffer.put_string(&strings.0);
                buffer.put_string(&strings.1);
                assert_eq!(buffer.into_bytes(), postcard::to_vec(&strings).unwrap());
            }
        }
    }

    #[test]
    fn memory_that_has_grown_behind_a_large_string_is_not_kept() {
        let mut buffer = EncodeBuffer::new();
        buffer.put_string(&vec![7; 250_000]);
        buffer.put_slice(&[7; 3000]);
        assert!(buffer.has_spare_memory());
        buffer.put_slice(&vec![7; 100_000]);
        assert!(!buffer.has_spare_memory());
    }

    #[test]
    fn no_piece_is_empty() {
        let mut buffer = EncodeBuffer::new();
        for _ in 0..2 {
            buffer.put_bytes(Bytes::from(vec![7; CHAIN_FROM]));
        }
        let lengths: Vec<_> = buffer.into_segments().iter().map(Bytes::len).collect();
        assert_eq!(lengths, [CHAIN_FROM; 2]);
    }

    #[test]
    fn an_encode_buffer_is_readable_as_a_slice_until_bytes_are_chained() {
        let mut buffer = EncodeBuffer::new();
        assert!(buffer.is_empty());
        assert_eq!(buffer.as_slice(), Some(&[][..]));
        buffer.put_slice(b"abc");
        assert!(!buffer.is_empty());
        assert_eq!(buffer.as_slice(), Some(&b"abc"[..]));
        buffer.put_bytes(Bytes::from(vec![7; CHAIN_FROM]));
        assert_eq!(buffer.as_slice(), None);
        let mut chained = EncodeBuffer::new();
        chained.put_bytes(Bytes::from(vec![7; CHAIN_FROM]));
        assert!(!chained.is_empty());
    }

    #[test]
    fn a_thread_keeps_sixteen_buffers_of_sixteen_kibibytes_and_no_larger_one() {
        let kept = |capacities: Vec<usize>| {
            std::thread::spawn(move || {
                let buffers = capacities.into_iter().map(|capacity| EncodeBuffer {
                    bytes: Vec::with_capacity(capacity),
                    chained: Vec::new(),
                    chained_length: 0,
                    spare_capacity: None,
                    stack_start: 0,
                    is_doubted: false,
                    doubts_only_scopes: false,
                    substitutes: Substitutes::default(),
                    is_json: false,
                    wants_names: false,
                    is_for_gateway: false,
                });
                drop(buffers.collect::<Vec<_>>());
                POOL.with(|pool| pool.borrow().iter().map(Vec::capacity).collect::<Vec<_>>())
            })
            .join()
            .unwrap()
        };
        assert_eq!(kept(vec![16 * 1024, 16 * 1024 + 1, 0, 8]), [16 * 1024, 8]);
        assert_eq!(kept(vec![8; 20]).len(), 16);
    }
}
