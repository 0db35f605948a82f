//! The configuration of quinn.

use std::{sync::Arc, time::Duration};

use actor_transport::{DialTarget, TransportError};
use quinn::{
    ClientConfig, ServerConfig, TransportConfig, VarInt,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use transport_security::{Alpn, Tls};

use crate::congestion::ProbingCubicConfig;

pub(crate) fn client(tls: &Tls, target: &DialTarget) -> Result<ClientConfig, TransportError> {
    let crypto = QuicClientConfig::try_from(tls.client_config_for(Alpn::Node, target)).map_err(unusable)?;
    let mut config = ClientConfig::new(Arc::new(crypto));
    config.transport_config(transport());
    Ok(config)
}

pub(crate) fn server(tls: &Tls) -> Result<ServerConfig, TransportError> {
    let crypto = QuicServerConfig::try_from(tls.listener_config(Alpn::Node)?).map_err(unusable)?;
    let mut config = ServerConfig::with_crypto(Arc::new(crypto));
    config.transport_config(transport());
    Ok(config)
}

/// Idle time after which a packet is sent. Only the answer to a packet shows that a peer has crashed, and an idle session
/// pings less often. It also finds the end of an outage.
const KEEP_ALIVE: Duration = Duration::from_millis(750);
/// Time after a client's last packet in which it can show a new port: `KEEP_ALIVE` and a round trip. It is below the second
/// in which a server notices a killed client.
pub(crate) const NEW_PORT_TIME: Duration = Duration::from_millis(900);
/// Silence after which a peer is given up, even if the session would wait forever. TCP on Linux waits as long.
const IDLE_MILLISECONDS_MAX: u32 = 15 * 60 * 1000;

/// Bytes in flight on one stream, and on all together. A session has up to 24 MiB in flight to one actor, and quinn
/// returns a stream's credit in eighths.
const IN_FLIGHT_BYTES_MAX: u32 = 28 << 20;
/// Bytes that a connection has received and that were not read.
pub(crate) const UNREAD_BYTES_MAX: u32 = 32 << 20;

/// Streams for large messages in each direction. Up to this many large transfers each have a stream of their own.
pub(crate) const BULK_STREAMS: u8 = 8;

/// Allows the streams that a session uses: a bidirectional one, and in each direction several for large messages.
fn transport() -> Arc<TransportConfig> {
    let mut config = TransportConfig::default();
    config.max_idle_timeout(Some(VarInt::from_u32(IDLE_MILLISECONDS_MAX).into()));
    config.keep_alive_interval(Some(KEEP_ALIVE));
    config.congestion_controller_factory(Arc::new(ProbingCubicConfig));
    config.stream_receive_window(IN_FLIGHT_BYTES_MAX.into());
    config.send_window(IN_FLIGHT_BYTES_MAX.into());
    config.receive_window(UNREAD_BYTES_MAX.into());
    config.max_concurrent_bidi_streams(1_u8.into()).max_concurrent_uni_streams(BULK_STREAMS.into());
    config.datagram_receive_buffer_size(None);
    Arc::new(config)
}

fn unusable(error: impl std::fmt::Display) -> TransportError {
    TransportError::Other(error.to_string())
}
