//! Which task writes for a link, and whether it gets to run.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};

#[derive(Default)]
pub(crate) struct WriterTurns {
    /// The number of the latest writer.
    writer: AtomicU32,
    /// How often the watchdog has woken it since its last turn.
    reminders: AtomicU32,
    /// Set while the writer need not wait for more replies before it sends.
    is_hurried: AtomicBool,
}

impl WriterTurns {
    /// Returns the number for a new writer task. Earlier writers then get `false` from `begin_turn`, and end.
    pub(crate) fn replace_writer(&self) -> u32 {
        self.reminders.store(0, Relaxed);
        self.writer.fetch_add(1, Relaxed).wrapping_add(1)
    }

    /// Records that a writer runs. Returns `false` if it was replaced.
    pub(crate) fn begin_turn(&self, writer: u32) -> bool {
        self.reminders.store(0, Relaxed);
        self.writer.load(Relaxed) == writer
    }

    /// Counts a wake-up by the watchdog, and returns the number of earlier ones since the writer last ran.
    /// After too many, the caller replaces the writer, which may be queued on a blocked thread.
    pub(crate) fn remind(&self) -> u32 {
        self.reminders.fetch_add(1, Relaxed)
    }

    /// Notes that the last of the peer's running calls has ended, so that the writer need not wait for more replies.
    pub(crate) fn hurry(&self) {
        self.is_hurried.store(true, Relaxed);
    }

    /// Returns `true` once after [`hurry`](Self::hurry).
    pub(crate) fn take_hurry(&self) -> bool {
        self.is_hurried.swap(false, Relaxed)
    }

    /// Returns `true` if the watchdog has woken the writer, and that has not run since.
    pub(crate) fn is_awaited(&self) -> bool {
        self.reminders.load(Relaxed) > 0
    }
}
