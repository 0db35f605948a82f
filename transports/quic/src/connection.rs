//! A QUIC connection.

use std::{net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use actor_transport::{
    __private::{Carries, Halves, Proven},
    Connection, TransportError,
};
use quinn::{ClientConfig, EndpointConfig, Incoming, RecvStream, SendStream, ServerConfig};
use tokio::time::timeout_at;
use transport_security::{CHANNEL_BINDING_LABEL, proof, rustls::pki_types::CertificateDer};

use crate::{
    config::{BULK_STREAMS, NEW_PORT_TIME},
    drivers::Driver,
    error::{port_closed, transport_error},
    halves::{QuicReceiver, QuicSender},
    peer_ports::PortWatch,
    port::{OpenPort, PortUse},
    socket::{self, Icmp},
};

const CARRIES: Carries = Carries { bulk_streams: BULK_STREAMS as usize, ..Carries::INTACT };

/// Time in which a failed handshake can repeat its reason.
const FAILED_HANDSHAKE_TIME: Duration = Duration::from_secs(10);

/// Connects from a port of its own, and checks that the server's certificate fits `host`.
pub(crate) async fn dial(
    remote: SocketAddr,
    host: &str,
    config: ClientConfig,
    icmp: Icmp,
) -> Result<Box<dyn Connection>, TransportError> {
    let (port, endpoint) = OpenPort::new(socket::dial(remote, icmp)?, icmp, EndpointConfig::default(), None)?;
    let watch = port.peers().watch(remote);
    let begun = port.drivers().begin(|| endpoint.connect_with(config, remote, host));
    let (connecting, driver) = begun.map_err(|error| TransportError::Other(error.to_string()))?;
    let handshake = pin!(async {
        let connection = connecting.await?;
        let streams = connection.open_bi().await?;
        Ok((connection, streams))
    });
    let (connection, streams) = tokio::select! {
        biased;
        result = handshake => result.map_err(transport_error)?,
        _ = watch.closed.wait() => {
            // While the watch exists, this sends nothing.
            drop(port);
            return Err(port_closed());
        }
    };
    let halves = halves(&connection, streams, port, driver, watch);
    Ok(CARRIES.established(remote.ip().to_string(), halves, proven(&connection)))
}

/// Returns a connection whose handshake has not started yet.
pub(crate) fn accepted(incoming: Incoming, config: Arc<ServerConfig>, port: PortUse) -> Box<dyn Connection> {
    let remote = incoming.remote_address().ip().to_string();
    let handshake = Box::pin(async move {
        let (connecting, driver) = port.drivers().begin(|| incoming.accept_with(config)).map_err(transport_error)?;
        let mut unfinished = UnfinishedHandshake(Some(driver.clone()));
        let connection = connecting.await.map_err(transport_error)?;
        // The stream arrives with its first bytes. The dialer sends first.
        let streams = connection.accept_bi().await.map_err(transport_error)?;
        unfinished.0 = None;
        // Only now is it certain that the peer owns its address.
        let watch = port.peers().watch(connection.remote_address());
        Ok((halves(&connection, streams, port, driver, watch), proven(&connection)))
    });
    CARRIES.accepted(remote, handshake)
}

/// Frees the connection of a handshake that fails or is dropped. If its very first packet has closed it, quinn would keep
/// it until the idle timeout.
struct UnfinishedHandshake(Option<Driver>);

impl Drop for UnfinishedHandshake {
    fn drop(&mut self) {
        if let Some(driver) = &self.0 {
            driver.end_within(FAILED_HANDSHAKE_TIME);
        }
    }
}

fn halves(
    connection: &quinn::Connection,
    (sender, receiver): (SendStream, RecvStream),
    port: PortUse,
    driver: Driver,
    watch: PortWatch,
) -> Halves {
    let receiver = QuicReceiver::new(receiver, connection.clone(), watch.closed.clone());
    let sender = QuicSender::new(sender, connection.clone(), watch.closed.clone(), port);
    tokio::spawn(close_with_peer_port(connection.clone(), driver, watch));
    (Box::new(receiver), Box::new(sender))
}

/// Closes a connection when the port of its peer is closed.
async fn close_with_peer_port(connection: quinn::Connection, driver: Driver, watch: PortWatch) {
    tokio::select! {
        _ = connection.closed() => return,
        _ = watch.closed.wait() => {}
    }
    // A NAT may have given the client another port, from which its next packet then comes.
    if connection.side().is_server()
        && let Some(heard) = watch.heard()
    {
        let _ = timeout_at(heard + NEW_PORT_TIME, connection.closed()).await;
    }
    // The last packets may have a goodbye, or that other port.
    driver.run_once();
    if connection.close_reason().is_none() && connection.remote_address() == watch.address {
        connection.close(0_u8.into(), &[]);
        // While the watch exists, this sends nothing.
        driver.run_once();
    }
}

/// Returns the peer's certificate and the channel binding, from the TLS handshake within QUIC.
fn proven(connection: &quinn::Connection) -> Proven {
    let certificates = connection.peer_identity().and_then(|any| any.downcast::<Vec<CertificateDer<'static>>>().ok());
    let mut binding = [0; 32];
    let is_exported = connection.export_keying_material(&mut binding, CHANNEL_BINDING_LABEL, &[]).is_ok();
    Proven { proof: proof(certificates.as_deref().map(Vec::as_slice)), channel_binding: is_exported.then_some(binding) }
}
