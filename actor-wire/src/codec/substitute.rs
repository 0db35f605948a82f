//! Other encodings of the values in a message, for readers of earlier releases.
//!
//! Arguments are encoded before there is a connection, so it is not known yet what their reader knows.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;

use super::EncodeBuffer;

/// The encodings that a reader knows. Each includes those before it.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reads {
    /// Release 0.1.0.
    Compact,
    /// Release 0.1.1.
    Names,
    /// Lists of bytes in values with names, too.
    All,
}

/// The substitutes of a message, in its order. Few messages have any, so this is one word.
#[derive(Debug, Clone, Default)]
pub(super) struct Substitutes(Option<Arc<Vec<Substitute>>>);

/// Other encodings of one value.
#[derive(Debug, Clone)]
pub(super) struct Substitute {
    /// The place of the value in the message.
    pub(super) range: Range<usize>,
    pub(super) compact: Option<Bytes>,
    pub(super) without_byte_lists: Option<Bytes>,
    /// The flags that make the streams in the value write their items with names.
    pub(super) streams: Vec<Arc<AtomicBool>>,
}

impl Substitutes {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn push(&mut self, substitute: Substitute) {
        if substitute.compact.is_some() || substitute.without_byte_lists.is_some() {
            Arc::make_mut(self.0.get_or_insert_default()).push(substitute);
        }
    }

    /// Forgets the values that do not end within this length.
    pub(super) fn truncate(&mut self, length: usize) {
        if let Some(all) = &mut self.0 {
            Arc::make_mut(all).retain(|substitute| substitute.range.end <= length);
        }
    }

    /// Appends `message` to `out`, with the substitutes that the reader needs.
    #[cold]
    pub(super) fn apply(&self, message: &Bytes, reads: Reads, out: &mut EncodeBuffer) {
        let mut copied = 0;
        for substitute in self.0.iter().flat_map(|all| all.iter()) {
            let is_compact = reads == Reads::Compact;
            let Some(bytes) = (if is_compact { &substitute.compact } else { &substitute.without_byte_lists }) else {
                continue;
            };
            out.put_bytes(message.slice(copied..substitute.range.start));
            out.put_bytes_of(bytes);
            copied = substitute.range.end;
            substitute.streams.iter().for_each(|is_named| is_named.store(!is_compact, Ordering::Relaxed));
        }
        out.put_bytes(message.slice(copied..));
    }
}
