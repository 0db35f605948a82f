//! Tools for testing distributed actors, actor systems and transports.
//!
//! - To test an actor in memory, with its calls encoded as between machines: [`remote`].
//! - To test that old and new versions of a program can call each other: [`assert_compatible`].
//! - To test faults without sockets: a [`Network`] of nodes in one process, in virtual time, repeatable from a seed.
//! - To test an actor system: the [`contract`] suite, which every system must pass.
//! - To test a transport: the [`conformance!`] suite, which every transport must pass, and [`Faulty`], which breaks the
//!   connections of any transport at any byte.
//! - To test entities: a [`Network::cluster`], and with the feature `stores` a `ShakyStore`, which fails or stalls.
//! - To test a store for entities: `store_contract!`, with the feature `stores`.
//! - To test a program under attack and failure: a [`RawPeer`] that sends hand-made frames, a [`TcpProxy`] that cuts,
//!   stalls and delays connections, [`poll_then_drop`] to cancel a future at each of its steps, a count of the
//!   [`Heap`], and the [`Invariants`] that must hold after all of this. A [`Scenario`] checks them with random callers
//!   and faults.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod captured_log;
mod compatibility;
pub mod conformance;
pub mod contract;
mod failure_text;
mod faulty;
mod heap;
mod invariants;
pub mod loopback;
mod network;
mod own_process;
mod patience;
mod poll_then_drop;
mod proxy;
mod raw_peer;
mod remote;
mod scenario;
mod seeds;
#[cfg(feature = "stores")]
mod shaky_store;
#[cfg(feature = "stores")]
pub mod stores;

/// The protocol of a [`RawPeer`]: frames, hellos, and the rules that nodes follow.
pub use actor_node::protocol;

#[cfg(feature = "stores")]
pub use self::shaky_store::{ShakyStore, StoreLine};
pub use self::{
    captured_log::CapturedLog,
    compatibility::assert_compatible,
    conformance::TransportUnderTest,
    contract::SystemUnderTest,
    faulty::{Fault, Faults, Faulty, Way},
    heap::Heap,
    invariants::{
        Baseline, Entry, Invariants, Ledger, LogLines, NotAtRest, Panics, Tally, Violation, alone,
        alone_in_virtual_time,
    },
    loopback::LoopbackSystem,
    network::{Held, Network, Probe, Received},
    own_process::in_own_process,
    poll_then_drop::{at_every_poll, poll_then_drop},
    proxy::{Direction, TcpProxy},
    raw_peer::{RawFrame, RawPeer, RawPeerError},
    remote::{remote, remote_with},
    scenario::{BrokenScenario, Scenario, ScenarioReport},
    seeds::seeds,
};

/// Used by the expansion of [`count_heap!`], and by the tests of this workspace. Not for direct use.
#[doc(hidden)]
pub mod __private {
    pub use crate::{
        compatibility::{Update, check_compatible},
        heap::{COUNTING_ALLOCATOR, CountingAllocator},
        patience::Patience,
    };
}
