//! Keeps a thread in `block_on`, such as that of `main`, awake for a moment while its local call runs.
//!
//! Waking that thread takes longer than most methods.

use std::time::Duration;

use actor_wire::{
    Instant,
    runtime::{try_id, workers},
};

const AWAKE_TIME: Duration = Duration::from_micros(25);

/// Returns until when a caller polls for its reply. That is `None` for a task, whose thread has other work, and if no other
/// thread would run the method.
#[inline]
pub(super) fn awake_until() -> Option<Instant> {
    if try_id().is_some() || workers() == 1 { None } else { Some(Instant::now() + AWAKE_TIME) }
}
