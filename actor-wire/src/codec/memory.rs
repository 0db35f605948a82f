//! Memory that the decoded values of many calls share.

/// Limits the memory that the decoded values of many calls take together.
///
/// If a decoder's [context](super::DecodeContext::with_memory) has such a limit, the decoder reserves memory before a
/// value takes more than half a KiB of heap. The reservation then belongs to the system, which releases it when the
/// value is gone: see [`InvocationDecoder::into_permit`](crate::InvocationDecoder::into_permit).
pub trait DecodeMemory: Send + Sync + 'static {
    /// Reserves `bytes` of heap. Returns `false` if there is no room, and the value is refused.
    fn take(&self, bytes: usize) -> bool;

    /// Releases memory that was reserved but not needed.
    fn give_back(&self, bytes: usize);
}
