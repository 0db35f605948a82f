//! Keeps a thread in `block_on`, such as that of `main`, awake for a moment while its local call runs.
//!
//! Waking that thread takes longer than most methods. But if the reply does not come in time, the method is slow, or it
//! has waited for this very core. The thread then sleeps at once in its next calls, and tries again less and less often.

use std::{cell::Cell, time::Duration};

use actor_wire::{
    Instant,
    runtime::{try_id, workers},
};

const AWAKE_TIME: Duration = Duration::from_micros(25);
/// The most calls between two attempts.
const PAUSE_MAX: u16 = 1024;

thread_local! {
    /// How many calls sleep at once after the next failed attempt, and how many of the present pause are left.
    static PAUSE: Cell<u16> = const { Cell::new(0) };
    static PAUSE_LEFT: Cell<u16> = const { Cell::new(0) };
}

/// The time for which a caller polls for its reply.
pub(super) struct AwakeTime {
    end: Instant,
}

impl AwakeTime {
    /// Returns `None` for a task, whose thread has other work, and if no other thread would run the method.
    #[inline]
    pub(super) fn begin() -> Option<Self> {
        if try_id().is_some() || workers() == 1 {
            return None;
        }
        if PAUSE_LEFT.get() > 0 {
            PAUSE_LEFT.set(PAUSE_LEFT.get() - 1);
            return None;
        }
        Some(Self { end: Instant::now() + AWAKE_TIME })
    }

    pub(super) fn is_over(&self) -> bool {
        Instant::now() >= self.end
    }
}

/// Ends the attempt, which has failed if its time is over.
impl Drop for AwakeTime {
    fn drop(&mut self) {
        let pause = PAUSE.get();
        if self.is_over() {
            PAUSE_LEFT.set(pause);
            PAUSE.set(PAUSE_MAX.min(2 * pause + 1));
        } else {
            PAUSE.set(pause * 3 / 4);
        }
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    /// Returns how many of 10,000 calls stay awake, if their replies come with so much time left.
    fn attempts(time_left: Duration) -> usize {
        let mut attempts = 0;
        for _ in 0..10_000 {
            if let Some(mut awake) = AwakeTime::begin() {
                awake.end = Instant::now() + time_left;
                attempts += 1;
            }
        }
        attempts
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_thread_stays_awake_only_while_its_replies_come_in_time() {
        let hour = Duration::from_secs(3600);
        assert_eq!(attempts(hour), 10_000);
        assert!(attempts(Duration::ZERO) <= 20);
        assert!(attempts(hour) >= 10_000 - usize::from(PAUSE_MAX));
        assert_eq!(tokio::spawn(async move { attempts(hour) }).await.unwrap(), 0);
    }
}
