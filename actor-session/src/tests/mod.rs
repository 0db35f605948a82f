//! Tests of the protocol in virtual time, with two sessions, or with one session and a peer that is driven by hand.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod line;
mod pair;
mod raw;

mod boundaries;
mod bulk;
mod bursts;
mod cancelling;
mod closing;
mod credit;
mod deadlines;
mod endings;
mod excess;
mod frames;
mod greetings;
mod handshaking;
mod hostile;
mod incomplete;
mod items;
mod lanes;
mod long_links;
mod loopback;
mod passing;
mod pausing;
#[cfg(loom)]
mod races;
mod random;
mod round_trips;
mod schemas;
#[cfg(feature = "proofs")]
mod secrets;

mod states;
mod tokens;
