//! What a transport implements: connections that carry bytes in order.

use std::{
    collections::VecDeque,
    io::ErrorKind,
    net::SocketAddr,
    task::{Context, Poll},
};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};

use crate::{Address, DialTarget, Proof, TransportError, connection, sockets};

/// Opens and accepts connections to addresses of one scheme.
///
/// The session above the transport handles framing, batching, the handshake and limits. A transport over any
/// `AsyncRead + AsyncWrite` pair returns [`stream_connection`](crate::stream_connection)s, and one over a `Stream` and a `Sink` of messages
/// returns [`message_connection`](crate::message_connection)s.
#[async_trait]
pub trait Transport: Send + Sync + 'static {
    /// Returns the scheme of this transport's addresses: the part before `://`.
    fn scheme(&self) -> &str;

    /// Listens on an address.
    ///
    /// # Errors
    /// Fails if the transport cannot listen on this address.
    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError>;

    /// Accepts connections on a socket that listens at `address` already.
    ///
    /// # Errors
    /// Fails if the transport cannot use such a socket.
    #[doc(hidden)]
    #[cfg(not(target_family = "wasm"))]
    fn listen_on(
        &self,
        address: &Address,
        socket: crate::bound::BoundSocket,
    ) -> Result<Box<dyn Listener>, TransportError> {
        Err(socket.refused(address))
    }

    /// Connects to an address. The caller limits the time.
    ///
    /// # Errors
    /// Fails if no connection can be made.
    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError>;

    /// Returns the IP addresses of the host in an address, for [`connect_to`](Self::connect_to).
    ///
    /// The node tries one after the other, and does not wait for one that is silent. If there are none, as by default,
    /// it calls [`connect`](Self::connect) instead.
    ///
    /// # Errors
    /// Fails if the address is invalid, or its host is unknown.
    async fn sockets_of(&self, address: &Address) -> Result<Vec<SocketAddr>, TransportError> {
        let _ = address;
        Ok(Vec::new())
    }

    /// Connects to one of the IP addresses that [`sockets_of`](Self::sockets_of) has returned for `address`.
    ///
    /// # Errors
    /// Fails if no connection can be made.
    async fn connect_to(&self, address: &Address, target: &DialTarget) -> Result<Box<dyn Connection>, TransportError> {
        let _ = target;
        self.connect(address).await
    }

    /// Returns `true` if traffic on this address is unencrypted and can leave the machine.
    ///
    /// A node listens on such an address only if the user has explicitly allowed it. Without encryption, this is usually
    /// `!address.is_loopback()`.
    fn is_exposed(&self, address: &Address) -> bool;

    /// Returns `true` if connections of this transport never leave the machine.
    ///
    /// A node tries such addresses of a peer first.
    fn is_local(&self) -> bool {
        false
    }

    /// Returns the DNS names and the SPIFFE ID in the certificate that this transport shows to peers, if it shows one.
    ///
    /// The name of a node with a certificate must be one of them.
    fn own_names(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Connects to the first IP address of a host that answers.
///
/// This is [`Transport::connect`] for transports that implement [`sockets_of`](Transport::sockets_of) and
/// [`connect_to`](Transport::connect_to).
///
/// # Errors
/// Fails if no connection can be made to any of the addresses.
pub async fn connect_to_any(
    transport: &dyn Transport,
    address: &Address,
) -> Result<Box<dyn Connection>, TransportError> {
    let attempt = |socket| async move { transport.connect_to(address, &DialTarget::new(socket, None)).await };
    let attempts = transport.sockets_of(address).await?.into_iter().map(attempt).collect();
    sockets::first_success(attempts, sockets::HEAD_START).await.map_err(|errors| {
        let is_closed =
            |error: &_| matches!(error, TransportError::Io(io) if io.kind() == ErrorKind::ConnectionRefused);
        let none = || TransportError::Address { address: address.shown(), why: "the host has no address".into() };
        // Prefer any other error to "connection refused", which says the least.
        errors.into_iter().min_by_key(is_closed).unwrap_or_else(none)
    })
}

/// Accepts connections on one address. Dropping the listener stops it.
#[async_trait]
pub trait Listener: Send + 'static {
    /// Returns the address that peers connect to.
    ///
    /// If the port was left open, this address has the port that the operating system chose.
    fn address(&self) -> Address;

    /// Waits for the next connection and returns it.
    ///
    /// # Errors
    /// Fails if no connection can be accepted at the moment, for example for lack of file descriptors. The node then
    /// pauses, from 10 ms up to 500 ms, and tries again.
    ///
    /// Skip a single connection that has failed, for example because its peer has reset it. With an error, that peer
    /// could hold up all others.
    ///
    /// # Cancel safety
    /// No connection may be lost when the future is dropped.
    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError>;

    /// Returns `true` if each connection is an open file of the process, as a socket is. The node then refuses
    /// connections before the process reaches its limit. The default is `false`.
    fn opens_files(&self) -> bool {
        false
    }

    /// Returns what frees the address, if the listener's connections keep it in use. The node calls that when it has closed.
    #[doc(hidden)]
    fn address_release(&self) -> Option<Box<dyn FnOnce() + Send>> {
        None
    }
}

/// A connection that carries bytes in order, in both directions.
#[async_trait]
pub trait Connection: Send + 'static {
    /// Returns the remote address, for messages and for the limit of connections per address.
    fn remote(&self) -> String;

    /// Returns `true` if the transport itself guarantees that no changed bit is delivered, as TLS and memory do.
    ///
    /// Otherwise, each frame carries a checksum.
    fn keeps_integrity(&self) -> bool {
        false
    }

    /// Completes the setup of the connection before bytes are exchanged, for example the TLS handshake.
    ///
    /// It is separate from [`Listener::accept`], which must not wait for a peer. The node calls it once, before it uses
    /// the connection, in the connection's own task, and limits its time.
    ///
    /// # Errors
    /// Fails if one side refuses the other, or if the connection is broken.
    async fn establish(&mut self) -> Result<(), TransportError> {
        Ok(())
    }

    /// Returns what the transport has proved about the peer. Valid once the connection is established.
    fn proof(&self) -> Proof {
        Proof::None
    }

    /// Returns a secret that only the two ends of this established connection know, or `None` if the transport has
    /// none.
    ///
    /// It differs for every connection. With TLS, it is the channel binding of RFC 9266.
    fn channel_binding(&self) -> Option<[u8; 32]> {
        None
    }

    /// Returns the number of additional byte streams in each direction, for large messages. At most 64.
    ///
    /// These streams are independent of each other and of the main stream: a lost packet delays only one of them. Both
    /// ends must return the same number. All large messages to one actor use the same stream. This way they delay
    /// neither small messages nor large ones to other actors.
    fn bulk_streams(&self) -> usize {
        0
    }

    /// Returns `true` if each write costs much more than one to a socket, for example because it passes a broker.
    ///
    /// The node then sends a batch of calls or replies in one write. Otherwise it sends the first half early.
    fn has_costly_writes(&self) -> bool {
        false
    }

    /// Returns the process at the other end of a Unix socket.
    #[doc(hidden)]
    fn process(&self) -> Option<actor_wire::PeerProcess> {
        None
    }

    /// Returns the ports of a TCP connection between two loopback addresses.
    #[doc(hidden)]
    fn loopback(&self) -> Option<actor_session::LoopbackPorts> {
        None
    }

    /// Returns whether the certificate of a dialed connection may be that of a proxy.
    #[doc(hidden)]
    fn tls_proxy(&self) -> connection::TlsProxy {
        connection::TlsProxy::Unsupported
    }

    /// Splits the connection into its two halves, for two tasks.
    fn split(self: Box<Self>) -> (Box<dyn Receiver>, Box<dyn Sender>);
}

/// The receiving half of a connection.
pub trait Receiver: Send + 'static {
    /// Appends received bytes to `into` and returns their number, or 0 at the end of the connection.
    ///
    /// While nothing has arrived, return `Pending`, and wake the task of the latest poll when bytes or the end arrive.
    ///
    /// # Errors
    /// Fails if the connection is broken.
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>>;

    /// Receives from one of the [streams for large messages](Connection::bulk_streams), numbered from 0.
    ///
    /// Works like `poll_receive`. Each stream is polled independently of the others.
    ///
    /// # Errors
    /// Fails if the connection is broken.
    fn poll_receive_bulk(
        &mut self,
        cx: &mut Context<'_>,
        stream: usize,
        into: &mut BytesMut,
    ) -> Poll<Result<usize, TransportError>> {
        let _ = (cx, stream, into);
        Poll::Pending
    }
}

/// The sending half of a connection.
pub trait Sender: Send + 'static {
    /// Sends the content of `batch`, from the front.
    ///
    /// Send and remove everything in the batch, flush, and only then return `Ready`. Pieces may be empty. While the peer
    /// does not read, return `Pending`, and wake the task of the latest poll when there is room again. Meanwhile, the
    /// caller may add to `batch`. It polls until the result is `Ready`, so go on with the flush even if `batch` is empty.
    ///
    /// # Errors
    /// Fails if the connection is broken.
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>>;

    /// Sends the content of `batch` on one of the [streams for large messages](Connection::bulk_streams).
    ///
    /// # Errors
    /// Fails if the connection is broken, or has no such stream.
    fn poll_send_bulk(
        &mut self,
        cx: &mut Context<'_>,
        stream: usize,
        batch: &mut VecDeque<Bytes>,
    ) -> Poll<Result<(), TransportError>> {
        let _ = (cx, stream, batch);
        Poll::Ready(Err(TransportError::Other("the connection has one stream alone".into())))
    }

    /// Notifies the peer that nothing more will be sent, on any stream.
    ///
    /// The peer must read all that was sent, and then 0 bytes. The node polls this until it is `Ready`, for at most
    /// `Limits::write_stall_max`.
    ///
    /// # Errors
    /// Fails if the connection is broken.
    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>>;
}
