//! Calls and casts with values that are written with names, to a peer that does not read those.

use std::task::{Poll, Waker};

use actor_wire::{EncodeBuffer, Postcard, SystemError};

use super::pair::{Pair, body, outgoing};
use crate::limits::Limits;

/// Returns a message that has such a value inside a byte string, as the message of a process does.
fn named(before: usize) -> EncodeBuffer {
    let mut value = EncodeBuffer::new();
    let mut message = EncodeBuffer::new();
    value.put_slice(&vec![0; before]);
    Postcard::encode_named(&7_u32, &mut value).unwrap();
    message.put_bytes(value.into_bytes());
    message
}

fn is_refusal(error: &SystemError) -> bool {
    matches!(error, SystemError::Unencodable { why, .. } if why.contains("encoding with names"))
}

#[test]
fn values_with_names_are_refused_at_once_if_the_peer_is_known() {
    let mut pair = Pair::new();
    let now = pair.now;
    let session = &mut pair.client.session;
    for before in (0..130).chain([5000]) {
        assert!(is_refusal(&session.call(now, &outgoing(now, 1), named(before)).unwrap_err()));
        assert!(is_refusal(&session.cast(now, &outgoing(now, 1), named(before)).unwrap_err()));
    }
}

#[test]
fn values_with_names_that_wait_for_the_hello_are_refused_and_the_others_are_sent() {
    let limits = Limits::default();
    let mut pair = Pair::unattached(limits.clone(), limits.clone());
    let now = pair.now;
    let session = &mut pair.client.session;
    let call = session.call(now, &outgoing(now, 1), named(0)).unwrap();
    let cast = session.cast(now, &outgoing(now, 1), named(3)).unwrap();
    session.call(now, &outgoing(now, 1), body(5)).unwrap();
    pair.attach(&limits, &limits);
    assert!(is_refusal(&pair.error(call)));
    assert!(
        matches!(pair.client.session.poll_cast(cast, Waker::noop()), Poll::Ready(Err(error)) if is_refusal(&error))
    );
    pair.client_sends(usize::MAX);
    assert_eq!(pair.received().unwrap().1.body.len(), 5);
    assert!(pair.received().is_none());
}

#[test]
fn a_waiting_call_gets_the_compact_bytes_of_a_value_whose_structure_is_unknown() {
    #[derive(serde::Serialize, serde::Deserialize)]
    #[serde(try_from = "u16")]
    struct Year(u16);
    impl TryFrom<u16> for Year {
        type Error = &'static str;
        fn try_from(year: u16) -> Result<Self, Self::Error> {
            if (1900..2100).contains(&year) { Ok(Self(year)) } else { Err("not a year") }
        }
    }
    let limits = Limits::default();
    let mut pair = Pair::unattached(limits.clone(), limits.clone());
    let mut message = EncodeBuffer::new();
    <Postcard as actor_wire::Codec<_>>::encode(&(Year(2000), 7_u8), &mut message).unwrap();
    assert!(Postcard::check_compact(&message).is_err());
    let call = pair.client.session.call(pair.now, &outgoing(pair.now, 1), message).unwrap();
    pair.attach(&limits, &limits);
    let polled = pair.poll(call);
    assert!(polled.is_pending(), "{polled:?}");
    pair.client_sends(usize::MAX);
    assert_eq!(pair.received().unwrap().1.body, [0xd0, 0x0f, 7][..]);
}
