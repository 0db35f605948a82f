//! The halves of a connection over any pair of byte streams.

use std::{
    collections::VecDeque,
    io::{self, IoSlice},
    pin::{Pin, pin},
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, empty, sink};

use crate::{Receiver, Sender, TransportError};

/// Bytes requested per read: several hundred small calls, or one large chunk with room to spare.
const READ_LENGTH: usize = 64 * 1024;
/// Bytes requested while a connection is quiet: enough for a hello, or for a few small calls.
const QUIET_LENGTH: usize = 512;
/// Maximum number of buffers in one vectored write. Linux accepts up to 1,024.
const PIECES_MAX: usize = 64;

/// The two halves of a connection.
pub type Halves = (Box<dyn Receiver>, Box<dyn Sender>);

/// Returns halves that read from `reader` and write to `writer`. `explain` converts their errors.
pub fn stream_halves(
    reader: impl AsyncRead + Send + Unpin + 'static,
    writer: impl AsyncWrite + Send + Unpin + 'static,
    explain: fn(io::Error) -> TransportError,
) -> Halves {
    let receiver = StreamReceiver { reader, explain, is_quiet: false, has_filled: false };
    (Box::new(receiver), Box::new(StreamSender { writer, explain }))
}

/// Returns halves that end at once, for a connection whose handshake has not succeeded. It must not carry unencrypted
/// bytes.
pub(crate) fn no_halves() -> Halves {
    stream_halves(empty(), sink(), TransportError::Io)
}

struct StreamReceiver<R> {
    reader: R,
    explain: fn(io::Error) -> TransportError,
    /// `true` while the small buffer has room. The node hands in a buffer without memory when the connection is quiet.
    is_quiet: bool,
    /// `true` if the last read has used up the buffer, so that more is likely to wait.
    has_filled: bool,
}

impl<R: AsyncRead + Send + Unpin + 'static> Receiver for StreamReceiver<R> {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        let room = into.capacity() - into.len();
        // A quiet connection reads into a small buffer, which saves memory. When that is nearly full, it gets a large
        // one.
        let room_min = if self.is_quiet { QUIET_LENGTH / 8 } else { READ_LENGTH / 4 };
        if into.capacity() == 0 && !self.has_filled {
            self.is_quiet = true;
            into.reserve(QUIET_LENGTH);
        } else if room < room_min {
            self.is_quiet = false;
            into.reserve(READ_LENGTH);
        }
        let read = ready!(pin!(self.reader.read_buf(into)).poll(cx)).map_err(self.explain)?;
        self.has_filled = into.capacity() == into.len();
        Poll::Ready(Ok(read))
    }
}

struct StreamSender<W> {
    writer: W,
    explain: fn(io::Error) -> TransportError,
}

impl<W: AsyncWrite + Send + Unpin + 'static> Sender for StreamSender<W> {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        // A writer may take only the first piece, and 0 bytes mean that it is closed. So that piece is never empty.
        advance(batch, 0);
        while !batch.is_empty() {
            let written = if batch.len() == 1 || !self.writer.is_write_vectored() {
                let first = batch.front().map(Bytes::as_ref).unwrap_or_default();
                ready!(Pin::new(&mut self.writer).poll_write(cx, first))
            } else {
                let mut pieces = [IoSlice::new(&[]); PIECES_MAX];
                let count = batch.len().min(PIECES_MAX);
                for (piece, bytes) in pieces.iter_mut().zip(batch.iter()) {
                    *piece = IoSlice::new(bytes);
                }
                ready!(Pin::new(&mut self.writer).poll_write_vectored(cx, pieces.get(..count).unwrap_or_default()))
            };
            let written = written.map_err(self.explain)?;
            if written == 0 {
                return Poll::Ready(Err(io::Error::from(io::ErrorKind::WriteZero).into()));
            }
            advance(batch, written);
        }
        Pin::new(&mut self.writer).poll_flush(cx).map_err(self.explain)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        Pin::new(&mut self.writer).poll_shutdown(cx).map_err(self.explain)
    }
}

/// Removes the first `written` bytes from the batch, along with empty pieces at its front.
fn advance(batch: &mut VecDeque<Bytes>, mut written: usize) {
    while let Some(first) = batch.front_mut() {
        if first.len() > written {
            first.advance(written);
            return;
        }
        written -= first.len();
        batch.pop_front();
    }
}
