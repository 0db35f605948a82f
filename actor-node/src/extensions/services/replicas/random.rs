//! Random numbers that follow from a seed, so that a simulated run can be repeated.

pub(super) struct Random(pub(super) u64);

impl Random {
    /// Returns a number of 24 bits.
    #[inline]
    pub(super) fn number(&mut self) -> u32 {
        // A linear congruential generator with Knuth's constants. Only its high bits are good.
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 40) as u32
    }

    /// Returns a generator whose numbers have nothing to do with those of this one.
    pub(super) fn fork(&mut self) -> Self {
        Self(u64::from(self.number()) << 24 | u64::from(self.number()))
    }

    /// Returns a number from 0 up to 1.
    #[inline]
    pub(super) fn fraction(&mut self) -> f32 {
        self.number() as f32 / 16_777_216.0
    }
}
