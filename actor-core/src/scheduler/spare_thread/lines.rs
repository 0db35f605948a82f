//! The order of the work that waits. Each method of each server has a line, so that its calls need not wait for all calls
//! of a long one.
//!
//! The line that has the fewest added threads goes first. Among equals, the oldest work does. Threads that block do not
//! count: they use no core, and may be waiting for the next call of their own line.

use std::collections::{BTreeMap, VecDeque};

use crate::scheduler::turns::LineId;

pub(super) struct Lines<T> {
    /// The lines that have work or threads.
    lines: BTreeMap<LineId, Line<T>>,
    /// The lines that have work, in the order of their turns.
    turns: BTreeMap<Rank, LineId>,
    length: usize,
    next_number: u64,
}

struct Line<T> {
    /// Each with its number among the arrivals at all lines.
    waiting: VecDeque<(u64, T)>,
    threads: usize,
    /// How many of those are known to block.
    blocking: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    threads: usize,
    oldest: u64,
}

impl<T> Lines<T> {
    pub(super) fn new() -> Self {
        Self { lines: BTreeMap::new(), turns: BTreeMap::new(), length: 0, next_number: 0 }
    }

    pub(super) fn push(&mut self, id: LineId, work: T) {
        let number = self.next_number;
        self.next_number += 1;
        self.length += 1;
        self.change(id, |line| line.waiting.push_back((number, work)));
    }

    /// Takes the next work for one of the runtime's workers.
    pub(super) fn pop(&mut self) -> Option<T> {
        let (_, work) = self.take_next(0)?;
        Some(work)
    }

    /// Takes the next work for an added thread. The line has that thread until [`free_thread`](Self::free_thread).
    pub(super) fn pop_for_thread(&mut self) -> Option<(LineId, T)> {
        self.take_next(1)
    }

    pub(super) fn free_thread(&mut self, id: LineId) {
        self.change(id, |line| {
            line.threads -= 1;
            line.blocking = line.blocking.saturating_sub(1);
        });
    }

    /// Records how many threads of a line were found to block. Some may have been freed since.
    pub(super) fn set_blocking(&mut self, id: LineId, threads: usize) {
        self.change(id, |line| line.blocking = threads.min(line.threads));
    }

    /// Returns how many added threads count for the line whose turn is next, or `None` if no work waits.
    pub(super) fn threads_of_next(&self) -> Option<usize> {
        self.turns.first_key_value().map(|(rank, _)| rank.threads)
    }

    pub(super) fn len(&self) -> usize {
        self.length
    }

    pub(super) fn is_empty(&self) -> bool {
        self.length == 0
    }

    fn take_next(&mut self, more_threads: usize) -> Option<(LineId, T)> {
        let (_, &id) = self.turns.first_key_value()?;
        let (_, work) = self.change(id, |line| {
            line.threads += more_threads;
            line.waiting.pop_front()
        })?;
        self.length -= 1;
        Some((id, work))
    }

    /// Changes a line, and moves it to its new turn.
    fn change<R>(&mut self, id: LineId, change: impl FnOnce(&mut Line<T>) -> R) -> R {
        let line = self.lines.entry(id).or_insert_with(|| Line { waiting: VecDeque::new(), threads: 0, blocking: 0 });
        if let Some(rank) = line.rank() {
            self.turns.remove(&rank);
        }
        let result = change(line);
        if let Some(rank) = line.rank() {
            self.turns.insert(rank, id);
        } else if line.threads == 0 {
            self.lines.remove(&id);
        }
        result
    }
}

impl<T> Line<T> {
    fn rank(&self) -> Option<Rank> {
        let &(oldest, _) = self.waiting.front()?;
        Some(Rank { threads: self.threads - self.blocking, oldest })
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    const LONG: LineId = LineId { server: 1, method: Some(1) };
    const QUICK: LineId = LineId { server: 1, method: Some(2) };

    fn lines_with(ids: &[LineId]) -> Lines<usize> {
        let mut lines = Lines::new();
        for (work, id) in ids.iter().enumerate() {
            lines.push(*id, work);
        }
        lines
    }

    #[test]
    fn lines_without_threads_keep_the_order_of_arrival() {
        let mut lines = lines_with(&[QUICK, LONG, LONG, QUICK]);
        assert_eq!([(); 5].map(|()| lines.pop()), [Some(0), Some(1), Some(2), Some(3), None]);
    }

    #[test]
    fn threads_that_block_do_not_cost_a_line_its_turn() {
        let mut lines = lines_with(&[LONG, LONG, QUICK]);
        assert_eq!(lines.pop_for_thread(), Some((LONG, 0)));
        lines.set_blocking(LONG, 2);
        assert_eq!(lines.pop_for_thread(), Some((LONG, 1)));
    }

    #[test]
    fn the_line_with_fewer_threads_goes_first_and_an_unused_one_is_forgotten() {
        let mut lines = lines_with(&[LONG, LONG, QUICK, QUICK, QUICK]);
        assert_eq!(lines.pop_for_thread(), Some((LONG, 0)));
        assert_eq!(lines.pop_for_thread(), Some((QUICK, 2)));
        lines.free_thread(QUICK);
        assert_eq!(lines.threads_of_next(), Some(0));
        assert_eq!(lines.pop_for_thread(), Some((QUICK, 3)));
        assert_eq!(lines.threads_of_next(), Some(1));
        assert_eq!([lines.pop(), lines.pop()], [Some(1), Some(4)]);
        lines.free_thread(QUICK);
        lines.free_thread(LONG);
        assert!(lines.is_empty() && lines.lines.is_empty() && lines.turns.is_empty());
    }
}
