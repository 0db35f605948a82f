//! The distribution of latencies.

use actor_core::LATENCY_BOUNDS;
use serde::{Deserialize, Serialize};

/// How many calls took how long.
///
/// The buckets are the same for all methods: see [`BOUNDS`](Self::BOUNDS).
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Histogram {
    /// The number of calls in each bucket. The last ones are omitted if they are empty.
    pub counts: Vec<u64>,
    /// The sum of all latencies.
    pub sum_seconds: f64,
}

impl Histogram {
    /// The upper bounds of all buckets but the last one, in seconds. The last bucket holds what took longer.
    pub const BOUNDS: [f64; LATENCY_BOUNDS.len()] = {
        let mut bounds = [0.0; LATENCY_BOUNDS.len()];
        let mut index = 0;
        while index < bounds.len() {
            bounds[index] = LATENCY_BOUNDS[index] as f64 / 1e9;
            index += 1;
        }
        bounds
    };

    pub(crate) fn of(counts: &[u64], sum_seconds: f64) -> Self {
        let used = counts.iter().rposition(|count| *count > 0).map_or(0, |last| last + 1);
        Self { counts: counts.iter().take(used).copied().collect(), sum_seconds }
    }

    /// Returns the number of calls.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().copied().fold(0, u64::saturating_add)
    }

    /// Returns the latency in seconds that this part of the calls did not exceed: `quantile(0.99)` is the 99th
    /// percentile. Interpolates within a bucket. Returns `None` if there were no calls.
    #[must_use]
    pub fn quantile(&self, part: f64) -> Option<f64> {
        let rank = part.clamp(0.0, 1.0) * self.count() as f64;
        let mut below = 0.0;
        let mut lower = 0.0;
        for (index, count) in self.counts.iter().enumerate().filter(|(_, count)| **count > 0) {
            let count = *count as f64;
            let upper = Self::BOUNDS.get(index).copied();
            if index > 0 {
                lower = Self::BOUNDS.get(index - 1).copied().unwrap_or(lower);
            }
            if below + count >= rank {
                return Some(upper.map_or(lower, |upper| lower + (upper - lower) * ((rank - below) / count)));
            }
            below += count;
        }
        None
    }

    /// Returns the mean latency in seconds, or `None` if there were no calls.
    #[must_use]
    pub fn mean(&self) -> Option<f64> {
        let count = self.count();
        if count > 0 { Some(self.sum_seconds / count as f64) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_lies_within_the_bucket_that_contains_it() {
        let histogram = Histogram { counts: vec![90, 0, 0, 10], sum_seconds: 1.8e-4 };
        assert_eq!(histogram.count(), 100);
        assert!(histogram.quantile(0.5).is_some_and(|median| median > 0.0 && median < 1e-6));
        assert!(histogram.quantile(0.99).is_some_and(|high| high > 5e-6 && high < 1e-5));
        assert_eq!(Histogram::default().quantile(0.5), None);
    }

    #[test]
    fn a_quantile_beyond_the_last_bound_is_that_bound() {
        let mut counts = vec![0; Histogram::BOUNDS.len() + 1];
        counts[Histogram::BOUNDS.len()] = 3;
        assert_eq!(Histogram { counts, sum_seconds: 1e3 }.quantile(0.9), Some(60.0));
    }
}
