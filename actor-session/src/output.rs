//! The buffer for outgoing frames.

use std::collections::VecDeque;

use crate::checksum::Hasher;
use actor_wire::compression::Compression;
use bytes::{Bytes, BytesMut};

use super::{
    frame::Frame,
    input::{PREFIX_LENGTH_MAX, prefix_length},
    wire::Head,
};

/// Capacity for a session that is in use, in bytes. Memory that the transport has released is reused.
const CAPACITY: usize = 16 * 1024;
/// A session is in use once it has sent more bytes than this since it was last quiet.
const IN_USE: usize = 512;

/// Collects small frames in one buffer, so that they are sent together.
#[derive(Debug, Default)]
pub(crate) struct Output {
    bytes: BytesMut,
    /// Set if frames carry a checksum. A new hasher would ask for the features of the processor each time.
    checksum: Option<Hasher>,
    /// `true` after the last frame was written. Later frames are dropped.
    sealed: bool,
    /// Counts how often the transport has taken the buffer. This shows whether a frame has left.
    epoch: u64,
    /// Bytes in the buffer that neither credit nor slots limit.
    unbounded: usize,
    /// Total bytes handed to the transport.
    handed: u64,
    /// Number of whole calls, casts and replies in the buffer.
    messages: usize,
    /// Bytes handed to the transport since the session was last quiet.
    lately: usize,
}

impl Output {
    /// Prepares the buffer for a connection. `checksum` says whether its frames carry one.
    pub(crate) fn attach(&mut self, checksum: bool) {
        self.checksum = if checksum { Some(Hasher::new()) } else { None };
        // Epoch 0 means before the first frame.
        self.epoch = 1;
    }

    /// Frees the buffer, because the session is quiet.
    pub(crate) fn shrink(&mut self) {
        if self.bytes.is_empty() && std::mem::take(&mut self.lately) > IN_USE {
            self.bytes = BytesMut::new();
        }
    }

    /// Writes a whole call, cast or reply. Inlined, so that only the code for that kind of frame remains.
    #[inline(always)]
    pub(crate) fn message(&mut self, frame: &Frame<'_>) {
        self.messages = self.messages.saturating_add(1);
        let mut room = Head::ROOM;
        let mut head = Head::new(&mut room);
        frame.put_fields(&mut head);
        self.write(head.into_bytes(), frame.tail(), &[]);
    }

    /// Writes a whole frame.
    #[inline]
    pub(crate) fn frame(&mut self, frame: &Frame<'_>) {
        self.frame_of_pieces(frame, None, &[]);
    }

    /// Writes a whole frame that ends with `pieces`.
    pub(crate) fn frame_of_pieces(&mut self, frame: &Frame<'_>, compression: Option<Compression>, pieces: &[Bytes]) {
        let is_message =
            matches!(frame, Frame::Call { .. } | Frame::Cast { .. } | Frame::Reply { .. } | Frame::Error { .. });
        self.messages = self.messages.saturating_add(usize::from(is_message));
        self.open(frame, compression, pieces);
        if !self.sealed {
            for piece in pieces {
                self.bytes.extend_from_slice(piece);
            }
        }
    }

    /// Writes a frame except for its end, `pieces`. The caller sends those after it, without copying them.
    /// `compression` is set for the first frame of a compressed message.
    pub(crate) fn open(&mut self, frame: &Frame<'_>, compression: Option<Compression>, pieces: &[Bytes]) {
        // Only one of the two buffers is used. Both are declared here so that they outlive `head`.
        let mut room;
        let mut long;
        let head = if frame.fits_head() {
            room = Head::ROOM;
            let mut head = Head::new(&mut room);
            if let Some(algorithm) = compression {
                Frame::Compressed { algorithm, wrapped: &[] }.put_fields(&mut head);
            }
            frame.put_fields(&mut head);
            head.into_bytes()
        } else {
            long = vec![0; PREFIX_LENGTH_MAX];
            frame.put_fields(&mut long);
            &mut long
        };
        self.write(head, frame.tail(), pieces);
    }

    /// Writes the last frame. Later ones are dropped.
    pub(crate) fn seal(&mut self, frame: &Frame<'_>) {
        self.frame(frame);
        self.sealed = true;
    }

    /// Writes a frame of a kind that neither credit nor slots limit.
    pub(crate) fn unbounded_frame(&mut self, frame: &Frame<'_>) {
        let before = self.bytes.len();
        self.frame(frame);
        self.unbounded = self.unbounded.saturating_add(self.bytes.len().saturating_sub(before));
    }

    /// Moves all bytes to the end of `out`, and returns their number.
    pub(crate) fn take(&mut self, out: &mut VecDeque<Bytes>) -> usize {
        let length = self.bytes.len();
        self.messages = 0;
        if length > 0 {
            out.push_back(self.bytes.split().freeze());
            self.handed = self.handed.saturating_add(length as u64);
            let was_in_use = self.lately > IN_USE;
            self.lately = self.lately.saturating_add(length);
            if !was_in_use && self.lately > IN_USE {
                self.bytes.reserve(CAPACITY);
            }
        }
        length
    }

    /// Begins a new epoch: everything that was written before has left.
    pub(crate) fn next_epoch(&mut self) {
        self.epoch = self.epoch.wrapping_add(1);
        self.unbounded = 0;
    }

    #[inline]
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    pub(crate) fn handed(&self) -> u64 {
        self.handed
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the number of whole calls, casts and replies that wait for [`take`](Self::take).
    #[inline]
    pub(crate) fn messages(&self) -> usize {
        self.messages
    }

    /// Returns the unsent bytes of `unbounded_frame`. The session limits them, because the peer may not be reading.
    pub(crate) fn unbounded_len(&self) -> usize {
        self.unbounded
    }

    /// Writes a frame. `head` has [`PREFIX_LENGTH_MAX`] zeros before its fields, so that both are copied at once.
    #[inline(always)]
    fn write(&mut self, head: &mut [u8], (chain, payload): (&[u8], &[u8]), pieces: &[Bytes]) {
        if self.sealed {
            return;
        }
        let here =
            head.len().saturating_sub(PREFIX_LENGTH_MAX).saturating_add(chain.len()).saturating_add(payload.len());
        let length = pieces.iter().fold(here, |length, piece| length.saturating_add(piece.len()));
        let prefix_length = prefix_length(self.checksum.is_some());
        // Without a checksum the prefix is shorter, so the unused zeros at the front are skipped.
        let head = head.get_mut(PREFIX_LENGTH_MAX.saturating_sub(prefix_length)..).unwrap_or_default();
        // All parts are bounded far below 4 GiB. The checksum is filled in below.
        if let Some(prefix) = head.first_chunk_mut() {
            *prefix = u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes();
        }
        let start = self.bytes.len().saturating_add(prefix_length);
        self.bytes.extend_from_slice(head);
        if !chain.is_empty() {
            self.bytes.extend_from_slice(chain);
        }
        self.bytes.extend_from_slice(payload);
        self.write_checksum(start, pieces);
    }

    /// Fills in the checksum. One pass over everything that was copied costs less than one for each part.
    #[inline(always)]
    fn write_checksum(&mut self, start: usize, pieces: &[Bytes]) {
        let Some(mut checksum) = self.checksum.clone() else { return };
        checksum.update(self.bytes.get(start..).unwrap_or_default());
        for piece in pieces {
            checksum.update(piece);
        }
        let checksum = checksum.finalize();
        // The checksum takes the four bytes before the body, which begins at `start`.
        let field = start.checked_sub(4).and_then(|field| self.bytes.get_mut(field..start));
        if let Some(field) = field {
            field.copy_from_slice(&checksum.to_le_bytes());
        }
    }
}
