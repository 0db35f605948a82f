//! Which task writes for a link, and whether it gets to run.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

#[derive(Default)]
pub(crate) struct WriterTurns {
    /// The number of the latest writer.
    writer: AtomicU32,
    /// How often the watchdog has woken it since its last turn.
    reminders: AtomicU32,
}

impl WriterTurns {
    /// Returns the number of a new writer.
    pub(crate) fn replace_writer(&self) -> u32 {
        self.reminders.store(0, Relaxed);
        self.writer.fetch_add(1, Relaxed).wrapping_add(1)
    }

    /// Records that a writer runs. Returns `false` if it was replaced.
    pub(crate) fn begin_turn(&self, writer: u32) -> bool {
        self.reminders.store(0, Relaxed);
        self.writer.load(Relaxed) == writer
    }

    /// Counts a reminder, and returns the number of earlier ones.
    pub(crate) fn remind(&self) -> u32 {
        self.reminders.fetch_add(1, Relaxed)
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.reminders.load(Relaxed) > 0
    }
}
