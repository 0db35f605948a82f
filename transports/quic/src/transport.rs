//! The QUIC transport and its listener.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

use actor_transport::{Address, Connection, DialTarget, Listener, Transport, TransportError, connect_to_any};
use async_trait::async_trait;
use quinn::Endpoint;
#[cfg(any(target_os = "linux", target_os = "android"))]
use quinn::EndpointConfig;
use tokio::net::lookup_host;
use transport_security::{Tls, host, server_name};

#[cfg(any(target_os = "linux", target_os = "android"))]
use crate::socket::{ConnectedSocket, UntilRefused};
use crate::{
    config::{client, server},
    connection::{accepted, established},
    error::{port_closed, transport_error},
    port::{OpenPort, PortUse},
};

/// Open connections above which new clients first have to prove that they own their address (QUIC Retry).
const UNVALIDATED_MAX: usize = 128;

/// A transport over QUIC.
///
/// A node's port is free when it has closed or shut down. After `close`, the packets that the network loses are not sent again.
///
/// Messages above 16 KiB travel apart from small ones, on eight QUIC streams in each direction. A peer that is silent
/// for 10 s is disconnected, even if `Limits::silence_max` is longer.
///
/// If a node refuses a peer's certificate, it sends the reason in a single packet. If that is lost, the peer sees only
/// that the connection was reset.
#[derive(Debug, Clone)]
pub struct QuicTransport {
    tls: Tls,
}

impl QuicTransport {
    /// Creates a transport that uses these certificates.
    #[must_use]
    pub fn new(tls: Tls) -> Self {
        Self { tls }
    }
}

/// Returns an endpoint for one connection, and a function that returns `true` if the peer's port is known to be closed.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn endpoint_for(local: SocketAddr, remote: SocketAddr) -> io::Result<(Endpoint, impl Fn() -> bool)> {
    let socket = Arc::new(ConnectedSocket::connect(local, remote)?);
    let runtime = Arc::new(UntilRefused::new(socket.clone()));
    let endpoint = Endpoint::new_with_abstract_socket(EndpointConfig::default(), None, socket.clone(), runtime)?;
    Ok((endpoint, move || socket.is_refused()))
}

/// Returns an ordinary endpoint. quinn addresses each packet, which these systems do not allow on a connected socket.
#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn endpoint_for(local: SocketAddr, _: SocketAddr) -> io::Result<(Endpoint, impl Fn() -> bool)> {
    Ok((Endpoint::client(local)?, || false))
}

#[async_trait]
impl Transport for QuicTransport {
    fn scheme(&self) -> &str {
        "quic"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let config = server(&self.tls)?;
        let mut last = no_address(address);
        for local in lookup_host(address.host_and_port()?).await? {
            match OpenPort::bind(local, config.clone()) {
                Ok((port, endpoint)) => {
                    let address = address.bound_to(endpoint.local_addr()?)?;
                    return Ok(Box::new(Accepting { endpoint, port, address, tls: self.tls.clone() }));
                }
                Err(error) => last = error.into(),
            }
        }
        Err(last)
    }

    /// Connects, and checks that the server's certificate names the host of the address.
    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        connect_to_any(self, address).await
    }

    async fn sockets_of(&self, address: &Address) -> Result<Vec<SocketAddr>, TransportError> {
        server_name(address.host_and_port()?)?;
        Ok(lookup_host(address.host_and_port()?).await?.collect())
    }

    async fn connect_to(&self, address: &Address, target: &DialTarget) -> Result<Box<dyn Connection>, TransportError> {
        // Each connection has a socket of its own.
        let remote = target.socket();
        let any = if remote.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let (endpoint, is_refused) = endpoint_for(SocketAddr::new(any, 0), remote)?;
        let connecting = endpoint
            .connect_with(client(&self.tls, target)?, remote, host(address.rest()))
            .map_err(|error| TransportError::Other(error.to_string()))?;
        let connection =
            connecting.await.map_err(|error| if is_refused() { port_closed() } else { transport_error(error) })?;
        Ok(established(&connection, connection.open_bi().await.map_err(transport_error)?))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }

    fn own_names(&self) -> Vec<String> {
        self.tls.names()
    }
}

fn no_address(address: &Address) -> TransportError {
    TransportError::Address { address: address.to_string(), why: "the host has no address".into() }
}

actor_transport::__private::inventory::submit! {
    actor_transport::__private::TransportFromEnv(|files| Ok(Arc::new(QuicTransport::new(Tls::from_files(files)?))))
}

struct Accepting {
    endpoint: Endpoint,
    port: PortUse,
    address: Address,
    tls: Tls,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        loop {
            let closed = || TransportError::Other("the endpoint is closed".into());
            let incoming = self.endpoint.accept().await.ok_or_else(closed)?;
            if self.endpoint.open_connections() > UNVALIDATED_MAX && incoming.may_retry() {
                // This cannot fail after `may_retry`. A client with a forged address never receives the retry packet.
                let _ = incoming.retry();
                continue;
            }
            // Use the current certificates, not those from when the listener started.
            let config = Arc::new(server(&self.tls)?);
            return Ok(accepted(incoming, config, self.port.clone()));
        }
    }

    fn address_release(&self) -> Option<Box<dyn FnOnce() + Send>> {
        Some(self.port.closer())
    }
}
