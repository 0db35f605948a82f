//! One part that is slow, stuck or paused does not take others down.

mod blocked_threads;
mod departed_clients;
mod other_threads;
mod part;
#[cfg(target_os = "linux")]
mod paused_processes;
mod restarts;
mod slow_shutdown;
mod stuck_actors;
