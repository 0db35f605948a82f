//! A connection over a stream and a sink of messages. The boundaries of the messages have no meaning.

use std::{
    collections::VecDeque,
    error::Error,
    fmt, io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Bytes, BytesMut};
use futures_core::Stream;
use futures_sink::Sink;

use crate::{
    Connection, Receiver, Sender, TransportError,
    connection::{Carries, Proven},
};

/// The default for the longest message that is sent, in bytes.
pub(crate) const MESSAGE_LENGTH: usize = 64 * 1024;
/// Empty messages that are skipped in a row before other tasks get to run.
const EMPTY_PER_TURN: usize = 32;

/// Creates a connection that receives messages from `stream`, and sends messages to `sink`. `remote` describes the peer.
///
/// Messages must arrive in order and exactly once. The connection joins and cuts its bytes into messages as it sees fit,
/// and never sends an empty one. To close, it closes the sink and drops it. The peer's stream must end then.
///
/// Convert the result with `.into()`:
///
/// ```
/// # use std::io;
/// # use actor_transport::{Connection, message_connection};
/// # use bytes::Bytes;
/// # use futures_core::Stream;
/// # use futures_sink::Sink;
/// fn connection(
///     stream: impl Stream<Item = io::Result<Bytes>> + Send + 'static,
///     sink: impl Sink<Bytes, Error = io::Error> + Send + 'static,
/// ) -> Box<dyn Connection> {
///     message_connection(stream, sink, "the broker").message_length_max(16 * 1024).into()
/// }
/// ```
pub fn message_connection(
    stream: impl Stream<Item = io::Result<Bytes>> + Send + 'static,
    sink: impl Sink<Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
    remote: impl Into<String>,
) -> MessageConnection {
    MessageConnection {
        receiver: MessageReceiver(Some(Box::pin(stream))),
        sender: Box::new(|length_max| Box::new(MessageSender { sink: Some(Box::pin(sink)), length_max })),
        remote: remote.into(),
        length_max: MESSAGE_LENGTH,
        carries: Carries { checksum: true, ..Carries::INTACT },
    }
}

/// The options of a [`message_connection`]. Convert it to a `Box<dyn Connection>` with `.into()`.
#[must_use = "convert it to a connection with `.into()`"]
pub struct MessageConnection {
    receiver: MessageReceiver,
    /// Makes the sender, once the longest message is known.
    sender: Box<dyn FnOnce(usize) -> Box<dyn Sender> + Send>,
    remote: String,
    length_max: usize,
    carries: Carries,
}

impl MessageConnection {
    /// Sets the longest message that is sent, in bytes. The default is 64 KiB. It does not limit arguments or results.
    ///
    /// # Panics
    /// If `length` is zero.
    #[track_caller]
    pub fn message_length_max(self, length: usize) -> Self {
        assert!(length > 0, "`message_length_max` is 0, but a message needs room for at least one byte");
        Self { length_max: length, ..self }
    }

    /// Declares whether no changed bit is ever delivered: see [`Connection::keeps_integrity`]. The default is `false`.
    ///
    /// Both ends must set the same value.
    pub fn keeps_integrity(mut self, keeps: bool) -> Self {
        self.carries.checksum = !keeps;
        self
    }

    /// Declares whether each message is expensive: see [`Connection::has_costly_writes`]. The default is `false`.
    pub fn has_costly_writes(mut self, has: bool) -> Self {
        self.carries.has_costly_writes = has;
        self
    }
}

impl From<MessageConnection> for Box<dyn Connection> {
    fn from(connection: MessageConnection) -> Self {
        let MessageConnection { receiver, sender, remote, length_max, carries } = connection;
        carries.established(remote, (Box::new(receiver), sender(length_max)), Proven::default())
    }
}

impl fmt::Debug for MessageConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MessageConnection")
            .field("remote", &self.remote)
            .field("message_length_max", &self.length_max)
            .finish_non_exhaustive()
    }
}

/// The stream of messages. `None` after its end, because a stream may panic if it is polled again.
struct MessageReceiver(Option<Pin<Box<dyn Stream<Item = io::Result<Bytes>> + Send>>>);

impl Receiver for MessageReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        for _ in 0..EMPTY_PER_TURN {
            let Some(stream) = &mut self.0 else { return Poll::Ready(Ok(0)) };
            match ready!(stream.as_mut().poll_next(cx)).transpose()? {
                // Skipped, because returning 0 would mean the end of the connection.
                Some(message) if message.is_empty() => {}
                Some(message) => {
                    into.extend_from_slice(&message);
                    return Poll::Ready(Ok(message.len()));
                }
                None => self.0 = None,
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

struct MessageSender<S> {
    /// `None` after a close or a failure, because a sink may panic if it is used then.
    sink: Option<Pin<Box<S>>>,
    length_max: usize,
}

impl<S: Sink<Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static> Sender for MessageSender<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        let Some(sink) = &mut self.sink else {
            return Poll::Ready(Err(io::Error::from(io::ErrorKind::BrokenPipe).into()));
        };
        let sent = ready!(send_all(sink.as_mut(), cx, batch, self.length_max));
        if sent.is_err() {
            self.sink = None;
        }
        Poll::Ready(sent.map_err(|error| sink_error(error.into())))
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        let Some(sink) = &mut self.sink else { return Poll::Ready(Ok(())) };
        let closed = ready!(sink.as_mut().poll_close(cx));
        // Some sinks only flush when they are closed. Their peer sees the end when they are dropped.
        self.sink = None;
        Poll::Ready(closed.map_err(|error| sink_error(error.into())))
    }
}

/// Sends the whole batch as messages of at most `length_max` bytes, and flushes the sink.
fn send_all<S: Sink<Bytes>>(
    mut sink: Pin<&mut S>,
    cx: &mut Context<'_>,
    batch: &mut VecDeque<Bytes>,
    length_max: usize,
) -> Poll<Result<(), S::Error>> {
    while !batch.is_empty() {
        ready!(sink.as_mut().poll_ready(cx))?;
        if let Some(message) = next_message(batch, length_max) {
            sink.as_mut().start_send(message)?;
        }
    }
    sink.poll_flush(cx)
}

/// Converts the error of a sink. A `TransportError` or an `io::Error` keeps its kind.
fn sink_error(error: Box<dyn Error + Send + Sync>) -> TransportError {
    let error = match error.downcast::<TransportError>() {
        Ok(error) => return *error,
        Err(other) => other,
    };
    match error.downcast::<io::Error>() {
        Ok(error) => TransportError::Io(*error),
        Err(other) => TransportError::Other(other.to_string()),
    }
}

/// Takes the next message from `batch`: the start of a long piece, or several short pieces joined. It is never empty.
pub fn next_message(batch: &mut VecDeque<Bytes>, length_max: usize) -> Option<Bytes> {
    let first = take(batch, length_max)?;
    let fits =
        |batch: &VecDeque<Bytes>, length: usize| batch.front().is_some_and(|next| next.len() <= length_max - length);
    if !fits(batch, first.len()) {
        return Some(first);
    }
    let mut joined = BytesMut::from(first);
    while fits(batch, joined.len())
        && let Some(next) = batch.pop_front()
    {
        joined.extend_from_slice(&next);
    }
    Some(joined.freeze())
}

/// Takes up to `length_max` bytes of the first piece that is not empty.
fn take(batch: &mut VecDeque<Bytes>, length_max: usize) -> Option<Bytes> {
    loop {
        let first = batch.front_mut()?;
        if first.len() > length_max {
            return Some(first.split_to(length_max));
        }
        let first = batch.pop_front()?;
        if !first.is_empty() {
            return Some(first);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_pieces_are_joined_and_long_ones_cut() {
        let piece = |length: usize| Bytes::from(vec![7; length]);
        let mut batch = VecDeque::from([0, 10, 20, 2 * MESSAGE_LENGTH + 5, MESSAGE_LENGTH - 5, 1].map(piece));
        let messages = std::iter::from_fn(|| next_message(&mut batch, MESSAGE_LENGTH));
        let lengths: Vec<_> = messages.map(|message| message.len()).collect();
        assert_eq!(lengths, [30, MESSAGE_LENGTH, MESSAGE_LENGTH, MESSAGE_LENGTH, 1]);
    }
}
