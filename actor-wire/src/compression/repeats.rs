//! Estimates whether data will shrink.
//!
//! Trying to compress images or encrypted data takes about as long as sending them over a fast network. So a sample is searched
//! for repeats first. Its size grows only with the square root of the data's length.
//!
//! The sample has the words at each *step* through the data, and at all positions of two stretches that are one step long. For
//! any distance up to half of the data, it thus has two words that are this far apart.

/// The number of bytes in a word.
const WORD_LENGTH: usize = 8;
/// The table of words has `1 << TABLE_BITS` entries.
const TABLE_BITS: u32 = 10;
/// Data with few different bytes, such as hexadecimal digits, repeats half a word by chance. This allows one such repeat for so
/// many steps.
const STEPS_PER_CHANCE: usize = 64;

/// Returns `true` if a sample of `data`, which is at most a block long, has repeats that a compressor would use.
pub(super) fn has_repeats(data: &[u8]) -> bool {
    let Some(last) = data.len().checked_sub(WORD_LENGTH).filter(|last| *last >= WORD_LENGTH) else { return false };
    let step = (last / 2).isqrt();
    let steps = last / step;
    let mut sample = Sample { data, step, table: [0; 1 << TABLE_BITS], chances_left: steps / STEPS_PER_CHANCE };
    for number in 1..=steps {
        let word = word_at(data, number * step);
        if sample.repeats(number * step, word) {
            return true;
        }
        // A block has far fewer than 65,536 steps.
        sample.table[slot_of(word)] = number as u16;
    }
    for start in [last / 3, last / 3 * 2] {
        for position in start..start + step {
            if sample.repeats(position, word_at(data, position)) {
                return true;
            }
        }
    }
    false
}

/// The words at the steps through the data.
struct Sample<'a> {
    data: &'a [u8],
    step: usize,
    /// The number of a step, by the hash of its word's first half.
    table: [u16; 1 << TABLE_BITS],
    /// How many more repeats of half a word are taken for chance.
    chances_left: usize,
}

impl Sample<'_> {
    /// Returns `true` if the word at `position` is also at a step, and not by chance.
    #[inline(always)]
    fn repeats(&mut self, position: usize, word: u64) -> bool {
        let other_position = usize::from(self.table[slot_of(word)]) * self.step;
        let other = word_at(self.data, other_position);
        if first_half(other) != first_half(word) || other_position == position {
            return false;
        }
        if other == word || self.chances_left == 0 {
            return true;
        }
        self.chances_left -= 1;
        false
    }
}

#[inline(always)]
fn word_at(data: &[u8], position: usize) -> u64 {
    let word = data.get(position..).and_then(<[u8]>::first_chunk);
    word.map_or(0, |word| u64::from_le_bytes(*word))
}

#[inline(always)]
fn first_half(word: u64) -> u32 {
    word as u32
}

/// Fibonacci hashing.
#[inline(always)]
fn slot_of(word: u64) -> usize {
    (first_half(word).wrapping_mul(0x9e37_79b1) >> (u32::BITS - TABLE_BITS)) as usize
}
