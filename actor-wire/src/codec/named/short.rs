//! Copies and compares short strings, such as names. For so few bytes, a call of `memcpy` or `memcmp` is most of the work.
//!
//! The first and the last `N` bytes cover a string of `N` to `2 * N` bytes, and each end takes one instruction.

/// The length of the longest string that is short, in bytes.
pub(super) const LENGTH_MAX: usize = 32;

/// Copies a short string to the front of `room`.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn copy(string: &[u8], room: &mut [u8; LENGTH_MAX]) {
    let Some(room) = room.get_mut(..string.len()) else { return };
    match string.len() {
        4..=8 => copy_ends::<4>(string, room),
        2..=3 => copy_ends::<2>(string, room),
        9..=16 => copy_ends::<8>(string, room),
        17.. => copy_ends::<16>(string, room),
        _ => copy_ends::<1>(string, room),
    }
}

/// Compares two strings of any length.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(super) fn is_equal(ours: &[u8], theirs: &[u8]) -> bool {
    match ours.len() {
        length if length != theirs.len() => false,
        4..=8 => have_equal_ends::<4>(ours, theirs),
        2..=3 => have_equal_ends::<2>(ours, theirs),
        9..=16 => have_equal_ends::<8>(ours, theirs),
        17..=32 => have_equal_ends::<16>(ours, theirs),
        _ => ours.iter().eq(theirs),
    }
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn copy_ends<const N: usize>(from: &[u8], to: &mut [u8]) {
    if let (Some(from), Some(to)) = (from.first_chunk::<N>(), to.first_chunk_mut()) {
        *to = *from;
    }
    if let (Some(from), Some(to)) = (from.last_chunk::<N>(), to.last_chunk_mut()) {
        *to = *from;
    }
}

#[cfg_attr(not(debug_assertions), inline(always))]
fn have_equal_ends<const N: usize>(ours: &[u8], theirs: &[u8]) -> bool {
    ours.first_chunk::<N>() == theirs.first_chunk() && ours.last_chunk::<N>() == theirs.last_chunk()
}

#[cfg(test)]
#[allow(clippy::indexing_slicing, reason = "a test that panics has failed")]
mod tests {
    use super::*;

    #[test]
    fn each_byte_of_a_short_string_is_copied() {
        for length in 0..=LENGTH_MAX {
            let string: Vec<u8> = (1..).take(length).collect();
            let mut room = [0; LENGTH_MAX];
            copy(&string, &mut room);
            assert_eq!(room[..length], string);
        }
    }

    #[test]
    fn each_byte_and_the_length_are_compared() {
        for length in 0..70 {
            let ours = vec![1; length];
            assert!(is_equal(&ours, &ours));
            for position in 0..length {
                let mut theirs = ours.clone();
                theirs[position] = 2;
                assert!(!is_equal(&ours, &theirs));
                assert!(!is_equal(&ours, &ours[..position]));
            }
        }
    }
}
