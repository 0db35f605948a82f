//! What the two ends of a stream send each other.

use std::time::Duration;

use actor_wire::forms;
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
    /// Asks for the part with this number, which goes to the actor with the address `reader`.
    Pull {
        reader: String,
        number: u64,
    },
    Put(Part),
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

impl Part {
    pub(super) fn is_last(&self) -> bool {
        self.summary.as_ref().is_some_and(|summary| summary.end.is_some())
    }
}

#[derive(Clone, Serialize, Deserialize)]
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
        let bytes = postcard::to_vec(self).unwrap_or_default();
        CallScope::from_links(vec![forms::stream_link(to_text(&bytes))], None)
    }

    fn in_header(header: &Header) -> Result<Self, CodecError> {
        let links = header.parent.as_ref().map(CallScope::to_links).unwrap_or_default();
        let text = links.iter().find_map(forms::stream_message_in);
        let text = text.ok_or_else(|| CodecError::new("the actor system has not sent the call's header"))?;
        let message = from_text(text).and_then(|bytes| Postcard::read_own(&bytes));
        message.map_err(|why| CodecError::new(format_args!("the actor system has changed the call's header: {why}")))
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

/// Ends a call, which takes a failure.
pub(super) struct Answer(Option<Box<dyn FnOnce(SystemError) + Send>>);

impl Answer {
    pub(super) fn new(on_failure: Box<dyn FnOnce(SystemError) + Send>) -> Self {
        Self(Some(on_failure))
    }

    /// Ends a call whose message was taken. The outcome `Executed` keeps a system from repeating it.
    pub(super) fn finish(self) {
        self.finish_with("this is no fault, because the messages of a stream have no reply".into());
    }

    /// Ends a pull with the failure of its put. The reader looks at that only if the part has not arrived.
    pub(super) fn pass_on(mut self, of_put: SystemError) {
        match of_put {
            SystemError::BadReply { .. } | SystemError::Overloaded { .. } => self.send(of_put),
            _ => self.finish_with(format!("the call of the stream's reader has ended with: {of_put}")),
        }
    }

    pub(super) fn refuse(mut self, why: impl ToString) {
        self.send(SystemError::BadArguments {
            method: MethodInfo::OF_STREAMS.name().into(),
            why: why.to_string().into(),
        });
    }

    fn finish_with(mut self, why: String) {
        self.send(SystemError::BadReply { method: MethodInfo::OF_STREAMS.name().into(), why: why.into() });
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
