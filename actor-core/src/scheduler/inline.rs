//! Decides whether a method may run on its caller's task.
//!
//! It may only where it behaves as it does from the mailbox: on a thread that runs the tasks of its system, within that
//! runtime, and with nearly all of the stack left. A thread in `block_on` of a runtime with workers does not qualify: it
//! has another stack, and may be in a `LocalSet`, which tokio does not reveal.
//!
//! Asking tokio for the current runtime changes a counter that all its threads share. So a thread remembers the callers for
//! which the answer was yes, by the id of their task and the depth of their stack. A spawned task cannot enter another runtime
//! across an await, so it does that in a further function, at another depth. Only if the compiler has inlined that function
//! beside another call does a method run in the entered runtime.

use std::{
    cell::Cell,
    hash::{Hash, Hasher},
    ptr,
};

use actor_wire::{
    assumptions::tokio::is_worker,
    runtime::{self, Handle, IN_PAGE, Id, TaskId},
};

use super::{
    coarse_clock::wake_watchdog,
    next_task::note_poll,
    pool::{PoolRuntime, ReadyPool},
};
use crate::Settings;

/// How much deeper in the stack a method may begin than it does from the mailbox, in bytes.
const STACK_USE_MAX: usize = 128 * 1024;
/// How many callers a thread remembers.
const CALLERS: usize = 512;
/// Spreads all bits of a number to the upper ones, which give an index.
const MIX: u64 = 0x9e37_79b9_7f4a_7c15;

/// What a thread remembers in order to decide quickly whether a method may run on its caller's task.
struct InlineThread {
    /// The runtime whose tasks this thread has run last.
    runtime: Cell<Option<Id>>,
    /// No method begins on its caller's task below this address of the stack, which grows downwards.
    floor: Cell<usize>,
    /// Callers that are tasks of `runtime`, and have entered no other one.
    callers: [Cell<CallSite>; CALLERS],
}

/// Where a call is made.
#[derive(Clone, Copy, PartialEq)]
struct CallSite {
    /// `None` in `block_on`.
    task: Option<TaskId>,
    /// An address of the stack, which is never 0.
    depth: usize,
}

thread_local! {
    static THREAD: InlineThread = const {
        InlineThread {
            runtime: Cell::new(None),
            floor: Cell::new(0),
            callers: [const { Cell::new(CallSite::NONE) }; CALLERS],
        }
    };
}

/// Returns `true` if methods of the system with these settings may run here.
#[inline(always)]
pub(crate) fn may_run_inline(settings: &Settings) -> bool {
    // A page notices an exception of JavaScript only in its runtime's own tasks.
    if IN_PAGE || !settings.run_on_callers {
        return false;
    }
    let caller = CallSite { task: runtime::try_id(), depth: stack_address() };
    // A system without a pool runs its actors on the runtime of their callers.
    if let Some(pool) = &settings.pool {
        let own = THREAD.with(|thread| thread.runtime.get());
        if pool.runtime.get().is_none_or(|runtime| runtime.id != own) {
            return false;
        }
    }
    // Separate calls of `with` keep each closure small enough to be inlined.
    let index = caller.index();
    let known = THREAD.with(|thread| thread.callers[index].get());
    known == caller || THREAD.with(|thread| thread.qualifies(settings, caller))
}

/// Returns `true` if a method that begins here has about as much stack as it has from the mailbox.
#[inline(always)]
pub(crate) fn has_stack_left() -> bool {
    stack_address() >= THREAD.with(|thread| thread.floor.get())
}

/// Notes that a task begins to run actors on this thread. `pool` is set if that is a task of this pool's system.
#[inline]
pub(crate) fn begin_to_run(pool: Option<&ReadyPool>) {
    note_poll();
    wake_watchdog();
    THREAD.with(|thread| {
        if let Some(pool) = pool {
            thread.set_runtime(pool.runtime.get_or_init(PoolRuntime::current).id);
        }
        thread.floor.set(stack_address().saturating_sub(STACK_USE_MAX));
    });
}

impl InlineThread {
    /// Notes the runtime whose tasks this thread runs. If that changes, the remembered callers have to qualify again.
    #[inline]
    fn set_runtime(&self, runtime: Option<Id>) {
        if self.runtime.replace(runtime) != runtime {
            for caller in &self.callers {
                caller.set(CallSite::NONE);
            }
        }
    }

    /// Returns `true` if methods may run for this caller, and then remembers it.
    #[cold]
    fn qualifies(&self, settings: &Settings, caller: CallSite) -> bool {
        if caller.depth < self.floor.get() {
            return false;
        }
        let Some(runtime) = Handle::try_current().ok() else { return false };
        let is_own_runtime = self.runtime.get() == Some(runtime.id());
        if settings.pool.is_some() && !is_own_runtime {
            return false;
        }
        let is_on_worker = runtime::workers_of(&runtime) == 0 || is_worker();
        if settings.pool.is_some() && !is_on_worker {
            return false;
        }
        // `begin_to_run` has not set a floor on this thread, so the first caller's depth sets it.
        if self.floor.get() == 0 {
            self.floor.set(caller.depth.saturating_sub(STACK_USE_MAX));
        }
        // Only spawned tasks are remembered, because a future in `block_on` can enter another runtime across an await.
        if caller.task.is_some() && is_on_worker && (is_own_runtime || self.runtime.get().is_none()) {
            self.callers[caller.index()].set(caller);
        }
        true
    }
}

impl CallSite {
    const NONE: Self = Self { task: None, depth: 0 };

    /// Returns the place of this caller in `InlineThread::callers`. Callers with the same place replace each other.
    #[inline(always)]
    fn index(self) -> usize {
        let mut sum = Sum(self.depth as u64);
        if let Some(task) = self.task {
            task.hash(&mut sum);
        }
        (sum.finish().wrapping_mul(MIX) >> (u64::BITS - CALLERS.ilog2())) as usize
    }
}

/// Adds up what it is given. tokio reveals the number of a task only to a hasher.
struct Sum(u64);

impl Hasher for Sum {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    #[inline(always)]
    fn write_u64(&mut self, number: u64) {
        self.0 = self.0.rotate_left(32).wrapping_add(number);
    }

    #[inline(always)]
    fn finish(&self) -> u64 {
        self.0
    }
}

/// Returns the address of a local variable, which shows how deep the stack is here.
#[inline(always)]
fn stack_address() -> usize {
    let local = 0_u8;
    ptr::from_ref(&local).addr()
}
