//! Decides whether a method may run on its caller's task.
//!
//! It may only where it behaves as it does from the mailbox: on a thread that runs the tasks of its system, within that
//! runtime, and with nearly all of the stack left. The caller is then *at home*. A thread in `block_on` of a runtime with
//! workers is not: it has another stack, and may be in a `LocalSet`, which tokio does not reveal.
//!
//! Asking tokio for the current runtime costs as much as half a call. So a thread remembers the answer for as long as its
//! callers have the same waker. The same waker means the same task, and no other runtime within it.

use std::{cell::Cell, ptr, task::Waker};

use tokio::runtime::{Handle, Id};

use super::pool::Pool;
use crate::Settings;

/// How much deeper in the stack a method may begin than it does from the mailbox, in bytes.
const STACK_USE_MAX: usize = 128 * 1024;
/// No waker has its data at this address.
const NO_WAKER: usize = usize::MAX;

thread_local! {
    /// The runtime whose tasks this thread runs.
    static RUNTIME: Cell<Option<Id>> = const { Cell::new(None) };
    /// The [`key`] of a system at whose home this thread is; 0 for none.
    static HOME: Cell<usize> = const { Cell::new(0) };
    /// The address of the data of the last caller's waker.
    static WAKER: Cell<usize> = const { Cell::new(NO_WAKER) };
    /// No method begins on its caller's task below this address of the stack, which grows downwards.
    static FLOOR: Cell<usize> = const { Cell::new(0) };
}

/// Returns `true` if methods of the system with these settings may run here.
#[inline(always)]
pub(crate) fn is_home(settings: &Settings) -> bool {
    (HOME.get() == key(settings) || find_home(settings)) && has_stack_left()
}

/// Returns `true` if a method that begins here has about as much stack as it has from the mailbox.
#[inline(always)]
pub(crate) fn has_stack_left() -> bool {
    stack_address() >= FLOOR.get()
}

/// Notes the waker of a caller that is not a method.
#[inline(always)]
pub(crate) fn note_caller(waker: &Waker) {
    let data = waker.data().addr();
    if data != WAKER.get() {
        HOME.set(0);
        // A waker without data can be used anywhere.
        WAKER.set(if data == 0 { NO_WAKER } else { data });
    }
}

/// Notes that this thread begins to run actors, on a task of the system with these settings.
pub(crate) fn come_home(settings: &Settings) {
    begin_to_run(settings.pool.as_deref());
    if settings.run_on_callers {
        HOME.set(key(settings));
    }
}

/// Notes that this thread begins to run actors. `pool` is set if it does so on a task of that pool's system.
pub(crate) fn begin_to_run(pool: Option<&Pool>) {
    if let Some(pool) = pool {
        RUNTIME.set(*pool.runtime.get_or_init(current_runtime));
    }
    HOME.set(0);
    WAKER.set(NO_WAKER);
    set_floor();
}

/// Returns a number that identifies the system with these settings.
#[inline(always)]
pub(crate) fn key(settings: &Settings) -> usize {
    ptr::from_ref(settings).addr()
}

#[cold]
fn find_home(settings: &Settings) -> bool {
    let is_home = settings.run_on_callers
        && match &settings.pool {
            Some(pool) => {
                let runtime = pool.runtime.get().copied().flatten();
                runtime.is_some() && RUNTIME.get() == runtime && current_runtime() == runtime
            }
            // Such a system runs its actors on the runtime of their callers.
            None => current_runtime().is_some(),
        };
    if is_home {
        HOME.set(key(settings));
        if FLOOR.get() == 0 {
            set_floor();
        }
    }
    is_home
}

fn current_runtime() -> Option<Id> {
    Handle::try_current().ok().map(|runtime| runtime.id())
}

fn set_floor() {
    FLOOR.set(stack_address().saturating_sub(STACK_USE_MAX));
}

#[inline(always)]
fn stack_address() -> usize {
    let local = 0_u8;
    ptr::from_ref(&local).addr()
}
