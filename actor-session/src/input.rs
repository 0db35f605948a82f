//! Splitting received bytes into frames.

use super::close::CloseReason;

const LENGTH: usize = 4;
const CHECKSUM: usize = 4;
/// Bytes before the body of a frame that has a checksum.
pub(super) const PREFIX_LENGTH_MAX: usize = LENGTH + CHECKSUM;

/// The format that separates frames in a stream of bytes (`docs/protocol.md`, section 2).
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Framing {
    pub(crate) checksum: bool,
    /// Longest body, in bytes.
    pub(crate) length_max: u32,
}

impl Framing {
    /// Returns how many bytes of `input` are whole frames, and the error in the frame after them, if there is one.
    ///
    /// Stops before the first frame for whose body `stops` returns `true`.
    pub(crate) fn whole_until(
        self,
        input: &[u8],
        mut stops: impl FnMut(&[u8]) -> bool,
    ) -> (usize, Option<CloseReason>) {
        let mut whole = 0_usize;
        loop {
            let rest = input.get(whole..).unwrap_or_default();
            let Some(length) = rest.first_chunk::<LENGTH>() else { return (whole, None) };
            let length = u32::from_le_bytes(*length);
            if length == 0 || length > self.length_max {
                return (whole, Some(CloseReason::FrameLength { length, limit: self.length_max }));
            }
            let total = prefix_length(self.checksum).saturating_add(length as usize);
            let Some(frame) = rest.get(..total) else { return (whole, None) };
            if frame.get(prefix_length(self.checksum)..).is_some_and(&mut stops) {
                return (whole, None);
            }
            whole = whole.saturating_add(total);
        }
    }

    /// Takes the body of the first frame from the front of `whole`. Returns `None` if nothing is left.
    #[inline]
    pub(crate) fn next<'a>(
        self,
        whole: &mut &'a [u8],
        hasher: &crate::checksum::Hasher,
    ) -> Result<Option<&'a [u8]>, CloseReason> {
        let Some((length, rest)) = whole.split_first_chunk::<LENGTH>() else { return Ok(None) };
        let (checksum, rest) = match rest.split_first_chunk::<CHECKSUM>() {
            Some((checksum, rest)) if self.checksum => (Some(u32::from_le_bytes(*checksum)), rest),
            _ => (None, rest),
        };
        let (body, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or(CloseReason::Truncated)?;
        *whole = rest;
        let is_intact = checksum.is_none_or(|checksum| {
            let mut hasher = hasher.clone();
            hasher.update(body);
            hasher.finalize() == checksum
        });
        if is_intact { Ok(Some(body)) } else { Err(CloseReason::ChecksumMismatch) }
    }
}

/// Returns the number of bytes before the body of a frame.
#[inline]
pub(super) fn prefix_length(has_checksum: bool) -> usize {
    if has_checksum { PREFIX_LENGTH_MAX } else { LENGTH }
}
