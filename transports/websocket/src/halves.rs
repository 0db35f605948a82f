//! The receiving and sending halves of a connection. The byte stream is sent in binary messages, whose boundaries have
//! no meaning.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};

use actor_transport::{__private::next_message, Receiver, Sender, TransportError};
use actor_wire::lock;
use bytes::{Bytes, BytesMut};
use futures_util::{Sink, Stream as _};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{Error, Message},
};

use crate::stream::{Stream, transport_error};

/// Longest message that this node sends, in bytes.
pub(crate) const MESSAGE_LENGTH: usize = 64 * 1024;

/// Empty messages, including pings, that are skipped in a row before other tasks get to run.
const EMPTY_PER_TURN: u32 = 32;
/// Empty messages in a row after which the connection is closed. A proxy may send pings now and then, but data arrives
/// at least every second.
const EMPTY_MAX: u32 = 1000;

/// Locked only during a single poll, which never blocks.
type Shared = Arc<Mutex<WebSocketStream<Box<dyn Stream>>>>;

pub(crate) fn split(stream: WebSocketStream<Box<dyn Stream>>) -> (Box<dyn Receiver>, Box<dyn Sender>) {
    let shared = Arc::new(Mutex::new(stream));
    (Box::new(WebSocketReceiver { stream: shared.clone(), empty: 0 }), Box::new(WebSocketSender(shared)))
}

struct WebSocketReceiver {
    stream: Shared,
    /// Empty messages since the last one with data.
    empty: u32,
}

impl Receiver for WebSocketReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        let mut stream = lock(&self.stream);
        loop {
            let message = match ready!(Pin::new(&mut *stream).poll_next(cx)) {
                Some(Ok(message)) => message,
                None | Some(Err(Error::ConnectionClosed | Error::AlreadyClosed)) => return Poll::Ready(Ok(0)),
                Some(Err(error)) => return Poll::Ready(Err(transport_error(error))),
            };
            match message {
                Message::Binary(bytes) if !bytes.is_empty() => {
                    self.empty = 0;
                    into.extend_from_slice(&bytes);
                    return Poll::Ready(Ok(bytes.len()));
                }
                Message::Close(_) => return Poll::Ready(Ok(0)),
                // tungstenite answers pings itself.
                Message::Binary(_) | Message::Ping(_) | Message::Pong(_) => self.empty += 1,
                Message::Text(_) | Message::Frame(_) => {
                    return Poll::Ready(Err(TransportError::Other("the peer sent text over its WebSocket".into())));
                }
            }
            if self.empty >= EMPTY_MAX {
                let why = format!("the peer sent {EMPTY_MAX} messages without content");
                return Poll::Ready(Err(TransportError::Other(why)));
            }
            if self.empty.is_multiple_of(EMPTY_PER_TURN) {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
        }
    }
}

struct WebSocketSender(Shared);

impl Sender for WebSocketSender {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        let mut stream = lock(&self.0);
        loop {
            ready!(Pin::new(&mut *stream).poll_ready(cx)).map_err(transport_error)?;
            let Some(message) = next_message(batch, MESSAGE_LENGTH) else { break };
            Pin::new(&mut *stream).start_send(Message::Binary(message)).map_err(transport_error)?;
        }
        Pin::new(&mut *stream).poll_flush(cx).map_err(transport_error)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        match ready!(Pin::new(&mut *lock(&self.0)).poll_close(cx)) {
            Ok(()) | Err(Error::ConnectionClosed | Error::AlreadyClosed) => Poll::Ready(Ok(())),
            Err(error) => Poll::Ready(Err(transport_error(error))),
        }
    }
}
