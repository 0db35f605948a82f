//! A test suite that every transport must pass: see [`conformance!`](crate::conformance!).
//!
//! The tests of `streams` use the transport directly. Each failure names the method, what it did, and what it must do.
//! All others run nodes over it, each behind a [`Faulty`](crate::Faulty) transport that breaks connections on request. If
//! one of those fails, it repeats the first failure of `streams`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    missing_docs,
    unreachable_pub,
    reason = "these are tests: they report by panicking, and are named as sentences"
)]

#[doc(hidden)]
pub mod breaks;
#[doc(hidden)]
pub mod calls;
#[doc(hidden)]
pub mod connections;
#[doc(hidden)]
pub mod deadlines;
#[doc(hidden)]
pub mod dropping;
#[doc(hidden)]
pub mod cases {
    crate::__conformance_cases!(__conformance_functions);
}
mod ends;
mod ground;
#[doc(hidden)]
pub mod large;
#[doc(hidden)]
pub mod leaving;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod order;
#[doc(hidden)]
pub mod references;
#[doc(hidden)]
pub mod rest;
#[doc(hidden)]
pub mod streaming;
#[doc(hidden)]
pub mod streams;
mod subject;
mod suite;
#[cfg(test)]
mod tests;
mod verdicts;
mod worker;

pub use self::subject::TransportUnderTest;
#[doc(hidden)]
pub use self::{
    ground::{Case, Ground, Test, run},
    subject::Plain,
    verdicts::Verdicts,
    worker::{Team, Worker, WorkerMethods},
};
