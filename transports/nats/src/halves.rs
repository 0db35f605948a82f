//! The two halves of a connection, as byte streams.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::oneshot,
};
use tokio_util::sync::PollSemaphore;

use crate::{
    driver::Command,
    message::{HEAD_LENGTH, Kind, compose},
    pipe::Pipe,
    uplink::{Subscription, Uplink},
};

/// Longest content of a message. Shorter than servers allow, so that connections take turns.
const CONTENT_LENGTH_MAX: usize = 64 * 1024;

/// One end of a connection, which both halves share.
pub(crate) struct End {
    pipe: Arc<Pipe>,
    subscription: Subscription,
}

impl End {
    pub(crate) fn new(pipe: Arc<Pipe>, subscription: Subscription) -> Self {
        Self { pipe, subscription }
    }

    pub(crate) fn split(self) -> (Reader, Writer) {
        let content_length_max = CONTENT_LENGTH_MAX.min(self.uplink().payload_length_max.saturating_sub(HEAD_LENGTH));
        let room = PollSemaphore::new(self.uplink().room.clone());
        let end = Arc::new(self);
        (Reader(end.clone()), Writer { end, content_length_max: content_length_max.max(1), room, shutdown: None })
    }

    fn uplink(&self) -> &Uplink {
        self.subscription.uplink()
    }
}

pub(crate) struct Reader(Arc<End>);

impl AsyncRead for Reader {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let grant = ready!(self.0.pipe.poll_read(cx, into))?;
        if let Some(position) = grant
            && let Some(peer) = self.0.pipe.peer()
        {
            self.0.uplink().publish(&peer, None, Kind::Grant, position, b"");
        }
        Poll::Ready(Ok(()))
    }
}

impl Drop for Reader {
    /// Tells the peer that nothing will be read any more.
    fn drop(&mut self) {
        if let Some(peer) = self.0.pipe.peer() {
            self.0.uplink().publish(&peer, None, Kind::Refuse, 0, b"");
        }
    }
}

pub(crate) struct Writer {
    end: Arc<End>,
    content_length_max: usize,
    /// Permits for data messages, which all connections of the uplink share.
    room: PollSemaphore,
    /// Ends when the last message is written.
    shutdown: Option<oneshot::Receiver<()>>,
}

impl AsyncWrite for Writer {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    /// Sends the pieces as one message.
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length: usize = pieces.iter().map(|piece| piece.len()).sum();
        if length == 0 {
            return Poll::Ready(Ok(0));
        }
        let room = ready!(self.room.poll_acquire(cx));
        let allowance = ready!(self.end.pipe.poll_allowance(cx, length.min(self.content_length_max)))?;
        let mut content = Vec::with_capacity(pieces.len());
        let mut rest = allowance.length;
        for piece in pieces {
            let taken = piece.get(..rest.min(piece.len())).unwrap_or_default();
            rest -= taken.len();
            content.push(taken);
        }
        let message = compose(&allowance.peer, Some(self.end.pipe.inbox()), Kind::Data, allowance.position, &content);
        self.end.uplink().send(Command::Publish(message, room));
        Poll::Ready(Ok(allowance.length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    /// Does not wait: the uplink's task writes each message as soon as it can.
    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.close();
        let Self { end, shutdown, .. } = &mut *self;
        let written = shutdown.get_or_insert_with(|| {
            let (done, written) = oneshot::channel();
            end.uplink().send(Command::Flush(done));
            written
        });
        let _ = ready!(Pin::new(written).poll(cx));
        *shutdown = None;
        Poll::Ready(Ok(()))
    }
}

impl Writer {
    /// Tells the peer how many bytes were sent in all, so that it can tell the end from a lost message.
    fn close(&mut self) {
        if let Some((peer, position)) = self.end.pipe.close() {
            self.end.uplink().publish(&peer, None, Kind::End, position, b"");
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.close();
    }
}
