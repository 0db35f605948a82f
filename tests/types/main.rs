//! Any serde type arrives on another node as it was sent, or is refused by its sender.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod by_hand;
mod history;
mod limits;
mod machines;
mod nesting;
mod positions;
mod random;
mod rows;
mod sending;
mod upgrades;
mod values;
mod zoo;

use distributed_actor::system::Postcard;
use sending::{Sendable, encode, send};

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
