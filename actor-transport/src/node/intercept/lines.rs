//! Keeps the calls to one actor in order, while their interceptors run side by side.
//!
//! A call that has to wait takes a *place* in the *line* of its actor, and goes on when that place is the first. Most calls
//! never wait. They take no place, as long as no other call has one.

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
use actor_wire::{lock, store_waker};

/// Identifies a line: an actor, and a number for those of its callers that wait for each other.
pub(super) type LineKey = (ActorId, usize);

#[derive(Default)]
pub(super) struct Lines {
    table: Mutex<Table>,
    /// Changed under the lock of `table`.
    has_any: AtomicBool,
}

#[derive(Default)]
struct Table {
    /// No line is empty.
    lines: BTreeMap<LineKey, Line>,
    /// The number of the next place, in any line.
    next_number: u64,
}

#[derive(Default)]
struct Line {
    places: BTreeMap<u64, Waiters>,
    /// The length of all arguments.
    bytes: u64,
}

/// The tasks that wait for one place.
#[derive(Default)]
struct Waiters {
    /// Woken when the place becomes the first.
    own: Option<Waker>,
    /// Woken when the place is left.
    others: Vec<Waker>,
}

/// The place of a call. Dropping it lets the next call go on.
pub(super) struct Place {
    lines: Arc<Lines>,
    key: LineKey,
    number: u64,
    bytes: u64,
}

impl Lines {
    /// Returns the number of calls in a line, and the length of their arguments.
    #[inline]
    pub(super) fn length(&self, key: &LineKey) -> (usize, u64) {
        if !self.has_any.load(Ordering::Acquire) {
            return (0, 0);
        }
        lock(&self.table).lines.get(key).map_or((0, 0), |line| (line.places.len(), line.bytes))
    }

    /// Takes the last place in a line, for a call whose arguments have this length.
    pub(super) fn join(self: &Arc<Self>, key: LineKey, bytes: u64) -> Place {
        let mut table = lock(&self.table);
        let number = table.next_number;
        table.next_number += 1;
        let line = table.lines.entry(key).or_default();
        line.places.insert(number, Waiters::default());
        line.bytes += bytes;
        self.has_any.store(true, Ordering::Release);
        Place { lines: self.clone(), key, number, bytes }
    }

    /// Returns a future that waits until the calls have left that are now in the lines of these actors. `None` if there are none.
    pub(super) fn passed(
        self: &Arc<Self>,
        actors: RangeInclusive<ActorId>,
    ) -> Option<impl Future<Output = ()> + use<>> {
        if !self.has_any.load(Ordering::Acquire) {
            return None;
        }
        let mut first = (*actors.start(), 0);
        let last = (*actors.end(), usize::MAX);
        let end = {
            let table = lock(&self.table);
            table.lines.range(first..=last).next()?;
            table.next_number
        };
        let lines = self.clone();
        Some(poll_fn(move |cx| {
            let mut table = lock(&lines.table);
            for (key, line) in table.lines.range_mut(first..=last) {
                let Some((_, latest)) = line.places.range_mut(..end).next_back() else { continue };
                if !latest.others.iter().any(|known| known.will_wake(cx.waker())) {
                    latest.others.push(cx.waker().clone());
                }
                // The lines before this one need no second look.
                first = *key;
                return Poll::Pending;
            }
            Poll::Ready(())
        }))
    }
}

impl Place {
    /// Returns `true` if no earlier call is in the line. Otherwise `waker` is woken when that changes.
    pub(super) fn is_first(&self, waker: &Waker) -> bool {
        let mut table = lock(&self.lines.table);
        let Some(line) = table.lines.get_mut(&self.key) else { return true };
        if line.places.keys().next() == Some(&self.number) {
            return true;
        }
        if let Some(waiters) = line.places.get_mut(&self.number) {
            store_waker(&mut waiters.own, waker);
        }
        false
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut table = lock(&self.lines.table);
        let Some(line) = table.lines.get_mut(&self.key) else { return };
        let left = line.places.remove(&self.number).unwrap_or_default();
        line.bytes -= self.bytes;
        let next = line.places.values_mut().next().and_then(|first| first.own.take());
        if line.places.is_empty() {
            table.lines.remove(&self.key);
            self.lines.has_any.store(!table.lines.is_empty(), Ordering::Release);
        }
        drop(table);
        for waker in left.others.into_iter().chain(next) {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use actor_core::NodeId;
    use actor_wire::now_or_never;

    use super::*;

    fn actor(instance: u64) -> ActorId {
        ActorId::new(NodeId::from_bits(1), instance)
    }

    #[test]
    fn a_place_is_first_when_the_earlier_ones_of_its_line_are_left() {
        let lines = Arc::<Lines>::default();
        let [first, second, third] = [(); 3].map(|()| lines.join((actor(1), 0), 10));
        let other = lines.join((actor(2), 0), 10);
        assert!(other.is_first(Waker::noop()));
        drop(second);
        assert!(!third.is_first(Waker::noop()));
        assert_eq!(lines.length(&(actor(1), 0)), (2, 20));
        drop(first);
        assert!(third.is_first(Waker::noop()));
        drop((third, other));
        assert!(lines.passed(actor(0)..=actor(9)).is_none());
    }

    #[test]
    fn waiting_for_lines_ignores_later_calls_and_other_actors() {
        let lines = Arc::<Lines>::default();
        let [one, two, _beyond] = [1, 2, 3].map(|instance| lines.join((actor(instance), 0), 0));
        let mut passed = pin!(lines.passed(actor(1)..=actor(2)).unwrap());
        let _later = lines.join((actor(1), 0), 0);
        drop(two);
        assert!(now_or_never(passed.as_mut()).is_none());
        drop(one);
        assert!(now_or_never(passed.as_mut()).is_some());
    }
}
