//! The QUIC transport and its listener.

use std::{net::SocketAddr, sync::Arc};

use actor_transport::{Address, Connection, DialTarget, Listener, Transport, TransportError, connect_to_any};
use actor_wire::input::without_secrets;
use async_trait::async_trait;
use quinn::Endpoint;
use tokio::net::lookup_host;
use transport_security::{Tls, host, server_name};

use crate::{
    config::{client, server},
    connection::{accepted, dial},
    port::{OpenPort, PortUse},
    resets::endpoint_config,
    socket::{self, Icmp},
};

/// Open connections above which new clients first have to prove that they own their address (QUIC Retry).
const UNVALIDATED_MAX: usize = 128;

/// A transport over QUIC.
///
/// A node's port is free when it has closed or shut down. After `close`, the packets that the network loses are not sent again.
///
/// Messages above 16 KiB travel apart from small ones, on eight QUIC streams in each direction. A connection carries up to
/// 28 MiB in a round trip. It ends after 15 minutes of silence, even if `Limits::silence_max` is longer.
///
/// If a node refuses a peer's certificate, it sends the reason in a single packet. If that is lost, the peer sees only
/// that the connection was reset.
///
/// # Crashed peers
/// No operating system closes the QUIC connections of a process that was killed. So a node sends a packet at least every second,
/// and learns of a crash from the answer. A call that it sends within that second fails with the outcome `Unknown`.
///
/// | the peer | the answer | it needs |
/// |---|---|---|
/// | is gone | Its host reports the closed port by ICMP. | a node on Linux, and firewalls that pass the report |
/// | has restarted | The new process resets the connection. | the private key, host name and address with which the former one began to listen |
///
/// Otherwise the node notices after `Limits::silence_max`. So does a server whose client has changed its address, or whose client's
/// host does not quote the packet in its report. By default, Linux sends another host six reports at once, and then one in a second.
///
/// A firewall that rejects packets looks like a crash. So can a NAT that closes a client's port and gives it another, if the
/// round trip takes over 100 ms, or if the client is paused or offline at that moment.
/// For such clients, use [`ignore_icmp`](Self::ignore_icmp).
#[derive(Debug, Clone)]
pub struct QuicTransport {
    tls: Tls,
    icmp: Icmp,
}

impl QuicTransport {
    /// Creates a transport that uses these certificates.
    #[must_use]
    pub fn new(tls: Tls) -> Self {
        Self { tls, icmp: Icmp::Heeded }
    }

    /// Keeps a connection when the peer's host reports a closed port.
    ///
    /// Use this on a server whose clients move, or are behind a NAT that changes their ports. The node then notices a killed peer
    /// only after `Limits::silence_max`, and its own dial to a closed port fails only after `Limits::dial_time_max`.
    ///
    /// ```
    /// # use transport_quic::QuicTransport;
    /// # fn transport(tls: transport_security::Tls) -> QuicTransport {
    /// QuicTransport::new(tls).ignore_icmp()
    /// # }
    /// ```
    #[must_use]
    pub fn ignore_icmp(mut self) -> Self {
        self.icmp = Icmp::Ignored;
        self
    }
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
            match socket::listen(local) {
                Ok(socket) => {
                    let bound = socket.local_addr()?;
                    let of_endpoint = endpoint_config(&self.tls, bound)?;
                    let (port, endpoint) = OpenPort::new(socket, self.icmp, of_endpoint, Some(config))?;
                    let address = address.bound_to(bound)?;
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
        dial(target.socket(), host(address.rest()), client(&self.tls, target)?, self.icmp).await
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }

    fn own_names(&self) -> Vec<String> {
        self.tls.names()
    }
}

fn no_address(address: &Address) -> TransportError {
    TransportError::Address { address: without_secrets(address.as_str()), why: "the host has no address".into() }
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

/// The port stays open for its connections, as during a shutdown. Without an answer, new clients would wait until their
/// time is up. So they are refused (RFC 9000, section 5.2.2).
impl Drop for Accepting {
    fn drop(&mut self) {
        let endpoint = self.endpoint.clone();
        // This does not keep the port open, and ends when the port closes the endpoint.
        self.port.drivers().runtime().spawn(async move {
            while let Some(incoming) = endpoint.accept().await {
                incoming.refuse();
            }
        });
    }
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
