//! Lanes: the queues for large messages, and for those that must stay behind them (`docs/protocol.md`, section 5).

use std::collections::{HashMap, VecDeque};

use bytes::{Buf, Bytes};

use super::{counted::Counted, frame::CallId, request::Pending};
use actor_wire::{Terminated, compression::Compression};

/// Identifies a lane. Messages in one lane keep their order. Messages in different lanes can overtake each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum LaneKey {
    /// Calls and casts to an actor of the peer.
    To(u64),
    /// Replies of an actor of this node, and the report of its end.
    From(u64),
    /// Items of a stream, and its end.
    Items(u64),
}

/// A message in a lane. Credit for it was taken already.
#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) what: MessageKind,
    /// The rest of the payload.
    pub(crate) payload: VecDeque<Bytes>,
    pub(crate) total: u64,
    pub(crate) compression: Option<Compression>,
    /// `true` if its first frame was written.
    pub(crate) begun: bool,
    /// The whole message stays in memory until its last chunk has left.
    pub(crate) _counted: Counted,
}

/// The kind of a message, with the fields that its frames need besides the payload.
#[derive(Debug)]
pub(crate) enum MessageKind {
    Call { slot: u16, request: Box<Pending> },
    Cast { slot: u16, request: Box<Pending> },
    Reply { id: CallId, thrown: bool },
    Error { id: CallId },
    Terminated { instance: u64, how: Terminated },
    Items { stream: u64, count: u32, needs_credit: bool },
    ItemsEnd { stream: u64 },
}

impl MessageKind {
    /// Returns `true` if a message of this length is sent in chunks. Errors never are, even if they are longer than a
    /// short chunk.
    pub(crate) fn is_cut(&self, total: u64, chunk: u32) -> bool {
        total > u64::from(chunk) && !matches!(self, Self::Error { .. } | Self::ItemsEnd { .. })
    }

    /// Returns `true` if the next lane has its turn after this message, however short it is. Otherwise one stream of
    /// items could fill the connection.
    pub(crate) fn is_items(&self) -> bool {
        matches!(self, Self::Items { .. })
    }
}

impl Message {
    /// Takes up to `length` bytes from the front of the payload, without copying them.
    pub(crate) fn take(&mut self, length: usize) -> Vec<Bytes> {
        let mut pieces = Vec::with_capacity(self.payload.len().min(4));
        let mut missing = length;
        while missing > 0 {
            let Some(first) = self.payload.front_mut() else { break };
            if first.remaining() <= missing {
                missing = missing.saturating_sub(first.remaining());
                pieces.extend(self.payload.pop_front());
            } else {
                pieces.push(first.split_to(missing));
                missing = 0;
            }
        }
        pieces
    }
}

/// The lanes that have something to send or in flight.
#[derive(Debug)]
pub(crate) struct Lanes {
    lanes: HashMap<LaneKey, Lane>,
    /// The lanes that have something to send, in the order of their turns.
    turns: VecDeque<LaneKey>,
    /// Number of lanes on each stream for large messages. There is one entry if the connection has no such streams.
    streams: Vec<u32>,
}

/// One lane. It keeps its stream until everything has arrived, because later messages must use the same stream.
#[derive(Debug)]
struct Lane {
    messages: VecDeque<Message>,
    stream: usize,
    /// The position in the stream up to which the lane has sent data that may not have arrived; 0 if all has arrived.
    sent: u64,
}

impl Default for Lanes {
    fn default() -> Self {
        Self { lanes: HashMap::default(), turns: VecDeque::new(), streams: vec![0] }
    }
}

impl Lanes {
    /// Creates the lanes for a connection with this many streams for large messages.
    pub(crate) fn with_streams(streams: usize) -> Self {
        Self { streams: vec![0; streams.max(1)], ..Self::default() }
    }

    /// Returns `true` if no lane has anything to send. Lanes whose data is only in flight do not count.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.turns.is_empty()
    }

    /// Returns `true` if the lane has data to send or in flight. Later messages with this key must then join it.
    #[inline]
    pub(crate) fn contains(&self, key: LaneKey) -> bool {
        !self.lanes.is_empty() && self.lanes.contains_key(&key)
    }

    /// Returns `true` if a [delivery](Pending::is_delivery) is queued, or if replies or items are queued, or in flight
    /// on a stream for large messages. A frame that is written now could overtake them.
    pub(crate) fn has_deliveries(&self) -> bool {
        let is_delivery = |message: &Message| match &message.what {
            MessageKind::Call { request, .. } | MessageKind::Cast { request, .. } => request.is_delivery(),
            _ => false,
        };
        self.lanes.iter().any(|(key, lane)| match key {
            LaneKey::To(_) => lane.messages.iter().any(is_delivery),
            LaneKey::From(_) | LaneKey::Items(_) => true,
        })
    }

    /// Returns the casts that were not sent completely. Those to one actor are in order.
    pub(crate) fn casts(&self) -> Vec<&Pending> {
        let messages = self.turns.iter().filter_map(|key| self.lanes.get(key)).flat_map(|lane| &lane.messages);
        messages
            .filter_map(
                |message| if let MessageKind::Cast { request, .. } = &message.what { Some(&**request) } else { None },
            )
            .collect()
    }

    /// Notes that a stream has arrived up to this position, and removes the lanes that have nothing left.
    pub(crate) fn arrived(&mut self, stream: usize, until: u64) {
        let streams = &mut self.streams;
        self.lanes.retain(|_, lane| {
            if lane.stream == stream && lane.sent <= until {
                lane.sent = 0;
            }
            let is_over = lane.is_over();
            if is_over {
                leave_stream(streams, lane.stream);
            }
            !is_over
        });
    }

    pub(crate) fn push(&mut self, key: LaneKey, message: Message) {
        let Self { lanes, turns, streams } = self;
        let lane = lanes.entry(key).or_insert_with(|| Lane {
            messages: VecDeque::new(),
            stream: assign_stream(streams),
            sent: 0,
        });
        if lane.messages.is_empty() {
            turns.push_back(key);
        }
        lane.messages.push_back(message);
    }

    /// Returns the next lane whose stream takes data, with that stream and the lane's messages. The caller must put the
    /// unsent messages back with [`give_back`](Self::give_back), which also queues the lane for its next turn.
    pub(crate) fn next(&mut self, takes: impl Fn(usize) -> bool) -> Option<(LaneKey, usize, VecDeque<Message>)> {
        for _ in 0..self.turns.len() {
            let key = self.turns.pop_front()?;
            let lane = self.lanes.get_mut(&key)?;
            if takes(lane.stream) {
                return Some((key, lane.stream, std::mem::take(&mut lane.messages)));
            }
            self.turns.push_back(key);
        }
        None
    }

    /// Returns the remaining messages to a lane. `sent` is the position in its stream up to which it has sent data, or
    /// 0 if the arrival of that data does not matter.
    pub(crate) fn give_back(&mut self, key: LaneKey, messages: VecDeque<Message>, sent: u64) {
        let Some(lane) = self.lanes.get_mut(&key) else { return };
        if !messages.is_empty() {
            self.turns.push_back(key);
        }
        lane.messages = messages;
        lane.sent = sent;
        self.end_if_over(key);
    }

    /// Removes a call from its lane. The rest of it is not sent.
    pub(crate) fn remove_call(&mut self, key: LaneKey, call: u16) -> Option<Message> {
        let lane = self.lanes.get_mut(&key)?;
        let mut messages = lane.messages.iter();
        let position =
            messages.position(|message| matches!(message.what, MessageKind::Call { slot, .. } if slot == call))?;
        let message = lane.messages.remove(position);
        if lane.messages.is_empty() {
            self.turns.retain(|turn| *turn != key);
        }
        self.end_if_over(key);
        message
    }

    fn end_if_over(&mut self, key: LaneKey) {
        if let Some(lane) = self.lanes.get(&key).filter(|lane| lane.is_over()) {
            leave_stream(&mut self.streams, lane.stream);
            self.lanes.remove(&key);
        }
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }
}

impl Lane {
    fn is_over(&self) -> bool {
        self.messages.is_empty() && self.sent == 0
    }
}

/// Assigns a lane to the stream with the fewest lanes.
fn assign_stream(streams: &mut [u32]) -> usize {
    let least = streams.iter_mut().enumerate().min_by_key(|(_, lanes)| **lanes);
    let Some((stream, lanes)) = least else { return 0 };
    *lanes = lanes.saturating_add(1);
    stream
}

fn leave_stream(streams: &mut [u32], stream: usize) {
    if let Some(lanes) = streams.get_mut(stream) {
        *lanes = lanes.saturating_sub(1);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::counted::ByteCount;

    #[test]
    fn nothing_is_left_of_a_lane_when_all_of_it_has_arrived() {
        let message = || Message {
            compression: None,
            what: MessageKind::Terminated { instance: 1, how: Terminated::Stopped },
            payload: VecDeque::new(),
            total: 0,
            begun: false,
            _counted: ByteCount::default().count(0),
        };
        let mut lanes = Lanes::with_streams(2);
        let key = LaneKey::From(1);
        for sent in [0, 5] {
            lanes.push(key, message());
            let (_, stream, _) = lanes.next(|_| true).unwrap();
            lanes.give_back(key, VecDeque::new(), sent);
            assert_eq!((lanes.contains(key), lanes.is_empty()), (sent > 0, true));
            lanes.arrived(1 - stream, 100);
            lanes.arrived(stream, 4);
            assert_eq!(lanes.contains(key), sent > 0);
            lanes.arrived(stream, 5);
            assert!(!lanes.contains(key));
        }
        // Each lane has a stream of its own again.
        lanes.push(key, message());
        lanes.push(LaneKey::From(2), message());
        assert_ne!(lanes.next(|_| true).unwrap().1, lanes.next(|_| true).unwrap().1);
    }
}
