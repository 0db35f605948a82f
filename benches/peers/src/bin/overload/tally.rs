//! How the calls of one measurement have ended.

use std::{collections::BTreeMap, fmt, ops::Range, time::Duration};

use crate::contender::Failure;

pub(crate) struct Tally {
    /// Only calls that end within this time count for the figures.
    window: Range<Duration>,
    replies: usize,
    failures: BTreeMap<Failure, usize>,
    /// Includes the warm-up, to show how the server settles.
    replies_by_second: Vec<usize>,
}

impl Tally {
    pub(crate) fn new(window: Range<Duration>) -> Self {
        let seconds = window.end.as_secs() as usize;
        Self { window, replies: 0, failures: BTreeMap::new(), replies_by_second: vec![0; seconds] }
    }

    pub(crate) fn add(&mut self, time: Duration, result: Result<(), Failure>) {
        if result.is_ok()
            && let Some(replies) = self.replies_by_second.get_mut(time.as_secs() as usize)
        {
            *replies += 1;
        }
        if !self.window.contains(&time) {
            return;
        }
        match result {
            Ok(()) => self.replies += 1,
            Err(failure) => *self.failures.entry(failure).or_default() += 1,
        }
    }

    pub(crate) fn replies(&self) -> usize {
        self.replies
    }

    /// Returns the share of the failures that are `NotExecuted`, or `None` if no call has failed.
    pub(crate) fn not_executed_percent(&self) -> Option<f64> {
        let all: usize = self.failures.values().sum();
        if all == 0 {
            return None;
        }
        let not_executed = self.failures.get(&Failure::NotExecuted).copied().unwrap_or(0);
        Some(100.0 * not_executed as f64 / all as f64)
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { replies_by_second, failures, .. } = self;
        write!(formatter, "replies in each second {replies_by_second:?}, failures after the warm-up {failures:?}")
    }
}
