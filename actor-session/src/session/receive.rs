//! Receiving frames.

use actor_wire::{Instant, forms::RECEIPT_INSTANCE};
use bytes::{Bytes, BytesMut};

use super::Session;
use crate::{
    byte_stream::ByteStreamId,
    close::CloseReason,
    event::Event,
    frame::{COMPRESSED, Frame, FrameError},
    input::prefix_length,
    items::ItemsHead,
    keepalive::Keepalive,
    methods::MethodKey,
    payload::ReplyHead,
    reply_bytes::ReplyBytes,
    restart::{self, IncompleteFrame},
    watches::Verdict,
};

/// Largest number of frames without a call, cast or reply that are processed at once. A read may contain thousands of
/// them, and each takes as long as a call.
const MINOR_FRAMES_MAX: usize = 64;

/// Largest number of unsent bytes, in frames whose number only the peer determines.
const UNBOUNDED_BYTES_MAX: usize = 8 * 1024 * 1024;

impl Session {
    /// Takes all whole frames from the front of `input`. The beginning of an incomplete frame stays there.
    ///
    /// Call it once for each read that returned bytes, and take all events afterwards. Any byte is a sign of life, even
    /// if no frame is complete.
    ///
    /// # Errors
    /// Fails if the peer broke the protocol. Frames before the error are still valid. A goodbye with the reason is
    /// ready to be sent: give the writer a moment to send it, then [close](Self::close) the session. All later calls
    /// return the same error.
    pub fn receive(&mut self, now: Instant, input: &mut BytesMut) -> Result<(), CloseReason> {
        while self.receive_some(now, None, input)? {}
        Ok(())
    }

    /// Takes whole frames as [`receive`](Self::receive) does, but stops after some dozens that carry no call, cast or
    /// reply.
    ///
    /// `bulk` selects a [stream for large messages](Self::receive_bulk), `None` the connection's first stream. Returns
    /// `true` if it stopped early and left whole frames in `input`. The owner then lets other tasks run, and calls this
    /// again before it reads on.
    ///
    /// # Errors
    /// See [`receive`](Self::receive).
    pub fn receive_some(
        &mut self,
        now: Instant,
        bulk: Option<usize>,
        input: &mut BytesMut,
    ) -> Result<bool, CloseReason> {
        if let Some(reason) = &self.failed
            && !self.has_left()
        {
            input.clear();
            return Err(reason.clone());
        }
        if input.is_empty() {
            return Ok(false);
        }
        let Some(keepalive) = &mut self.keepalive else { return Err(CloseReason::EndOfStream) };
        keepalive.heard(now);
        let mut minor = 0_usize;
        let mut has_more = false;
        let mut is_enough = |body: &[u8]| {
            if Frame::is_minor(body) {
                minor = minor.saturating_add(1);
            }
            has_more = minor > MINOR_FRAMES_MAX;
            has_more
        };
        // `whole` is the length of the frames to take now. `wrong` is the error of the frame behind them, which is reported last.
        let (whole, wrong) = match bulk {
            None => self.framing.whole_until(input, is_enough),
            Some(stream) => self.whole_of_bulk(stream, input, &mut is_enough),
        };
        if whole > 0 {
            let batch = input.split_to(whole).freeze();
            self.incomplete_frame = None;
            if let Err(reason) = self.receive_frames(now, &batch, bulk) {
                // A greeting may have begun in the last bytes of a frame.
                return self.fail(restart::explain(reason, &[&batch[..], &input[..]].concat()));
            }
            self.note_quiet(&batch);
            self.pump_answers();
            self.begin_waiting(now);
        } else if bulk.is_none() {
            let frame = self.incomplete_frame.get_or_insert_with(|| IncompleteFrame::new(now));
            if frame.shows_restart(now, input, self.bytes_out) {
                return self.fail(CloseReason::PeerRestarted);
            }
        }
        if self.is_unread(now) {
            return self.fail(CloseReason::Unread);
        }
        // Neither credit nor slots limit these frames, so a peer that does not read them could fill the memory.
        let unbounded = self.wire.iter().map(|stream| stream.output.unbounded_len());
        if unbounded.fold(0, usize::saturating_add) > UNBOUNDED_BYTES_MAX {
            return self.fail(CloseReason::Unread);
        }
        match wrong {
            Some(reason) => self.fail(restart::explain(reason, input)),
            None => Ok(has_more),
        }
    }

    /// Notes whether frames that have arrived were all pings and pongs. If so, frees the memory for sending.
    #[inline]
    fn note_quiet(&mut self, batch: &[u8]) {
        // Both frames have nothing but their kind. Pings may cross, so a read may have two.
        let length = prefix_length(self.framing.checksum).saturating_add(1);
        // A frame begins with the low byte of its length, which is 1 here, and ends with its kind.
        let is_keepalive =
            |frame: &[u8]| frame.first() == Some(&1) && frame.last().is_some_and(|kind| Frame::is_keepalive(*kind));
        let is_quiet = batch.len() <= length.saturating_mul(2) && batch.chunks(length).all(is_keepalive);
        if let Some(keepalive) = &mut self.keepalive
            && keepalive.read(is_quiet)
        {
            self.timeout_moved = true;
        }
        if is_quiet {
            for stream in self.wire.iter_mut() {
                stream.output.shrink();
            }
        }
    }

    /// Handles a batch of whole frames. Calls and whole results are the frequent ones, and skip the general parser.
    fn receive_frames(&mut self, now: Instant, batch: &Bytes, bulk: Option<usize>) -> Result<(), CloseReason> {
        self.note_arrival(bulk, batch.len());
        let mut rest = &batch[..];
        let hasher = crate::checksum::Hasher::new();
        let mut replies = ReplyBytes::of(batch);
        while let Some(body) = self.framing.next(&mut rest, &hasher)? {
            self.is_partial = false;
            if let Some((id, request)) = Frame::parse_call(body) {
                self.receive_call(now, bulk, id, &request, None, batch)?;
            } else if let Some((id, payload)) = Frame::parse_result(body) {
                let head = ReplyHead { thrown: false, compression: None };
                self.receive_reply(now, id, head, None, payload, &mut replies)?;
            } else {
                self.receive_frame(now, bulk, body, batch, &mut replies)?;
            }
            // Frames that must stay behind a message wait for its end, so report that at once.
            if bulk.is_some() && !self.is_partial {
                self.window_in.hurry();
            }
        }
        if self.window_out.wants_ping()
            && self.failed.is_none()
            && self.keepalive.as_ref().is_some_and(|keepalive| keepalive.round_trip().is_none())
        {
            self.measure_round_trip(now);
        }
        Ok(())
    }

    /// Parses any frame, and passes it to its handler.
    #[inline(never)]
    fn receive_frame(
        &mut self,
        now: Instant,
        on: ByteStreamId,
        body: &[u8],
        batch: &Bytes,
        replies: &mut ReplyBytes<'_>,
    ) -> Result<(), CloseReason> {
        let (frame, compression) = match Frame::parse(body)? {
            Frame::Compressed { algorithm, wrapped } if self.may_compress => (Frame::parse(wrapped)?, Some(algorithm)),
            frame => (frame, None),
        };
        match frame {
            Frame::Call { id, request } => self.receive_call(now, on, id, &request, compression, batch),
            Frame::Reply { id, thrown, total, payload } => {
                self.receive_reply(now, id, ReplyHead { thrown, compression }, total, payload, replies)
            }
            Frame::Cast { slot, request } => self.receive_cast(now, on, slot, &request, compression, batch),
            Frame::Error { id, error } => self.receive_error(id, error),
            Frame::Chunk { of, payload } => self.receive_chunk(now, on, of, payload),
            Frame::Items { stream, count, needs_credit, total, payload } => {
                self.receive_items(now, stream, ItemsHead { count, needs_credit, total, compression }, payload)
            }
            // The nodes have not agreed on compression.
            Frame::Compressed { .. } => Err(FrameError::UnknownKind(COMPRESSED).into()),
            Frame::Pause { instance, is_paused } => self.receive_pause(instance, is_paused),
            Frame::Cancel { id } => self.receive_cancel(id),
            Frame::Credit { requests, replies, casts } => self.receive_credit(requests, replies, casts),
            Frame::Arrived { stream, bytes } => self.receive_arrival(now, stream, bytes),
            // It was already handled by `whole_of_bulk`.
            Frame::Behind { .. } if on.is_some() => {
                self.is_partial = true;
                Ok(())
            }
            Frame::Behind { .. } => self.anomaly("behind itself"),
            Frame::ItemsEnd { stream, error } => self.receive_items_end(now, stream, error),
            Frame::ItemsCredit { stream, count, bytes } => self.receive_items_credit(now, stream, count, bytes),
            Frame::ItemsClose { stream } => self.receive_items_close(stream),
            Frame::Ping => {
                let is_usual =
                    self.keepalive.as_mut().is_none_or(|keepalive| keepalive.receive_ping(now, &self.limits));
                // This node needs a pong to confirm its casts, so it sends a ping of its own. On a quiet connection it
                // might never ping otherwise, because the peer may always be the first to ping.
                if self.unconfirmed.has_casts_on_first_stream() {
                    self.measure_round_trip(now);
                }
                if is_usual { Ok(()) } else { self.anomaly("pings too often for `pings_per_second_max`") }
            }
            Frame::Pong => {
                let timed = self.keepalive.as_ref().and_then(Keepalive::only_ping);
                let is_answer = self.keepalive.as_mut().is_none_or(|keepalive| keepalive.receive_pong(now));
                if let Some(sent) = timed {
                    self.window_out.note_ping(now, now.saturating_duration_since(sent));
                }
                self.unconfirmed.confirm(self.casts_pinged);
                if is_answer { Ok(()) } else { self.anomaly("a pong without a ping") }
            }
            Frame::DefineMethod { index, hash, name, signature, structure } => {
                self.receive_method(on, index, MethodKey { hash, name, signature, structure })
            }
            Frame::Schema { structure, is_answer, schema } => self.receive_schema(structure, is_answer, schema),
            Frame::Introduce { node, addresses } => {
                let addresses = addresses.into_iter().map(String::from).collect();
                self.receive_hearsay(
                    now,
                    Event::Introduced { node, addresses },
                    "introductions too often for `hearsay_per_second_max`",
                )
            }
            // An empty system message is a probe. Beyond the rate of probes, it counts as any other system message.
            Frame::System([]) if self.keepalive.as_mut().is_some_and(|it| it.probes.receive(now)) => Ok(()),
            Frame::System(payload) if payload.len() > self.agreed.chunk_length_max as usize => {
                // 19 is the kind of a SYSTEM frame.
                Err(FrameError::Malformed { kind: 19, field: "length" }.into())
            }
            Frame::System(payload) => self.receive_hearsay(
                now,
                Event::System(batch.slice_ref(payload)),
                "system messages too often for `hearsay_per_second_max`",
            ),
            Frame::Watch { instance } => {
                let verdict = self.control.receive_watch(instance, self.limits.watches_max);
                self.judge(verdict, Event::Watch { instance }, "a second watch of the same actor")
            }
            Frame::Unwatch { instance } => {
                let verdict = self.control.receive_unwatch(instance);
                self.judge(verdict, Event::Unwatch { instance }, "the end of a watch that does not exist")
            }
            Frame::Terminated { instance: RECEIPT_INSTANCE, .. } if self.receipt_asked.is_some() => {
                self.unconfirmed.confirm(self.receipt_asked.take().unwrap_or_default());
                self.receipts = self.receipts.saturating_add(1);
                Ok(())
            }
            Frame::Terminated { instance, how } => {
                let verdict = self.control.receive_terminated(instance);
                self.judge(verdict, Event::Terminated { instance, how }, "the end of an actor that is not watched")
            }
            Frame::Goodbye { code, text } => {
                self.receive_goodbye(code, text);
                Ok(())
            }
        }
    }

    /// Adds the credit that the peer returns. Fails if it is more than the peer may give.
    fn receive_credit(&mut self, requests: u64, replies: u64, casts: u32) -> Result<(), CloseReason> {
        if requests == 0 && replies == 0 && casts == 0 {
            return self.anomaly("credit for nothing");
        }
        if replies > 0 {
            self.answers_wait_since = None;
        }
        for (credit, amount, of) in [
            (&mut self.requests_out, requests, "bytes of calls and casts"),
            (&mut self.replies_out, replies, "bytes of replies"),
            (&mut self.casts_out, casts.into(), "casts"),
        ] {
            if !credit.give(amount) {
                return Err(CloseReason::CreditOverflow { of });
            }
        }
        self.unconfirmed.credited(casts);
        Ok(())
    }

    /// Handles the peer's report that chunks have arrived, which opens the window. Fails if they were not sent.
    fn receive_arrival(&mut self, now: Instant, stream: u32, bytes: u64) -> Result<(), CloseReason> {
        if bytes == 0 {
            return self.anomaly("an empty report of arrival");
        }
        let fits_window = self.window_out.arrive(now, bytes);
        self.requests_out.cover(self.window_out.credit_needed());
        self.replies_out.cover(self.window_out.credit_needed());
        // Stream 0 is the connection's first stream. The streams for large messages count from 1.
        let fits_stream = match stream.checked_sub(1) {
            None => self.wire.bulk.is_empty(),
            Some(stream) => self.bulk_arrived(stream as usize, bytes),
        };
        if fits_window && fits_stream { Ok(()) } else { Err(CloseReason::CreditOverflow { of: "bytes of chunks" }) }
    }

    /// Defines a method of the peer. More unused definitions than its tables hold are an anomaly.
    fn receive_method(&mut self, on: ByteStreamId, index: u32, method: MethodKey<'_>) -> Result<(), CloseReason> {
        if !self.wire.get_mut(on).methods_in.define(index, method) {
            return Err(CloseReason::UndefinedMethod { index });
        }
        self.unused_methods = self.unused_methods.saturating_add(1);
        // Each stream has a table of its own.
        let tables = (self.wire.bulk.len() as u64).saturating_add(1);
        let is_usual = u64::from(self.unused_methods) <= u64::from(self.agreed.methods_max).saturating_mul(tables);
        if is_usual { Ok(()) } else { self.anomaly("a method that it never calls") }
    }

    /// Passes a schema on to the owner. It is an anomaly unless one is due from the peer.
    fn receive_schema(&mut self, structure: u64, is_answer: bool, schema: &[u8]) -> Result<(), CloseReason> {
        let Some(left) = self.schemas_due.checked_sub(1) else {
            return self.anomaly("a schema that was not requested");
        };
        self.schemas_due = left;
        if is_answer {
            self.schema_asked = None;
        }
        self.events.push_back(Event::Schema { structure, is_answer, schema: Bytes::copy_from_slice(schema) });
        Ok(())
    }

    /// Passes on an introduction or a system message. Beyond their common rate limit, it counts as the anomaly `odd`.
    fn receive_hearsay(&mut self, now: Instant, event: Event, odd: &'static str) -> Result<(), CloseReason> {
        let is_allowed = self.hearsay.as_mut().is_none_or(|rate| rate.allows(now, self.limits.hearsay_per_second_max));
        let verdict = if is_allowed { Verdict::Tell } else { Verdict::Anomaly };
        self.judge(verdict, event, odd)
    }

    /// Acts on the verdict about a frame: queues `event`, ignores it, counts the anomaly `odd`, or fails.
    fn judge(&mut self, verdict: Verdict, event: Event, odd: &'static str) -> Result<(), CloseReason> {
        match verdict {
            Verdict::Tell => self.events.push_back(event),
            Verdict::Ignore => {}
            Verdict::Anomaly => return self.anomaly(odd),
            Verdict::TooMany => return Err(CloseReason::TooManyWatches { limit: self.limits.watches_max }),
        }
        Ok(())
    }
}
