//! The sending half of a connection, and the data that it has not taken yet.

use std::{
    collections::VecDeque,
    iter,
    task::{Context, Poll},
};

use bytes::Bytes;

use crate::transport::{Sender, TransportError};

/// A batch of data for each byte stream of a connection.
#[derive(Default)]
pub(crate) struct Outbox {
    /// `None` before there is a connection, and after it has ended.
    sender: Option<Box<dyn Sender>>,
    pub(crate) main: VecDeque<Bytes>,
    pub(crate) bulk: Vec<VecDeque<Bytes>>,
    /// Counts how often the sender has taken data, for each stream.
    taken: Vec<u64>,
}

/// The result of a flush.
pub(crate) enum Flushed {
    /// Everything was sent.
    Done,
    /// The transport takes no more data of one stream at the moment. `taken` counts how often it has taken data of that
    /// stream so far, no matter which task sent it.
    Stalled { taken: u64 },
    /// The transport has failed.
    Failed(TransportError),
}

impl Outbox {
    pub(crate) fn new(sender: Box<dyn Sender>, bulk_streams: usize) -> Self {
        let (bulk, taken) = (vec![VecDeque::new(); bulk_streams], vec![0; bulk_streams + 1]);
        Self { sender: Some(sender), main: VecDeque::new(), bulk, taken }
    }

    pub(crate) fn has_sender(&self) -> bool {
        self.sender.is_some()
    }

    /// Returns the number of bytes that the transport has not taken yet.
    pub(crate) fn len(&self) -> usize {
        iter::once(&self.main).chain(&self.bulk).flatten().map(Bytes::len).sum()
    }

    /// Sends the batches, and those that `fill` adds, until `fill` returns `false` or the transport stalls.
    pub(crate) fn flush(&mut self, cx: &mut Context<'_>, fill: impl Fn(&mut Self) -> bool) -> Flushed {
        let mut has_more = true;
        loop {
            if self.main.is_empty() && has_more {
                has_more = fill(self);
            }
            let is_empty = self.main.is_empty() && self.bulk.iter().all(VecDeque::is_empty);
            let Some(sender) = self.sender.as_mut().filter(|_| !is_empty) else { return Flushed::Done };
            let (mut has_sent, mut stalled) = (false, None);
            let batches = iter::once(&mut self.main).chain(&mut self.bulk);
            for ((stream, batch), taken) in batches.enumerate().zip(&mut self.taken) {
                if batch.is_empty() {
                    continue;
                }
                // The sender takes data from the front, so a change there means progress.
                let front = |batch: &VecDeque<Bytes>| (batch.len(), batch.front().map(Bytes::len));
                let before = front(batch);
                let polled = match stream.checked_sub(1) {
                    None => sender.poll_send(cx, batch),
                    Some(bulk) => sender.poll_send_bulk(cx, bulk, batch),
                };
                *taken += u64::from(front(batch) != before);
                match polled {
                    Poll::Ready(Ok(())) => has_sent = true,
                    Poll::Ready(Err(error)) => return Flushed::Failed(error),
                    // The progress of other streams does not count.
                    Poll::Pending => stalled = stalled.or(Some((stream, *taken))),
                }
            }
            // A stalled stream for large messages holds up only itself.
            if let Some((stream, taken)) = stalled
                && (stream == 0 || !(has_sent && has_more))
            {
                return Flushed::Stalled { taken };
            }
        }
    }

    /// Begins to close the connection, and does not wait for the result.
    pub(crate) fn close(&mut self, cx: &mut Context<'_>) {
        let _ = self.sender.as_mut().map(|sender| sender.poll_close(cx));
    }
}
