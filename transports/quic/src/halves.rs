//! The receiving and sending halves of a connection, each with its main stream and its streams for large messages.

use std::{
    collections::VecDeque,
    pin::{Pin, pin},
    task::{Context, Poll, ready},
    time::Duration,
};

use actor_transport::{Receiver, Sender, TransportError};
use bytes::{Bytes, BytesMut};
use quinn::{Chunk, ConnectionError, ReadError, RecvStream, SendStream, WriteError};
use tokio::{runtime::Handle, time::timeout};

use crate::{
    config::BULK_STREAMS,
    error::{connection_lost, is_end, is_port_closed},
    peer_ports::PortClosed,
    port::PortUse,
    reassembly::Reassembly,
};

/// Largest number of bytes taken from a stream at once.
const READ_LENGTH: usize = 64 * 1024;
/// Time that a dropped connection has to deliver the last data.
const LINGER_TIME: Duration = Duration::from_secs(1);

type NextStream<S> = Pin<Box<dyn Future<Output = Result<S, ConnectionError>> + Send>>;

/// The streams for large messages in one direction. The sender opens them one after the other, each when it first has
/// something to send on it.
struct BulkStreams<S> {
    streams: Vec<S>,
    /// The stream that is being opened or accepted. It is kept from one poll to the next.
    next: Option<NextStream<S>>,
    open: Box<dyn Fn() -> NextStream<S> + Send>,
    /// Why the peer opens no further streams.
    lost: Option<ConnectionError>,
}

impl<S: Send> BulkStreams<S> {
    fn new<F: Future<Output = Result<S, ConnectionError>> + Send + 'static>(
        connection: quinn::Connection,
        open: impl Fn(quinn::Connection) -> F + Send + 'static,
    ) -> Self {
        Self { streams: Vec::new(), next: None, open: Box::new(move || Box::pin(open(connection.clone()))), lost: None }
    }

    /// Opens or accepts the next stream.
    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        let next = self.next.get_or_insert_with(&self.open);
        let opened = ready!(next.as_mut().poll(cx));
        self.next = None;
        self.streams.push(opened?);
        Poll::Ready(Ok(()))
    }

    /// Returns the stream with this index. Opens it, and all before it, if needed.
    fn poll_open(&mut self, cx: &mut Context<'_>, stream: usize) -> Poll<Result<&mut S, ConnectionError>> {
        while self.streams.len() <= stream {
            ready!(self.poll_next(cx))?;
        }
        Poll::Ready(Ok(&mut self.streams[stream]))
    }

    /// Returns the stream with this index once the peer has opened it. Only the poll for the first missing stream
    /// accepts new ones.
    ///
    /// When the connection has ended, the streams that were opened can still be read, and each other one fails.
    fn poll_opened(&mut self, cx: &mut Context<'_>, stream: usize) -> Poll<Result<&mut S, ConnectionError>> {
        if stream == self.streams.len() && self.lost.is_none() {
            while self.lost.is_none()
                && let Poll::Ready(accepted) = self.poll_next(cx)
            {
                self.lost = accepted.err();
            }
            if self.streams.len() > stream + 1 || self.lost.is_some() {
                // Streams with a higher index were polled too early. Poll them again.
                cx.waker().wake_by_ref();
            }
        }
        match (self.streams.get_mut(stream), &self.lost) {
            (Some(stream), _) => Poll::Ready(Ok(stream)),
            (None, Some(error)) => Poll::Ready(Err(error.clone())),
            (None, None) => Poll::Pending,
        }
    }
}

pub(crate) struct QuicReceiver {
    stream: RecvStream,
    bulk: BulkStreams<RecvStream>,
    reassembly: Reassembly,
    peer_port: PortClosed,
    /// `true` once the main stream has ended or failed.
    has_ended: bool,
}

impl QuicReceiver {
    pub(crate) fn new(stream: RecvStream, connection: quinn::Connection, peer_port: PortClosed) -> Self {
        let bulk = BulkStreams::new(connection, |connection| async move { connection.accept_uni().await });
        Self { stream, bulk, reassembly: Reassembly::default(), peer_port, has_ended: false }
    }

    /// Appends the next piece of a stream to `into`, and returns its length. A normal close of the connection counts as the end.
    ///
    /// The main stream has the number 0, and those for large messages follow.
    fn receive(
        &mut self,
        cx: &mut Context<'_>,
        number: usize,
        into: &mut BytesMut,
    ) -> Poll<Result<usize, TransportError>> {
        let mut next = self.reassembly.take(number);
        loop {
            if let Some(piece) = next {
                into.extend_from_slice(&piece);
                return Poll::Ready(Ok(piece.len()));
            }
            next = match ready!(self.poll_any_piece(cx, number)) {
                Ok(Some(piece)) => self.reassembly.add(number, piece.offset, piece.bytes)?,
                Ok(None) => return Poll::Ready(Ok(0)),
                Err(ReadError::ConnectionLost(error)) if is_end(&error) => return Poll::Ready(Ok(0)),
                Err(ReadError::ConnectionLost(error)) => {
                    return Poll::Ready(Err(connection_lost(error, &self.peer_port)));
                }
                Err(error) => return Poll::Ready(Err(TransportError::Io(error.into()))),
            };
        }
    }

    fn poll_any_piece(&mut self, cx: &mut Context<'_>, number: usize) -> Poll<Result<Option<Chunk>, ReadError>> {
        let stream = match number.checked_sub(1) {
            None => &mut self.stream,
            Some(bulk) => ready!(self.bulk.poll_opened(cx, bulk))?,
        };
        let is_ordered = false;
        pin!(stream.read_chunk(READ_LENGTH, is_ordered)).poll(cx)
    }
}

impl Receiver for QuicReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        let result = ready!(self.receive(cx, 0, into));
        self.has_ended = !matches!(result, Ok(1..));
        Poll::Ready(result)
    }

    fn poll_receive_bulk(
        &mut self,
        cx: &mut Context<'_>,
        stream: usize,
        into: &mut BytesMut,
    ) -> Poll<Result<usize, TransportError>> {
        if stream >= usize::from(BULK_STREAMS) {
            return Poll::Pending;
        }
        match self.receive(cx, stream + 1, into) {
            // A goodbye may wait on the main stream, which reports the closed port afterwards.
            Poll::Ready(Err(error)) if is_port_closed(&error) && !self.has_ended => Poll::Pending,
            polled => polled,
        }
    }
}

pub(crate) struct QuicSender {
    stream: SendStream,
    bulk: BulkStreams<SendStream>,
    /// Kept because quinn closes a connection and discards unsent data when its last handle is dropped.
    connection: quinn::Connection,
    peer_port: PortClosed,
    port: PortUse,
    runtime: Handle,
}

impl QuicSender {
    pub(crate) fn new(stream: SendStream, connection: quinn::Connection, peer_port: PortClosed, port: PortUse) -> Self {
        // The main stream takes precedence over large messages.
        let _ = stream.set_priority(1);
        let bulk = BulkStreams::new(connection.clone(), |connection| async move { connection.open_uni().await });
        Self { stream, bulk, connection, peer_port, port, runtime: Handle::current() }
    }

    /// Ends all streams after the data that was already written to them.
    fn finish(&mut self) {
        // Errors only mean that the stream is already closed.
        let _ = self.stream.finish();
        for bulk in &mut self.bulk.streams {
            let _ = bulk.finish();
        }
    }
}

fn send(
    stream: &mut SendStream,
    peer_port: &PortClosed,
    cx: &mut Context<'_>,
    batch: &mut VecDeque<Bytes>,
) -> Poll<Result<(), TransportError>> {
    loop {
        while batch.front().is_some_and(Bytes::is_empty) {
            batch.pop_front();
        }
        if batch.is_empty() {
            return Poll::Ready(Ok(()));
        }
        // `write_chunks` advances each piece past the bytes that were written.
        match ready!(pin!(stream.write_chunks(batch.make_contiguous())).poll(cx)) {
            Ok(_) => {}
            Err(WriteError::ConnectionLost(error)) => return Poll::Ready(Err(connection_lost(error, peer_port))),
            Err(error) => return Poll::Ready(Err(TransportError::Io(error.into()))),
        }
    }
}

impl Sender for QuicSender {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        send(&mut self.stream, &self.peer_port, cx, batch)
    }

    fn poll_send_bulk(
        &mut self,
        cx: &mut Context<'_>,
        stream: usize,
        batch: &mut VecDeque<Bytes>,
    ) -> Poll<Result<(), TransportError>> {
        match ready!(self.bulk.poll_open(cx, stream)) {
            Ok(stream) => send(stream, &self.peer_port, cx, batch),
            Err(error) => Poll::Ready(Err(connection_lost(error, &self.peer_port))),
        }
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        self.finish();
        Poll::Ready(Ok(()))
    }
}

impl Drop for QuicSender {
    /// Spawns a task that keeps the connection and the port open until the peer has all data, for at most `LINGER_TIME`.
    fn drop(&mut self) {
        self.finish();
        let connection = self.connection.clone();
        let delivered = self.stream.stopped();
        let bulk: Vec<_> = self.bulk.streams.iter().map(SendStream::stopped).collect();
        let port = self.port.clone();
        self.runtime.spawn(async move {
            let all = async {
                let _ = delivered.await;
                for bulk in bulk {
                    let _ = bulk.await;
                }
            };
            let _ = timeout(LINGER_TIME, all).await;
            connection.close(0_u8.into(), &[]);
            drop(port);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::{
        future::ready,
        sync::atomic::{AtomicU8, Ordering},
        task::Waker,
    };

    use super::*;

    #[test]
    fn a_closed_connection_gives_the_streams_that_were_opened_and_ends_all_others() {
        let accepted = AtomicU8::new(0);
        let open = Box::new(move || -> NextStream<u8> {
            let number = accepted.fetch_add(1, Ordering::Relaxed);
            Box::pin(ready(if number < 2 { Ok(number) } else { Err(ConnectionError::Reset) }))
        });
        let mut bulk = BulkStreams { streams: Vec::new(), next: None, open, lost: None };
        let cx = &mut Context::from_waker(Waker::noop());
        for stream in 0..BULK_STREAMS {
            let expected = if stream < 2 { Ok(stream) } else { Err(ConnectionError::Reset) };
            assert_eq!(bulk.poll_opened(cx, stream.into()).map_ok(|it| *it), Poll::Ready(expected), "{stream}");
        }
    }
}
