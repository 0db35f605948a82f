//! What the two ends of a stream send each other.

use std::time::Duration;

use actor_wire::compat;
use base64::{Engine, engine::general_purpose::STANDARD_NO_PAD};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{CallScope, CodecError, Header, MethodInfo, Outcome, Postcard, SystemError};

/// Limits the items of a batch. The reader works on one batch while the next one waits.
pub(super) const BATCH_COUNT_MAX: usize = 512;
/// A batch of this many bytes gets no further item. So most batches have only one part.
pub(super) const BATCH_LENGTH_MAX: usize = 24 * 1024;
/// Limits the bytes of items in one message, so that it fits into the frames of any system.
pub(super) const PART_LENGTH_MAX: usize = 32 * 1024;
/// Limits the bytes of one item.
pub(super) const ITEM_LENGTH_MAX: usize = 64 * 1024 * 1024;

/// Systems of different releases exchange these, so add only variants, at the end.
#[derive(Serialize, Deserialize)]
pub(super) enum Message {
    /// Asks for one part, which goes to the actor with the address `reader`.
    Pull {
        reader: String,
    },
    Put(Part),
}

/// A piece of the encoded items of a batch.
#[derive(Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) bytes: Bytes,
    /// Set in the last part of its batch.
    pub(super) summary: Option<Summary>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Summary {
    /// The number of items in the batch.
    pub(super) count: usize,
    /// Set if the stream ends after them.
    pub(super) end: Option<Result<(), SystemError>>,
}

impl Message {
    /// Returns the parent of the call that carries this message.
    pub(super) fn to_scope(&self) -> Option<CallScope> {
        // A message consists of bytes, strings and numbers, so encoding it cannot fail.
        let bytes = postcard::to_extend(self, Vec::new()).unwrap_or_default();
        CallScope::from_links(vec![compat::stream_link(to_text(&bytes))], None)
    }

    fn in_header(header: &Header) -> Result<Self, CodecError> {
        let links = header.parent.as_ref().map(CallScope::to_links).unwrap_or_default();
        let text = links.iter().find_map(compat::stream_message_in);
        let text = text.ok_or_else(|| CodecError::new("the actor system has not sent the call's header"))?;
        Postcard::read_own(&from_text(text)?)
    }
}

pub(super) fn to_text(bytes: &[u8]) -> String {
    STANDARD_NO_PAD.encode(bytes)
}

pub(super) fn from_text(text: &str) -> Result<Vec<u8>, CodecError> {
    STANDARD_NO_PAD.decode(text).map_err(CodecError::new)
}

/// A message that has arrived.
pub(super) struct Request {
    pub(super) message: Message,
    /// How long the sender waits for the answer.
    pub(super) timeout: Duration,
    pub(super) answer: Answer,
}

impl Request {
    /// Reads the message of a call. If there is none, this refuses the call.
    pub(super) fn read(header: &Header, answer: Answer) -> Option<Self> {
        match Message::in_header(header) {
            Ok(message) => Some(Self { message, timeout: header.timeout, answer }),
            Err(why) => {
                answer.refuse(why);
                None
            }
        }
    }
}

/// Answers a call by a failure. The outcome `Executed` confirms the call, because an outcome is all that can be read from the
/// error type of every system.
pub(super) struct Answer(Option<Box<dyn FnOnce(SystemError) + Send>>);

impl Answer {
    pub(super) fn new(on_failure: Box<dyn FnOnce(SystemError) + Send>) -> Self {
        Self(Some(on_failure))
    }

    pub(super) fn confirm(mut self) {
        let why = "this confirms a message of a stream, which has no other reply".into();
        self.send(SystemError::BadReply { method: MethodInfo::OF_STREAMS.name().into(), why });
    }

    pub(super) fn refuse(mut self, why: impl ToString) {
        self.send(SystemError::BadArguments {
            method: MethodInfo::OF_STREAMS.name().into(),
            why: why.to_string().into(),
        });
    }

    fn send(&mut self, error: SystemError) {
        if let Some(on_failure) = self.0.take() {
            on_failure(error);
        }
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        self.send(SystemError::ActorStopped { outcome: Outcome::Unknown });
    }
}
