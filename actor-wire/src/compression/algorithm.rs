//! The algorithms that compress a block.
//!
//! Without the feature `compression`, there is none. An `Option<Compression>` then takes no space, and the compiler removes
//! all code that depends on it.

/// An algorithm with which a node compresses its messages. Pass it to `NodeBuilder::compression`.
///
/// ```
/// # use distributed_actor::{Compression, Node};
/// let builder = Node::builder().compression(Compression::Lz4);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Compression {
    /// LZ4, which is fast enough to save time on networks below about 1 Gbit/s.
    #[cfg(feature = "compression")]
    Lz4,
}

#[cfg_attr(not(feature = "compression"), allow(unused_variables, reason = "there is no algorithm that uses them"))]
impl Compression {
    /// Returns the algorithm that has this number on the wire, if this program has it.
    #[doc(hidden)]
    #[must_use]
    pub fn from_code(code: u8) -> Option<Self> {
        #[cfg(feature = "compression")]
        if code == Self::Lz4.code() {
            return Some(Self::Lz4);
        }
        None
    }

    /// Returns the number of the algorithm on the wire.
    #[doc(hidden)]
    #[must_use]
    pub fn code(self) -> u8 {
        match self {
            #[cfg(feature = "compression")]
            Self::Lz4 => 1,
        }
    }

    /// Compresses a block. The result may be longer.
    pub(super) fn compress(self, plain: &[u8]) -> Vec<u8> {
        match self {
            #[cfg(feature = "compression")]
            Self::Lz4 => lz4_flex::block::compress(plain),
        }
    }

    /// Decompresses a block. Returns `false` unless it is valid, and fills `plain` exactly.
    pub(super) fn decompress(self, block: &[u8], plain: &mut [u8]) -> bool {
        match self {
            #[cfg(feature = "compression")]
            Self::Lz4 => lz4_flex::block::decompress_into(block, plain).is_ok_and(|length| length == plain.len()),
        }
    }
}
