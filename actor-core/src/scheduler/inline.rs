//! Decides whether a method may run on its caller's task.
//!
//! It may only where it behaves as it does from the mailbox: on a thread that runs the tasks of its system, within that
//! runtime, and with nearly all of the stack left. A thread in `block_on` of a runtime with workers does not qualify: it
//! has another stack, and may be in a `LocalSet`, which tokio does not reveal.
//!
//! Asking tokio for the current runtime changes a counter that all its threads share. So a thread remembers the places
//! where the answer was yes: a system, a task, and a depth of the stack. A spawned task cannot enter another runtime across
//! an await, so it does that in a further function, at another depth. Only if the compiler has inlined that function beside
//! another call does a method run in the entered runtime.

use std::{
    cell::Cell,
    pin::pin,
    ptr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Wake, Waker},
};

use actor_wire::runtime::{self, Handle, IN_PAGE, Id};

use super::{coarse_clock::wake_watchdog, pool::Pool};
use crate::Settings;

/// How much deeper in the stack a method may begin than it does from the mailbox, in bytes.
const STACK_USE_MAX: usize = 128 * 1024;
/// How many places a thread remembers. Each task that makes calls has at least one.
const PLACES: usize = 512;
/// Spreads all bits of a place to the upper ones, which give its index.
const MIX: usize = 0x9e37_79b9_7f4a_7c15_u64 as usize;

struct Thread {
    /// The runtime whose tasks this thread has run last.
    runtime: Cell<Option<Id>>,
    /// The addresses of the data and of the functions of the last caller's waker.
    caller: Cell<(usize, usize)>,
    /// The address of the functions of tokio's wakers for tasks.
    of_tasks: Cell<usize>,
    /// No method begins on its caller's task below this address of the stack, which grows downwards.
    floor: Cell<usize>,
    /// Hashes of the places where methods may run.
    places: [Cell<usize>; PLACES],
}

thread_local! {
    static THREAD: Thread = const {
        Thread {
            runtime: Cell::new(None),
            caller: Cell::new((0, 0)),
            of_tasks: Cell::new(0),
            floor: Cell::new(0),
            places: [const { Cell::new(0) }; PLACES],
        }
    };
}

/// Returns `true` if methods of the system with these settings may run here.
#[inline(always)]
pub(crate) fn may_run_inline(settings: &Settings) -> bool {
    // A page notices an exception of JavaScript only in its runtime's own tasks.
    if IN_PAGE {
        return false;
    }
    let depth = stack_address();
    let caller = THREAD.with(|thread| thread.caller.get().0);
    let place = (key(settings) ^ caller.rotate_left(21)).wrapping_add(depth.rotate_left(42));
    let index = place.wrapping_mul(MIX) >> (usize::BITS - PLACES.ilog2());
    THREAD.with(|thread| thread.places[index].get()) == place
        || THREAD.with(|thread| thread.qualifies(settings, depth, &thread.places[index], place))
}

/// Returns `true` if a method that begins here has about as much stack as it has from the mailbox.
#[inline(always)]
pub(crate) fn has_stack_left() -> bool {
    stack_address() >= THREAD.with(|thread| thread.floor.get())
}

/// Notes the waker of a caller that is not a method.
#[inline(always)]
pub(crate) fn note_caller(waker: &Waker) {
    THREAD.with(|thread| thread.caller.set((waker.data().addr(), ptr::from_ref(waker.vtable()).addr())));
}

/// Notes that this thread begins to run actors, with the waker of its task. `pool` is set if that is a task of this pool's
/// system.
pub(crate) fn begin_to_run(pool: Option<&Pool>, waker: &Waker) {
    note_caller(waker);
    wake_watchdog();
    THREAD.with(|thread| {
        if let Some(pool) = pool {
            thread.runtime.set(*pool.runtime.get_or_init(|| Some(Handle::try_current().ok()?.id())));
            thread.of_tasks.set(thread.caller.get().1);
        }
        thread.floor.set(stack_address().saturating_sub(STACK_USE_MAX));
    });
}

/// Returns a number that identifies the system with these settings.
#[inline(always)]
pub(crate) fn key(settings: &Settings) -> usize {
    ptr::from_ref(settings).addr()
}

impl Thread {
    /// Returns `true` if methods may run at this place, and then remembers it in `known`.
    #[cold]
    fn qualifies(&self, settings: &Settings, depth: usize, known: &Cell<usize>, place: usize) -> bool {
        if !settings.run_on_callers || depth < self.floor.get() {
            return false;
        }
        let (data, functions) = self.caller.get();
        // A system without a pool runs its actors on the runtime of their callers.
        let wanted = settings.pool.as_ref().map(|pool| pool.runtime.get().copied().flatten());
        if wanted.is_some_and(|wanted| wanted != self.runtime.get()) {
            return false;
        }
        let Some(runtime) = Handle::try_current().ok() else { return false };
        if let Some(wanted) = wanted {
            let is_task = functions == self.of_tasks.get() || runtime::workers_of(&runtime) == 0;
            if wanted != Some(runtime.id()) || !(is_task || is_worker()) {
                return false;
            }
        }
        if self.floor.get() == 0 {
            self.floor.set(depth.saturating_sub(STACK_USE_MAX));
        }
        // A waker without data can be used anywhere, and a future in `block_on` can enter a runtime across an await.
        if data != 0 && (wanted.is_none() || runtime::try_id().is_some()) {
            known.set(place);
        }
        true
    }
}

/// Returns `true` if this thread still runs tasks. After `block_in_place`, tokio uses it for `spawn_blocking` instead.
///
/// Only a worker puts off the wake of a task that yields.
pub(super) fn is_worker() -> bool {
    struct Woken(AtomicBool);
    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Relaxed);
        }
    }
    thread_local! {
        static WOKEN: Arc<Woken> = Arc::new(Woken(AtomicBool::new(false)));
    }
    let is_put_off = WOKEN.try_with(|woken| {
        woken.0.store(false, Relaxed);
        let _ = pin!(runtime::yield_now()).poll(&mut Context::from_waker(&woken.clone().into()));
        !woken.0.load(Relaxed)
    });
    is_put_off == Ok(true)
}

#[inline(always)]
fn stack_address() -> usize {
    let local = 0_u8;
    ptr::from_ref(&local).addr()
}
