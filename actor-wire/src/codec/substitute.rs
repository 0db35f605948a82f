//! Other encodings of the values in a message: for readers of earlier releases, and for a message that is too long.
//!
//! Arguments are encoded before there is a connection, so it is not known yet what their reader knows.
//!
//! So an `EncodeBuffer` keeps substitutes for earlier releases, and the session chooses among them. If the message is
//! too long, the session has its values packed (`named/packed.rs`). The compressed form of the whole message is a substitute, too.

use std::{
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;

use super::{EncodeBuffer, named::pack};
use crate::compression::{self, Compressed};

/// A shorter value with names is not worth packing.
const PACKED_FROM: usize = 1024;

/// The encodings that a reader knows. Each includes those before it.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reads {
    /// Release 0.1.0.
    Compact,
    /// Release 0.1.1.
    Names,
    /// Release 0.1.2: lists of bytes in values with names, too.
    ByteLists,
    /// Packed values, too.
    All,
}

/// The other encodings of a message. Few messages have any, so this is one word.
#[derive(Debug, Clone, Default)]
pub(super) struct Substitutes(Option<Arc<Forms>>);

#[derive(Debug, Clone, Default)]
struct Forms {
    /// The values that have other encodings, each with its place.
    values: Vec<(Range<usize>, Encodings)>,
    /// The whole message. Rewriting it drops this form.
    compressed: Option<Compressed>,
}

/// The encodings of one value that needs names.
#[derive(Debug, Clone)]
pub(super) struct Encodings {
    /// As release 0.1.1 reads it.
    pub(super) named: Bytes,
    pub(super) with_byte_lists: Option<Bytes>,
    /// Present if only a reader with another version of the type could misread it.
    pub(super) compact: Option<Bytes>,
    /// The flags that make the streams in the value write their items with names.
    pub(super) streams: Vec<Arc<AtomicBool>>,
}

impl Encodings {
    /// Appends the encoding for this reader. If the message `is_too_long`, that is the shortest one.
    pub(super) fn put(self, reads: Reads, is_too_long: bool, out: &mut EncodeBuffer) {
        let is_long = self.named.len() >= PACKED_FROM;
        // Release 0.1.1 sends such values without names itself, so their types must not change while it runs.
        let wants_compact = reads == Reads::Compact || reads == Reads::Names && is_too_long;
        let compact = if wants_compact { self.compact.as_ref() } else { None };
        let named = match &self.with_byte_lists {
            Some(shorter) if reads >= Reads::ByteLists => shorter,
            _ => &self.named,
        };
        let start = out.len();
        let packed = if reads == Reads::All && is_too_long && is_long { pack(named) } else { None };
        match packed {
            Some(packed) => out.put_bytes(packed.into()),
            None => out.put_bytes_of(compact.unwrap_or(named)),
        }
        for is_named in &self.streams {
            is_named.store(compact.is_none(), Ordering::Relaxed);
        }
        if is_long || self.compact.is_some() {
            let range = start..out.len();
            Arc::make_mut(out.substitutes.0.get_or_insert_default()).values.push((range, self));
        }
    }
}

impl Substitutes {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    #[inline]
    pub(super) fn compressed(&self) -> Option<&Compressed> {
        if compression::IS_AVAILABLE { self.0.as_ref()?.compressed.as_ref() } else { None }
    }

    pub(super) fn set_compressed(&mut self, compressed: Compressed) {
        Arc::make_mut(self.0.get_or_insert_default()).compressed = Some(compressed);
    }

    /// Forgets the values that do not end within this length.
    pub(super) fn truncate(&mut self, length: usize) {
        if let Some(all) = &mut self.0 {
            Arc::make_mut(all).values.retain(|(range, _)| range.end <= length);
        }
    }

    /// Rewrites the values of `message` as [`Encodings::put`] does. Those from the position `shortest_from` on get their
    /// shortest form.
    #[cold]
    pub(super) fn apply(message: &mut EncodeBuffer, reads: Reads, shortest_from: Option<usize>) {
        let all = message.substitutes.0.take().map(Arc::unwrap_or_clone).unwrap_or_default();
        let before = std::mem::take(message).into_bytes();
        let mut copied = 0;
        for (range, encodings) in all.values {
            message.put_bytes(before.slice(copied..range.start));
            let is_too_long = shortest_from.is_some_and(|start| range.start >= start);
            encodings.put(reads, is_too_long, message);
            copied = range.end;
        }
        message.put_bytes(before.slice(copied..));
    }
}
