//! Values in the encoding that nodes use.

use std::{any::Any, fmt, pin::Pin, sync::Arc};

use actor_core::{Code, Schema, SystemError};
use bytes::Bytes;
use futures_core::Stream;

use crate::{actors::lent::KeepAlive, node::Node};

/// Arguments or a result, in the encoding that nodes use.
#[derive(Default)]
#[non_exhaustive]
pub struct Encoded {
    /// The values, one after the other.
    pub body: Bytes,
    /// The streams among them. A stream is written as its position in this list.
    pub streams: Vec<EncodedItems>,
    /// Set for a method's own error.
    #[doc(hidden)]
    pub report: Option<Box<ErrorReport>>,
    /// Keeps the actors alive that the values refer to, until they are decoded.
    pub(crate) actors: Vec<KeepAlive<Node>>,
}

/// What a gateway needs to report a method's own error.
#[doc(hidden)]
#[derive(Debug)]
pub struct ErrorReport {
    /// The pieces of the error's JSON.
    pub json: Bytes,
    /// The error's code.
    pub code: Code,
    /// What the call's [`ErrorJudge`] has returned.
    pub verdict: Option<Box<dyn Any + Send>>,
}

/// Looks at a method's own error while that still has its type.
#[doc(hidden)]
pub type ErrorJudge = Arc<dyn Fn(&dyn Any) -> Option<Box<dyn Any + Send>> + Send + Sync>;

/// The encoded items of a stream.
pub type EncodedItems = Pin<Box<dyn Stream<Item = Result<Bytes, SystemError>> + Send>>;

impl Encoded {
    /// Creates a message from encoded values, and the streams that they refer to.
    #[must_use]
    pub fn new(body: Bytes, streams: Vec<EncodedItems>) -> Self {
        Self { body, streams, report: None, actors: Vec::new() }
    }
}

impl fmt::Debug for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encoded").field("body", &self.body).field("streams", &self.streams.len()).finish()
    }
}

/// How the arguments of a call are written, by their positions. `None` stands for the structure of the parameter's type.
pub type WrittenArguments = Arc<[Option<Arc<Schema>>]>;
