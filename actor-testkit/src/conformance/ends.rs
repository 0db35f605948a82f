//! The two ends of a connection, as the tests named `streams` use them. Each step explains its own failure.

use std::{
    collections::VecDeque,
    fmt::Display,
    future::poll_fn,
    pin::pin,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::Bytes;
use actor_transport::{Address, Connection, Listener, Receiver, Sender, Transport, TransportError};
use bytes::BytesMut;

use super::ground::Ground;
use crate::patience::{Patience, Stuck};

/// The first data of the dialer. As in a session, it sends first: some transports report a stream only then.
pub(super) const FIRST: &[u8] = b"!";

const MUST_WAKE: &str =
    "Before it returns `Pending`, it must store the waker of that poll, or pass `cx` on to what it waits for.";
const MUST_DELIVER: &str = "All bytes must arrive unchanged, in order, and once.";

/// Fails the test with what the transport did, and what it must do.
#[track_caller]
pub(super) fn fail(did: impl Display, must: &str) -> ! {
    panic!("{did}\n{must}")
}

/// Waits for a method of the transport. Returns `None` if it is stuck, and fails the test if it has lost a wake.
pub(super) async fn step<T>(
    patience: &Patience,
    method: &str,
    poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
) -> Option<T> {
    match patience.wait(poll).await {
        Ok(output) => Some(output),
        Err(Stuck::Waiting) => None,
        Err(Stuck::Unwoken) => {
            fail(format!("`{method}` returned `Pending`, and did not wake its task when it could go on."), MUST_WAKE)
        }
    }
}

/// Waits for an `async` method of the transport that has to succeed.
async fn succeeds<T>(
    patience: &Patience,
    method: &str,
    must: &str,
    future: impl Future<Output = Result<T, TransportError>>,
) -> T {
    let mut future = pin!(future);
    match step(patience, method, |cx| future.as_mut().poll(cx)).await {
        Some(Ok(output)) => {
            patience.note_progress();
            output
        }
        Some(Err(error)) => fail(format!("`{method}` failed with \"{error}\"."), must),
        None => fail(format!("`{method}` did not return within {patience}."), must),
    }
}

/// A listener, and the means to connect to it.
pub(super) struct TestListener {
    pub(super) dialer: Dialer,
    pub(super) listener: Box<dyn Listener>,
}

/// A client's transport, with the address of the listener that it dials.
#[derive(Clone)]
pub(super) struct Dialer {
    pub(super) transport: Arc<dyn Transport>,
    pub(super) address: Address,
    pub(super) patience: Patience,
}

impl TestListener {
    pub(super) async fn new(ground: &Ground) -> Self {
        let transport = ground.transport("server");
        let address = ground.address("server");
        let must = format!(
            "It must listen at {address}. If it needs another kind of address, pass `at = \"..\"` to `conformance!`."
        );
        let patience = ground.patience().long();
        Self::of(ground, succeeds(&patience, "Transport::listen", &must, transport.listen(&address)).await)
    }

    /// Wraps a listener that the test has made itself.
    pub(super) fn of(ground: &Ground, listener: Box<dyn Listener>) -> Self {
        let transport = ground.transport("client");
        let patience = ground.patience().clone();
        Self { dialer: Dialer { transport, address: listener.address(), patience }, listener }
    }

    /// Accepts a connection, but does not establish it.
    pub(super) async fn accept(&mut self) -> Box<dyn Connection> {
        let must = "It must return each connection that a peer makes, without waiting for that peer or for earlier \
                    connections. A handshake belongs in `Connection::establish`.";
        succeeds(&self.dialer.patience.second(), "Listener::accept", must, self.listener.accept()).await
    }

    /// Establishes a connection. Returns the dialer's end first.
    pub(super) async fn ends(&mut self) -> (ConnectionEnd, ConnectionEnd) {
        let dialer = self.dialer.clone();
        let accept = async { ConnectionEnd::established(self.accept().await, &dialer.patience).await };
        let (mut accepted, dialed) = tokio::join!(accept, dialer.dial(FIRST));
        accepted.incoming.expect_only(FIRST).await;
        (dialed, accepted)
    }
}

impl Dialer {
    /// Connects, and sends `first`.
    pub(super) async fn dial(&self, first: &[u8]) -> ConnectionEnd {
        let must = format!("It must reach the listener whose `Listener::address` is {}.", self.address);
        let connection = succeeds(&self.patience, "Transport::connect", &must, self.transport.connect(&self.address));
        let mut end = ConnectionEnd::established(connection.await, &self.patience).await;
        end.outgoing.send([Bytes::copy_from_slice(first)]).await;
        end
    }

    /// Connects and sends [`FIRST`], in an attempt that may fail or wait.
    pub(super) async fn try_dial(&self) -> Result<ConnectionEnd, TransportError> {
        let mut connection = self.transport.connect(&self.address).await?;
        connection.establish().await?;
        let mut end = ConnectionEnd::new(connection, &self.patience);
        end.outgoing.try_send(Bytes::from_static(FIRST)).await?;
        Ok(end)
    }
}

/// One end of a connection.
pub(super) struct ConnectionEnd {
    pub(super) remote: String,
    pub(super) keeps_integrity: bool,
    pub(super) channel_binding: Option<[u8; 32]>,
    pub(super) bulk_streams: usize,
    pub(super) incoming: Incoming,
    pub(super) outgoing: Outgoing,
}

impl ConnectionEnd {
    pub(super) async fn established(mut connection: Box<dyn Connection>, patience: &Patience) -> Self {
        let must = "It must succeed when both ends of a connection call it, whatever other connections do.";
        succeeds(&patience.second(), "Connection::establish", must, connection.establish()).await;
        Self::new(connection, patience)
    }

    pub(super) fn new(connection: Box<dyn Connection>, patience: &Patience) -> Self {
        let remote = connection.remote();
        let keeps_integrity = connection.keeps_integrity();
        let channel_binding = connection.channel_binding();
        let bulk_streams = connection.bulk_streams();
        let (receiver, sender) = connection.split();
        let incoming = Incoming { receiver, arrived: BytesMut::new(), patience: patience.second() };
        let outgoing = Outgoing { sender, patience: patience.clone() };
        Self { remote, keeps_integrity, channel_binding, bulk_streams, incoming, outgoing }
    }
}

/// The sending half of a connection. It fails the test if the transport breaks a rule of `Sender`.
pub(super) struct Outgoing {
    sender: Box<dyn Sender>,
    patience: Patience,
}

impl Outgoing {
    /// Sends pieces to a peer that reads, or has room for them.
    pub(super) async fn send(&mut self, pieces: impl IntoIterator<Item = Bytes>) {
        let mut batch: VecDeque<_> = pieces.into_iter().collect();
        let patience = self.patience.clone();
        let must = "While both ends are open, it must send and remove everything in the batch, skip empty pieces, \
                    flush, and then return `Ready`. It must take 64 KiB even before the peer reads.";
        match step(&patience, "Sender::poll_send", |cx| self.poll_send(cx, &mut batch)).await {
            Some(Ok(())) => {}
            Some(Err(error)) => fail(format!("`Sender::poll_send` failed with \"{error}\"."), must),
            None => {
                let left = length(&batch);
                fail(
                    format!("`Sender::poll_send` made no progress for {patience}, with {left} bytes in the batch."),
                    must,
                )
            }
        }
    }

    /// Sends a piece, in an attempt that may fail or wait.
    pub(super) async fn try_send(&mut self, piece: Bytes) -> Result<(), TransportError> {
        let mut batch = VecDeque::from([piece]);
        poll_fn(|cx| self.poll_send(cx, &mut batch)).await
    }

    /// Polls the transport's sender. Notes its progress, and fails the test if it is `Ready` with pieces left.
    pub(super) fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        batch: &mut VecDeque<Bytes>,
    ) -> Poll<Result<(), TransportError>> {
        let before = length(batch);
        let polled = self.sender.poll_send(cx, batch);
        if length(batch) < before {
            self.patience.note_progress();
        }
        if matches!(polled, Poll::Ready(Ok(()))) && !batch.is_empty() {
            fail(
                format!("`Sender::poll_send` returned `Ready`, but left {} pieces in the batch.", batch.len()),
                "It must send and remove everything in the batch, also empty pieces, and only then return `Ready`.",
            );
        }
        polled
    }

    pub(super) async fn close(&mut self) {
        // Closing can fail if the other end is gone.
        if step(&self.patience, "Sender::poll_close", |cx| self.sender.poll_close(cx)).await.is_none() {
            fail(
                format!("`Sender::poll_close` did not return within {}.", self.patience),
                "It must notify the peer of the end, and not wait until the peer closes too.",
            );
        }
    }
}

fn length(batch: &VecDeque<Bytes>) -> usize {
    batch.iter().map(Bytes::len).sum()
}

/// The receiving half of a connection. It fails the test if the transport breaks a rule of `Receiver`.
pub(super) struct Incoming {
    receiver: Box<dyn Receiver>,
    /// What has arrived, and was not expected yet.
    arrived: BytesMut,
    patience: Patience,
}

impl Incoming {
    /// Receives these bytes, and nothing after them.
    pub(super) async fn expect_only(&mut self, sent: &[u8]) {
        self.expect(sent).await;
        if !self.arrived.is_empty() {
            let did = format!("`Receiver::poll_receive` returned {} bytes more than were sent.", self.arrived.len());
            fail(did, MUST_DELIVER);
        }
    }

    /// Receives these bytes. More may follow.
    pub(super) async fn expect(&mut self, sent: &[u8]) {
        let mut checked = 0;
        loop {
            let arrived = self.arrived.len().min(sent.len());
            // At the end, check also that earlier bytes have stayed as they were.
            let from = if arrived == sent.len() { 0 } else { checked };
            if self.arrived[from..arrived] != sent[from..arrived] {
                let at = (from..arrived).find(|&at| self.arrived[at] != sent[at]).unwrap_or(from);
                let did = "`Receiver::poll_receive` returned other bytes than the peer's `Sender::poll_send` took";
                fail(format!("{did}, from byte {at} of {} on.", sent.len()), MUST_DELIVER);
            }
            if arrived == sent.len() {
                drop(self.arrived.split_to(arrived));
                return;
            }
            checked = arrived;
            self.receive_more(sent.len()).await;
        }
    }

    /// Receives exactly this many bytes.
    pub(super) async fn take(&mut self, length: usize) -> Bytes {
        while self.arrived.len() < length {
            self.receive_more(length).await;
        }
        self.arrived.split_to(length).freeze()
    }

    /// Waits for at least one more byte. `length` is how many are expected in all, for the text of a failure.
    async fn receive_more(&mut self, length: usize) {
        let patience = self.patience.clone();
        let arrived = self.arrived.len();
        match step(&patience, "Receiver::poll_receive", |cx| self.poll_receive(cx)).await {
            Some(Ok(1..)) => {}
            Some(Ok(0)) => fail(
                format!("`Receiver::poll_receive` returned 0 after {arrived} of the {length} bytes that were sent."),
                "0 means the end of the connection. It must skip empty messages, and return all that the peer's \
                 `Sender::poll_send` has taken, even if the peer has closed or dropped its end since.",
            ),
            Some(Err(error)) => fail(
                format!("`Receiver::poll_receive` failed with \"{error}\" after {arrived} of {length} bytes."),
                "It must return all that the peer's `Sender::poll_send` has taken, even if the peer has closed or \
                 dropped its end since.",
            ),
            None => fail(
                format!(
                    "`Sender::poll_send` took {length} bytes, but the peer's `poll_receive` returned only {arrived} \
                     within {patience}."
                ),
                "`poll_send` must flush before it returns `Ready`, and no bytes may be lost.",
            ),
        }
    }

    /// Waits for the end of a connection whose peer has closed.
    pub(super) async fn expect_close(&mut self) {
        let patience = self.patience.clone();
        let did = match step(&patience, "Receiver::poll_receive", |cx| self.poll_receive(cx)).await {
            Some(Ok(0)) => return,
            Some(Ok(more)) => format!("returned {more} bytes more than were sent"),
            Some(Err(error)) => format!("failed with \"{error}\""),
            None => format!("did not report the end within {patience}"),
        };
        fail(
            format!("`Sender::poll_close` returned, but the peer's `poll_receive` {did}."),
            "After a close, the peer must read all that was sent, and then 0 bytes.",
        );
    }

    /// Waits for the end of a connection whose peer is gone.
    pub(super) async fn expect_end(&mut self) {
        let patience = self.patience.long();
        let did = match step(&patience, "Receiver::poll_receive", |cx| self.poll_receive(cx)).await {
            Some(Ok(0) | Err(_)) => return,
            Some(Ok(more)) => format!("returned {more} bytes more than were sent"),
            None => format!("did not report the end within {patience}"),
        };
        fail(
            format!("The `Sender` and the `Receiver` of one end were dropped, but the peer's `poll_receive` {did}."),
            "After a drop, the peer must read all that was sent, and then 0 bytes or an error.",
        );
    }

    /// Receives once, in an attempt that may fail or wait.
    pub(super) async fn try_receive(&mut self) -> Result<usize, TransportError> {
        poll_fn(|cx| self.poll_receive(cx)).await
    }

    /// Polls the transport's receiver. Notes its progress, and fails the test if its count is not what it has appended.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Result<usize, TransportError>> {
        let before = self.arrived.len();
        let polled = self.receiver.poll_receive(cx, &mut self.arrived);
        if let Poll::Ready(Ok(read)) = polled {
            self.patience.note_progress();
            let after = self.arrived.len();
            if before.checked_add(read) != Some(after) {
                fail(
                    format!(
                        "`Receiver::poll_receive` returned {read}, but `into` went from {before} to {after} bytes."
                    ),
                    "It must append to `into`, and return the number of bytes that it has appended.",
                );
            }
        }
        polled
    }
}
