//! Numbers the threads that make calls, so that each of them has counters of its own.

use std::{cell::Cell, sync::Mutex};

use actor_wire::lock;

/// The maximum number of threads with counters of their own. Further ones share some.
pub(super) const THREADS_MAX: usize = 128;

/// The number of a thread that has none.
const NONE: usize = usize::MAX;

thread_local! {
    /// This thread's number. Without a destructor, reading it takes one instruction.
    static PLACE: Cell<usize> = const { Cell::new(NONE) };
    /// Gives the number back when the thread ends.
    static LEASE: Lease = const { Lease };
}

/// Numbers that threads have given back, and the first one that was never taken.
struct Places {
    free: Vec<usize>,
    next: usize,
}

static PLACES: Mutex<Places> = Mutex::new(Places { free: Vec::new(), next: 0 });

struct Lease;

impl Drop for Lease {
    fn drop(&mut self) {
        // Calls that other destructors of this thread make use the shared counters.
        let place = PLACE.replace(NONE);
        if place != NONE {
            lock(&PLACES).free.push(place);
        }
    }
}

/// Returns this thread's number, or one that no table has.
#[inline]
pub(super) fn place() -> usize {
    PLACE.get()
}

/// Returns this thread's number, and takes one if necessary. The lock also shows the counts of the last thread with this
/// number to this one.
pub(super) fn take_place() -> usize {
    let known = PLACE.get();
    // Registers the destructor. Fails if the thread is ending.
    if known != NONE || LEASE.try_with(|_| ()).is_err() {
        return known;
    }
    let mut places = lock(&PLACES);
    let place = places.free.pop().or_else(|| {
        let next = places.next;
        (next < THREADS_MAX).then(|| {
            places.next += 1;
            next
        })
    });
    PLACE.set(place.unwrap_or(NONE));
    PLACE.get()
}
