//! The session: everything that one connection between two nodes carries.

mod answers;
mod bulk;
mod calls;
mod closing;
mod control;
mod incoming;
mod items;
mod leaving;
mod pausing;
mod receive;
mod requests;
mod room;
mod timeouts;
mod transmit;

use std::{collections::VecDeque, sync::Arc, task::Waker, time::Duration};

use actor_wire::{Instant, SystemError, later};

pub use self::incoming::IncompleteRequests;
use self::leaving::Leaving;
use crate::{
    answer_queue::AnswerQueue,
    backlogs::{Backlogs, Load},
    byte_stream::ByteStreams,
    close::{CloseReason, Goodbye},
    counted::ByteCount,
    credit::{CreditIn, CreditOut, RESERVE},
    event::{CallKey, Delivery, Event},
    flights::Flights,
    frame::{CHAIN_LENGTH_MAX, FRAME_OVERHEAD_MAX},
    handshake::Agreed,
    hello::{Announced, PeerHello, feature},
    inbound::Inbound,
    input::Framing,
    items::Streams,
    keepalive::{Keepalive, Rate},
    lanes::Lanes,
    limits::Limits,
    methods::RemoteMethod,
    passing::Passing,
    paused::PausedActors,
    request::Calls,
    restart::IncompleteFrame,
    unconfirmed::Unconfirmed,
    watches::WatchesAndIntroductions,
    window::{WindowIn, WindowOut},
};

/// Memory that a call uses while it waits or runs, in bytes, in addition to its arguments.
const MESSAGE_OVERHEAD: u64 = 1024;
/// Memory that a stream takes without its items, in bytes.
const STREAM_OVERHEAD: u64 = 256;
/// Memory that a peer's streams may take in this way even when memory is short, in bytes.
const STREAMS_BYTES_MAX: u64 = 256 * 1024;
/// Total length of names and signatures that a peer may define even when memory is short, in bytes.
const METHODS_LENGTH_MAX: usize = 64 * 1024;

/// The calls between two nodes, and the connection that carries them.
///
/// A session knows no socket, no clock and no task. Its owner keeps it in a mutex that three parties share:
///
/// - **Callers** use [`call`](Self::call) or [`cast`](Self::cast), and poll for the outcome. They can do so before
///   there is a connection: their calls wait, in order.
/// - **The reader** passes the bytes it has read to [`receive`](Self::receive). It then takes all events with
///   [`poll_event`](Self::poll_event) before it reads again.
/// - **The writer** sends the bytes from [`transmit`](Self::transmit) while [`wants_transmit`](Self::wants_transmit)
///   returns `true`. It calls [`handle_timeout`](Self::handle_timeout) at [`next_timeout`](Self::next_timeout).
///
/// After calling a method that takes `&mut self`, also call [`take_wakers`](Self::take_wakers) and
/// [`take_deliveries`](Self::take_deliveries). Unlock the session, then wake the wakers and make the deliveries. Wake
/// the writer if the session wants to transmit.
///
/// No operation blocks. Each takes time in proportion to the data it moves, on average.
///
/// A session is attached once, with the result of a [`Handshake`](super::Handshake), and closed once. After
/// [`close`](Self::close) every call fails. `docs/protocol.md` specifies the order of messages.
#[derive(Debug, Default)]
pub struct Session {
    limits: Limits,
    /// The limits in force: this node's own until the session is attached, then those agreed with the peer.
    agreed: Announced,
    /// `false` once it is known that the peer or this node reads no compressed messages.
    may_compress: bool,
    peer: Option<Box<PeerHello>>,
    /// Set when the protocol has ended. A goodbye may still have to be sent.
    failed: Option<CloseReason>,
    /// Set when the session is closed: the error with which new calls fail.
    closed: Option<Box<SystemError>>,
    framing: Framing,
    /// Set if the latest read of the first stream has completed no frame.
    incomplete_frame: Option<IncompleteFrame>,
    /// `true` if no half of a batch is sent early: see `set_costly_writes`.
    has_costly_writes: bool,
    wire: ByteStreams,
    lanes: Lanes,
    bytes_out: u64,
    bytes_in: u64,
    /// Bytes received on the first stream.
    main_arrived: u64,
    /// The peer's goodbye, and the number of streams on which it has arrived. Frames that precede it on the other
    /// streams are still valid.
    goodbyes: Option<(Goodbye, usize)>,
    /// `true` if the peer has answered all calls that it has executed, and its goodbye has arrived on all streams.
    has_peer_answered: bool,
    /// Flow control for lanes, one window for each direction.
    window_out: WindowOut,
    window_in: WindowIn,
    /// When to check whether the peer has let chunks wait for too long.
    stall_next: Option<Instant>,
    keepalive: Option<Keepalive>,
    /// The rate of introductions and system messages from the peer.
    hearsay: Option<Rate>,
    anomalies: u32,
    events: VecDeque<Event>,
    wakers: Vec<Waker>,
    deliveries: Vec<Delivery>,

    // Calls and casts to the peer.
    calls: Calls,
    /// Calls and casts that have not begun, in order. Some may have been cancelled since: `waiting_stale` counts them.
    waiting: VecDeque<CallKey>,
    waiting_stale: usize,
    passing_requests: Passing,
    /// Calls and casts that have left `waiting` to wait for their actor.
    paused: PausedActors,
    /// Bytes of the calls and casts in `waiting` and in `paused`.
    waiting_bytes: u64,
    /// The method of the latest call or cast that had to wait.
    method_waiting: Option<Arc<RemoteMethod>>,
    /// Bytes of messages that have begun, and of replies that have not been sent.
    unsent: ByteCount,
    flights: Flights,
    requests_out: CreditOut,
    casts_out: CreditOut,
    replies_in: CreditIn,
    /// No call to the peer has a deadline before this, or may begin because time has passed.
    deadline_next: Option<Instant>,
    /// Number of outcomes that their callers have not taken.
    answered: usize,
    /// Bytes of the replies among them.
    answered_bytes: u64,
    /// `true` if the last of them was taken and nothing has been sent since.
    all_taken: bool,
    /// `true` if the frame being received is part of a message, but not its end.
    is_partial: bool,
    /// `true` if the writer must check `next_timeout` again.
    timeout_moved: bool,
    /// When the owner has planned to run next, at the latest.
    turn_planned: Option<Instant>,

    // What the peer has received.
    leaving: Leaving,
    unconfirmed: Unconfirmed,
    /// `true` if a cast, a reply or items may arrive after the latest request for a receipt.
    needs_receipt: bool,
    /// The position among the casts that the awaited receipt confirms.
    receipt_asked: Option<u64>,
    /// Number of receipts that have arrived.
    receipts: u64,
    /// The position among the casts that the next pong confirms.
    casts_pinged: u64,

    // Calls and casts of the peer.
    inbound: Inbound,
    /// Number of methods that the peer has defined, minus the number of requests it has sent since.
    unused_methods: u32,
    /// How many schemas the peer may send: it may ask once for each method that this node has defined, and answers once.
    schemas_due: u32,
    /// The time at which this node has asked for the schema that it waits for.
    schema_asked: Option<Instant>,
    requests_in: CreditIn,
    casts_in: CreditIn,
    /// `None` without a connection.
    backlogs: Option<Backlogs>,
    /// Received bytes of all incomplete messages: calls, casts and replies.
    buffered: ByteCount,
    /// Replies that wait for credit, in order.
    answers: AnswerQueue,
    /// The time since which the peer has taken none of them.
    answers_wait_since: Option<Instant>,
    replies_out: CreditOut,
    /// No incomplete message of the peer expires or stalls before this.
    expiry_next: Option<Instant>,

    streams: Streams,
    control: WatchesAndIntroductions,
    /// The bodies of control frames that wait for the connection.
    early: Vec<Vec<u8>>,
}

/// Statistics of a session, for tests and tools.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct SessionStats {
    /// Slots in use for calls to the peer, including cancelled calls.
    pub calls_out: usize,
    /// Slots in use for calls from the peer.
    pub calls_in: usize,
    /// Calls and casts of this node that have a caller waiting.
    pub callers: usize,
    /// Calls and casts that wait for room or for a connection.
    pub waiting: usize,
    /// Bytes of the waiting calls and casts.
    pub waiting_bytes: u64,
    /// Credit that the peer has used up: the announced lengths of its calls, casts and replies that have not been
    /// consumed.
    pub inbound_bytes: u64,
    /// Bytes of replies that wait for credit from the peer.
    pub answers_bytes: u64,
    /// Bytes of small frames that wait for the transport.
    pub output_bytes: usize,
    /// Number of streams of items in both directions that have not ended.
    pub streams: usize,
    /// Number of harmless but senseless frames from the peer.
    pub anomalies: u32,
    /// Bytes that were handed to the transport so far.
    pub bytes_out: u64,
    /// Bytes of whole frames that have arrived so far.
    pub bytes_in: u64,
    /// The latest measured time from a ping to its answer. Only quiet connections are pinged.
    pub round_trip: Option<Duration>,
}

impl Session {
    /// Creates a session without a connection. `limits` are this node's own, which the handshake announces.
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self { may_compress: true, agreed: Announced::of(&limits), limits, ..Self::default() }
    }

    /// Returns the limits of this session.
    #[doc(hidden)]
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Replaces the limits before the session is attached. Those that are announced must stay the same.
    #[doc(hidden)]
    pub fn set_limits(&mut self, limits: Limits) {
        self.limits = limits;
    }

    /// Attaches a connection. Waiting calls begin, in order.
    ///
    /// `checksum` decides whether frames carry a checksum. Both nodes must choose the same. Transports that protect
    /// their bytes do not need one. Does nothing if the session was attached or closed before.
    pub fn attach(&mut self, now: Instant, agreed: Agreed, checksum: bool) {
        self.attach_to(now, agreed, checksum, 0);
    }

    /// Attaches a connection that has additional streams for large messages.
    ///
    /// Both nodes must choose the same number of streams. Their data goes through [`transmit_all`](Self::transmit_all)
    /// and [`receive_bulk`](Self::receive_bulk). Otherwise this is the same as `attach`.
    pub fn attach_to(&mut self, now: Instant, agreed: Agreed, checksum: bool, bulk_streams: usize) {
        if self.is_attached() || self.is_closed() {
            return;
        }
        let limits = *agreed.limits();
        let checksum = (checksum || agreed.peer().connection.needs_checksum) && !agreed.is_loopback;
        let window = limits.inbound_bytes_max / 2;
        let reserve = if agreed.features() & feature::RESERVE == 0 { 0 } else { RESERVE };
        let largest = limits.message_length_max.saturating_add(CHAIN_LENGTH_MAX as u64);
        self.framing = Framing { checksum, length_max: limits.chunk_length_max.saturating_add(FRAME_OVERHEAD_MAX) };
        self.wire.attach(bulk_streams, checksum, limits.methods_max);
        self.lanes = Lanes::with_streams(bulk_streams);
        self.window_out = WindowOut::new(limits.chunk_length_max, limits.inbound_bytes_max.saturating_add(reserve));
        self.window_in = WindowIn::new(limits.chunk_length_max);
        self.limits.pace_pings(agreed.peer().pings_per_second_max);
        self.keepalive = Some(Keepalive::new(now));
        self.hearsay = Some(Rate::new(now));
        let usual_slots = self.limits.usual_calls_in_flight().min(limits.calls_in_flight_max);
        self.flights = Flights::new(usual_slots, limits.calls_in_flight_max);
        self.inbound = Inbound::new(limits.calls_in_flight_max);
        self.requests_out = CreditOut::with_reserve(window, reserve);
        self.replies_out = CreditOut::with_reserve(window, reserve);
        self.requests_in = CreditIn::new(window, largest).with_reserve(reserve);
        self.replies_in = CreditIn::new(window, largest).with_reserve(reserve);
        self.casts_out = CreditOut::new(limits.casts_in_flight_max.into());
        self.casts_in = CreditIn::new(limits.casts_in_flight_max.into(), 1);
        let credit = Load { casts: limits.casts_in_flight_max.into(), bytes: window };
        self.backlogs = Some(Backlogs::new(credit));
        self.agreed = limits;
        self.may_compress = agreed.features() & feature::LZ4 != 0;
        self.peer = Some(Box::new(agreed.into_peer()));
        self.timeout_moved = true;
        self.flush_early();
        self.fit_waiting();
        self.begin_waiting(now);
        self.begin_streams(now);
    }

    /// Returns the next event, in order. The reader takes all events after each [`receive`](Self::receive).
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// Takes all events at once. `into` must be empty; the session reuses its memory for later events.
    #[inline]
    pub fn take_events(&mut self, into: &mut VecDeque<Event>) {
        debug_assert!(into.is_empty(), "events that were not dealt with");
        std::mem::swap(&mut self.events, into);
    }

    /// Returns `true` if there are wakers or deliveries to take.
    #[must_use]
    #[inline]
    pub fn has_notifications(&self) -> bool {
        !self.wakers.is_empty() || !self.deliveries.is_empty()
    }

    /// Moves the wakers of callers whose calls have made progress into `into`. Wake them after unlocking the session.
    #[inline]
    pub fn take_wakers(&mut self, into: &mut Vec<Waker>) {
        hand_over(&mut self.wakers, into);
    }

    /// Moves the deliveries for callers that wait [outside](Self::call_for) the session into `into`. Call it together
    /// with [`take_wakers`](Self::take_wakers).
    #[inline]
    pub fn take_deliveries(&mut self, into: &mut Vec<Delivery>) {
        hand_over(&mut self.deliveries, into);
    }

    /// Returns the number of bytes that wait to be sent: calls, casts, replies, and frames for the transport.
    #[must_use]
    #[inline]
    pub fn unsent_bytes(&self) -> u64 {
        // Sizes of memory cannot overflow, and this runs for each call.
        self.unsent.bytes().wrapping_add(self.waiting_bytes).wrapping_add(self.wire.main.output.len() as u64)
    }

    /// Returns `true` if the session was attached to a connection.
    #[must_use]
    #[inline]
    pub fn is_attached(&self) -> bool {
        self.peer.is_some()
    }

    /// Returns the features that the peer has announced, or `None` before the session is attached.
    #[must_use]
    pub fn features(&self) -> Option<u64> {
        self.peer.as_ref().map(|peer| peer.features)
    }

    /// Returns `true` if the session was closed.
    #[must_use]
    #[inline]
    pub fn is_closed(&self) -> bool {
        self.closed.is_some()
    }

    /// Returns the limits in force: those agreed with the peer, or this node's own before the session is attached.
    #[must_use]
    #[inline]
    pub fn agreed(&self) -> &Announced {
        &self.agreed
    }

    /// Returns `true` if there are no calls in either direction, and nothing to send except what keeps the connection
    /// alive.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.calls.live() == 0
            && self.flights.in_flight() == 0
            && self.inbound.busy() == 0
            && self.lanes.is_empty()
            && self.wire.main.output.is_empty()
            && !self.wants_bulk()
    }

    /// Returns the number of bytes of memory that the peer's messages use.
    ///
    /// This includes the received parts of incomplete messages, replies that were not taken, the names of methods, and
    /// 1 KiB for each call and cast that waits or runs. It does not include bytes that were only announced, or
    /// arguments that were handed over to the owner.
    #[must_use]
    #[inline]
    pub fn buffered_bytes(&self) -> u64 {
        // Sizes of memory cannot overflow, and this runs for each call.
        let casts = self.casts_in.held().wrapping_add(self.advanced().casts);
        let messages = (self.inbound.held() as u64).wrapping_add(casts);
        let tables = (self.wire.methods_bytes() as u64).wrapping_add(self.streams_bytes());
        let bytes = self.buffered.bytes().wrapping_add(self.answered_bytes).wrapping_add(tables);
        bytes.wrapping_add(messages.wrapping_mul(MESSAGE_OVERHEAD))
    }

    /// Returns `true` if a message of the peer is incomplete, or if items of its streams wait for their reader.
    #[must_use]
    pub fn has_unread_data(&self) -> bool {
        self.buffered.bytes() > 0
    }

    #[inline]
    fn streams_bytes(&self) -> u64 {
        (self.streams.len() as u64).wrapping_mul(STREAM_OVERHEAD)
    }

    /// Returns the number of streams of items that the session remembers, including those that have ended.
    #[cfg(test)]
    pub(crate) fn streams_held(&self) -> usize {
        self.streams.len()
    }

    /// Returns the actor of each call to the peer that keeps its slot although its caller has given up.
    #[doc(hidden)]
    #[must_use]
    pub fn abandoned_calls_out(&self) -> Vec<u64> {
        self.flights.abandoned()
    }

    /// Returns the actor of each call from the peer that still runs although its caller has given up.
    #[doc(hidden)]
    #[must_use]
    pub fn abandoned_calls_in(&self) -> Vec<u64> {
        self.inbound.abandoned()
    }

    /// Returns statistics of the session.
    #[must_use]
    pub fn stats(&self) -> SessionStats {
        SessionStats {
            calls_out: self.flights.in_flight(),
            calls_in: self.inbound.busy(),
            callers: self.calls.live(),
            waiting: self.waiting.len().saturating_sub(self.waiting_stale).saturating_add(self.paused.count()),
            waiting_bytes: self.waiting_bytes,
            inbound_bytes: self
                .requests_in
                .held()
                .saturating_add(self.replies_in.held())
                .saturating_add(self.advanced().bytes),
            answers_bytes: self.answers.bytes(),
            output_bytes: self.wire.main.output.len(),
            streams: self.streams.open(),
            anomalies: self.anomalies,
            bytes_out: self.bytes_out,
            bytes_in: self.bytes_in,
            round_trip: self.keepalive.as_ref().and_then(Keepalive::round_trip),
        }
    }

    /// Counts a frame that makes no sense, but does no harm if it is rare. Fails if there were too many.
    fn anomaly(&mut self, last: &'static str) -> Result<(), CloseReason> {
        self.anomalies = self.anomalies.saturating_add(1);
        let limit = self.limits.anomalies_max;
        if self.anomalies > limit { Err(CloseReason::TooManyAnomalies { limit, last }) } else { Ok(()) }
    }

    /// Fails with the error with which the session was closed, if it was.
    #[inline]
    fn check_open(&self) -> Result<(), SystemError> {
        self.closed.as_deref().map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Returns the furthest deadline that a call may have if it begins now.
    #[inline]
    fn latest_deadline(&self, now: Instant) -> Instant {
        later(now, self.limits.call_deadline_max)
    }
}

/// Moves a timeout to `at`, unless it is earlier already. Returns `true` if it has moved.
#[inline]
fn keep_earlier(timeout: &mut Option<Instant>, at: Instant) -> bool {
    let is_earlier = timeout.is_none_or(|next| at < next);
    if is_earlier {
        *timeout = Some(at);
    }
    is_earlier
}

/// Moves all items to the end of `into`. If that is empty, the vectors are swapped, so nothing is copied and the memory
/// is reused. If there is nothing to move, both keep their memory. Otherwise each call would swap the session's buffer
/// for a caller's vector without any.
#[inline]
fn hand_over<T>(from: &mut Vec<T>, into: &mut Vec<T>) {
    if from.is_empty() {
        return;
    }
    if into.is_empty() {
        std::mem::swap(from, into);
    } else {
        into.append(from);
    }
}
