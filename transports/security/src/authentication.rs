//! The identity of a peer after its TLS handshake.

use actor_transport::{__private::Proven, PeerCertificate, Proof};
use tokio_rustls::TlsStream;

use crate::{
    certificates::names,
    crypto::rustls::{ConnectionCommon, pki_types::CertificateDer},
};

/// Returns the identity that a peer has proved with these certificates, which the handshake has verified.
///
/// Servers always present a certificate. Clients may have none.
#[must_use]
pub fn proof(certificates: Option<&[CertificateDer<'_>]>) -> Proof {
    match certificates.and_then(<[_]>::first) {
        Some(certificate) => {
            Proof::Certificate(PeerCertificate::new(names(certificate), certificate.as_ref().to_vec()))
        }
        None => Proof::Anonymous,
    }
}

fn channel_binding<D>(connection: &ConnectionCommon<D>) -> Option<[u8; 32]> {
    connection.export_keying_material([0; 32], CHANNEL_BINDING_LABEL, Some(&[])).ok()
}

/// Returns the [`proof`] of the peer of an established stream.
#[must_use]
pub fn proof_of<S>(stream: &TlsStream<S>) -> Proof {
    proof(stream.get_ref().1.peer_certificates())
}

/// Returns the channel binding of an established stream: bytes that only its two ends know (RFC 9266).
#[must_use]
pub fn binding_of<S>(stream: &TlsStream<S>) -> Option<[u8; 32]> {
    match stream {
        TlsStream::Client(stream) => channel_binding(stream.get_ref().1),
        TlsStream::Server(stream) => channel_binding(stream.get_ref().1),
    }
}

/// Returns all that the handshake of an established stream has proved.
#[must_use]
pub fn proven<S>(stream: &TlsStream<S>) -> Proven {
    Proven { proof: proof_of(stream), channel_binding: binding_of(stream) }
}

/// The label that RFC 9266 defines for channel bindings.
pub const CHANNEL_BINDING_LABEL: &[u8] = b"EXPORTER-Channel-Binding";
