//! Streams of items between two nodes (`docs/protocol.md`, section 10).

use std::{
    collections::{BTreeMap, VecDeque},
    task::Waker,
};

use actor_wire::{
    EncodeBuffer, Instant, SystemError,
    compression::{self, Compression, DecompressError},
};
use bytes::Bytes;

use super::{
    assembly::Partial,
    counted::Counted,
    credit::{CreditIn, CreditOut},
    hello::Announced,
    queued_items::QueuedItems,
};

/// The largest factor by which a reader may raise the credit of its stream.
pub(crate) const GROWTH_MAX: u64 = 64;

/// Items to send, and possibly the end of their stream.
#[derive(Debug, Default)]
pub struct OutgoingItems {
    /// Number of items.
    pub count: u32,
    /// The encoded items, one after the other.
    pub body: EncodeBuffer,
    /// The end of the stream, if these are the last items.
    pub end: Option<Result<(), SystemError>>,
}

/// The room for the next items of a stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ItemsPermit {
    /// Number of items.
    pub count: u32,
    /// Their length, in bytes. The last item may exceed it.
    pub bytes: u64,
    /// Length of the longest item, in bytes.
    pub item_bytes_max: u64,
}

/// Items that have arrived together.
#[derive(Debug)]
pub struct InboundItems {
    /// Number of items.
    pub count: u32,
    /// The encoded items, one after the other.
    pub body: Bytes,
    /// `true` if the source had hardly any credit left for further items.
    pub(crate) needs_credit: bool,
    /// Set while `body` is compressed.
    pub(crate) compression: Option<Compression>,
    /// The plain length. The items stay in memory until their reader has taken the last one.
    pub(crate) counted: Counted,
}

impl InboundItems {
    pub(crate) fn new(head: ItemsHead, body: Bytes, counted: Counted) -> Self {
        let ItemsHead { count, needs_credit, compression, .. } = head;
        Self { count, body, needs_credit, compression, counted }
    }

    /// Brings `body` into its plain form, whose memory is counted already.
    ///
    /// # Errors
    /// If the items cannot be decompressed.
    #[doc(hidden)]
    #[inline]
    pub fn decompress(&mut self) -> Result<(), DecompressError> {
        if let Some(algorithm) = self.compression.take() {
            self.body = compression::decompress(algorithm, &self.body)?;
        }
        Ok(())
    }
}

/// A frame of items without its stream and its payload.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ItemsHead {
    pub(crate) count: u32,
    pub(crate) needs_credit: bool,
    pub(crate) total: Option<u64>,
    pub(crate) compression: Option<Compression>,
}

/// The streams of a session.
#[derive(Debug, Default)]
pub(crate) struct Streams {
    /// Number of streams that were opened to the peer. The latest one has this number.
    pub(crate) opened: u64,
    /// Number of streams that were opened since bytes were last taken to be sent.
    pub(crate) opened_lately: usize,
    pub(crate) sending: BTreeMap<u64, OutgoingStream>,
    pub(crate) receiving: BTreeMap<u64, IncomingStream>,
    pub(crate) queued: QueuedItems,
    /// When to check for idle streams next. None reaches its limit before this.
    pub(crate) check_at: Option<Instant>,
    /// The latest streams that were closed because no message had referred to them.
    pub(crate) expired: VecDeque<u64>,
    /// Bytes by which the credit of streams from the peer has grown, of all streams that are still there.
    pub(crate) grown: u64,
    /// The error with which streams end that are read after the end of the session.
    pub(crate) lost: Option<Box<SystemError>>,
}

/// A stream to the peer. It is forgotten when its end was sent and its reader has closed it.
#[derive(Debug)]
pub(crate) struct OutgoingStream {
    pub(crate) count: CreditOut,
    pub(crate) bytes: CreditOut,
    /// Wakes the task that sends the items.
    pub(crate) waker: Option<Waker>,
    /// Bytes of its items that wait for the transport.
    pub(crate) queued: u64,
    /// `true` if the task waits for these items to leave.
    pub(crate) awaits_queued: bool,
    /// When items were last sent, or credit last arrived.
    pub(crate) latest: Instant,
    /// `true` once the stream needs no empty first frame to announce it.
    pub(crate) is_announced: bool,
    /// `true` once the peer has said that the stream has a reader.
    pub(crate) is_read: bool,
    /// `true` once no more items follow. The end may still wait in its lane.
    pub(crate) has_ended: bool,
    pub(crate) is_end_sent: bool,
    /// `true` once the peer's reader has closed the stream.
    pub(crate) is_closed: bool,
    /// `true` if the source has no end of its own, so that a shutdown does not wait for one.
    pub(crate) is_endless: bool,
    /// `true` from the end of a shutdown's hooks until the source has no item ready.
    pub(crate) is_behind: bool,
}

/// A stream from the peer. It is forgotten when its end has arrived and it has no reader.
#[derive(Debug)]
pub(crate) struct IncomingStream {
    pub(crate) count: CreditIn,
    pub(crate) bytes: CreditIn,
    /// The items that the reader has not taken, and their cost.
    pub(crate) batches: VecDeque<(InboundItems, u64)>,
    /// The number and the cost of the items that the reader took last. They count as consumed when it asks for more.
    pub(crate) taken: (u64, u64),
    /// Items that arrive in chunks, and their cost.
    pub(crate) partial: Option<Box<Partial<ItemsHead>>>,
    /// How the stream ends for its reader, after the items.
    pub(crate) end: Option<Result<(), SystemError>>,
    pub(crate) waker: Option<Waker>,
    /// When items or the end last arrived, or the reader last asked for items.
    pub(crate) latest: Instant,
    /// `true` once a frame of the stream has arrived. The message that refers to it may come first.
    pub(crate) is_announced: bool,
    /// `true` once the message that refers to the stream was decoded.
    pub(crate) is_claimed: bool,
    /// `false` if nothing will take the items any more.
    pub(crate) has_reader: bool,
    pub(crate) has_end_arrived: bool,
    pub(crate) is_close_sent: bool,
    /// `true` once the peer has said that the source has no end of its own.
    pub(crate) is_endless: bool,
}

impl Streams {
    /// Forgets a stream from the peer.
    pub(crate) fn forget(&mut self, stream: u64, limits: &Announced) {
        if let Some(receiving) = self.receiving.remove(&stream) {
            self.grown = self.grown.saturating_sub(receiving.grown(limits));
        }
    }

    /// Returns the number of streams that have not ended.
    pub(crate) fn open(&self) -> usize {
        let sending = self.sending.values().filter(|stream| !stream.is_over()).count();
        let receiving = self.receiving.values().filter(|stream| stream.end.is_none() && stream.has_reader).count();
        sending.saturating_add(receiving)
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.sending.len().saturating_add(self.receiving.len())
    }
}

impl OutgoingStream {
    pub(crate) fn new(now: Instant, limits: &Announced) -> Self {
        Self {
            count: CreditOut::growing(limits.stream_items_max.into(), GROWTH_MAX),
            bytes: CreditOut::growing(limits.stream_bytes_max, GROWTH_MAX),
            waker: None,
            queued: 0,
            awaits_queued: false,
            latest: now,
            is_announced: false,
            is_read: false,
            has_ended: false,
            is_end_sent: false,
            is_closed: false,
            is_endless: false,
            is_behind: false,
        }
    }

    /// Returns `true` if no more items can be sent.
    pub(crate) fn is_over(&self) -> bool {
        self.has_ended || self.is_closed
    }

    /// Returns `true` if there may be no credit for the next items, which may be as long as these.
    pub(crate) fn needs_credit(&self, cost: u64, limits: &Announced) -> bool {
        !self.count.has(1) || !self.bytes.has(cost.max(limits.chunk_length_max.into()))
    }

    /// Returns how many items and bytes may be sent next, or `None` if the credit for either is used up.
    pub(crate) fn room(&self, limits: &Announced) -> Option<ItemsPermit> {
        // At most half of the initial or of the available credit, whichever is more. The rest can be used while the
        // reader returns the credit for these items.
        let available = self.count.available();
        let count = available.min((u64::from(limits.stream_items_max) / 2).max(available / 2));
        let bytes = self.bytes.available().min(limits.chunk_length_max.into());
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        let item_bytes_max = limits.message_length_max;
        (count > 0 && bytes > 0).then_some(ItemsPermit { count, bytes, item_bytes_max })
    }
}

impl IncomingStream {
    pub(crate) fn new(now: Instant, limits: &Announced) -> Self {
        let credit = |window: u64| CreditIn::new(window, window / 2);
        Self {
            count: credit(limits.stream_items_max.into()),
            bytes: credit(limits.stream_bytes_max),
            batches: VecDeque::new(),
            taken: (0, 0),
            partial: None,
            end: None,
            waker: None,
            latest: now,
            is_announced: false,
            is_claimed: false,
            has_reader: true,
            has_end_arrived: false,
            is_close_sent: false,
            is_endless: false,
        }
    }

    /// Returns the bytes by which the stream's credit has grown.
    pub(crate) fn grown(&self, limits: &Announced) -> u64 {
        self.bytes.window().saturating_sub(limits.stream_bytes_max)
    }

    /// Returns `true` if items that arrive now are kept.
    #[inline]
    pub(crate) fn is_open(&self) -> bool {
        self.has_reader && !self.is_close_sent
    }

    /// Drops all items.
    pub(crate) fn clear(&mut self) {
        self.batches.clear();
        if let Some(partial) = &mut self.partial {
            partial.assembly.discard();
        }
    }

    /// Returns the bytes that the stream holds.
    #[inline]
    pub(crate) fn held(&self) -> u64 {
        let partial = self.partial.as_ref().map_or(0, |partial| partial.assembly.received());
        self.batches.iter().fold(partial, |held, (items, _)| held.saturating_add(items.counted.bytes()))
    }
}

/// Returns the cost of items of this length: at most half of a stream's credit, so that the credit that the reader has
/// not returned yet never stops an item.
pub(crate) fn cost(length: u64, limits: &Announced) -> u64 {
    length.min(limits.stream_bytes_max / 2)
}
