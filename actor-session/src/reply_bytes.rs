//! Takes the bytes of replies out of the buffer that they were read into.

use bytes::Bytes;

/// Replies up to this length, in bytes, are copied. The caller may take a reply late, and must not keep the whole read
/// buffer alive until then.
pub(super) const COPIED_MAX: usize = 2048;

/// The replies of one read. Short ones that follow each other share a copy of at most [`COPIED_MAX`] bytes, which saves
/// an allocation for each.
pub(super) struct ReplyBytes<'a> {
    batch: &'a Bytes,
    /// A copy of a part of the batch, and the position at which that part begins.
    copy: Bytes,
    start: usize,
}

impl<'a> ReplyBytes<'a> {
    pub(super) fn of(batch: &'a Bytes) -> Self {
        Self { batch, copy: Bytes::new(), start: 0 }
    }

    /// Returns `reply`, which is a part of the batch.
    #[inline]
    pub(super) fn take(&mut self, reply: &[u8]) -> Bytes {
        if reply.len() > COPIED_MAX {
            return self.batch.slice_ref(reply);
        }
        // The reply's position in the batch. If the current copy covers it, the reply shares that copy.
        let start = reply.as_ptr().addr().wrapping_sub(self.batch.as_ptr().addr());
        let copied = self.copy.get(start.wrapping_sub(self.start)..).and_then(|copy| copy.get(..reply.len()));
        if let Some(copied) = copied {
            return self.copy.slice_ref(copied);
        }
        let rest = self.batch.get(start..).unwrap_or_default();
        // No other reply would share this copy.
        if rest.len() <= reply.len() || reply.len() > COPIED_MAX / 2 {
            return Bytes::copy_from_slice(reply);
        }
        self.copy = Bytes::copy_from_slice(rest.get(..COPIED_MAX).unwrap_or(rest));
        self.start = start;
        self.copy.slice(..reply.len())
    }
}

#[cfg(test)]
#[allow(clippy::indexing_slicing, clippy::arithmetic_side_effects, clippy::unwrap_used)]
mod tests {
    use super::*;

    fn batch() -> Bytes {
        (0..10_000_u32).map(|position| (position % 251) as u8).collect()
    }

    #[test]
    fn replies_of_any_length_keep_their_bytes() {
        let batch = batch();
        for length in [0, 1, 7, COPIED_MAX / 2, COPIED_MAX / 2 + 1, COPIED_MAX, COPIED_MAX + 1] {
            let mut replies = ReplyBytes::of(&batch);
            for frame in batch.chunks_exact(length + 10) {
                assert_eq!(replies.take(&frame[10..]), &frame[10..], "{length} bytes");
            }
        }
    }

    #[test]
    fn short_replies_share_a_small_copy_and_do_not_keep_the_batch_alive() {
        let batch = batch();
        let mut replies = ReplyBytes::of(&batch);
        let first = replies.take(&batch[10..20]);
        let second = replies.take(&batch[30..40]);
        assert_eq!(second.as_ptr().addr() - first.as_ptr().addr(), 20);
        drop((replies, second));
        assert!(batch.is_unique());
        assert_eq!(first.try_into_mut().unwrap().capacity(), COPIED_MAX);
    }

    #[test]
    fn a_long_reply_is_not_copied() {
        let batch = batch();
        assert_eq!(ReplyBytes::of(&batch).take(&batch[10..]).as_ptr(), batch[10..].as_ptr());
    }
}
