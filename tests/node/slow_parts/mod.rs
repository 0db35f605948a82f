//! One part that is slow, stuck or paused does not take others down.

mod blocked_threads;
mod departed_clients;
mod other_threads;
mod part;
#[cfg(all(feature = "optional", target_os = "linux"))]
mod paused_processes;
#[cfg(feature = "optional")]
mod restarts;
mod slow_callee;
mod slow_shutdown;
mod stuck_actors;
