//! Room on the disk that a store keeps for deleting and cleaning, which have to write before they free any.

use std::fs::File;

use fs4::fs_std::FileExt;

/// The smallest piece that is worth asking for.
const BLOCK_LENGTH: u64 = 4096;

/// The blocks of a file whose content means nothing. A file system that cannot allocate blocks has no reserve.
pub(super) struct Reserve(pub(super) File);

impl Reserve {
    /// Brings the reserve to about this length, or as close as the disk allows.
    pub(super) fn set(&self, length: u64) {
        let mut held = self.0.metadata().map_or(0, |file| file.len());
        if held > 2 * length {
            let _ = self.0.set_len(length);
        }
        let mut step = length.saturating_sub(held);
        while step >= BLOCK_LENGTH {
            if FileExt::allocate(&self.0, held + step).is_ok() {
                held += step;
            }
            step = (step / 2).min(length - held);
        }
    }

    /// Gives the room to the disk.
    pub(super) fn give_up(&self) {
        // Some file systems reuse blocks only after their release is durable.
        let _ = self.0.set_len(0).and_then(|()| self.0.sync_all());
    }
}
