//! Connections that a handshake has to produce first, and what that handshake has proved.

use actor_wire::{BoxFuture, PeerProcess};
use async_trait::async_trait;

use crate::{
    Connection, Proof, TransportError,
    connection::{Proven, TlsProxy},
    stream::{Halves, no_halves},
};

/// Creates a connection that runs `handshake` when it is [established](Connection::establish).
///
/// [`Listener::accept`](crate::Listener::accept) must not wait for a peer, so this is the place for a login or a key
/// exchange. The node runs it in the connection's own task, and limits its time. The handshake returns a
/// [`stream_connection`](crate::stream_connection) or a [`message_connection`](crate::message_connection), or fails to
/// refuse the peer. `remote` describes the peer until then.
///
/// ```
/// # use actor_transport::{Connection, TransportError, handshake_connection, stream_connection};
/// # use tokio::{io::AsyncReadExt, net::TcpStream};
/// fn accepted(mut socket: TcpStream, remote: String) -> Box<dyn Connection> {
///     handshake_connection(remote.clone(), async move {
///         match socket.read_u8().await? {
///             1 => {
///                 let (reader, writer) = socket.into_split();
///                 Ok(stream_connection(reader, writer, remote, false))
///             }
///             version => Err(TransportError::Other(format!("the peer has version {version}, and not 1"))),
///         }
///     })
/// }
/// ```
pub fn handshake_connection(
    remote: impl Into<String>,
    handshake: impl Future<Output = Result<Box<dyn Connection>, TransportError>> + Send + 'static,
) -> Box<dyn Connection> {
    Box::new(WrappedConnection {
        remote: remote.into(),
        handshake: Some(Box::pin(handshake)),
        connection: None,
        proven: None,
    })
}

impl dyn Connection {
    /// Returns this connection with what a handshake has proved: see [`proof`](Connection::proof) and
    /// [`channel_binding`](Connection::channel_binding).
    #[must_use]
    pub fn with_proof(self: Box<Self>, proof: Proof, channel_binding: Option<[u8; 32]>) -> Box<dyn Connection> {
        let proven = Some(Proven { proof, channel_binding });
        Box::new(WrappedConnection { remote: self.remote(), handshake: None, connection: Some(self), proven })
    }
}

/// Wraps another connection, which a handshake may have to produce first. It has neither a handshake nor a connection
/// if the handshake has failed or was abandoned.
struct WrappedConnection {
    remote: String,
    handshake: Option<BoxFuture<'static, Result<Box<dyn Connection>, TransportError>>>,
    connection: Option<Box<dyn Connection>>,
    /// Replaces what the connection itself proves.
    proven: Option<Proven>,
}

#[async_trait]
impl Connection for WrappedConnection {
    fn remote(&self) -> String {
        self.connection.as_ref().map_or_else(|| self.remote.clone(), |connection| connection.remote())
    }

    fn keeps_integrity(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.keeps_integrity())
    }

    async fn establish(&mut self) -> Result<(), TransportError> {
        let mut connection = match (self.handshake.take(), self.connection.take()) {
            (Some(handshake), _) => handshake.await?,
            (None, Some(connection)) => connection,
            (None, None) => return Err(TransportError::Other("the connection was not established".into())),
        };
        connection.establish().await?;
        self.connection = Some(connection);
        Ok(())
    }

    fn proof(&self) -> Proof {
        match (&self.connection, &self.proven) {
            (None, _) => Proof::None,
            (Some(_), Some(proven)) => proven.proof.clone(),
            (Some(connection), None) => connection.proof(),
        }
    }

    fn channel_binding(&self) -> Option<[u8; 32]> {
        let connection = self.connection.as_ref()?;
        self.proven.as_ref().map_or_else(|| connection.channel_binding(), |proven| proven.channel_binding)
    }

    fn bulk_streams(&self) -> usize {
        self.connection.as_ref().map_or(0, |connection| connection.bulk_streams())
    }

    fn has_costly_writes(&self) -> bool {
        self.connection.as_ref().is_some_and(|connection| connection.has_costly_writes())
    }

    fn process(&self) -> Option<PeerProcess> {
        self.connection.as_ref()?.process()
    }

    fn tls_proxy(&self) -> TlsProxy {
        match (&self.connection, &self.proven) {
            (Some(connection), None) => connection.tls_proxy(),
            _ => TlsProxy::Unsupported,
        }
    }

    fn split(self: Box<Self>) -> Halves {
        self.connection.map_or_else(no_halves, Connection::split)
    }
}
