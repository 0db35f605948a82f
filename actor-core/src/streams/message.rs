//! What the two ends of a stream send each other. Systems of different releases exchange these, so add only variants, at the end.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::address::Secret;
use crate::SystemError;

/// Limits the items of a batch. The reader works on one batch while the next one waits.
pub(super) const BATCH_COUNT_MAX: usize = 512;
/// A batch of this many bytes gets no further item. So most batches have only one part.
pub(super) const BATCH_LENGTH_MAX: usize = 24 * 1024;
/// Limits the bytes of items in one reply, so that it fits into the frames of any system.
pub(super) const PART_LENGTH_MAX: usize = 32 * 1024;
/// Limits the bytes of one item.
pub(super) const ITEM_LENGTH_MAX: usize = 64 * 1024 * 1024;
/// The time after which a silent peer counts as lost.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(30);

/// What a reader sends to the source.
#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) secret: Secret,
    /// A random number of the reader. A message that is delivered twice gives a stream two readers.
    pub(super) reader: u64,
    pub(super) action: Action,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Action {
    Pull(Pull),
    /// Drops the source, because the reader was dropped.
    Close,
}

/// Asks for the part with this number.
#[derive(Serialize, Deserialize)]
pub(super) struct Pull {
    pub(super) number: u64,
    /// How long the reader waits for the reply.
    pub(super) timeout: Duration,
}

/// What the source sends back.
#[derive(Serialize, Deserialize)]
pub(super) enum Response {
    Part(Part),
    /// The source was dropped before the end of its items.
    Closed,
}

/// A piece of the encoded items of a batch.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Part {
    /// The parts of a stream count from 0.
    pub(super) number: u64,
    pub(super) bytes: Bytes,
    /// Set in the last part of its batch.
    pub(super) summary: Option<Summary>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Summary {
    /// The number of items in the batch.
    pub(super) count: usize,
    /// Set if the stream ends after them.
    pub(super) end: Option<Result<(), SystemError>>,
}

pub(super) fn encode(message: &impl Serialize) -> Bytes {
    // A message consists of bytes, strings and numbers, so encoding it cannot fail.
    postcard::to_vec(message).unwrap_or_default().into()
}
