//! Tells a stream that is being encoded on which system it leaves. serde gives a value no access to the message around it.

use std::{
    cell::RefCell,
    collections::BTreeSet,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use super::{
    port::{OpensPorts, SourcePort},
    source::{self, ItemSource},
};
use crate::{
    ActorSystem, CodecError, Outcome, SystemFailure,
    system::any_result::{AnyResult, Awaited, AwaitedResult},
};

scoped_tls_hkt::scoped_thread_local!(static MESSAGE: for<'a> &'a OutgoingMessage<'a>);

struct OutgoingMessage<'a> {
    system: &'a dyn OpensPorts,
    streams: RefCell<SentStreams>,
    addresses: RefCell<BTreeSet<String>>,
}

/// Runs `encode`, which writes a message of `system`. Returns the streams in that message.
pub(crate) fn sending(system: &dyn OpensPorts, encode: &mut dyn FnMut()) -> SentStreams {
    let message = OutgoingMessage { system, streams: RefCell::default(), addresses: RefCell::default() };
    MESSAGE.set(&message, encode);
    message.streams.into_inner()
}

/// Returns `true` while this thread encodes a message of another system than a node.
#[must_use]
pub fn is_sending() -> bool {
    MESSAGE.is_set()
}

/// Returns `true` if the stream with this address is part of the message that is being encoded.
#[must_use]
pub fn is_in_message(address: &str) -> bool {
    is_sending() && MESSAGE.with(|message| message.addresses.borrow().contains(address))
}

/// Offers a stream to the receiver of the message that is being encoded. Returns the address to write into that message.
///
/// # Errors
/// If there is no such message, or its system has no holds, or there is no runtime.
pub fn send_stream(items: Box<dyn ItemSource>) -> Result<String, CodecError> {
    if !is_sending() {
        return Err(CodecError::new("a stream can only be part of a message"));
    }
    MESSAGE.with(|message| {
        let (address, port) = source::offer(message.system, items, |system, encode| drop(sending(system, encode)))?;
        message.streams.borrow_mut().0.push(port);
        message.addresses.borrow_mut().insert(address.clone());
        Ok(address)
    })
}

/// The sources of the streams in one message.
#[derive(Default)]
pub(crate) struct SentStreams(Vec<Arc<dyn SourcePort>>);

impl SentStreams {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Drops the sources, because no reader will come. The system would keep them until it gives up on the message.
    pub(crate) fn end(&self) {
        for port in &self.0 {
            port.stop();
        }
    }

    /// Returns a call that ends these streams, which are its arguments, if it fails without having run.
    pub(crate) fn end_unless_executed<S: ActorSystem>(self, call: Awaited<'_, S>) -> Awaited<'_, S> {
        if self.is_empty() { call } else { Box::pin(CallWithStreams { call, streams: self }) }
    }
}

struct CallWithStreams<'a, S: ActorSystem> {
    call: Awaited<'a, S>,
    streams: SentStreams,
}

impl<S: ActorSystem> AwaitedResult<S> for CallWithStreams<'_, S> {
    fn poll_result(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        let polled = self.call.as_mut().poll_result(cx, result);
        if let Poll::Ready(Err(error)) = &polled
            && error.outcome() == Outcome::NotExecuted
        {
            self.streams.end();
        }
        polled
    }
}
