//! Keeps the calls to one actor in order, while their interceptors run side by side.
//!
//! A call that has to wait takes a *place* in a *line* for each *gate* that it has yet to pass. There is a gate before each inner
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

/// Identifies a line.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LineKey {
    pub(crate) actor: ActorId,
    /// Stands for those callers of the actor that wait for each other.
    pub(crate) callers: usize,
    pub(crate) gate: usize,
}

#[derive(Default)]
pub(crate) struct Lines {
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
    /// For each place, the tasks that are woken when it is left.
    places: BTreeMap<u64, Vec<Waker>>,
    /// The length of all arguments.
    bytes: u64,
}

/// The place of a call. Dropping it lets the next call go on.
pub(crate) struct Place {
    lines: Arc<Lines>,
    key: LineKey,
    number: u64,
    bytes: u64,
}

/// Stands for the places that were taken before some moment.
#[derive(Clone, Copy)]
pub(crate) struct Earlier(u64);

impl Lines {
    /// Returns the number of calls in a line, and the length of their arguments.
    #[inline]
    pub(crate) fn length(&self, key: &LineKey) -> (usize, u64) {
        if self.are_empty() {
            return (0, 0);
        }
        lock(&self.table).lines.get(key).map_or((0, 0), |line| (line.places.len(), line.bytes))
    }

    /// Returns `true` if no line has a call.
    #[inline]
    pub(crate) fn are_empty(&self) -> bool {
        !self.has_any.load(Ordering::Acquire)
    }

    /// Returns the places that are taken now, or `None` if this line has none.
    #[inline]
    pub(crate) fn earlier(&self, key: &LineKey) -> Option<Earlier> {
        if self.are_empty() {
            return None;
        }
        let table = lock(&self.table);
        table.lines.contains_key(key).then_some(Earlier(table.next_number))
    }

    /// Returns `true` if the earlier places of a line are left. Otherwise `waker` is woken when that may have changed.
    pub(crate) fn are_left(&self, key: &LineKey, earlier: Earlier, waker: &Waker) -> bool {
        lock(&self.table).lines.get_mut(key).is_none_or(|line| line.are_left(earlier, waker))
    }

    /// Takes the last place in a line, for a call whose arguments have this length.
    pub(crate) fn join(self: &Arc<Self>, key: LineKey, bytes: u64) -> Place {
        let mut table = lock(&self.table);
        let number = table.next_number;
        table.next_number += 1;
        let line = table.lines.entry(key).or_default();
        line.places.insert(number, Vec::new());
        line.bytes += bytes;
        self.has_any.store(true, Ordering::Release);
        Place { lines: self.clone(), key, number, bytes }
    }

    /// Returns a future that waits until the calls have left that are now in the lines of these actors. `None` if there are none.
    pub(crate) fn passed(
        self: &Arc<Self>,
        actors: RangeInclusive<ActorId>,
    ) -> Option<impl Future<Output = ()> + use<>> {
        if self.are_empty() {
            return None;
        }
        let mut first = LineKey { actor: *actors.start(), callers: 0, gate: 0 };
        let last = LineKey { actor: *actors.end(), callers: usize::MAX, gate: LAST_GATE };
        let earlier = {
            let table = lock(&self.table);
            table.lines.range(first..=last).next()?;
            Earlier(table.next_number)
        };
        let lines = self.clone();
        Some(poll_fn(move |cx| {
            let mut table = lock(&lines.table);
            for (key, line) in table.lines.range_mut(first..=last) {
                if !line.are_left(earlier, cx.waker()) {
                    // The lines before this one need no second look.
                    first = *key;
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        }))
    }
}

impl Line {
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

    /// Returns a future that waits until all earlier places of the line are left.
    pub(super) fn until_first(&self) -> impl Future<Output = ()> + use<> {
        let lines = self.lines.clone();
        let key = self.key;
        let earlier = Earlier(self.number);
        poll_fn(move |cx| if lines.are_left(&key, earlier, cx.waker()) { Poll::Ready(()) } else { Poll::Pending })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut table = lock(&self.lines.table);
        let Some(line) = table.lines.get_mut(&self.key) else { return };
        let waiters = line.places.remove(&self.number).unwrap_or_default();
        line.bytes -= self.bytes;
        if line.places.is_empty() {
            table.lines.remove(&self.key);
            self.lines.has_any.store(!table.lines.is_empty(), Ordering::Release);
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

    fn line(instance: u64) -> LineKey {
        LineKey { actor: ActorId::new(NodeId::from_bits(1), instance), callers: 0, gate: LAST_GATE }
    }

    #[test]
    fn a_call_waits_only_for_the_earlier_places_of_its_line() {
        let lines = Arc::<Lines>::default();
        let [first, second] = [(); 2].map(|()| lines.join(line(1), 10));
        assert!(lines.earlier(&line(2)).is_none());
        let earlier = lines.earlier(&line(1)).unwrap();
        let later = lines.join(line(1), 10);
        drop(second);
        assert!(!lines.are_left(&line(1), earlier, Waker::noop()));
        assert_eq!(lines.length(&line(1)), (2, 20));
        drop(first);
        assert!(lines.are_left(&line(1), earlier, Waker::noop()));
        drop(later);
        assert!(lines.passed(line(0).actor..=line(9).actor).is_none());
    }

    #[test]
    fn waiting_for_lines_ignores_later_calls_and_other_actors() {
        let lines = Arc::<Lines>::default();
        let [one, two, _beyond] = [1, 2, 3].map(|instance| lines.join(line(instance), 0));
        let mut passed = pin!(lines.passed(line(1).actor..=line(2).actor).unwrap());
        let _later = lines.join(line(1), 0);
        drop(two);
        assert!(now_or_never(passed.as_mut()).is_none());
        drop(one);
        assert!(now_or_never(passed.as_mut()).is_some());
    }
}
