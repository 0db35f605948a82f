//! What a node and the watchdog share for times in which threads of the node's runtime do not run their tasks.

use std::{
    collections::BTreeMap,
    mem,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    task::{Context, Poll, Waker},
    time::Instant,
};

use actor_wire::lock;

#[derive(Default)]
pub(crate) struct Stalls {
    /// Number of threads that a method has kept since their reader was taken over.
    blocked_readers: AtomicUsize,
    backstops: Mutex<Backstops>,
}

#[derive(Default)]
struct Backstops {
    /// By deadline and number.
    waiting: BTreeMap<(Instant, u64), Waker>,
    last_number: u64,
}

/// A future that completes after its deadline if the node's runtime is stalled, and never otherwise.
pub(crate) struct Backstop {
    stalls: Arc<Stalls>,
    deadline: Instant,
    /// Set by the first poll.
    number: Option<u64>,
}

impl Stalls {
    pub(crate) fn reader_blocked(&self) {
        self.blocked_readers.fetch_add(1, Relaxed);
    }

    pub(crate) fn reader_returned(&self) {
        self.blocked_readers.fetch_sub(1, Relaxed);
    }

    /// Returns `true` while readers should run no methods, so that the node does not lose more of its threads.
    #[inline]
    pub(crate) fn has_blocked_reader(&self) -> bool {
        self.blocked_readers.load(Relaxed) != 0
    }

    pub(crate) fn backstop(self: &Arc<Self>, deadline: Instant) -> Backstop {
        Backstop { stalls: self.clone(), deadline, number: None }
    }

    /// Completes the backstops whose deadline has passed.
    pub(crate) fn expire(&self, now: Instant) {
        let expired = {
            let waiting = &mut lock(&self.backstops).waiting;
            let later = waiting.split_off(&(now, u64::MAX));
            mem::replace(waiting, later)
        };
        expired.into_values().for_each(Waker::wake);
    }
}

impl Future for Backstop {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let Self { stalls, deadline, number } = self.get_mut();
        // Dropped after the lock.
        let _replaced;
        let mut backstops = lock(&stalls.backstops);
        if number.is_some_and(|number| !backstops.waiting.contains_key(&(*deadline, number))) {
            return Poll::Ready(());
        }
        let number = *number.get_or_insert_with(|| {
            backstops.last_number += 1;
            backstops.last_number
        });
        _replaced = backstops.waiting.insert((*deadline, number), cx.waker().clone());
        Poll::Pending
    }
}

impl Drop for Backstop {
    fn drop(&mut self) {
        let Some(number) = self.number else { return };
        // Dropped after the lock.
        let _waker = lock(&self.stalls.backstops).waiting.remove(&(self.deadline, number));
    }
}
