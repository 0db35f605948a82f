//! TCP transport: `tcp://host:port`, without encryption.
//!
//! Meant for use within one machine. A node refuses to listen on addresses other than loopback, unless it is built with
//! `danger_allow_plaintext()`.

use std::{io, net::SocketAddr};

use actor_transport::{
    __private::{BoundSocket, Carries, LoopbackPorts, Proven, stream_halves},
    Address, Connection, DialTarget, Listener, Transport, TransportError, connect_to_any,
};
use async_trait::async_trait;
use tokio::net::{TcpListener, TcpStream, lookup_host};

/// A transport over TCP, without Nagle's delay.
///
/// Each frame has a checksum, unless the two nodes are connected over a loopback address with no proxy between them.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct TcpTransport;

impl TcpTransport {
    /// Creates the transport.
    #[must_use]
    pub fn new() -> Self {
        Self
    }
}

#[async_trait]
impl Transport for TcpTransport {
    fn scheme(&self) -> &str {
        "tcp"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let listener = TcpListener::bind(address.host_and_port()?).await?;
        let address = address.bound_to(listener.local_addr()?)?;
        Ok(Box::new(Accepting { listener, address }))
    }

    fn listen_on(&self, address: &Address, socket: BoundSocket) -> Result<Box<dyn Listener>, TransportError> {
        let BoundSocket::Tcp(listener) = socket else { return Err(socket.refused(address)) };
        Ok(Box::new(Accepting { listener: TcpListener::from_std(listener)?, address: address.clone() }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        connect_to_any(self, address).await
    }

    async fn sockets_of(&self, address: &Address) -> Result<Vec<SocketAddr>, TransportError> {
        Ok(lookup_host(address.host_and_port()?).await?.collect())
    }

    async fn connect_to(&self, _: &Address, target: &DialTarget) -> Result<Box<dyn Connection>, TransportError> {
        let stream = TcpStream::connect(target.socket()).await?;
        let remote = stream.peer_addr()?;
        connection(stream, remote)
    }

    fn is_exposed(&self, address: &Address) -> bool {
        !address.is_loopback()
    }
}

struct Accepting {
    listener: TcpListener,
    address: Address,
}

#[async_trait]
impl Listener for Accepting {
    fn opens_files(&self) -> bool {
        true
    }

    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        loop {
            match self.listener.accept().await {
                // If the client has already reset the connection, go on with the next one.
                Ok((stream, remote)) => {
                    if let Ok(connection) = connection(stream, remote) {
                        return Ok(connection);
                    }
                }
                Err(error) if concerns_one_connection(&error) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Returns `true` if only this one connection has failed, so that the listener can accept the next one immediately.
fn concerns_one_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}

fn connection(stream: TcpStream, remote: SocketAddr) -> Result<Box<dyn Connection>, TransportError> {
    stream.set_nodelay(true)?;
    let carries =
        Carries { checksum: true, loopback: LoopbackPorts::of(stream.local_addr()?, remote), ..Carries::INTACT };
    let (reader, writer) = stream.into_split();
    let halves = stream_halves(reader, writer, TransportError::Io);
    Ok(carries.established(remote.ip().to_string(), halves, Proven::default()))
}
