//! Keeps the calls of an actor's own inputs (its streams, futures and timers) from keeping it alive.
//!
//! An actor without references ends when it becomes idle, because its activity holds the cell. Inputs that overlap would never
//! let it become idle. So they pause if only their calls refer to the cell. They go on if the actor is still there afterwards.

use std::{
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering::Relaxed},
    },
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{OnDrop, after, lock};

use super::{ActorCell, Job};
use crate::{
    ActorSystem, WeakAnyLocal,
    call::{cancel::Latch, frame::MethodKind},
    lifecycle::hooks::within_limit,
};

/// Time for an activity to let go of the cell, after its last job.
const RELEASE_TIME: Duration = Duration::from_millis(1);
/// How long the inputs of a reentrant actor pause at first.
const FIRST_PAUSE_MAX: Duration = Duration::from_secs(2);
/// Time between checks whether the calls of inputs still interleave.
const PENDING_POLL: Duration = Duration::from_millis(10);

/// What a cell knows of the calls of its inputs.
#[derive(Default)]
pub(crate) struct InputCalls {
    /// `true` if an input of the present state has made a call.
    pub(crate) has_any: AtomicBool,
    /// The calls that wait for something. Each has a reference to the cell.
    pub(super) pending: AtomicUsize,
    /// How often a pause has been given up. Each time, the next one may last twice as long.
    given_up: AtomicU32,
    pauses: Mutex<InputPauses>,
}

#[derive(Default)]
struct InputPauses {
    /// How many pauses have begun and not ended. They may overlap.
    active: usize,
    /// The inputs that wait for the end of the last one.
    waiting: Vec<Waker>,
}

impl InputCalls {
    /// Waits until the inputs do not pause.
    pub(crate) fn poll_resumed(&self, waker: &Waker) -> Poll<()> {
        let mut pauses = lock(&self.pauses);
        if pauses.active == 0 {
            return Poll::Ready(());
        }
        pauses.waiting.push(waker.clone());
        Poll::Pending
    }

    /// Waits for `ended`, but only for a limited time: a pending call may itself be waiting for a paused input.
    async fn or_give_up<S: ActorSystem>(&self, system: &S, ended: impl Future<Output = ()>) {
        let given_up = self.given_up.load(Relaxed);
        let limit = FIRST_PAUSE_MAX.saturating_mul(2_u32.saturating_pow(given_up));
        if within_limit(system, limit, ended).await.is_none() {
            self.given_up.fetch_max(given_up + 1, Relaxed);
        }
    }

    /// Ends one pause, and wakes the inputs if it was the last.
    fn end_pause(&self) {
        let mut pauses = lock(&self.pauses);
        pauses.active -= 1;
        let waiting = if pauses.active == 0 { mem::take(&mut pauses.waiting) } else { Vec::new() };
        drop(pauses);
        for waker in waiting {
            waker.wake();
        }
    }
}

/// If the actor has no references, pauses its inputs until the jobs that are queued now have run. Called by its
/// activity, when the call of an input ends, or in a cloned server before it begins.
#[cold]
pub(crate) fn pause_if_abandoned<S: ActorSystem>(cell: &ActorCell<S>, kind: MethodKind) {
    // The activity has one reference, and `Interleaving` another one.
    let calls = cell.input_calls();
    let of_activity = 1 + usize::from(kind == MethodKind::Shared);
    // If there are more references than those and the pending calls of inputs, the actor is still in use.
    if cell.me.strong_count() != of_activity + calls.pending.load(Relaxed) {
        return;
    }
    lock(&calls.pauses).active += 1;
    let calls = calls.clone();
    let system = cell.system.clone();
    let is_reentrant = cell.actor_type.is_reentrant;
    let passed = Arc::<Latch>::default();
    let actor = cell.weak();
    if !is_reentrant {
        let passed = passed.clone();
        cell.notify(Job::mark(OnDrop(move || passed.set())));
    }
    drop(cell.execute(Box::pin(async move {
        if is_reentrant {
            calls.or_give_up(&system, await_interleaving(&system, &calls, actor)).await;
        } else if kind == MethodKind::Shared {
            // The calls of a cloned server run side by side, too.
            calls.or_give_up(&system, passed.wait()).await;
        } else {
            passed.wait().await;
        }
        system.sleep_until(after(RELEASE_TIME)).await;
        calls.end_pause();
    })));
}

/// Waits until no call of an input is pending, and then for the actor's next turn. It checks at intervals, because a
/// mark in the mailbox would hold up later calls of a reentrant actor.
async fn await_interleaving<S: ActorSystem>(system: &S, calls: &InputCalls, actor: WeakAnyLocal<S>) {
    while calls.pending.load(Relaxed) > 0 {
        system.sleep_until(after(PENDING_POLL)).await;
    }
    if let Some(actor) = actor.upgrade() {
        actor.next_turn().await;
    }
}
