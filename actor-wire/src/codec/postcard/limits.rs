//! Limits for decoded values.

use crate::codec::stack::DEPTH_DEFAULT;

/// Limits the nesting and the memory of decoded values.
///
/// The limits apply to each argument and each result separately.
///
/// The heap that a value takes is estimated, and may be more than the estimate. Counted are `size_of` of each element
/// of a list or map, the length of each string and byte string, and `size_of` of values that must be boxed because they
/// are larger than the value that holds them. The overhead of allocators and containers is not counted: spare capacity
/// can double the size of a list, and a map or set of one entry takes room for 4 (`HashMap`) or 11 (`BTreeMap`).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DecodeLimits {
    /// Limits the levels of nesting. Default: 2,048.
    ///
    /// Each list, map, struct, tuple, enum, option and newtype is a level, so a linked list of `Option<Box<Node>>`
    /// takes two levels for each node. Values of types such as `serde_json::Value`, untagged enums and flattened structs
    /// may nest an eighth as deep as this, or 256 levels if that is more.
    ///
    /// Up to the default, a value is also refused once it takes 1 MiB of stack (512 KiB on Windows and in a web page).
    /// That leaves out the code that serde derives to read a tagged or untagged enum from its own buffer.
    /// With a higher limit, the program has to give its threads enough stack. A sender refuses what is deeper than the
    /// default, or than the highest limit in its process.
    pub depth_max: u32,
    /// The heap that any value may take, however short its message, in bytes. Default: 16 MiB.
    pub heap_base_bytes: usize,
    /// The additional heap that a value may take for each byte of its message, in bytes. Default: 64.
    pub heap_per_message_byte: usize,
}

impl DecodeLimits {
    /// Returns the heap limit for a value in a message of this length, in bytes.
    #[inline]
    pub(super) fn heap_bytes(&self, message_length: usize) -> usize {
        self.heap_base_bytes.saturating_add(self.heap_per_message_byte.saturating_mul(message_length))
    }
}

impl Default for DecodeLimits {
    fn default() -> Self {
        Self { depth_max: DEPTH_DEFAULT, heap_base_bytes: 16 * 1024 * 1024, heap_per_message_byte: 64 }
    }
}
