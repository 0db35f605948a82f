//! Any serde type arrives on another node as it was sent, or is refused by its sender.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod by_hand;
mod limits;
mod positions;
mod random;
mod released;
mod rows;
mod upgrades;
mod values;
mod zoo;

use distributed_actor::{
    Bytes,
    error::CodecError,
    system::{Codec, DecodeContext, EncodeBuffer, Postcard},
};
use serde::{Serialize, de::DeserializeOwned};

/// A type that can be sent and compared.
trait Sendable: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug + 'static {}

impl<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug + 'static> Sendable for T {}

fn encode<T: Sendable>(value: &T) -> Result<Bytes, CodecError> {
    let mut out = EncodeBuffer::new();
    Postcard::encode(value, &mut out).map(|()| out.into_bytes())
}

/// Returns what arrives, or the sender's error. What was sent must be readable, also if another value follows it.
fn send<T: Sendable>(value: &T) -> Result<T, String> {
    let mut input = Bytes::from([&encode(value).map_err(|error| error.to_string())?[..], b"next"].concat());
    let arrived = Postcard::decode(&mut input, &DecodeContext::new(()));
    let arrived = arrived.unwrap_or_else(|error| panic!("{value:?} was sent, and cannot be read: {error}"));
    assert_eq!(input, b"next"[..], "{value:?}");
    Ok(arrived)
}

#[track_caller]
fn assert_arrives<T: Sendable>(value: T) {
    assert_eq!(send(&value), Ok(value));
}

#[track_caller]
fn assert_refused<T: Sendable>(value: T, words: &[&str]) {
    let error = send(&value).expect_err("it would not arrive as it is");
    assert!(words.iter().all(|word| error.contains(word)), "{error}");
}

fn has_names<T: Sendable>(value: &T) -> bool {
    Postcard::is_named(&encode(value).unwrap())
}
