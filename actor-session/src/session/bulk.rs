//! Streams for large messages (`docs/protocol.md`, section 6).
//!
//! A *lane* is a queue for large messages, and for those that must stay behind them.
//! If a connection has such streams, all lanes use them, and each lane uses one at a time. A lost packet of a large
//! message then delays neither small messages nor lanes on other streams.
//!
//! Streams are not ordered relative to each other. Frames on a stream for large messages can state how many bytes of
//! the first stream precede them, and the receiver holds them back until those have arrived. The first stream never
//! waits for another one. So anything that must stay behind data on one of these streams uses the same stream until
//! that data has arrived. This applies to later messages in the lane, and to the cancellation of a call. The slot of a
//! call that used such a stream is reused only when the data has arrived. Each stream has its own method table and its
//! own slots for casts.

use actor_wire::Instant;
use bytes::BytesMut;

use super::Session;
use crate::{
    close::{ALL_ANSWERED, CloseReason, Goodbye},
    event::Event,
    frame::{CallId, Frame},
};

impl Session {
    /// Takes all whole frames of a stream for large messages from the front of `input`. Streams are numbered from 0.
    /// See [`receive`](Self::receive).
    ///
    /// Frames stay in `input` if they must wait for data on the connection's first stream.
    /// [`bulk_waits`](Self::bulk_waits) then returns `true`. In that case, call this again when more has arrived on the
    /// first stream, and do not read on before.
    ///
    /// # Errors
    /// See [`receive`](Self::receive).
    pub fn receive_bulk(&mut self, now: Instant, stream: usize, input: &mut BytesMut) -> Result<(), CloseReason> {
        while self.receive_some(now, Some(stream), input)? {}
        Ok(())
    }

    /// Counts bytes of whole frames that have arrived on this stream for large messages, or on the first stream if
    /// `None`.
    #[inline]
    pub(super) fn note_arrival(&mut self, stream: Option<usize>, bytes: usize) {
        self.bytes_in = self.bytes_in.saturating_add(bytes as u64);
        match stream {
            None => self.main_arrived = self.main_arrived.saturating_add(bytes as u64),
            Some(stream) => {
                self.window_in.arrive(bytes);
                if let Some(bulk) = self.wire.bulk.get_mut(stream) {
                    bulk.unreported = bulk.unreported.saturating_add(bytes as u64);
                }
            }
        }
    }

    /// Returns how many bytes of `input` are whole frames that need not wait, and the error in the frame after them, if
    /// there is one. A `Frame::Behind` waits until its number of `bytes` has arrived on the first stream.
    pub(super) fn whole_of_bulk(
        &mut self,
        stream: usize,
        input: &[u8],
        is_enough: &mut impl FnMut(&[u8]) -> bool,
    ) -> (usize, Option<CloseReason>) {
        let Some(bulk) = self.wire.bulk.get_mut(stream) else { return (0, None) };
        let arrived = self.main_arrived;
        let mut waits = false;
        let whole = self.framing.whole_until(input, |body| {
            waits = matches!(Frame::parse(body), Ok(Frame::Behind { bytes }) if bytes > arrived);
            waits || is_enough(body)
        });
        bulk.waits = waits;
        whole
    }

    /// Returns `true` if the remaining input of this stream for large messages waits for data on the connection's first
    /// stream.
    #[must_use]
    pub fn bulk_waits(&self, stream: usize) -> bool {
        self.wire.bulk.get(stream).is_some_and(|bulk| bulk.waits)
    }

    /// Makes the next frames on this stream wait for everything that was sent on the first stream.
    pub(super) fn stay_behind(&mut self, stream: usize) {
        let handed = self.wire.main.output.handed();
        if let Some(bulk) = self.wire.bulk.get_mut(stream)
            && bulk.behind < handed
        {
            bulk.behind = handed;
            bulk.output.frame(&Frame::Behind { bytes: handed });
        }
    }

    /// Returns `true` if one of these streams has frames for [`transmit_all`](Self::transmit_all), apart from those in
    /// lanes.
    #[inline]
    pub(super) fn wants_bulk(&self) -> bool {
        self.wire.bulk.iter().any(|bulk| !bulk.output.is_empty())
    }

    /// Counts bytes that are sent on this stream. Returns the stream's position after them.
    pub(super) fn send_bulk(&mut self, now: Instant, stream: usize, bytes: usize) -> u64 {
        self.window_out.send(now, bytes);
        let Some(bulk) = self.wire.bulk.get_mut(stream) else { return 0 };
        bulk.sent = bulk.sent.saturating_add(bytes as u64);
        bulk.sent
    }

    /// Releases the slot of a call that has ended. The slot becomes free when everything sent for the call has arrived.
    #[inline(always)]
    pub(super) fn release_flight(&mut self, slot: u16) {
        let bulk = &self.wire.bulk;
        self.flights.release(slot, |stream| bulk.get(stream).map_or(0, |bulk| bulk.arrived));
    }

    /// Tells the peer that a call was cancelled. This is sent on the same stream as the call, after it.
    pub(super) fn tell_cancelled(&mut self, id: CallId) {
        let Some((stream, _)) = self.flights.get_mut(id.slot).and_then(|flight| flight.bulk_end) else {
            return self.wire.main.output.frame(&Frame::Cancel { id });
        };
        let bulk = self.wire.get_mut(Some(stream));
        bulk.output.frame(&Frame::Cancel { id });
        // The call's slot must not be reused until this frame has arrived, too.
        let end = bulk.end_after(bulk.output.len());
        if let Some(flight) = self.flights.get_mut(id.slot) {
            flight.bulk_end = Some((stream, end));
        }
    }

    /// Handles the peer's report that more of this stream has arrived. Lanes and slots that waited for this are
    /// released. Returns `false` if that many bytes were not sent.
    pub(super) fn bulk_arrived(&mut self, stream: usize, bytes: u64) -> bool {
        let Some(bulk) = self.wire.bulk.get_mut(stream) else { return false };
        if bytes > bulk.sent.saturating_sub(bulk.arrived) {
            return false;
        }
        bulk.arrived = bulk.arrived.saturating_add(bytes);
        let arrived = bulk.arrived;
        self.lanes.arrived(stream, arrived);
        self.unconfirmed.arrived_on_bulk(stream, arrived);
        self.flights.arrived(stream, arrived);
        true
    }

    /// Reports to the peer how many bytes of chunked messages have arrived.
    pub(super) fn tell_arrival(&mut self) {
        let bytes = self.window_in.take();
        self.window_out.cross(bytes);
        // In this frame, stream 0 is the first stream, and those for large messages count from 1.
        if self.wire.bulk.is_empty() {
            return self.wire.main.output.frame(&Frame::Arrived { stream: 0, bytes });
        }
        for (bulk, stream) in self.wire.bulk.iter_mut().zip(1..) {
            let bytes = std::mem::take(&mut bulk.unreported);
            if bytes > 0 {
                self.wire.main.output.frame(&Frame::Arrived { stream, bytes });
            }
        }
    }

    /// Handles a goodbye on one of the streams. The owner gets the event when all streams have ended with one.
    pub(super) fn receive_goodbye(&mut self, code: u8, text: &str) {
        let goodbye = Goodbye::from_wire(code & !ALL_ANSWERED, text);
        let (_, streams) = self.goodbyes.get_or_insert((goodbye, 0));
        *streams = streams.saturating_add(1);
        // The first stream has a goodbye too, so there is one more than there are streams for large messages.
        if *streams > self.wire.bulk.len()
            && let Some((goodbye, _)) = self.goodbyes.take()
        {
            self.has_peer_answered = code & ALL_ANSWERED != 0;
            self.events.push_back(Event::Goodbye(goodbye));
        }
    }

    /// Returns the peer's goodbye if it has arrived on some streams, but not on all.
    #[must_use]
    pub fn goodbye_heard(&self) -> Option<&Goodbye> {
        self.goodbyes.as_ref().map(|(goodbye, _)| goodbye)
    }
}
