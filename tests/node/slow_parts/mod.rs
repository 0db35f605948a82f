//! One part that is slow, stuck or paused does not take others down.

mod blocked_threads;
mod departed_clients;
mod other_threads;
mod part;
mod scene;
mod slow_callee;
mod slow_shutdown;
mod stuck_actors;
