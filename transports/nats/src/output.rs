//! What is written to the server. All connections of a node share it.

use std::{
    pin::Pin,
    task::{Context, Poll, Waker},
};

use bytes::{Buf, BytesMut};
use tokio::io::AsyncWrite;

use crate::message::{HEAD_LENGTH, Kind, head};

/// Bytes that wait for the server's socket before senders have to wait.
const PENDING_MAX: usize = 256 * 1024;

/// The stream to the server.
///
/// Senders write to it themselves, which saves a change of tasks. If it cannot take everything, the link's task
/// continues, because only one task can wait for it.
pub(crate) struct Output {
    stream: Box<dyn AsyncWrite + Send + Unpin>,
    pending: BytesMut,
    /// Bytes that were ever added, and that were ever written.
    added: u64,
    written: u64,
    is_blocked: bool,
    error: Option<String>,
    /// The link's task, and senders that wait for room.
    task: Option<Waker>,
    waiting: Vec<Waker>,
}

impl Output {
    pub(crate) fn new(stream: Box<dyn AsyncWrite + Send + Unpin>) -> Self {
        Self {
            stream,
            pending: BytesMut::new(),
            added: 0,
            written: 0,
            is_blocked: false,
            error: None,
            task: None,
            waiting: Vec::new(),
        }
    }

    /// Returns `true` if a sender may add data. Otherwise it is woken when it may.
    pub(crate) fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.pending.len() >= PENDING_MAX {
            self.flush();
        }
        if self.pending.len() < PENDING_MAX || self.error.is_some() {
            return Poll::Ready(());
        }
        self.wait(cx);
        Poll::Pending
    }

    /// Publishes a message, whose content is in several pieces. It is written with the next flush.
    pub(crate) fn publish(&mut self, subject: &str, reply: &str, kind: Kind, position: u64, content: &[&[u8]]) {
        let length = HEAD_LENGTH + content.iter().map(|piece| piece.len()).sum::<usize>();
        self.add(&["PUB ", subject, " ", reply, " ", &length.to_string(), "\r\n"].map(str::as_bytes));
        self.add(&[&head(kind, position, content)]);
        self.add(content);
        self.add(&[b"\r\n"]);
    }

    pub(crate) fn add(&mut self, pieces: &[&[u8]]) {
        if self.error.is_some() {
            return;
        }
        for piece in pieces {
            self.pending.extend_from_slice(piece);
            self.added += piece.len() as u64;
        }
    }

    /// Writes as much as the stream takes, and leaves the rest to the link's task.
    pub(crate) fn flush(&mut self) {
        if !self.is_blocked && self.poll_flush(&mut Context::from_waker(Waker::noop())).is_pending() {
            self.wake_task();
        }
    }

    /// Writes everything. Only for the link's task.
    pub(crate) fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.error.is_some() {
            return Poll::Ready(());
        }
        while !self.pending.is_empty() {
            match Pin::new(&mut self.stream).poll_write(cx, &self.pending) {
                Poll::Ready(Ok(written)) if written > 0 => {
                    self.pending.advance(written);
                    self.written += written as u64;
                }
                Poll::Ready(Ok(_)) => return self.fail("it takes no more bytes".into()),
                Poll::Ready(Err(error)) => return self.fail(error.to_string()),
                Poll::Pending => return self.block(),
            }
        }
        match Pin::new(&mut self.stream).poll_flush(cx) {
            Poll::Ready(Ok(())) => self.is_blocked = false,
            Poll::Ready(Err(error)) => return self.fail(error.to_string()),
            Poll::Pending => return self.block(),
        }
        self.wake_waiting();
        Poll::Ready(())
    }

    /// Waits until everything is written that was added before `position`.
    pub(crate) fn poll_written(&mut self, cx: &mut Context<'_>, position: u64) -> Poll<()> {
        self.flush();
        if self.written >= position || self.error.is_some() {
            return Poll::Ready(());
        }
        self.wait(cx);
        Poll::Pending
    }

    /// The position behind all that was added.
    pub(crate) fn position(&self) -> u64 {
        self.added
    }

    /// Ends the stream behind all that was written.
    pub(crate) fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        Pin::new(&mut self.stream).poll_shutdown(cx).map(|_| ())
    }

    pub(crate) fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    pub(crate) fn is_blocked(&self) -> bool {
        self.is_blocked
    }

    /// Wakes this task if there is something for it to do.
    pub(crate) fn set_task(&mut self, cx: &Context<'_>) {
        if !self.task.as_ref().is_some_and(|task| task.will_wake(cx.waker())) {
            self.task = Some(cx.waker().clone());
        }
    }

    pub(crate) fn wake_task(&mut self) {
        if let Some(task) = &self.task {
            task.wake_by_ref();
        }
    }

    /// Ends all writing. What is pending is lost.
    pub(crate) fn fail(&mut self, error: String) -> Poll<()> {
        self.error.get_or_insert(error);
        self.pending.clear();
        self.wake_waiting();
        self.wake_task();
        Poll::Ready(())
    }

    fn block(&mut self) -> Poll<()> {
        self.is_blocked = true;
        if self.pending.len() < PENDING_MAX / 2 {
            self.wake_waiting();
        }
        Poll::Pending
    }

    fn wait(&mut self, cx: &Context<'_>) {
        if !self.waiting.iter().any(|waiting| waiting.will_wake(cx.waker())) {
            self.waiting.push(cx.waker().clone());
        }
    }

    fn wake_waiting(&mut self) {
        self.waiting.drain(..).for_each(Waker::wake);
    }
}
