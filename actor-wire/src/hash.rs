//! Hashes whose bits are the same on every machine and in every release: calls are dispatched, and actors placed, by them.

/// The distance between two states of a SplitMix64 generator.
pub const SPLIT_MIX_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

pub(crate) const fn hash_name(name: &str) -> u64 {
    hash_bytes(name.as_bytes())
}

/// Returns the FNV-1a hash of 64 bits.
#[must_use]
pub const fn hash_bytes(bytes: &[u8]) -> u64 {
    hash_more(0xcbf2_9ce4_8422_2325, bytes)
}

/// Adds bytes to an FNV-1a hash.
#[must_use]
pub const fn hash_more(mut hash: u64, bytes: &[u8]) -> u64 {
    let mut index = 0;
    while index < bytes.len() {
        hash = (hash ^ bytes[index] as u64).wrapping_mul(0x0000_0100_0000_01b3);
        index += 1;
    }
    hash
}

/// Returns the number that a SplitMix64 generator gives next, if it is in this state.
#[must_use]
#[inline]
pub const fn split_mix(state: u64) -> u64 {
    mix_bits(state.wrapping_add(SPLIT_MIX_STEP))
}

/// Mixes all bits of a number, as the last step of SplitMix64 does.
#[must_use]
#[inline]
pub const fn mix_bits(bits: u64) -> u64 {
    let bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_of_a_name_never_changes() {
        assert_eq!(hash_name(""), 0xcbf2_9ce4_8422_2325);
        assert_eq!(hash_name("foobar"), 0x8594_4171_f739_67e8);
    }

    #[test]
    fn split_mix_never_changes() {
        assert_eq!(split_mix(0), 0xe220_a839_7b1d_cdaf);
        assert_eq!(split_mix(SPLIT_MIX_STEP), 0x6e78_9e6a_a1b9_65f4);
    }
}
