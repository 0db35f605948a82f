//! Limits the retries after `Overloaded`, so that they cannot deepen an overload.

/// How many calls earn one retry. Together with the reserve, that stays below a fifth.
const PRICE: u64 = 7;
/// Pays for the retries of a client that has made only a few calls.
const RESERVE: u64 = 10 * PRICE;

/// The calls that have not paid for a retry yet.
pub(super) struct RetryBudget(u64);

impl RetryBudget {
    pub(super) fn new() -> Self {
        Self(RESERVE)
    }

    pub(super) fn earn(&mut self) {
        self.0 += 1;
    }

    /// Pays for a retry. Returns `false` if there is too little.
    pub(super) fn spend(&mut self) -> bool {
        let Some(rest) = self.0.checked_sub(PRICE) else { return false };
        self.0 = rest;
        true
    }

    /// Drops a part of the savings. Otherwise a calm hour would pay for retrying each call of an overload.
    pub(super) fn fade(&mut self) {
        let savings = self.0.saturating_sub(RESERVE);
        self.0 -= savings.div_ceil(8);
    }
}
