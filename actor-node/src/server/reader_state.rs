//! Everything that a task needs to read from a connection. It can pass from one task to another.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use actor_transport::{__private::Carries, TransportError};
use actor_wire::lock;
use bytes::BytesMut;

use crate::{
    link::{
        guard::{LinkGuard, LinkTask},
        shared_session::Notifications,
        uploads::Uploads,
    },
    node::PeerLink,
    protocol::ByteStreamId,
    server::serving::{PeerRequests, ServingBudget},
};

pub(crate) struct ReaderState {
    pub(crate) guard: LinkGuard,
    pub(crate) inputs: InboundStreams,
    /// The stream whose data is being processed.
    pub(crate) stream: ByteStreamId,
    /// The number of the next stream for large messages to retry.
    next_retry: usize,
    pub(crate) serving: PeerRequests,
    pub(crate) budget: ServingBudget,
    pub(crate) news: Notifications,
    pub(super) uploads: Uploads,
}

impl ReaderState {
    /// `rest` is what has arrived behind the handshake.
    pub(crate) fn new(link: &Arc<PeerLink>, rest: BytesMut, carries: Carries) -> Box<Self> {
        let incoming = |bytes| InboundStream { open: true, bytes, waits: false, has_more: false };
        let bulk = (0..carries.bulk_streams).map(|_| incoming(BytesMut::new())).collect();
        Box::new(Self {
            guard: LinkGuard::new(link, LinkTask::Reader),
            inputs: InboundStreams { link: link.clone(), main: incoming(rest), bulk, turn: 0 },
            stream: None,
            next_retry: 0,
            serving: PeerRequests::new(link.clone()),
            budget: ServingBudget::new(),
            news: Notifications::default(),
            uploads: Uploads::default(),
        })
    }

    /// Returns the stream whose data is being processed.
    pub(crate) fn incoming(&mut self) -> &mut InboundStream {
        self.inputs.get(self.stream)
    }

    /// Turns to the next stream for large messages that waits for data of the first stream, which may have arrived now.
    /// Returns `false` once each of them has been tried.
    #[inline]
    pub(super) fn retry_bulk_stream(&mut self) -> bool {
        if self.stream.is_none() {
            self.next_retry = 0;
        }
        let bulk = &self.inputs.bulk;
        let Some(number) = (self.next_retry..bulk.len()).find(|number| bulk[*number].waits) else {
            self.next_retry = bulk.len();
            return false;
        };
        self.stream = Some(number);
        self.next_retry = number + 1;
        true
    }
}

/// The streams of a connection.
pub(crate) struct InboundStreams {
    /// Has the receiving half, which is dropped with these inputs at the latest.
    link: Arc<PeerLink>,
    pub(crate) main: InboundStream,
    /// The streams for large messages.
    pub(crate) bulk: Vec<InboundStream>,
    /// The stream to look at first. It changes each time, so that all streams make progress.
    turn: usize,
}

/// The received data of one stream.
pub(crate) struct InboundStream {
    /// `true` until the stream has ended.
    pub(crate) open: bool,
    /// Data that has arrived, and was not processed yet.
    pub(crate) bytes: BytesMut,
    /// `true` if the data must wait for something that has not arrived yet on the first stream.
    pub(crate) waits: bool,
    /// `true` if `bytes` has complete frames left that can be processed.
    pub(crate) has_more: bool,
}

impl InboundStreams {
    /// Returns the stream for large messages with this number, or the first stream for `None`.
    pub(crate) fn get(&mut self, stream: ByteStreamId) -> &mut InboundStream {
        stream.and_then(|stream| self.bulk.get_mut(stream)).unwrap_or(&mut self.main)
    }

    /// Reads from the next stream that has data. Returns that stream, and the number of bytes, which is 0 at its end.
    pub(crate) fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<(ByteStreamId, Result<usize, TransportError>)> {
        let mut receiver = lock(&self.link.receiver);
        // The receiver is gone only if the link is closed, and then this task is being aborted.
        let Some(receiver) = receiver.as_mut() else { return Poll::Pending };
        for _ in 0..=self.bulk.len() {
            let stream = self.turn.checked_sub(1);
            self.turn = if self.turn == self.bulk.len() { 0 } else { self.turn + 1 };
            let polled = match stream {
                None if self.main.open => receiver.poll_receive(cx, &mut self.main.bytes),
                None => Poll::Pending,
                Some(number) => match self.bulk.get_mut(number).filter(|bulk| bulk.open && !bulk.waits) {
                    Some(bulk) => receiver.poll_receive_bulk(cx, number, &mut bulk.bytes),
                    None => Poll::Pending,
                },
            };
            if let Poll::Ready(received) = polled {
                return Poll::Ready((stream, received));
            }
        }
        Poll::Pending
    }
}

impl Drop for InboundStreams {
    fn drop(&mut self) {
        *lock(&self.link.receiver) = None;
    }
}
