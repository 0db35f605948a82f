//! A peer that sends hand-made frames.

use std::{collections::VecDeque, fmt, future::poll_fn};

use actor_core::{ActorId, MethodInfo};
use actor_node::protocol::{
    Agreed, Frame, FrameError, Handshake, HandshakeError, HelloConfig, Progress, Reject, Request,
};
use actor_transport::{Address, Connection, Receiver, Sender, Transport, TransportError};
use bytes::{Buf, Bytes, BytesMut};

/// A peer whose every byte the test controls, to check how a node reacts to violations of the protocol.
///
/// It performs a handshake on request, sends frames or any other bytes, and reads what the node sends. It follows no
/// rules, credit or limits, and answers nothing by itself, not even pings.
///
/// ```
/// use actor_testkit::{
///     RawPeer,
///     protocol::{Frame, HelloConfig},
/// };
/// use distributed_actor::{Limits, Node, NodeId, transport::MemoryTransport};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let memory = MemoryTransport::new();
/// let node = Node::builder().transport(memory.clone()).listen("mem://node").start().await?;
/// let mut peer = RawPeer::connect(&memory, node.address()).await?;
/// peer.dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).await?;
/// peer.send(&Frame::Ping).await?;
/// assert_eq!(peer.receive().await?.unwrap().frame()?, Frame::Pong);
/// peer.send_bytes(b"\xff\xff\xff\xff").await?;
/// assert!(peer.goodbye().await?.unwrap().contains("a frame of 4294967295 bytes"));
/// # Ok(())
/// # }
/// ```
pub struct RawPeer {
    receiver: Box<dyn Receiver>,
    sender: Box<dyn Sender>,
    checksum: bool,
    input: BytesMut,
}

/// An error of a `RawPeer`.
#[derive(Debug)]
#[non_exhaustive]
pub enum RawPeerError {
    /// The connection is broken.
    Transport(TransportError),
    /// The node's hello is invalid.
    Handshake(HandshakeError),
    /// The node has rejected the connection.
    Rejected(Reject),
    /// The node has closed the connection before the handshake was complete.
    Closed,
}

impl fmt::Display for RawPeerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Transport(error) => error.fmt(f),
            Self::Handshake(error) => error.fmt(f),
            Self::Rejected(reject) => reject.fmt(f),
            Self::Closed => f.write_str("the node has closed the connection"),
        }
    }
}

impl std::error::Error for RawPeerError {}

impl From<TransportError> for RawPeerError {
    fn from(error: TransportError) -> Self {
        Self::Transport(error)
    }
}

impl From<HandshakeError> for RawPeerError {
    fn from(error: HandshakeError) -> Self {
        Self::Handshake(error)
    }
}

/// The body of a frame that a node has sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawFrame(Bytes);

impl RawFrame {
    /// Decodes the frame.
    ///
    /// # Errors
    /// If the bytes are not a valid frame. Nodes only send valid ones.
    pub fn frame(&self) -> Result<Frame<'_>, FrameError> {
        Frame::parse(&self.0)
    }

    /// Returns the encoded bytes.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }
}

impl RawPeer {
    /// Connects to the node at `address`, without sending anything yet.
    ///
    /// # Errors
    /// If the connection fails.
    pub async fn connect(transport: &dyn Transport, address: &Address) -> Result<Self, TransportError> {
        Ok(Self::over(transport.connect(address).await?))
    }

    /// Creates a peer at this end of a connection. [`stream_connection`](actor_transport::stream_connection) makes a
    /// connection of any pair of byte streams.
    #[must_use]
    pub fn over(connection: Box<dyn Connection>) -> Self {
        let checksum = !connection.keeps_integrity();
        let (receiver, sender) = connection.split();
        Self { receiver, sender, checksum, input: BytesMut::new() }
    }

    /// Performs the handshake as the side that has connected to the node.
    ///
    /// # Errors
    /// If the node rejects or closes the connection, or sends an invalid answer.
    pub async fn dial(&mut self, hello: HelloConfig) -> Result<Agreed, RawPeerError> {
        let mut handshake = Handshake::dial(hello);
        self.flush(&mut handshake).await?;
        loop {
            match handshake.receive(&mut self.input)? {
                Some(Progress::Accepted(agreed)) => return Ok(agreed),
                Some(Progress::Rejected(reject)) => return Err(RawPeerError::Rejected(reject)),
                Some(Progress::Offered(_)) | None => self.more_or_closed().await?,
            }
        }
    }

    /// Performs the handshake as the side that the node has connected to.
    ///
    /// # Errors
    /// If the node closes the connection, or sends an invalid hello.
    pub async fn accept(&mut self, hello: HelloConfig) -> Result<Agreed, RawPeerError> {
        let mut handshake = Handshake::listen(hello);
        loop {
            let progress = handshake.receive(&mut self.input);
            self.flush(&mut handshake).await?;
            if let Some(Progress::Offered(_)) = progress? {
                let agreed = handshake.accept()?;
                self.flush(&mut handshake).await?;
                return Ok(agreed);
            }
            self.more_or_closed().await?;
        }
    }

    /// Sends a frame.
    ///
    /// # Errors
    /// If the connection is broken.
    ///
    /// # Cancel safety
    /// Part of the frame may have been sent.
    pub async fn send(&mut self, frame: &Frame<'_>) -> Result<(), TransportError> {
        let bytes = self.encode(frame);
        self.send_bytes(bytes).await
    }

    /// Sends any bytes.
    ///
    /// # Errors
    /// If the connection is broken.
    ///
    /// # Cancel safety
    /// Some of the bytes may have been sent.
    pub async fn send_bytes(&mut self, bytes: impl Into<Vec<u8>>) -> Result<(), TransportError> {
        let mut batch = VecDeque::from([Bytes::from(bytes.into())]);
        poll_fn(|cx| self.sender.poll_send(cx, &mut batch)).await
    }

    /// Encodes a frame for this connection, so that a test can send part of it or change it.
    #[must_use]
    pub fn encode(&self, frame: &Frame<'_>) -> Vec<u8> {
        let mut bytes = Vec::new();
        frame.enclose(self.checksum, &mut bytes);
        bytes
    }

    /// Defines an index for a method. Requests refer to the method by this index.
    ///
    /// # Errors
    /// If the connection is broken.
    pub async fn define(&mut self, index: u32, method: &MethodInfo) -> Result<(), TransportError> {
        let hash = method.hash();
        let name = method.name();
        let signature = method.signature();
        self.send(&Frame::DefineMethod { index, hash, name, signature, structure: 0 }).await
    }

    /// Returns a request for a call or a cast of an actor, with a deadline of ten seconds.
    #[must_use]
    pub fn request<'a>(actor: &ActorId, method: u32, payload: &'a [u8]) -> Request<'a> {
        Request {
            instance: actor.instance(),
            method,
            remaining_ms: 10_000,
            trace: None,
            chain: &[],
            total: None,
            payload,
        }
    }

    /// Receives the next frame from the node. Returns `None` once the node has closed the connection.
    ///
    /// # Errors
    /// If the connection is broken.
    ///
    /// # Cancel safety
    /// No data is lost.
    pub async fn receive(&mut self) -> Result<Option<RawFrame>, TransportError> {
        loop {
            if let Some(frame) = self.take_frame() {
                return Ok(Some(frame));
            }
            if self.more().await? == 0 {
                return Ok(None);
            }
        }
    }

    /// Returns the next frame from the node, if it has already arrived.
    pub fn try_receive(&mut self) -> Option<RawFrame> {
        let mut cx = std::task::Context::from_waker(std::task::Waker::noop());
        let _ = self.receiver.poll_receive(&mut cx, &mut self.input);
        self.take_frame()
    }

    /// Reads until the node's goodbye and returns its text. Returns `None` if the connection ends without a goodbye.
    ///
    /// # Errors
    /// If the connection breaks first.
    pub async fn goodbye(&mut self) -> Result<Option<String>, TransportError> {
        while let Some(frame) = self.receive().await? {
            if let Ok(Frame::Goodbye { text, .. }) = frame.frame() {
                return Ok(Some(text.to_owned()));
            }
        }
        Ok(None)
    }

    /// Reads all bytes until the connection ends or breaks.
    pub async fn rest(&mut self) -> Vec<u8> {
        while self.more().await.unwrap_or(0) > 0 {}
        self.input.split().to_vec()
    }

    /// Closes the sending direction. The peer can still read what the node sends.
    ///
    /// # Errors
    /// If the connection is broken.
    pub async fn close(&mut self) -> Result<(), TransportError> {
        poll_fn(|cx| self.sender.poll_close(cx)).await
    }

    /// Takes the first frame from the input, if it is complete. Its checksum is skipped, not checked.
    fn take_frame(&mut self) -> Option<RawFrame> {
        let length = u32::from_le_bytes(self.input.get(..4)?.try_into().ok()?) as usize;
        let prefix = if self.checksum { 8 } else { 4 };
        if self.input.len() < prefix + length {
            return None;
        }
        self.input.advance(prefix);
        Some(RawFrame(self.input.split_to(length).freeze()))
    }

    async fn flush(&mut self, handshake: &mut Handshake) -> Result<(), TransportError> {
        match handshake.transmit() {
            Some(bytes) => self.send_bytes(bytes).await,
            None => Ok(()),
        }
    }

    /// Waits for more input, and returns its length. 0 means that the node has closed the connection.
    async fn more(&mut self) -> Result<usize, TransportError> {
        poll_fn(|cx| self.receiver.poll_receive(cx, &mut self.input)).await
    }

    async fn more_or_closed(&mut self) -> Result<(), RawPeerError> {
        if self.more().await? == 0 { Err(RawPeerError::Closed) } else { Ok(()) }
    }
}

impl fmt::Debug for RawPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RawPeer").field("checksum", &self.checksum).field("unread", &self.input.len()).finish()
    }
}
