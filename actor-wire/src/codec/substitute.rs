//! Shorter forms of a message: with its values packed (`named/packed.rs`), or compressed as a whole.
//!
//! Arguments are encoded before there is a connection, so their length limit is not known yet. An `EncodeBuffer` notes
//! where its long values with names stand, and the session has them packed if the message is too long.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;

use super::{EncodeBuffer, named::pack};
use crate::compression::{self, Compressed};

/// A shorter value with names is not worth packing.
const PACKED_FROM: usize = 1024;

/// What a message needs for its shorter forms. Few messages have any, so this is one word.
#[derive(Debug, Clone, Default)]
pub(super) struct Substitutes(Option<Arc<Forms>>);

#[derive(Debug, Clone, Default)]
struct Forms {
    /// The places of the values that may be packed.
    values: Vec<Range<usize>>,
    /// The whole message. Rewriting it drops this form.
    compressed: Option<Compressed>,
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
            Arc::make_mut(all).values.retain(|range| range.end <= length);
        }
    }

    /// Appends a value with names. It is packed if the message `is_too_long`, and can be packed later otherwise.
    pub(super) fn put_named(message: &mut EncodeBuffer, named: Bytes, is_too_long: bool) {
        if named.len() < PACKED_FROM {
            message.put_slice(&named);
        } else if is_too_long {
            message.put_bytes(pack(&named).map_or(named, Bytes::from));
        } else {
            let start = message.len();
            message.put_bytes(named);
            let range = start..message.len();
            Arc::make_mut(message.substitutes.0.get_or_insert_default()).values.push(range);
        }
    }

    /// Packs the values of `message` from the position `start` on.
    #[cold]
    pub(super) fn pack_from(message: &mut EncodeBuffer, start: usize) {
        let all = message.substitutes.0.take().map(Arc::unwrap_or_clone).unwrap_or_default();
        let before = std::mem::take(message).into_bytes();
        let mut copied = 0;
        for range in all.values {
            message.put_bytes(before.slice(copied..range.start));
            copied = range.end;
            let is_too_long = range.start >= start;
            Self::put_named(message, before.slice(range), is_too_long);
        }
        message.put_bytes(before.slice(copied..));
    }
}
