//! The CRC32 of frames and hellos.

#[cfg(not(target_family = "wasm"))]
pub(crate) use crc32fast::{Hasher, hash};

#[cfg(target_family = "wasm")]
pub(crate) use self::small::{Hasher, hash};

/// For web pages. The tables of `crc32fast` have 16 KiB, which cannot be compressed.
#[cfg(any(target_family = "wasm", test))]
#[allow(clippy::indexing_slicing, reason = "each index is a byte")]
mod small {
    static TABLE: [u32; 256] = {
        let mut table = [0; 256];
        // Eight steps for each entry, one for each bit of its byte.
        let mut step = 0;
        while step < 256 * 8 {
            let byte = step / 8;
            let is_first_bit = step % 8 == 0;
            let rest = if is_first_bit { byte as u32 } else { table[byte] };
            table[byte] = (rest >> 1) ^ if rest & 1 == 1 { 0xedb8_8320 } else { 0 };
            step += 1;
        }
        table
    };

    #[derive(Debug, Clone)]
    pub(crate) struct Hasher(u32);

    impl Hasher {
        pub(crate) fn new() -> Self {
            Self(!0)
        }

        pub(crate) fn update(&mut self, bytes: &[u8]) {
            self.0 = bytes.iter().fold(self.0, |rest, byte| (rest >> 8) ^ TABLE[usize::from(rest as u8 ^ byte)]);
        }

        pub(crate) fn finalize(self) -> u32 {
            !self.0
        }
    }

    pub(crate) fn hash(bytes: &[u8]) -> u32 {
        let mut hasher = Hasher::new();
        hasher.update(bytes);
        hasher.finalize()
    }

    #[test]
    fn a_page_computes_the_checksums_of_other_nodes() {
        let bytes: Vec<_> = (0..5000).map(|seed| actor_wire::split_mix(seed) as u8).collect();
        for length in (0..64).chain([bytes.len()]) {
            assert_eq!(hash(&bytes[..length]), crc32fast::hash(&bytes[..length]), "{length}");
        }
    }
}
