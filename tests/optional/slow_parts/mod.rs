//! One part that is slow, stuck or paused does not take clusters, supervisors or entities down.

mod blocked_threads;
#[allow(dead_code, reason = "these tests use a part of it")]
#[path = "../../node/slow_parts/part.rs"]
mod part;
#[cfg(target_os = "linux")]
mod paused_processes;
mod restarts;
#[path = "../../node/slow_parts/scene.rs"]
mod scene;
mod slow_shutdown;
