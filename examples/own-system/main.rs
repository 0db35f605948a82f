//! An actor system of your own, between two processes. `docs/writing-an-actor-system.md` explains it step by step.
//!
//!     cargo run --example own-system
//!
//! You will see
//!
//!     1 + 2 + 3 + 4 = 10
//!
//! The program starts itself a second time, as the server of a counter. It sends three one-way messages and a call over TCP.

#![allow(clippy::unwrap_used, reason = "only locks are unwrapped, and no code panics while it holds one")]

// The program has files of its own, because the tests include them, too.
include!("station.rs");
