//! One part that is slow, stuck or paused does not take others down.

mod blocked_threads;
mod departed_clients;
mod other_threads;
mod part;
#[cfg(all(target_os = "linux", feature = "cluster"))]
mod paused_processes;
#[cfg(feature = "supervision")]
mod restarts;
mod slow_shutdown;
mod stuck_actors;
