//! Estimates whether data will shrink.
//!
//! Trying to compress images or encrypted data takes about as long as sending them over a fast network. So a sample is searched
//! for repeats first. Its size grows only with the square root of the data's length.
//!
//! The sample has the word at each *step* through the data, and the words at all positions of a *stretch* that is one step long.
//! Whatever the period of a pattern, the sample thus has two words that are a multiple of it apart.

/// Data from this length on, in bytes, is searched for longer words.
const LONG: usize = 8192;
/// The number of bytes that are read for a word.
const READ_LENGTH: usize = 8;

/// Returns `true` if a sample of `data` has repeats that a compressor would use.
pub(super) fn has_repeats(data: &[u8]) -> bool {
    if data.len() < 4 * READ_LENGTH {
        false
    } else if data.len() < LONG {
        // The sample is small, and a single stretch may lie within a random id.
        search::<4, 256>(data, 2)
    } else {
        // Data with few different bytes, such as hexadecimal digits, would repeat a short word by chance.
        search::<6, 1024>(data, 1)
    }
}

/// Searches the sample for two equal words of `WORD_LENGTH` bytes, with a table of `SLOTS` hashes.
#[inline(always)]
fn search<const WORD_LENGTH: usize, const SLOTS: usize>(data: &[u8], stretches: usize) -> bool {
    // An odd step meets all fields of records whose length is a power of two.
    let step = (data.len() / stretches).isqrt() | 1;
    // The hash of a word of zeros is 0, so such a word counts as a repeat.
    let mut table = [0; SLOTS];
    for word in data.windows(READ_LENGTH).step_by(step) {
        let hash = hash_of::<WORD_LENGTH>(word);
        if std::mem::replace(&mut table[hash as usize % SLOTS], hash) == hash {
            return true;
        }
    }
    for stretch in 1..=stretches {
        // The stretch lies between two steps, because the word at a step would find itself.
        let step_before = data.len() / (stretches + 1) * stretch / step;
        for word in data[step_before * step + 1..].windows(READ_LENGTH).take(step - 1) {
            let hash = hash_of::<WORD_LENGTH>(word);
            if table[hash as usize % SLOTS] == hash {
                return true;
            }
        }
    }
    false
}

/// Returns the Fibonacci hash of the first `LENGTH` bytes.
#[inline(always)]
fn hash_of<const LENGTH: usize>(bytes: &[u8]) -> u32 {
    let read = bytes.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    let word = read & (u64::MAX >> (8 * (READ_LENGTH - LENGTH)));
    let product = word.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    // The highest bits are the best ones, and choose the slot.
    ((product >> 32) as u32).rotate_left(10)
}
