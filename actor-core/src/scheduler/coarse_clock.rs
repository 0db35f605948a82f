//! A clock that takes two instructions to read, so that every method can note when it began.
//!
//! The watchdog lets its time expire at each look, and the next reader renews it. So a time that stays expired
//! shows that nothing runs, and the watchdog may sleep until it is read. The clock stands still while the watchdog does not run.

use std::{
    sync::{
        Mutex, OnceLock,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    thread::Thread,
    time::Duration,
};

use actor_wire::{Instant, lock};

/// The time in milliseconds. It wraps around, and is always odd, so that 0 can stand for no time.
static MILLIS: AtomicU32 = AtomicU32::new(1);
/// The threads that sleep until the clock is read.
static SLEEPERS: Mutex<Vec<Thread>> = Mutex::new(Vec::new());

/// Has the next reader renew the time. Returns `true` if the clock was read since the last call.
#[cfg(not(target_family = "wasm"))]
pub(super) fn expire_coarse_clock() -> bool {
    MILLIS.swap(0, Relaxed) != 0
}

/// Parks this thread until an expired clock is read, or for `time`. Like `thread::park`, it may return earlier.
#[cfg(not(target_family = "wasm"))]
pub(super) fn park_until_clock_is_read(time: Duration) {
    let mut sleepers = lock(&SLEEPERS);
    let me = std::thread::current();
    if MILLIS.load(Relaxed) == 0 {
        sleepers.push(me.clone());
        drop(sleepers);
        std::thread::park_timeout(time);
        lock(&SLEEPERS).retain(|sleeper| sleeper.id() != me.id());
    }
}

/// Reads the clock, which wakes the watchdog if it sleeps. Call this after leaving something for it to watch.
#[doc(hidden)]
#[inline(always)]
pub fn wake_watchdog() {
    read();
}

/// Returns the time in milliseconds, and renews it if it has expired.
#[inline(always)]
pub(crate) fn read() -> u32 {
    match MILLIS.load(Relaxed) {
        0 => renew(),
        millis => millis,
    }
}

/// Sets the clock to the real time, and wakes the threads that sleep until it is read.
#[cold]
fn renew() -> u32 {
    static ORIGIN: OnceLock<Instant> = OnceLock::new();
    let millis = ORIGIN.get_or_init(Instant::now).elapsed().as_millis() as u32 | 1;
    MILLIS.store(millis, Relaxed);
    for sleeper in lock(&SLEEPERS).iter() {
        sleeper.unpark();
    }
    millis
}

/// Returns the time since the clock has shown `then`.
pub(crate) fn since(then: u32) -> Duration {
    // Another thread may have read a later time than this one does.
    let millis = read().wrapping_sub(then).cast_signed().max(0);
    Duration::from_millis(millis.cast_unsigned().into())
}
