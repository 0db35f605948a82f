//! The byte streams of a connection: the main one, and those for large messages.

use std::{collections::VecDeque, iter};

use super::{
    assembly::Partial,
    event::InboundCall,
    methods::{MethodsIn, MethodsOut},
    output::Output,
};

/// Selects the main stream (`None`), or a stream for large messages by its number.
pub type ByteStreamId = Option<usize>;

/// All byte streams of a connection.
#[derive(Debug, Default)]
pub(super) struct ByteStreams {
    pub(super) main: ByteStream,
    /// The streams for large messages. If there are any, all lanes use them.
    pub(super) bulk: Vec<ByteStream>,
}

impl ByteStreams {
    /// Creates the streams for large messages once there is a connection, and gives each stream empty method tables.
    pub(super) fn attach(&mut self, bulk_streams: usize, checksum: bool, methods_max: u32) {
        self.bulk.resize_with(bulk_streams, ByteStream::default);
        for stream in self.iter_mut() {
            stream.output.attach(checksum);
            stream.methods_out = MethodsOut::new(methods_max);
            stream.methods_in = MethodsIn::new(methods_max);
        }
    }

    /// Returns a stream. A number that the connection does not have selects the main one.
    #[inline]
    pub(super) fn get_mut(&mut self, id: ByteStreamId) -> &mut ByteStream {
        id.and_then(|number| self.bulk.get_mut(number)).unwrap_or(&mut self.main)
    }

    #[inline]
    pub(super) fn iter(&self) -> impl Iterator<Item = &ByteStream> {
        iter::once(&self.main).chain(&self.bulk)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut ByteStream> {
        iter::once(&mut self.main).chain(&mut self.bulk)
    }

    /// Returns the total length of the names and signatures that the peer has defined.
    #[inline]
    pub(super) fn methods_bytes(&self) -> usize {
        self.iter().map(|stream| stream.methods_in.bytes()).fold(0, usize::saturating_add)
    }
}

/// The state that each byte stream has for itself, because streams are not ordered relative to each other.
#[derive(Debug, Default)]
pub(super) struct ByteStream {
    pub(super) output: Output,
    pub(super) methods_out: MethodsOut,
    pub(super) methods_in: MethodsIn,
    /// Free slots for casts that are sent in chunks.
    pub(super) cast_slots: VecDeque<u16>,
    /// Number of slots that were ever taken, which is also the next new one.
    cast_slots_used: u16,
    /// Incomplete casts of the peer, by slot.
    pub(super) partial_casts: Vec<Option<Box<Partial<InboundCall>>>>,

    // Only streams for large messages use the remaining fields.
    /// Bytes sent on this stream. `arrived` counts those that the peer has reported.
    pub(super) sent: u64,
    pub(super) arrived: u64,
    /// The position in the main stream that was last stated on this one.
    pub(super) behind: u64,
    /// Bytes that have arrived and have not been reported to the peer.
    pub(super) unreported: u64,
    /// `true` if received frames are held back until more of the main stream has arrived.
    pub(super) waits: bool,
}

impl ByteStream {
    /// Returns the stream's position after this many more bytes are sent.
    pub(super) fn end_after(&self, bytes: usize) -> u64 {
        self.sent.saturating_add(bytes as u64)
    }

    /// Takes a free slot for a cast in chunks. There are never more such slots than casts in flight.
    pub(super) fn take_cast_slot(&mut self) -> u16 {
        self.cast_slots.pop_front().unwrap_or_else(|| {
            let slot = self.cast_slots_used;
            self.cast_slots_used = slot.saturating_add(1);
            slot
        })
    }

    /// Frees the incomplete casts and the method tables when the session ends.
    pub(super) fn let_go(&mut self) {
        self.partial_casts = Vec::new();
        self.methods_in = MethodsIn::default();
        self.methods_out = MethodsOut::default();
    }
}
