//! A byte stream on which any poll may return `Pending` once.

use std::{
    io, mem,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    runtime::Handle,
    task::yield_now,
};

/// Random numbers that follow from a seed.
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(actor_wire::SPLIT_MIX_STEP);
        actor_wire::split_mix(self.0) % end
    }

    pub(super) fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize]
    }

    pub(super) fn fork(&mut self) -> Self {
        Self(self.below(u64::MAX))
    }
}

/// One direction of a stream. A pause takes no virtual time, and its end wakes only the task of the latest poll.
pub(super) struct Hesitant<S> {
    stream: S,
    random: Random,
    has_paused: bool,
    /// Set during a pause.
    waiting: Arc<Mutex<Option<Waker>>>,
    runtime: Handle,
}

impl<S: Unpin> Hesitant<S> {
    pub(super) fn new(stream: S, random: Random) -> Self {
        Self { stream, random, has_paused: false, waiting: Arc::default(), runtime: Handle::current() }
    }

    fn poll_stream(&mut self, cx: &Context<'_>) -> Poll<Pin<&mut S>> {
        let mut waiting = self.waiting.lock().unwrap();
        if waiting.is_none() {
            if mem::take(&mut self.has_paused) || self.random.below(3) > 0 {
                return Poll::Ready(Pin::new(&mut self.stream));
            }
            self.has_paused = true;
            let turns = self.random.below(8);
            let waiting = self.waiting.clone();
            self.runtime.spawn(async move {
                for _ in 0..turns {
                    yield_now().await;
                }
                let waker = waiting.lock().unwrap().take();
                waker.unwrap().wake();
            });
        }
        *waiting = Some(cx.waker().clone());
        Poll::Pending
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Hesitant<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_stream(cx)).poll_read(cx, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Hesitant<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_stream(cx)).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_stream(cx)).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_stream(cx)).poll_shutdown(cx)
    }
}
