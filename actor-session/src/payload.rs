//! The bytes of a message as they travel, which may be compressed (`docs/protocol.md`, section 5).
//!
//! Limits and credit count the plain length of a message. Chunks and the window count the bytes that travel.
//!
//! The session's owner compresses and decompresses, because that would hold the session's lock for too long.

use actor_wire::{
    EncodeBuffer, Segments, SystemError,
    compression::{self, Compressed, Compression},
};

use super::{
    event::ReplyBody,
    frame::{COMPRESSED, FrameError},
};

/// A message in the form in which it is sent.
#[derive(Debug, Default)]
pub(crate) struct Payload {
    pub(crate) compression: Option<Compression>,
    pub(crate) pieces: Segments,
    pub(crate) length: u64,
}

impl Payload {
    /// Chooses the form of a message. `may_compress` is `false` if the peer reads no compressed one.
    #[inline]
    pub(crate) fn of(body: EncodeBuffer, may_compress: bool) -> Self {
        let length = Self::length_of(&body, may_compress);
        match readable(&body, may_compress) {
            Some(Compressed { algorithm, payload }) => {
                Self { compression: Some(*algorithm), pieces: vec![payload.clone()], length }
            }
            None => Self { compression: None, pieces: body.into_segments(), length },
        }
    }

    /// Returns the length of the form that [`of`](Self::of) chooses.
    #[inline]
    pub(crate) fn length_of(body: &EncodeBuffer, may_compress: bool) -> u64 {
        readable(body, may_compress).map_or(body.len(), |compressed| compressed.payload.len()) as u64
    }
}

/// Returns the compressed form of a message, if it has one that the peer reads.
#[inline]
fn readable(body: &EncodeBuffer, may_compress: bool) -> Option<&Compressed> {
    if may_compress { body.compressed() } else { None }
}

/// Returns the plain length of a message that arrives with `length` bytes, and begins with `payload`.
///
/// A compressed message has to be shorter than its plain form, so that its credit covers its memory.
#[inline(always)]
pub(crate) fn plain_length(compression: Option<Compression>, length: u64, payload: &[u8]) -> Result<u64, FrameError> {
    if compression.is_none() {
        return Ok(length);
    }
    let plain_length = compression::plain_length(payload).filter(|plain_length| *plain_length > length);
    plain_length.ok_or(FrameError::Malformed { kind: COMPRESSED, field: "plain length" })
}

/// What the first frame of a reply says about it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReplyHead {
    /// `true` for the method's own error.
    pub(crate) thrown: bool,
    pub(crate) compression: Option<Compression>,
}

/// A reply in the form in which it has arrived.
#[doc(hidden)]
#[derive(Debug)]
pub struct ArrivedReply {
    pub(crate) body: ReplyBody,
    pub(crate) compression: Option<Compression>,
}

impl ArrivedReply {
    /// Returns the number of bytes that [`into_plain`](Self::into_plain) allocates, if the reply is compressed.
    #[must_use]
    #[inline]
    pub fn decompressed_length(&self) -> Option<u64> {
        let (ReplyBody::Value(body) | ReplyBody::Thrown(body)) = &self.body;
        if self.compression.is_some() { compression::plain_length(body) } else { None }
    }

    /// Returns the plain reply.
    ///
    /// # Errors
    /// `BadReply` if it cannot be decompressed.
    #[inline]
    pub fn into_plain(self) -> Result<ReplyBody, SystemError> {
        match self.compression {
            None => Ok(self.body),
            Some(algorithm) => decompress_reply(algorithm, self.body),
        }
    }
}

fn decompress_reply(algorithm: Compression, mut reply: ReplyBody) -> Result<ReplyBody, SystemError> {
    let (ReplyBody::Value(body) | ReplyBody::Thrown(body)) = &mut reply;
    *body = compression::decompress(algorithm, body)
        .map_err(|error| SystemError::BadReply { method: "a call".into(), why: error.to_string().into() })?;
    Ok(reply)
}
