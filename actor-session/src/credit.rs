//! Credit: room at the receiver for messages (`docs/protocol.md`, section 6).

/// The most credit that the receiver collects before it returns it. On a long path, the sender has to do without that
/// credit for a whole round trip.
const BATCH_MAX: u64 = 1024 * 1024;

/// The further credit for requests, and for replies, that a sender may use on a long path, or beside a stuck actor.
pub(crate) const RESERVE: u64 = 16 * 1024 * 1024;

/// Credit for sending.
#[derive(Debug, Default)]
pub(crate) struct CreditOut {
    /// The credit at the start, without a reserve.
    window: u64,
    /// What the receiver may raise the credit to.
    most: u64,
    available: u64,
    /// The part of the credit that is meant for long paths, and that this path does not need.
    withheld: u64,
}

impl CreditOut {
    pub(crate) fn new(window: u64) -> Self {
        Self::growing(window, 1)
    }

    /// Creates credit that the receiver may raise to `factor` times the window.
    pub(crate) fn growing(window: u64, factor: u64) -> Self {
        Self { window, most: window.saturating_mul(factor), available: window, withheld: 0 }
    }

    /// Creates credit with a reserve, which only [`cover`](Self::cover) releases.
    pub(crate) fn with_reserve(window: u64, reserve: u64) -> Self {
        let most = window.saturating_add(reserve);
        Self { window, most, available: most, withheld: reserve }
    }

    /// Releases as much of the reserve as it takes to have `bytes` in flight, and withholds the rest. `bytes` is what
    /// keeps a path with a long round trip full, and 0 for other paths.
    pub(crate) fn cover(&mut self, bytes: u64) {
        // Some free credit stays, so that small messages do not wait for a slow actor that holds the reserve.
        let spare = self.available.saturating_sub(BATCH_MAX).max(self.withheld);
        self.withheld = self.most.saturating_sub(bytes.max(self.window)).min(spare);
    }

    /// Returns the cost of a message of this length. It is never more than the whole window.
    #[inline]
    pub(crate) fn cost(&self, length: u64) -> u64 {
        length.min(self.window)
    }

    #[inline]
    pub(crate) fn available(&self) -> u64 {
        self.available.saturating_sub(self.withheld)
    }

    #[inline]
    pub(crate) fn has(&self, cost: u64) -> bool {
        cost <= self.available()
    }

    /// Takes `cost`. Returns `false` if there is not enough credit.
    #[inline]
    pub(crate) fn take(&mut self, cost: u64) -> bool {
        if !self.has(cost) {
            return false;
        }
        self.available = self.available.saturating_sub(cost);
        true
    }

    /// Returns the credit that is available with up to `loan` bytes of the withheld reserve.
    pub(crate) fn available_with(&self, loan: u64) -> u64 {
        self.available.saturating_sub(self.withheld.saturating_sub(loan))
    }

    /// Acts like [`take`](Self::take), and may use up to `loan` bytes of the withheld reserve.
    pub(crate) fn take_with(&mut self, cost: u64, loan: u64) -> bool {
        if cost > self.available_with(loan) {
            return false;
        }
        self.available = self.available.saturating_sub(cost);
        true
    }

    /// Adds credit that the receiver gives. Returns `false` if it is more than the receiver may give.
    pub(crate) fn give(&mut self, amount: u64) -> bool {
        let Some(available) = self.available.checked_add(amount).filter(|sum| *sum <= self.most) else { return false };
        self.available = available;
        true
    }
}

/// Credit for receiving.
#[derive(Debug, Default)]
pub(crate) struct CreditIn {
    window: u64,
    /// What the sender may take beyond the window, to fill a long path.
    reserve: u64,
    /// Credit for messages that have arrived and are not consumed.
    held: u64,
    /// Credit for consumed messages that was not returned to the sender yet.
    consumed: u64,
    /// Credit is returned when `consumed` reaches this.
    threshold: u64,
}

impl CreditIn {
    /// Creates the credit for a window. `largest` is the cost of the largest message. Credit is returned in batches.
    /// They are small enough that the credit held back never blocks that message.
    pub(crate) fn new(window: u64, largest: u64) -> Self {
        let threshold = (window / 4).min(window.saturating_sub(largest)).clamp(1, BATCH_MAX);
        Self { window, reserve: 0, held: 0, consumed: 0, threshold }
    }

    pub(crate) fn with_reserve(self, reserve: u64) -> Self {
        Self { reserve, ..self }
    }

    /// Returns the cost of a message of this length, by the rule that its sender uses.
    #[inline]
    pub(crate) fn cost(&self, length: u64) -> u64 {
        length.min(self.window)
    }

    /// Notes that a message begins to arrive. Returns `false` if the sender had no credit for it.
    #[inline]
    pub(crate) fn begin(&mut self, cost: u64) -> bool {
        let held = self.held.saturating_add(cost);
        if held.saturating_add(self.consumed) > self.window.saturating_add(self.reserve) {
            return false;
        }
        self.held = held;
        true
    }

    /// Notes that a message was processed or dropped, so that its credit can go back to the sender.
    #[inline]
    pub(crate) fn consume(&mut self, cost: u64) {
        let cost = cost.min(self.held);
        self.held = self.held.saturating_sub(cost);
        self.consumed = self.consumed.saturating_add(cost);
    }

    /// Returns `true` if enough was consumed to be worth a frame that returns its credit.
    #[inline]
    pub(crate) fn is_due(&self) -> bool {
        self.consumed >= self.threshold
    }

    /// Takes the credit to return to the sender.
    #[inline]
    pub(crate) fn take(&mut self) -> u64 {
        std::mem::take(&mut self.consumed)
    }

    /// Makes the window larger. The sender gets the difference with the next credit.
    pub(crate) fn grow(&mut self, by: u64) {
        self.window = self.window.saturating_add(by);
        self.consumed = self.consumed.saturating_add(by);
        self.threshold = BATCH_MAX.min(self.window / 4);
    }

    #[inline]
    pub(crate) fn window(&self) -> u64 {
        self.window
    }

    /// Stops returning credit, because the connection has ended. `held` is the cost of the messages that remain in
    /// memory, such as replies that their callers have not taken yet.
    #[inline]
    pub(crate) fn end(&mut self, held: u64) {
        *self = Self { held: self.held.min(held), consumed: 0, threshold: u64::MAX, ..*self };
    }

    #[inline]
    pub(crate) fn held(&self) -> u64 {
        self.held
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn the_reserve_is_released_as_far_as_the_path_needs_it() {
        let mut credit = CreditOut::with_reserve(8 * MIB, RESERVE);
        assert_eq!(credit.available(), 8 * MIB);
        for (needed, available) in [(3, 8), (10, 10), (99, 24), (0, 8)] {
            credit.cover(needed * MIB);
            assert_eq!(credit.available(), available * MIB);
        }
        assert!(!credit.give(1));
    }

    #[test]
    fn a_reserve_that_is_in_use_is_withheld_only_when_it_returns() {
        let mut credit = CreditOut::with_reserve(8 * MIB, RESERVE);
        credit.cover(24 * MIB);
        assert!(credit.take(20 * MIB));
        credit.cover(0);
        assert_eq!(credit.available(), BATCH_MAX);
        assert!(credit.give(20 * MIB));
        credit.cover(0);
        assert_eq!(credit.available(), 8 * MIB);
    }

    #[test]
    fn a_receiver_accepts_its_window_and_the_reserve_and_no_more() {
        let mut credit = CreditIn::new(8 * MIB, 4 * MIB).with_reserve(RESERVE);
        assert!(credit.begin(24 * MIB) && !credit.begin(1));
    }
}
