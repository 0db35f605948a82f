//! The connection of all built-in transports: two halves, which a handshake may have to produce first.

use actor_session::{ConnectionFacts, LoopbackPorts, SessionToken};
use actor_wire::{BoxFuture, PeerProcess};
use async_trait::async_trait;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::{
    Connection, Proof, TransportError,
    stream::{Halves, no_halves, stream_halves},
};

/// Maximum number of streams for large messages on one connection.
const BULK_STREAMS_MAX: usize = 64;

/// Creates a connection that reads from `reader` and writes to `writer`.
///
/// `remote` describes the peer. Set `keeps_integrity` to `true` if the streams themselves guarantee that no bit changes
/// on the way. If the two ends have to talk first, see [`handshake_connection`](crate::handshake_connection).
pub fn stream_connection(
    reader: impl AsyncRead + Send + Unpin + 'static,
    writer: impl AsyncWrite + Send + Unpin + 'static,
    remote: impl Into<String>,
    keeps_integrity: bool,
) -> Box<dyn Connection> {
    let carries = Carries { checksum: !keeps_integrity, ..Carries::INTACT };
    carries.established(remote.into(), stream_halves(reader, writer, TransportError::Io), Proven::default())
}

/// Lets a node take any stream as a connection. Its frames have checksums.
impl<S: AsyncRead + AsyncWrite + Send + 'static> From<S> for Box<dyn Connection> {
    fn from(stream: S) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        let keeps_integrity = false;
        stream_connection(reader, writer, "the given stream", keeps_integrity)
    }
}

/// What the handshake of a transport has proved.
#[derive(Default)]
pub struct Proven {
    /// See [`Connection::proof`].
    pub proof: Proof,
    /// See [`Connection::channel_binding`].
    pub channel_binding: Option<[u8; 32]>,
}

/// Whether a proxy may end TLS between a dialer and its peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsProxy {
    /// The transport has no option for that.
    Unsupported,
    /// The transport has an option for that, which is not set.
    Forbidden,
    /// The certificate and the channel binding may be the proxy's.
    Allowed,
}

/// How a connection carries frames.
#[derive(Debug, Clone, Copy)]
pub struct Carries {
    /// `true` if each frame has a checksum.
    pub checksum: bool,
    /// Number of additional streams for large messages.
    pub bulk_streams: usize,
    /// See [`Connection::has_costly_writes`].
    pub has_costly_writes: bool,
    /// The process at the other end of a Unix socket.
    pub process: Option<PeerProcess>,
    /// If the peer confirms these ports in the handshake, frames have no checksum after all.
    pub loopback: Option<LoopbackPorts>,
    /// Whether the certificate may be that of a proxy.
    pub tls_proxy: TlsProxy,
}

impl Carries {
    /// One stream, on which no bit can change.
    pub const INTACT: Self = Self {
        checksum: false,
        bulk_streams: 0,
        has_costly_writes: false,
        process: None,
        loopback: None,
        tls_proxy: TlsProxy::Unsupported,
    };

    /// Returns what a connection says of itself.
    pub fn of(connection: &dyn Connection) -> Self {
        Self {
            checksum: !connection.keeps_integrity(),
            bulk_streams: connection.bulk_streams().min(BULK_STREAMS_MAX),
            has_costly_writes: connection.has_costly_writes(),
            process: connection.process(),
            loopback: connection.loopback(),
            tls_proxy: connection.tls_proxy(),
        }
    }

    /// Returns what a hello says about such a connection.
    pub fn facts(self, token: SessionToken) -> ConnectionFacts {
        ConnectionFacts { loopback: self.loopback, needs_checksum: self.checksum, token: Some(token), user: None }
    }

    /// Returns a connection that needs no further setup.
    pub fn established(self, remote: String, halves: Halves, proven: Proven) -> Box<dyn Connection> {
        Box::new(StagedConnection { remote, carries: self, handshake: None, halves: Some(halves), proven })
    }

    /// Returns a connection that runs `handshake` when it is [established](Connection::establish).
    pub fn accepted(self, remote: String, handshake: PendingHandshake) -> Box<dyn Connection> {
        Box::new(StagedConnection {
            remote,
            carries: self,
            handshake: Some(handshake),
            halves: None,
            proven: Proven::default(),
        })
    }
}

/// A handshake of the transport, such as that of TLS, which produces the halves of the connection.
type PendingHandshake = BoxFuture<'static, Result<(Halves, Proven), TransportError>>;

/// A connection that has either its halves, or the handshake that will produce them. It has neither if the handshake
/// has failed or was abandoned.
struct StagedConnection {
    remote: String,
    carries: Carries,
    handshake: Option<PendingHandshake>,
    halves: Option<Halves>,
    proven: Proven,
}

#[async_trait]
impl Connection for StagedConnection {
    fn remote(&self) -> String {
        self.remote.clone()
    }

    fn keeps_integrity(&self) -> bool {
        !self.carries.checksum
    }

    async fn establish(&mut self) -> Result<(), TransportError> {
        if let Some(handshake) = self.handshake.take() {
            let (halves, proven) = handshake.await?;
            self.halves = Some(halves);
            self.proven = proven;
        }
        if self.halves.is_none() {
            return Err(TransportError::Other("the connection was not established".into()));
        }
        Ok(())
    }

    fn proof(&self) -> Proof {
        self.proven.proof.clone()
    }

    fn channel_binding(&self) -> Option<[u8; 32]> {
        self.proven.channel_binding
    }

    fn bulk_streams(&self) -> usize {
        self.carries.bulk_streams
    }

    fn has_costly_writes(&self) -> bool {
        self.carries.has_costly_writes
    }

    fn process(&self) -> Option<PeerProcess> {
        self.carries.process
    }

    fn loopback(&self) -> Option<LoopbackPorts> {
        self.carries.loopback
    }

    fn tls_proxy(&self) -> TlsProxy {
        self.carries.tls_proxy
    }

    fn split(self: Box<Self>) -> Halves {
        self.halves.unwrap_or_else(no_halves)
    }
}
