//! Converts errors of quinn to errors of a transport.

use std::io;

use actor_transport::{Refusal, TransportError};
use quinn::{ConnectionError, TransportErrorCode};
use transport_security::{refusal_of_alert, rustls::AlertDescription};

use crate::peer_ports::PortClosed;

/// QUIC error codes that stand for TLS alerts (RFC 9001, section 4.8).
const ALERTS: std::ops::RangeInclusive<u64> = 0x100..=0x1ff;

/// Converts the error of an established connection, which this node closes if `peer_port` is closed.
pub(crate) fn connection_lost(error: ConnectionError, peer_port: &PortClosed) -> TransportError {
    if error == ConnectionError::LocallyClosed && peer_port.initialized() {
        port_closed()
    } else {
        transport_error(error)
    }
}

/// Converts an error of a connection. If a certificate was refused, the result says why, and by which side.
pub(crate) fn transport_error(error: ConnectionError) -> TransportError {
    let refused = match &error {
        ConnectionError::TransportError(own) => {
            refusal(own.code.into()).map(|refusal| TransportError::Refused(more_precisely(refusal, &own.reason)))
        }
        // The same kind as for a TCP port without a listener, so that the node treats both alike.
        ConnectionError::ConnectionClosed(close) if close.error_code == TransportErrorCode::CONNECTION_REFUSED => {
            let why = "the peer refuses new connections: it is shutting down, or has no room";
            Some(io::Error::new(io::ErrorKind::ConnectionRefused, why).into())
        }
        ConnectionError::ConnectionClosed(close) => refusal(close.error_code.into()).map(TransportError::RefusedByPeer),
        _ => None,
    };
    refused.unwrap_or_else(|| TransportError::Io(error.into()))
}

pub(crate) fn port_closed() -> TransportError {
    TransportError::Io(io::Error::new(io::ErrorKind::ConnectionRefused, "the peer's port is closed"))
}

pub(crate) fn is_port_closed(error: &TransportError) -> bool {
    matches!(error, TransportError::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Returns the refusal that a QUIC error code stands for, if the code is a TLS alert.
fn refusal(code: u64) -> Option<Refusal> {
    if !ALERTS.contains(&code) {
        return None;
    }
    let alert = code & 0xff;
    refusal_of_alert(AlertDescription::from(u8::try_from(alert).ok()?))
}

/// Refines a refusal by quinn's error text, because one alert can stand for several reasons.
fn more_precisely(refusal: Refusal, text: &str) -> Refusal {
    match refusal {
        Refusal::Expired if text.contains("not valid yet") => Refusal::NotYetValid,
        Refusal::BadCertificate if text.contains("not valid for name") => Refusal::WrongName,
        Refusal::BadCertificate if text.contains("CaUsedAsEndEntity") => Refusal::OfAuthority,
        Refusal::UnknownIssuer if text.contains("revocation list expired") => Refusal::StaleRevocations,
        refusal => refusal,
    }
}

/// Returns `true` if the peer has closed the connection normally.
pub(crate) fn is_end(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::ApplicationClosed(close) if close.error_code.into_inner() == 0)
}

#[cfg(test)]
mod tests {
    use transport_security::rustls::{CertificateError, Error, pki_types::UnixTime};

    use super::*;

    #[test]
    fn rustls_names_these_three_reasons_in_the_texts_of_its_errors() {
        let time = UnixTime::now();
        let expected = "shop".try_into().unwrap();
        for (error, reason) in [
            (CertificateError::NotValidYetContext { time, not_before: time }, Refusal::NotYetValid),
            (CertificateError::NotValidForNameContext { expected, presented: Vec::new() }, Refusal::WrongName),
            (CertificateError::ExpiredRevocationListContext { time, next_update: time }, Refusal::StaleRevocations),
        ] {
            let of_alert = refusal_of_alert(error.clone().into()).unwrap();
            assert_eq!(more_precisely(of_alert, &Error::InvalidCertificate(error).to_string()), reason);
        }
    }
}
