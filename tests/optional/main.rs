//! The optional transports, each with the conformance suite and tests of its own, and the cases in which the core or
//! the testkit meets an optional part.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

#[path = "../support/besiege.rs"]
mod besiege;
#[path = "../support/block_on.rs"]
mod block_on;
#[path = "../support/isolated.rs"]
mod isolated;
#[path = "../support/other_process.rs"]
mod other_process;
#[path = "../support/stopping.rs"]
mod stopping;
#[path = "../support/mod.rs"]
mod support;
#[path = "../support/switch.rs"]
mod switch;
#[path = "../support/tab.rs"]
mod tab;

mod all_transports;
mod blocked_worker;
mod client_simulation;
mod compression;
mod contract_protobuf;
mod delivery;
mod end_simulation;
mod ending_entities;
mod endings;
mod execution;
mod files;
mod finding_entities;
mod finishing;
mod frozen_owner;
mod generic_methods;
mod group_balance;
mod guest_entities;
mod guest_methods;
mod guest_references;
mod handshakes;
mod hosts;
mod hub_system;
mod intercepted_entities;
mod limits;
mod log;
mod logins;
mod macro_errors;
mod method_timeouts;
mod moving_entities;
mod nats;
mod overload;
mod owned_resources;
mod peer;
mod processes;
mod proto_refs;
mod proxies;
mod quic;
mod replicas;
mod secret_urls;
mod slow_parts;
mod standalone;
mod stop_always;
mod stopping_entities;
mod tls;
mod trust;
mod types;
#[cfg(unix)]
mod unix;
mod user_entities;
mod via;
mod websocket;
mod zoo;

// Where the files of `tests/types` look for them.
use types::{by_hand, random, sending::send};

actor_testkit::count_heap!();
