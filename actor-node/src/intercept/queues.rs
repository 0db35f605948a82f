//! Keeps the calls to one actor in order, while their interceptors run side by side.
//!
//! A call that has to wait takes a *place* in a *queue* for each *gate* that it has yet to pass. There is a gate before each inner
//! interceptor, and a last one before the actor. Without the inner gates, a later call could take the last permit of a limit,
//! and then wait for an earlier call that needs it. Most calls never wait, and take no place.

use std::{
    collections::BTreeMap,
    future::poll_fn,
    ops::RangeInclusive,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::{Poll, Waker},
};

use actor_core::ActorId;
use actor_wire::lock;

/// The gate before the actor. Any other has the position of its interceptor as its number.
pub(crate) const LAST_GATE: usize = usize::MAX;

/// Identifies a queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GateKey {
    pub(crate) actor: ActorId,
    /// Stands for those callers of the actor that wait for each other.
    pub(crate) callers: usize,
    pub(crate) gate: usize,
}

#[derive(Default)]
pub(crate) struct GateQueues {
    table: Mutex<Table>,
    /// Changed under the lock of `table`.
    has_any: AtomicBool,
}

#[derive(Default)]
struct Table {
    /// No queue is empty.
    queues: BTreeMap<GateKey, GateQueue>,
    /// The number of the next place, in any queue.
    next_number: u64,
}

#[derive(Default)]
struct GateQueue {
    /// For each place, the tasks that are woken when it is left.
    places: BTreeMap<u64, Vec<Waker>>,
    /// The length of all arguments.
    bytes: u64,
}

/// The place of a call. Dropping it lets the next call go on.
pub(crate) struct Place {
    queues: Arc<GateQueues>,
    key: GateKey,
    number: u64,
    bytes: u64,
}

/// Stands for the places that were taken before some moment.
#[derive(Clone, Copy)]
pub(crate) struct Earlier(u64);

impl GateQueues {
    /// Returns the number of calls in a queue, and the length of their arguments.
    #[inline]
    pub(crate) fn length(&self, key: &GateKey) -> (usize, u64) {
        if self.are_empty() {
            return (0, 0);
        }
        lock(&self.table).queues.get(key).map_or((0, 0), |queue| (queue.places.len(), queue.bytes))
    }

    /// Returns `true` if no queue has a call.
    #[inline]
    pub(crate) fn are_empty(&self) -> bool {
        !self.has_any.load(Ordering::Acquire)
    }

    /// Returns the places that are taken now, or `None` if this queue has none.
    #[inline]
    pub(crate) fn earlier(&self, key: &GateKey) -> Option<Earlier> {
        if self.are_empty() {
            return None;
        }
        let table = lock(&self.table);
        table.queues.contains_key(key).then_some(Earlier(table.next_number))
    }

    /// Returns `true` if the earlier places of a queue are left. Otherwise `waker` is woken when that may have changed.
    pub(crate) fn are_left(&self, key: &GateKey, earlier: Earlier, waker: &Waker) -> bool {
        lock(&self.table).queues.get_mut(key).is_none_or(|queue| queue.are_left(earlier, waker))
    }

    /// Takes the last place in a queue, for a call whose arguments have this length.
    pub(crate) fn join(self: &Arc<Self>, key: GateKey, bytes: u64) -> Place {
        let mut table = lock(&self.table);
        let number = table.next_number;
        table.next_number += 1;
        let queue = table.queues.entry(key).or_default();
        queue.places.insert(number, Vec::new());
        queue.bytes += bytes;
        self.has_any.store(true, Ordering::Release);
        Place { queues: self.clone(), key, number, bytes }
    }

    /// Returns a future that waits until the calls have left that are now in the queues of these actors. `None` if there are none.
    pub(crate) fn passed(
        self: &Arc<Self>,
        actors: RangeInclusive<ActorId>,
    ) -> Option<impl Future<Output = ()> + use<>> {
        if self.are_empty() {
            return None;
        }
        let mut first = GateKey { actor: *actors.start(), callers: 0, gate: 0 };
        let last = GateKey { actor: *actors.end(), callers: usize::MAX, gate: LAST_GATE };
        let earlier = {
            let table = lock(&self.table);
            table.queues.range(first..=last).next()?;
            Earlier(table.next_number)
        };
        let queues = self.clone();
        Some(poll_fn(move |cx| {
            let mut table = lock(&queues.table);
            for (key, queue) in table.queues.range_mut(first..=last) {
                if !queue.are_left(earlier, cx.waker()) {
                    // The queues before this one need no second look.
                    first = *key;
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        }))
    }
}

impl GateQueue {
    fn are_left(&mut self, earlier: Earlier, waker: &Waker) -> bool {
        let Some((_, waiters)) = self.places.range_mut(..earlier.0).next_back() else { return true };
        // Only the last one is compared, so that the cost does not grow with their number.
        if waiters.last().is_none_or(|known| !known.will_wake(waker)) {
            waiters.push(waker.clone());
        }
        false
    }
}

impl Place {
    pub(super) fn gate(&self) -> usize {
        self.key.gate
    }

    /// Returns a future that waits until all earlier places of the queue are left.
    pub(super) fn until_first(&self) -> impl Future<Output = ()> + use<> {
        let queues = self.queues.clone();
        let key = self.key;
        let earlier = Earlier(self.number);
        poll_fn(move |cx| if queues.are_left(&key, earlier, cx.waker()) { Poll::Ready(()) } else { Poll::Pending })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut table = lock(&self.queues.table);
        let Some(queue) = table.queues.get_mut(&self.key) else { return };
        let waiters = queue.places.remove(&self.number).unwrap_or_default();
        queue.bytes -= self.bytes;
        if queue.places.is_empty() {
            table.queues.remove(&self.key);
            self.queues.has_any.store(!table.queues.is_empty(), Ordering::Release);
        }
        drop(table);
        waiters.into_iter().for_each(Waker::wake);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use actor_core::NodeId;
    use actor_wire::now_or_never;

    use super::*;

    fn queue(instance: u64) -> GateKey {
        GateKey { actor: ActorId::new(NodeId::from_bits(1), instance), callers: 0, gate: LAST_GATE }
    }

    #[test]
    fn a_call_waits_only_for_the_earlier_places_of_its_queue() {
        let queues = Arc::<GateQueues>::default();
        let [first, second] = [(); 2].map(|()| queues.join(queue(1), 10));
        assert!(queues.earlier(&queue(2)).is_none());
        let earlier = queues.earlier(&queue(1)).unwrap();
        let later = queues.join(queue(1), 10);
        drop(second);
        assert!(!queues.are_left(&queue(1), earlier, Waker::noop()));
        assert_eq!(queues.length(&queue(1)), (2, 20));
        drop(first);
        assert!(queues.are_left(&queue(1), earlier, Waker::noop()));
        drop(later);
        assert!(queues.passed(queue(0).actor..=queue(9).actor).is_none());
    }

    #[test]
    fn waiting_for_queue_ignores_later_calls_and_other_actors() {
        let queues = Arc::<GateQueues>::default();
        let [one, two, _beyond] = [1, 2, 3].map(|instance| queues.join(queue(instance), 0));
        let mut passed = pin!(queues.passed(queue(1).actor..=queue(2).actor).unwrap());
        let _later = queues.join(queue(1), 0);
        drop(two);
        assert!(now_or_never(passed.as_mut()).is_none());
        drop(one);
        assert!(now_or_never(passed.as_mut()).is_some());
    }
}
