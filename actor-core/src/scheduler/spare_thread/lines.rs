//! The order of the work that waits. Long methods have a line of their own, so that quick calls need not wait for them all.

use std::collections::VecDeque;

use super::loan::LentWork;
use crate::scheduler::{estimate::Estimate, turns::THREAD_BUSY_MAX};

/// Two lines, which take turns.
#[derive(Default)]
pub(super) struct Lines {
    quick: VecDeque<LentWork>,
    long: VecDeque<LentWork>,
    was_last_quick: bool,
}

impl Lines {
    pub(super) fn push(&mut self, work: LentWork, estimate: Estimate) {
        let line = if estimate.nanos > THREAD_BUSY_MAX { &mut self.long } else { &mut self.quick };
        line.push_back(work);
    }

    pub(super) fn pop(&mut self) -> Option<LentWork> {
        let takes_long = self.quick.is_empty() || (self.was_last_quick && !self.long.is_empty());
        self.was_last_quick = !takes_long;
        if takes_long { self.long.pop_front() } else { self.quick.pop_front() }
    }

    pub(super) fn len(&self) -> usize {
        self.quick.len() + self.long.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
