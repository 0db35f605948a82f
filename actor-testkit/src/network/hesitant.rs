//! Connections on which any poll may return `Pending` once, the flush included.

use std::{
    collections::VecDeque,
    mem,
    task::{Context, Poll, ready},
};

use actor_transport::{__private::Halves, Receiver, Sender, TransportError};
use bytes::{Bytes, BytesMut};

use super::Random;

/// Makes both halves of a connection hesitate, at polls that follow from `random`.
pub(super) fn hesitant((receiver, sender): Halves, random: &mut Random) -> Halves {
    let mut pauses = || Pauses { random: Random::new(random.next()), has_paused: false };
    let receiver = HesitantReceiver { receiver, pauses: pauses() };
    let sender = HesitantSender { sender, buffer: VecDeque::new(), pauses: pauses() };
    (Box::new(receiver), Box::new(sender))
}

struct Pauses {
    random: Random,
    /// Set after a pause, so that the next poll goes through.
    has_paused: bool,
}

impl Pauses {
    /// Returns `Pending` at random, but never twice in a row. It then wakes the task at once.
    fn poll(&mut self, cx: &Context<'_>) -> Poll<()> {
        if mem::take(&mut self.has_paused) || self.random.below(2) == 0 {
            return Poll::Ready(());
        }
        self.has_paused = true;
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

struct HesitantReceiver {
    receiver: Box<dyn Receiver>,
    pauses: Pauses,
}

impl Receiver for HesitantReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        ready!(self.pauses.poll(cx));
        self.receiver.poll_receive(cx, into)
    }
}

struct HesitantSender {
    sender: Box<dyn Sender>,
    /// Taken from the batch, and not flushed yet.
    buffer: VecDeque<Bytes>,
    pauses: Pauses,
}

impl Sender for HesitantSender {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        // Take the batch first, and send it in a later step. A poll can then be pending with an empty batch, as a flush
        // is.
        while !self.buffer.is_empty() || !batch.is_empty() {
            ready!(self.pauses.poll(cx));
            if self.buffer.is_empty() {
                self.buffer.append(batch);
            } else {
                ready!(self.sender.poll_send(cx, &mut self.buffer))?;
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        ready!(self.pauses.poll(cx));
        self.sender.poll_close(cx)
    }
}
