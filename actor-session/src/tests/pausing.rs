//! Casts to actors that are stuck, and time in which a node does not run.

use std::{collections::VecDeque, time::Duration};

use bytes::BytesMut;
use proptest::prelude::*;

use super::pair::{Pair, agree_with};
use crate::{CloseReason, Event, FrameError, InboundCastKey, feature, limits::Limits};

const CASTS: u32 = 4;

fn pair() -> Pair {
    let limits = Limits {
        casts_in_flight_max: CASTS,
        chunk_length_max: 1024,
        message_length_max: 4096,
        inbound_bytes_max: 64 * 1024,
        ..Limits::default()
    };
    let (ours, theirs) = agree_with([(&limits, feature::ALL); 2]);
    let mut pair = Pair::unattached(limits.clone(), limits);
    pair.client.session.attach(pair.now, ours, false);
    pair.server.session.attach(pair.now, theirs, false);
    pair
}

/// The casts that have arrived for each actor, with their lengths.
type Mailboxes = [VecDeque<(InboundCastKey, usize)>; 4];

/// Moves bytes both ways once, as a node does whose actors are all busy. Returns `true` if there were any.
fn exchange(pair: &mut Pair, mailboxes: &mut Mailboxes, has_memory: bool) -> bool {
    let has_sent = pair.client_sends(usize::MAX);
    for event in pair.server.events.drain(..) {
        let Event::Cast(key, call) = event else { panic!("{event:?}") };
        mailboxes[call.instance as usize].push_back((key, call.body.len()));
    }
    pair.server.session.make_room_for_casts(|| has_memory);
    pair.server_sends(usize::MAX) | has_sent
}

fn pause(instance: u8, is_paused: u8) -> BytesMut {
    BytesMut::from(&[3, 0, 0, 0, 26, instance, is_paused][..])
}

#[test]
fn a_stuck_actor_holds_up_others_only_without_memory() {
    for has_memory in [true, false] {
        let mut pair = pair();
        let mut mailboxes = Mailboxes::default();
        for instance in [[1; 100].as_slice(), &[2]].concat() {
            pair.cast(instance, 1);
        }
        while exchange(&mut pair, &mut mailboxes, has_memory) {}
        assert_eq!(mailboxes[1].len(), CASTS as usize);
        assert_eq!(mailboxes[2].len(), usize::from(has_memory));
    }
}

#[test]
fn a_peer_that_ignores_pauses_runs_out_of_credit() {
    let mut pair = pair();
    let mut mailboxes = Mailboxes::default();
    for _ in 0..1000 {
        pair.cast(1, 1);
    }
    while exchange(&mut pair, &mut mailboxes, true) {
        // The peer resumes the actor by itself.
        pair.client.session.receive(pair.now, &mut pause(1, 0)).unwrap();
    }
    assert_eq!(mailboxes[1].len(), 65 * CASTS as usize);
}

#[test]
fn a_pause_that_is_malformed_ends_the_session() {
    let received = |mut bytes| {
        let mut pair = pair();
        pair.client.session.receive(pair.now, &mut bytes).map(|()| pair.client.session.stats().anomalies)
    };
    assert_eq!(received(pause(1, 1)), Ok(0));
    assert_eq!(received(pause(1, 0)), Ok(1));
    let malformed = FrameError::Malformed { kind: 26, field: "paused" };
    assert_eq!(received(pause(1, 2)), Err(CloseReason::Garbage(malformed)));
}

#[test]
fn a_silent_peer_is_given_up_after_the_time_in_which_this_node_has_run() {
    for absence in [0, 8, 3600].map(Duration::from_secs) {
        let mut pair = Pair::new();
        let session = &mut pair.client.session;
        let mut now = pair.now;
        let mut is_first = true;
        let why = loop {
            now = session.plan_turn(None).unwrap().max(now);
            if std::mem::take(&mut is_first) {
                now += absence;
            }
            session.excuse_absence(now);
            if let Err(why) = session.handle_timeout(now) {
                break why;
            }
        };
        assert_eq!((why, now - pair.now), (CloseReason::Silent { ms: 5000 }, absence + Duration::from_secs(5)));
    }
}

#[test]
fn an_absent_owner_pings_for_thirty_seconds() {
    let mut pair = Pair::new();
    let session = &mut pair.server.session;
    let planned = session.plan_turn(None).unwrap();
    let looks = (0..2000).map(|look| Duration::from_millis(25 * look));
    let pings: Vec<_> = looks.filter(|late| session.ping_while_absent(planned + *late)).collect();
    let interval = session.limits().ping_interval;
    assert!(pings[0] <= Duration::from_millis(100) && pings.windows(2).all(|two| two[1] - two[0] == interval));
    assert!((Duration::from_secs(30) - interval..Duration::from_secs(30)).contains(pings.last().unwrap()));
}

proptest! {
    /// Each step is a kind, an actor and a length.
    #[test]
    fn casts_arrive_once_and_in_order_however_actors_are_paused(
        steps in proptest::collection::vec((0..10_u8, 0..4_usize, 0..4000_usize), 0..300),
    ) {
        let mut pair = pair();
        let mut mailboxes = Mailboxes::default();
        let mut sent = <[Vec<usize>; 4]>::default();
        let mut taken = <[Vec<usize>; 4]>::default();
        let mut keys = Vec::new();
        let mut take = |pair: &mut Pair, mailboxes: &mut Mailboxes, actor: usize| {
            let Some((key, length)) = mailboxes[actor].pop_front() else { return false };
            pair.server.session.cast_done(key);
            taken[actor].push(length);
            true
        };
        for (kind, actor, length) in steps {
            match kind {
                0..5 => {
                    let key = pair.cast(actor as u64, length);
                    if kind == 0 && pair.client.session.poll_cast(key, std::task::Waker::noop()).is_pending() {
                        pair.client.session.cancel_cast(pair.now, key);
                    } else {
                        sent[actor].push(length);
                        keys.extend((kind != 0).then_some(key));
                    }
                }
                5..8 => drop(exchange(&mut pair, &mut mailboxes, length % 4 != 0)),
                _ => drop(take(&mut pair, &mut mailboxes, actor)),
            }
        }
        while exchange(&mut pair, &mut mailboxes, true) | (0..4).any(|actor| take(&mut pair, &mut mailboxes, actor)) {}
        for key in keys {
            prop_assert_eq!(pair.client.session.poll_cast(key, std::task::Waker::noop()), Ok(()).into());
        }
        prop_assert_eq!(taken, sent);
        pair.assert_at_rest();
    }
}
