//! Random numbers that follow from a seed.

/// A splitmix64 generator: small, and good enough to spread delays.
#[derive(Debug, Clone, Default)]
pub(crate) struct Random(u64);

impl Random {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns a number less than `end`, or 0 if `end` is 0.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.next().checked_rem(end).unwrap_or(0)
    }

    pub(crate) fn next(&mut self) -> u64 {
        let state = self.0;
        self.0 = state.wrapping_add(actor_wire::SPLIT_MIX_STEP);
        actor_wire::split_mix(state)
    }
}
