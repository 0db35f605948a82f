//! Where a stored actor runs.

use std::{
    sync::{
        LazyLock,
        atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering},
    },
    time::Duration,
};

use actor_wire::{Instant, now};

/// The value of `confirmed_at` while the store has to confirm the state before any method runs.
const DOUBTED: i64 = i64::MIN;
/// The limit on staleness of a state that no other system can change.
const UNLIMITED: u32 = u32::MAX;

/// Whether a stored actor runs on this system, whether it is used, and whether it is saved. All of its references share
/// it.
#[derive(Debug)]
pub struct Presence {
    is_here: AtomicBool,
    was_called: AtomicBool,
    /// The number of replies that wait for changes to be saved.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    unsaved: AtomicU32,
    /// The latest time at which this system is known to have owned the state: see [`stamp`].
    confirmed_at: AtomicI64,
    /// For how many milliseconds after that the state may be read.
    stale_ms_max: u32,
}

impl Presence {
    /// Creates the presence of an actor that was just called.
    #[must_use]
    pub const fn new(is_here: bool) -> Self {
        Self {
            is_here: AtomicBool::new(is_here),
            was_called: AtomicBool::new(true),
            unsaved: AtomicU32::new(0),
            // Not doubted, but so long ago that any limit on staleness has passed.
            confirmed_at: AtomicI64::new(DOUBTED + 1),
            stale_ms_max: UNLIMITED,
        }
    }

    /// Limits for how long after a [confirmation](Self::confirm) the state may be read. Without this, there is no limit.
    #[must_use]
    pub fn stale_max(mut self, time: Duration) -> Self {
        self.stale_ms_max = u32::try_from(time.as_millis()).unwrap_or(UNLIMITED);
        self
    }

    /// Notes that this system has still owned the state at this time.
    pub fn confirm(&self, at: Instant) {
        self.confirmed_at.fetch_max(stamp(at), Ordering::AcqRel);
    }

    /// Has the state confirmed before the next method runs, because another system may have taken it over.
    pub fn doubt(&self) {
        self.confirmed_at.store(DOUBTED, Ordering::Release);
    }

    #[cfg(feature = "entities")]
    pub(crate) fn is_doubted(&self) -> bool {
        self.confirmed_at.load(Ordering::Acquire) == DOUBTED
    }

    /// Returns `true` if the state may be read without a new confirmation.
    ///
    /// This reads the clock. After a pause of the process, a call can run before any timer does.
    #[inline]
    pub(crate) fn is_fresh(&self) -> bool {
        match (self.confirmed_at.load(Ordering::Acquire), self.stale_ms_max) {
            (DOUBTED, _) => false,
            (_, UNLIMITED) => true,
            (at, limit) => stamp(now()).saturating_sub(at) < i64::from(limit) * 1_000_000,
        }
    }

    /// Returns `true` if calls run on this system.
    #[inline]
    #[must_use]
    pub fn is_here(&self) -> bool {
        self.is_here.load(Ordering::Acquire)
    }

    /// Sets whether calls run on this system. Returns what was set before.
    pub fn set_here(&self, is_here: bool) -> bool {
        self.is_here.swap(is_here, Ordering::AcqRel)
    }

    /// Returns `true` if the actor was called since this was last asked.
    pub fn take_called(&self) -> bool {
        self.was_called.swap(false, Ordering::Relaxed)
    }

    /// Notes that the actor is called.
    #[inline]
    pub fn note_call(&self) {
        // Written only if necessary, because many threads may read it.
        if !self.was_called.load(Ordering::Relaxed) {
            self.was_called.store(true, Ordering::Relaxed);
        }
    }

    /// Returns `true` if no reply waits for a change to be saved.
    #[cfg(feature = "entities")]
    #[inline]
    pub(crate) fn is_saved(&self) -> bool {
        self.unsaved.load(Ordering::Acquire) == 0
    }

    /// Counts a reply that waits for a change to be saved.
    #[cfg(feature = "entities")]
    pub(crate) fn reply_held(&self) {
        self.unsaved.fetch_add(1, Ordering::AcqRel);
    }

    /// Stops counting a held reply, whether its change was saved or not.
    #[cfg(feature = "entities")]
    pub(crate) fn reply_finished(&self) {
        self.unsaved.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Returns an instant as nanoseconds after a fixed one, so that it fits into an atomic number.
fn stamp(at: Instant) -> i64 {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let nanos = |time: Duration| i64::try_from(time.as_nanos()).unwrap_or(i64::MAX);
    match at.checked_duration_since(*ORIGIN) {
        Some(since) => nanos(since),
        None => -nanos(ORIGIN.duration_since(at)),
    }
}
