//! Random operations of two correct peers: no message is lost, duplicated, reordered or stuck.

use std::{
    collections::HashMap,
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::SystemError;
use proptest::prelude::*;

use super::pair::Pair;
use crate::{CallKey, Event, InboundCastKey, InboundKey, OutgoingItems, Reply, limits::Limits};

#[derive(Debug, Clone)]
enum Step {
    Call { instance: u64, length: usize },
    Cast { instance: u64, length: usize },
    Cancel { which: usize },
    Take { which: usize },
    Reply { which: usize, length: usize },
    TakeCast { which: usize },
    ClientSends { budget: usize },
    ServerSends { budget: usize },
    Wait { ms: u64 },
    Arrive { at_server: bool, stream: usize, bytes: usize },
    Open,
    Claim { which: usize },
    SendItems { which: usize, count: u32, length: usize },
    TakeItems { which: usize },
    End { which: usize },
    Close { which: usize },
}

fn length() -> impl Strategy<Value = usize> {
    prop_oneof![0..20_usize, 900..1100_usize, 0..8000_usize]
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..4_u64, length()).prop_map(|(instance, length)| Step::Call { instance, length }),
        2 => (0..4_u64, length()).prop_map(|(instance, length)| Step::Cast { instance, length }),
        1 => any::<usize>().prop_map(|which| Step::Cancel { which }),
        3 => any::<usize>().prop_map(|which| Step::Take { which }),
        3 => (any::<usize>(), length()).prop_map(|(which, length)| Step::Reply { which, length }),
        2 => any::<usize>().prop_map(|which| Step::TakeCast { which }),
        3 => (1..5000_usize).prop_map(|budget| Step::ClientSends { budget }),
        3 => (1..5000_usize).prop_map(|budget| Step::ServerSends { budget }),
        1 => (0..400_u64).prop_map(|ms| Step::Wait { ms }),
        8 => (any::<bool>(), any::<usize>(), 1..5000_usize)
            .prop_map(|(at_server, stream, bytes)| Step::Arrive { at_server, stream, bytes }),
        1 => Just(Step::Open),
        1 => any::<usize>().prop_map(|which| Step::Claim { which }),
        4 => (any::<usize>(), 1..4_u32, length())
            .prop_map(|(which, count, length)| Step::SendItems { which, count, length }),
        4 => any::<usize>().prop_map(|which| Step::TakeItems { which }),
        1 => any::<usize>().prop_map(|which| Step::End { which }),
        1 => any::<usize>().prop_map(|which| Step::Close { which }),
    ]
}

fn tight() -> Limits {
    Limits {
        message_length_max: 8000,
        inbound_bytes_max: 16_000,
        chunk_length_max: 1024,
        calls_in_flight_max: 5,
        casts_in_flight_max: 3,
        methods_max: 2,
        streams_max: 4,
        stream_items_max: 8,
        stream_bytes_max: 3000,
        silence_max: Duration::from_secs(10_000),
        ping_interval: Duration::from_secs(1000),
        write_stall_max: Duration::from_secs(1000),
        ..Limits::default()
    }
}

/// A stream from the client to the server. Its items are numbers, and the last one of each frame may be longer.
struct Items {
    stream: u64,
    /// Number of the next item.
    next: u64,
    /// Items that were not accepted yet.
    waiting: OutgoingItems,
    has_ended: bool,
    /// `None` before the message about the stream was decoded, and after the reader has gone.
    read: Option<u64>,
    is_claimed: bool,
}

impl Items {
    fn send(&mut self, pair: &mut Pair) {
        let sent = pair.client.session.poll_send_items(pair.now, self.stream, &mut self.waiting, Waker::noop());
        self.has_ended |= sent == Poll::Ready(None);
    }

    /// Takes the next items. Returns `true` if there were any, or the end.
    fn take(&mut self, pair: &mut Pair) -> bool {
        let Some(read) = &mut self.read else { return false };
        match pair.server.session.poll_items(pair.now, self.stream, Waker::noop()) {
            Poll::Pending => return false,
            Poll::Ready(Some(Ok(items))) => {
                let (numbers, rest) = items.body.split_at(items.count as usize * 8);
                for number in numbers.chunks(8) {
                    assert_eq!(u64::from_le_bytes(number.try_into().unwrap()), *read, "an item is missing");
                    *read += 1;
                }
                assert!(rest.iter().all(|byte| *byte == *read as u8), "items were mixed up");
            }
            Poll::Ready(Some(Err(error))) => panic!("{error}"),
            Poll::Ready(None) => {
                assert!(self.has_ended && *read == self.next, "the stream ended early");
                self.read = None;
            }
        }
        true
    }
}

/// The test's view of both sessions.
struct World {
    pair: Pair,
    /// Calls whose outcome was not taken, and that were not cancelled.
    open: Vec<CallKey>,
    /// Calls that the server still has to answer.
    running: Vec<InboundKey>,
    casts: Vec<InboundCastKey>,
    streams: Vec<Items>,
    /// The number of the latest message sent to each actor. `received` has the latest one that arrived.
    sent: HashMap<u64, u64>,
    received: HashMap<u64, u64>,
}

impl World {
    fn new(pair: Pair) -> Self {
        Self {
            pair,
            open: Vec::new(),
            running: Vec::new(),
            casts: Vec::new(),
            streams: Vec::new(),
            sent: HashMap::new(),
            received: HashMap::new(),
        }
    }

    /// Creates a message. Messages to an actor are numbered, so that their order can be checked.
    fn message(&mut self, instance: u64, length: usize) -> actor_wire::EncodeBuffer {
        let number = self.sent.entry(instance).or_default();
        *number += 1;
        let mut body = actor_wire::EncodeBuffer::new();
        body.put_slice(&number.to_le_bytes());
        body.put_bytes(vec![*number as u8; length.min(8000 - 8)].into());
        body
    }

    fn step(&mut self, step: Step) {
        let now = self.pair.now;
        match step {
            Step::Call { instance, length } => {
                let body = self.message(instance, length);
                let call = super::pair::outgoing(now, instance);
                self.open.push(self.pair.client.session.call(now, &call, body).unwrap());
            }
            Step::Cast { instance, length } => {
                let body = self.message(instance, length);
                let call = super::pair::outgoing(now, instance);
                let key = self.pair.client.session.cast(now, &call, body).unwrap();
                // Waiting casts are polled together with calls.
                self.open.extend(key.0);
            }
            Step::Cancel { which } if !self.open.is_empty() => {
                let key = self.open.swap_remove(which % self.open.len());
                self.pair.client.session.cancel(now, key);
            }
            Step::Take { which } if !self.open.is_empty() => {
                let position = which % self.open.len();
                if self.pair.poll(self.open[position]).is_ready() {
                    self.open.swap_remove(position);
                }
            }
            Step::Reply { which, length } if !self.running.is_empty() => {
                let key = self.running.swap_remove(which % self.running.len());
                self.pair.reply(key, length);
            }
            Step::TakeCast { which } if !self.casts.is_empty() => {
                let key = self.casts.swap_remove(which % self.casts.len());
                self.pair.server.session.cast_done(key);
            }
            Step::ClientSends { budget } => drop(self.pair.client_sends(budget)),
            Step::ServerSends { budget } => drop(self.pair.server_sends(budget)),
            Step::Arrive { at_server, stream, bytes } => {
                let stream = stream % self.pair.client.late.len();
                self.pair.arrive(at_server, stream, bytes);
            }
            Step::Wait { ms } => self.pair.advance(Duration::from_millis(ms)),
            Step::Open => {
                if let Ok(stream) = self.pair.client.session.open_items(now) {
                    let waiting = OutgoingItems::default();
                    self.streams.push(Items {
                        stream,
                        next: 0,
                        waiting,
                        has_ended: false,
                        read: None,
                        is_claimed: false,
                    });
                }
            }
            Step::Claim { which }
            | Step::SendItems { which, .. }
            | Step::TakeItems { which }
            | Step::End { which }
            | Step::Close { which }
                if !self.streams.is_empty() =>
            {
                let position = which % self.streams.len();
                self.step_items(position, &step);
            }
            _ => {}
        }
        self.take_events();
    }

    fn step_items(&mut self, position: usize, step: &Step) {
        let Self { pair, streams, .. } = self;
        let items = &mut streams[position];
        match *step {
            Step::Claim { .. } if !items.is_claimed => {
                items.is_claimed = true;
                items.read = pair.server.session.claim_items(pair.now, items.stream).ok().map(|()| 0);
            }
            Step::SendItems { count, length, .. } if !items.has_ended => {
                if items.waiting.count == 0 {
                    for _ in 0..count {
                        items.waiting.body.put_slice(&items.next.to_le_bytes());
                        items.next += 1;
                    }
                    items.waiting.body.put_bytes(vec![items.next as u8; length].into());
                    items.waiting.count = count;
                }
                items.send(pair);
            }
            Step::TakeItems { .. } => drop(items.take(pair)),
            Step::End { .. } if !items.has_ended => {
                items.waiting.end = Some(Ok(()));
                items.send(pair);
            }
            Step::Close { .. } if items.read.take().is_some() => pair.server.session.close_items(items.stream),
            _ => {}
        }
    }

    /// Ends all streams, and reads them. Returns `true` if none is left.
    fn finish_items(&mut self) -> bool {
        for position in 0..self.streams.len() {
            self.step_items(position, &Step::Claim { which: 0 });
            self.step_items(position, &Step::End { which: 0 });
            while self.streams[position].take(&mut self.pair) {}
        }
        self.streams.retain(|items| !items.has_ended || items.read.is_some());
        self.streams.is_empty()
    }

    fn take_events(&mut self) {
        for event in std::mem::take(&mut self.pair.server.events) {
            let call = match event {
                Event::Call(key, call) => {
                    self.running.push(key);
                    call
                }
                Event::Cast(key, call) => {
                    self.casts.push(key);
                    call
                }
                Event::Cancel(key) => {
                    if let Some(position) = self.running.iter().position(|running| *running == key) {
                        self.running.swap_remove(position);
                        self.pair.server.session.reply(key, Reply::System(SystemError::Cancelled));
                    }
                    continue;
                }
                other => panic!("{other:?}"),
            };
            let (number, rest) = call.body.split_at(8);
            let number = u64::from_le_bytes(number.try_into().unwrap());
            assert!(rest.iter().all(|byte| *byte == number as u8), "a message was mixed up");
            let last = self.received.insert(call.instance, number).unwrap_or(0);
            assert!(number > last, "message {number} came after {last}");
        }
    }

    /// Completes all pending work, and asserts that nothing is left.
    fn finish(&mut self) {
        for _ in 0..2000 {
            while let Some(key) = self.running.pop() {
                self.pair.reply(key, 2000);
            }
            while let Some(key) = self.casts.pop() {
                self.pair.server.session.cast_done(key);
            }
            self.pair.settle();
            self.take_events();
            let mut open = std::mem::take(&mut self.open);
            open.retain(|key| match self.pair.poll(*key) {
                Poll::Pending => true,
                Poll::Ready(Ok(_) | Err(SystemError::Deadline { .. })) => false,
                Poll::Ready(Err(error)) => panic!("{error}"),
            });
            self.open = open;
            if self.finish_items()
                && self.open.is_empty()
                && self.running.is_empty()
                && self.casts.is_empty()
                && !self.pair.client_sends(1)
                && !self.pair.server_sends(1)
            {
                break;
            }
        }
        assert!(self.open.is_empty(), "{} calls never end", self.open.len());
        assert!(self.streams.is_empty(), "{} streams do not end", self.streams.len());
        assert_eq!(self.pair.client.session.streams_held() + self.pair.server.session.streams_held(), 0);
        self.pair.assert_at_rest();
    }
}

proptest! {
    #[test]
    fn no_message_is_lost_or_reordered_and_no_call_hangs(steps in prop::collection::vec(step(), 0..200)) {
        let mut world = World::new(Pair::with(tight(), tight()));
        for step in steps {
            world.step(step);
        }
        world.finish();
    }

    /// Each stream can be delayed by any time.
    #[test]
    fn nothing_is_lost_or_reordered_over_several_streams(
        streams in 1..5_usize,
        steps in prop::collection::vec(step(), 0..200),
    ) {
        let mut world = World::new(Pair { is_prompt: false, ..Pair::with_streams(&tight(), streams) });
        for step in steps {
            world.step(step);
        }
        world.finish();
    }
}
