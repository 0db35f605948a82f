//! TCP, and transports as users write them.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

mod connections;
mod guide;
mod listeners;
mod planted;
mod tcp;
mod wakes;
