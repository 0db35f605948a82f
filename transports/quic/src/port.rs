//! The UDP port of a listener or of a dialed connection, which can be freed at once.
//!
//! quinn keeps a socket until the last of its connections has drained, and only its tasks send. So a port runs these tasks one
//! last time itself, and then takes the socket away from them.

use std::{
    io,
    net::UdpSocket,
    sync::{Arc, Mutex, Weak},
};

use actor_wire::lock;
use quinn::{Endpoint, EndpointConfig, ServerConfig};

use crate::{
    closable::ClosableSocket,
    drivers::Drivers,
    peer_ports::PeerPorts,
    socket::{self, Icmp},
};

/// Keeps a port open. Each connection has a clone, and so has a listener.
pub(crate) type PortUse = Arc<OpenPort>;

/// Closes its port when it is dropped.
pub(crate) struct OpenPort(Arc<Port>);

impl OpenPort {
    /// Returns the port of a socket, and its endpoint. It listens if it has the configuration of a server.
    pub(crate) fn new(
        socket: UdpSocket,
        icmp: Icmp,
        config: EndpointConfig,
        server: Option<ServerConfig>,
    ) -> io::Result<(PortUse, Endpoint)> {
        let peers = Arc::new(PeerPorts::default());
        let socket = Arc::new(ClosableSocket::new(socket::for_quinn(socket, icmp, &peers)?));
        let port = Arc::new_cyclic(|port: &Weak<Port>| {
            let port = port.clone();
            // When `main` returns, no operating system notifies the peers, as it would for TCP.
            let drivers = Drivers::new(move || {
                if let Some(port) = port.upgrade() {
                    port.close();
                }
            });
            Port { endpoint: Mutex::default(), socket, drivers: Arc::new(drivers), peers }
        });
        let endpoint = Endpoint::new_with_abstract_socket(config, server, port.socket.clone(), port.drivers.clone())?;
        *lock(&port.endpoint) = Some(endpoint.clone());
        Ok((Arc::new(Self(port)), endpoint))
    }

    pub(crate) fn drivers(&self) -> &Drivers {
        &self.0.drivers
    }

    pub(crate) fn peers(&self) -> &Arc<PeerPorts> {
        &self.0.peers
    }

    /// Returns a function that closes the port, even if it is in use.
    pub(crate) fn closer(&self) -> Box<dyn FnOnce() + Send> {
        let port = self.0.clone();
        Box::new(move || port.close())
    }
}

impl Drop for OpenPort {
    fn drop(&mut self) {
        self.0.close();
    }
}

struct Port {
    /// `None` once the port is closed.
    endpoint: Mutex<Option<Endpoint>>,
    socket: Arc<ClosableSocket>,
    drivers: Arc<Drivers>,
    peers: Arc<PeerPorts>,
}

impl Port {
    /// Sends what the connections can send without waiting, notifies their peers, and frees the port.
    fn close(&self) {
        // Kept locked, so that no other caller returns before the port is free.
        let mut open = lock(&self.endpoint);
        let Some(endpoint) = open.take() else { return };
        // The first run sends pending data, which a closed connection would discard. The second notifies the peers.
        self.drivers.run_once();
        endpoint.close(0_u8.into(), &[]);
        self.drivers.run_once();
        self.drivers.end();
        self.socket.close();
    }
}
