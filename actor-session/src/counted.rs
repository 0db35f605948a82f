//! Counts the bytes that messages hold in memory.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// A byte count shared by many messages.
#[derive(Debug, Clone, Default)]
pub(crate) struct ByteCount(Arc<AtomicU64>);

/// The share of one message. It is subtracted from the count when this is dropped.
#[derive(Debug)]
pub(crate) struct Counted {
    count: ByteCount,
    bytes: u64,
}

impl ByteCount {
    #[inline]
    pub(crate) fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Adds a message of this many bytes.
    pub(crate) fn count(&self, bytes: u64) -> Counted {
        let mut counted = Counted { count: self.clone(), bytes: 0 };
        counted.add(bytes);
        counted
    }
}

impl Counted {
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn add(&mut self, bytes: u64) {
        self.bytes = self.bytes.saturating_add(bytes);
        self.count.0.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Sets the share of this message to zero.
    pub(crate) fn clear(&mut self) {
        self.count.0.fetch_sub(std::mem::take(&mut self.bytes), Ordering::Relaxed);
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.clear();
    }
}
