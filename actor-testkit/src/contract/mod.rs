//! A test suite for the contract that every actor system must fulfil.
//!
//! ```
//! use actor_core::SystemError;
//! use actor_testkit::{LoopbackSystem, SystemUnderTest};
//!
//! #[derive(Default)]
//! struct Loopback;
//!
//! impl SystemUnderTest for Loopback {
//!     type System = LoopbackSystem;
//!     const RESOLVES_LOCALLY: bool = false;
//!
//!     async fn pair(&self) -> (LoopbackSystem, LoopbackSystem) {
//!         let system = LoopbackSystem::new();
//!         (system.clone(), system)
//!     }
//!
//!     async fn beyond(&self, second: &LoopbackSystem) -> LoopbackSystem {
//!         second.clone()
//!     }
//!
//!     async fn stranger(&self) -> LoopbackSystem {
//!         LoopbackSystem::new()
//!     }
//!
//!     fn cause(error: &SystemError) -> Option<SystemError> {
//!         Some(error.clone())
//!     }
//! }
//!
//! actor_testkit::system_contract!(Loopback);
//! # fn main() {}
//! ```
//!
//! The actors of the suite are generic over their system. The macro generates two tests for each case: one on a single
//! thread in virtual time, where a run can be repeated, and one on several threads. A case that hangs fails. Each
//! failure states the duty of the system that the case tests.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    async_fn_in_trait,
    missing_docs,
    reason = "cases are tests: they report by panicking, are named as sentences, and are awaited by `run` alone"
)]

#[doc(hidden)]
pub mod abilities;
#[doc(hidden)]
pub mod calling;
mod carried;
#[doc(hidden)]
pub mod deadlines;
mod duties;
mod expect;
#[doc(hidden)]
pub mod failing;
mod fragile;
#[doc(hidden)]
pub mod lifecycle;
mod probe;
#[doc(hidden)]
pub mod references;
#[doc(hidden)]
pub mod resolving;
mod run;
#[doc(hidden)]
pub mod runtime;
#[doc(hidden)]
pub mod streams;
mod subject;
mod suite;
#[cfg(test)]
mod tests;

pub use self::subject::SystemUnderTest;
#[doc(hidden)]
pub use self::{
    carried::Carried,
    fragile::{DivisionByZero, Fragile, Surroundings},
    probe::{
        Bystander, BystanderCodec, BystanderMethods, Pack, ProbeActor, ProbeActorCodec, ProbeActorMethods, ProbeControl,
    },
    run::{case, explained, in_virtual_time, on_threads},
};
