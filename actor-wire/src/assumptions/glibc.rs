//! What this project assumes of the allocator of the GNU C library.

use std::{hint::black_box, sync::Once};

/// The default limit of a message. A program that frees one such message has the same effect on the allocator.
const BLOCK_LENGTH: usize = 4 * 1024 * 1024;

/// Lets each arena of the allocator keep 8 MiB of free memory, instead of returning it to the operating system at once.
///
/// glibc keeps twice as much as the largest block that was freed so far (`M_MMAP_THRESHOLD` in `man mallopt`). A decoded value has many
/// small blocks, and the buffers of messages are reused. So without this, each large value waits for new pages.
///
/// This has no effect on 32 bits, or if the program has set the allocator's thresholds itself.
pub(crate) fn keep_free_memory() {
    static DONE: Once = Once::new();
    if cfg!(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64")) {
        // The block is never written, so it takes no pages.
        DONE.call_once(|| drop(black_box(Vec::<u8>::with_capacity(BLOCK_LENGTH))));
    }
}

#[cfg(test)]
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
mod tests {
    use super::*;

    /// Returns how many new pages this thread has touched.
    fn page_faults() -> u64 {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        let (_, after_name) = stat.rsplit_once(") ").unwrap();
        after_name.split(' ').nth(7).unwrap().parse().unwrap()
    }

    #[test]
    fn glibc_keeps_the_pages_of_a_dropped_value_once_a_larger_block_was_freed() {
        let make_and_drop = || drop(black_box(vec![vec![1_u8; 1000]; 2000]));
        keep_free_memory();
        make_and_drop();
        let before = page_faults();
        for _ in 0..20 {
            make_and_drop();
        }
        // Each value has 500 pages.
        let faults = page_faults() - before;
        assert!(faults < 1000, "{faults}");
    }
}
