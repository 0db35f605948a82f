//! The configuration of quinn.

use std::{sync::Arc, time::Duration};

use actor_transport::{DialTarget, TransportError};
use quinn::{
    ClientConfig, ServerConfig, TransportConfig, VarInt,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use transport_security::{Alpn, Tls};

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

/// Time without any packet after which a connection is closed, whatever the session says. Incoming connections whose
/// dialer disappears before the first answer are also kept this long. With quinn's default of 30 s they would pile up.
const IDLE_MS_MAX: u32 = 10_000;
/// Idle time after which a keep-alive packet is sent, so that a session may be silent for longer than `IDLE_MS_MAX`.
const KEEP_ALIVE: Duration = Duration::from_secs(3);

/// Streams for large messages in each direction. Up to this many large transfers each have a stream of their own.
pub(crate) const BULK_STREAMS: u8 = 8;

/// Allows the streams that a session uses: a bidirectional one, and in each direction several for large messages.
fn transport() -> Arc<TransportConfig> {
    let mut config = TransportConfig::default();
    config.max_idle_timeout(Some(VarInt::from_u32(IDLE_MS_MAX).into())).keep_alive_interval(Some(KEEP_ALIVE));
    config.max_concurrent_bidi_streams(1_u8.into()).max_concurrent_uni_streams(BULK_STREAMS.into());
    config.datagram_receive_buffer_size(None);
    Arc::new(config)
}

fn unusable(error: impl std::fmt::Display) -> TransportError {
    TransportError::Other(error.to_string())
}
