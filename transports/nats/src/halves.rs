//! The two halves of a connection, as byte streams.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::{
    link::{Link, Subscription},
    message::{HEAD_LENGTH, Kind},
    pipe::Pipe,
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
        let content_length_max = CONTENT_LENGTH_MAX.min(self.link().payload_length_max().saturating_sub(HEAD_LENGTH));
        let end = Arc::new(self);
        (Reader(end.clone()), Writer { end, content_length_max: content_length_max.max(1), flushed_to: 0 })
    }

    fn link(&self) -> &Link {
        self.subscription.link()
    }
}

pub(crate) struct Reader(Arc<End>);

impl AsyncRead for Reader {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let grant = ready!(self.0.pipe.poll_read(cx, into))?;
        if let Some((position, peer)) = grant.zip(self.0.pipe.peer()) {
            self.0.link().publish(&peer, "", Kind::Grant, position, b"");
        }
        Poll::Ready(Ok(()))
    }
}

impl Drop for Reader {
    /// Tells the peer that nothing will be read any more.
    fn drop(&mut self) {
        if let Some(peer) = self.0.pipe.peer() {
            self.0.link().publish(&peer, "", Kind::Refuse, 0, b"");
        }
    }
}

pub(crate) struct Writer {
    end: Arc<End>,
    content_length_max: usize,
    /// Position in the link's output behind what this connection has sent.
    flushed_to: u64,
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
        let this = &mut *self;
        let mut output = this.end.link().output();
        ready!(output.poll_room(cx));
        let Poll::Ready(allowance) = this.end.pipe.poll_allowance(cx, length.min(this.content_length_max)) else {
            // The peer has to read what was sent before it allows more.
            output.flush();
            return Poll::Pending;
        };
        let allowance = allowance?;
        let mut content = Vec::with_capacity(pieces.len());
        let mut rest = allowance.length;
        for piece in pieces {
            let taken = piece.get(..rest.min(piece.len())).unwrap_or_default();
            rest -= taken.len();
            content.push(taken);
        }
        output.publish(&allowance.peer, this.end.pipe.inbox(), Kind::Data, allowance.position, &content);
        this.flushed_to = output.position();
        Poll::Ready(Ok(allowance.length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.end.link().output().poll_written(cx, self.flushed_to).map(Ok)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.close();
        self.poll_flush(cx)
    }
}

impl Writer {
    fn close(&mut self) {
        if let Some((peer, position)) = self.end.pipe.close() {
            let mut output = self.end.link().output();
            output.publish(&peer, "", Kind::End, position, &[]);
            output.flush();
            self.flushed_to = output.position();
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.close();
    }
}
