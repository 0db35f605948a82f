//! More calls in flight than a connection keeps slots for.

use actor_wire::SystemError;

use super::{
    pair::{Pair, body},
    raw::{Raw, define, id, request},
};
use crate::{CloseReason, Event, Frame, Reply, Session, limits::Limits};

/// Returns the length of the session's debug output, as a measure of how much it remembers.
fn size(session: &Session) -> usize {
    format!("{session:?}").len()
}

fn with_all_slots() -> Raw {
    let mut raw = Raw::with(Limits { calls_in_flight_max: 65_536, ..Limits::default() }, true);
    raw.send(&define(0)).unwrap();
    raw
}

fn call_and_answer(raw: &mut Raw, slot: u16) {
    raw.send(&Frame::Call { id: id(slot, 0), request: request(b"x") }).unwrap();
    let Some(Event::Call(key, _)) = raw.event() else { panic!("no call") };
    raw.session.reply(key, Reply::Value(body(1)));
}

#[test]
fn a_burst_whose_refusals_cross_its_cancellations_leaves_little_behind() {
    let mut pair = Pair::with(Limits { calls_in_flight_max: 65_536, ..Limits::default() }, Limits::default());
    for generation in 0..2 {
        let calls: Vec<_> = (0..20_000).map(|_| pair.call(1, 1)).collect();
        pair.settle();
        assert_eq!(pair.server.session.stats().calls_in, 20_000);
        for event in std::mem::take(&mut pair.server.events) {
            let Event::Call(key, _) = event else { panic!("{event:?}") };
            // A peer may check the generation of each slot.
            assert_eq!(key.0.generation, generation);
            pair.server.session.reply(key, Reply::System(SystemError::Overloaded { what: "busy".into() }));
        }
        for call in calls {
            pair.client.session.cancel(pair.now, call);
        }
        pair.server_sends(usize::MAX);
        pair.settle();
        pair.assert_at_rest();
        for session in [&pair.client.session, &pair.server.session] {
            assert_eq!(session.stats().anomalies, 0);
            assert!(size(session) < 300_000, "{}", size(session));
        }
    }
}

#[test]
fn a_call_in_the_last_slot_takes_the_memory_of_one_call() {
    let mut raw = with_all_slots();
    let before = size(&raw.session);
    call_and_answer(&mut raw, u16::MAX);
    assert!(size(&raw.session) < before + 1000);
    let early = raw.send(&Frame::Call { id: id(u16::MAX, 1), request: request(b"x") });
    assert_eq!(early, Err(CloseReason::TooManyCalls { limit: 65_536 }));
}

#[test]
fn unread_answers_count_as_memory_and_end_the_session_when_that_is_used_up() {
    let mut raw = with_all_slots();
    for slot in 2000..3000 {
        call_and_answer(&mut raw, slot);
    }
    assert!(raw.session.buffered_bytes() >= 1000 * 1024);
    raw.sent();
    assert!(raw.session.buffered_bytes() < 1024);
    assert_eq!(raw.session.check_unread_answers(), Ok(()));
    for slot in 3000..4000 {
        call_and_answer(&mut raw, slot);
    }
    assert_eq!(raw.session.check_unread_answers(), Err(CloseReason::Unread));
}
