//! Actors on several nodes: calls, references, limits, shutdown and remote starts.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on has failed")]

#[path = "../support/block_on.rs"]
mod block_on;
#[path = "../support/isolated.rs"]
mod isolated;
#[path = "../support/observer.rs"]
mod observer;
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

mod actor_hooks;
mod admission;
mod authority;
mod calls;
mod clients;
mod connections;
mod contract;
mod credentials;
mod cycles;
mod default_timeouts;
mod determinism;
mod ends;
mod errors;
mod generic_methods;
mod guests;
mod hooks;
mod incidents;
mod interceptors;
mod is_alive;
mod leaks;
mod limits;
mod lost_loans;
mod metadata;
mod network_paths;
mod polled_calls;
mod processes;
mod protocol_references;
mod references;
mod relay;
mod remote_lifetimes;
mod remote_spawn;
mod renamed_fields;
mod restartable_actors;
mod runtime_end;
mod settings;
mod shared_connection;
mod shutdown;
mod shutdown_delivery;
mod signals;
mod slow_parts;
mod snapshots;
mod starts;
mod stream_sources;
mod streams;
mod surface;
mod trust;
mod upgrades;
mod watching;
