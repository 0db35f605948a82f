//! On a long path, short messages pass large ones that wait for credit.

use std::time::Duration;

use super::pair::Pair;
use crate::limits::Limits;

const LARGE: usize = 40 * 1024;

/// Returns a pair with credit for one large message in each direction. Both sides know the round trip.
fn pair(round_trip: Duration) -> Pair {
    let limits = Limits { message_length_max: 64 * 1024, inbound_bytes_max: 128 * 1024, ..Limits::default() };
    let mut pair = Pair::with(limits.clone(), limits);
    pair.client.session.measure_round_trip(pair.now);
    pair.server.session.measure_round_trip(pair.now);
    pair.now += round_trip;
    pair.settle();
    pair
}

/// Returns a pair on a long path, in which a large call to actor 1 has begun, and one to actor 2 waits.
fn blocked() -> Pair {
    let mut pair = pair(Duration::from_millis(50));
    pair.call(1, LARGE);
    pair.call(2, LARGE);
    pair
}

/// Returns the actors of the calls that arrive.
fn arrivals(pair: &mut Pair) -> Vec<u64> {
    pair.settle();
    std::iter::from_fn(|| pair.received()).map(|(_, call)| call.instance).collect()
}

#[test]
fn a_short_call_passes_a_large_one_to_another_actor() {
    let mut pair = blocked();
    pair.call(3, 10);
    pair.call(1, 10);
    assert_eq!(arrivals(&mut pair), [3, 1, 1]);
}

#[test]
fn a_short_call_stays_behind_its_own_actors_calls_and_behind_short_ones() {
    // The node itself is number 0.
    for instance in [2, 0] {
        let mut pair = blocked();
        pair.call(instance, 10);
        pair.call(3, 10);
        assert_eq!(arrivals(&mut pair), [1]);
    }
}

#[test]
fn short_calls_do_not_take_all_credit_from_a_large_one() {
    let mut pair = blocked();
    for _ in 0..10 {
        pair.call(3, 1000);
    }
    assert_eq!(arrivals(&mut pair), [3, 3, 1]);
}

#[test]
fn a_short_reply_passes_a_large_one_of_another_actor() {
    for round_trip in [50, 1] {
        let mut pair = pair(Duration::from_millis(round_trip));
        let keys = [1, 2, 3, 2].map(|instance| pair.call(instance, 0));
        pair.settle();
        for length in [LARGE, LARGE, 10, 10] {
            let (inbound, _) = pair.received().unwrap();
            pair.reply(inbound, length);
        }
        pair.settle();
        assert_eq!([keys[2], keys[3]].map(|key| pair.poll(key).is_ready()), [true, false]);
    }
}
