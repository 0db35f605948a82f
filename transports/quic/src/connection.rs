//! A QUIC connection.

use std::sync::Arc;

use actor_transport::{
    __private::{Carries, Halves, Proven},
    Connection,
};
use quinn::{Incoming, RecvStream, SendStream, ServerConfig};
use transport_security::{CHANNEL_BINDING_LABEL, proof, rustls::pki_types::CertificateDer};

use crate::{
    config::BULK_STREAMS,
    error::transport_error,
    halves::{QuicReceiver, QuicSender},
    port::PortUse,
};

const CARRIES: Carries = Carries { bulk_streams: BULK_STREAMS as usize, ..Carries::INTACT };

/// Returns a connection whose handshake has not started yet.
pub(crate) fn accepted(incoming: Incoming, config: Arc<ServerConfig>, port: PortUse) -> Box<dyn Connection> {
    let remote = incoming.remote_address().ip().to_string();
    let handshake = Box::pin(async move {
        let connection = incoming.accept_with(config).map_err(transport_error)?.await.map_err(transport_error)?;
        // The stream arrives with its first bytes. The dialer sends first.
        let streams = connection.accept_bi().await.map_err(transport_error)?;
        Ok((halves(&connection, streams, Some(port)), proven(&connection)))
    });
    CARRIES.accepted(remote, handshake)
}

pub(crate) fn established(connection: &quinn::Connection, streams: (SendStream, RecvStream)) -> Box<dyn Connection> {
    CARRIES.established(
        connection.remote_address().ip().to_string(),
        halves(connection, streams, None),
        proven(connection),
    )
}

fn halves(
    connection: &quinn::Connection,
    (sender, receiver): (SendStream, RecvStream),
    port: Option<PortUse>,
) -> Halves {
    let receiver = QuicReceiver::new(receiver, connection.clone());
    let sender = QuicSender::new(sender, connection.clone(), port);
    (Box::new(receiver), Box::new(sender))
}

/// Returns the peer's certificate and the channel binding, from the TLS handshake within QUIC.
fn proven(connection: &quinn::Connection) -> Proven {
    let certificates = connection.peer_identity().and_then(|any| any.downcast::<Vec<CertificateDer<'static>>>().ok());
    let mut binding = [0; 32];
    let is_exported = connection.export_keying_material(&mut binding, CHANNEL_BINDING_LABEL, &[]).is_ok();
    Proven { proof: proof(certificates.as_deref().map(Vec::as_slice)), channel_binding: is_exported.then_some(binding) }
}
