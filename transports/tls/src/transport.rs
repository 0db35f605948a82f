//! The TLS transport and its listener.

use std::{net::SocketAddr, sync::Arc};

use actor_transport::{
    __private::Carries, Address, Connection, DialTarget, Listener, Transport, TransportError, connect_to_any,
};
use async_trait::async_trait;
use tokio::net::{TcpListener, TcpStream, lookup_host};
use transport_security::{Alpn, Tls, accept_tcp, connect_tcp, secured, server_name};

/// A transport over TLS 1.3 and TCP.
#[derive(Debug, Clone)]
pub struct TlsTransport {
    tls: Tls,
}

impl TlsTransport {
    /// Creates a transport that uses these certificates.
    #[must_use]
    pub fn new(tls: Tls) -> Self {
        Self { tls }
    }
}

#[async_trait]
impl Transport for TlsTransport {
    fn scheme(&self) -> &str {
        "tls"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        self.tls.listener_config(Alpn::Node)?;
        let listener = TcpListener::bind(address.host_and_port()?).await?;
        let address = address.bound_to(listener.local_addr()?)?;
        Ok(Box::new(Accepting { listener, address, tls: self.tls.clone() }))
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
        let name = server_name(address.host_and_port()?)?;
        let stream = TcpStream::connect(target.socket()).await?;
        stream.set_nodelay(true)?;
        let remote = stream.peer_addr()?.ip().to_string();
        let config = self.tls.client_config_for(Alpn::Node, target);
        let (halves, proven) = secured(connect_tcp(config, name, stream).await?);
        Ok(Carries::INTACT.established(remote, halves, proven))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }

    fn own_names(&self) -> Vec<String> {
        self.tls.names()
    }
}

actor_transport::__private::inventory::submit! {
    actor_transport::__private::TransportFromEnv(|files| Ok(Arc::new(TlsTransport::new(Tls::from_files(files)?))))
}

struct Accepting {
    listener: TcpListener,
    address: Address,
    tls: Tls,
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
        let (stream, remote) = self.listener.accept().await?;
        let tls = self.tls.clone();
        let handshake = Box::pin(async move {
            stream.set_nodelay(true)?;
            Ok(secured(accept_tcp(tls.listener_config(Alpn::Node)?, stream).await?))
        });
        Ok(Carries::INTACT.accepted(remote.ip().to_string(), handshake))
    }
}
