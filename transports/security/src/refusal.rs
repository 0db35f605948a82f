//! Converts errors and alerts of rustls to a [`Refusal`].

use std::{error::Error, io};

use actor_transport::{Refusal, TransportError};

use crate::crypto::rustls::{self, AlertDescription, CertificateError};

/// Converts an I/O error of a TLS connection. If a certificate was refused, the result says why, and by which side.
#[must_use]
pub fn transport_error(error: io::Error) -> TransportError {
    let source: Option<&rustls::Error> = error.get_ref().and_then(|source| find(source));
    let refused = source.and_then(|source| match source {
        rustls::Error::AlertReceived(alert) => refusal_of_alert(*alert).map(TransportError::RefusedByPeer),
        source => refusal_of_error(source).map(TransportError::Refused),
    });
    refused.unwrap_or(TransportError::Io(error))
}

/// Finds the error of rustls in a chain of causes.
fn find<'a>(source: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    std::iter::successors(Some(source), |&error| error.source()).find_map(|error| error.downcast_ref())
}

/// Returns why this node refuses its peer, or `None` if the error has another cause.
#[must_use]
pub fn refusal_of_error(error: &rustls::Error) -> Option<Refusal> {
    Some(match error {
        rustls::Error::InvalidCertificate(error) => match error {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => Refusal::Expired,
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => Refusal::NotYetValid,
            CertificateError::Revoked => Refusal::Revoked,
            CertificateError::ExpiredRevocationList | CertificateError::ExpiredRevocationListContext { .. } => {
                Refusal::StaleRevocations
            }
            CertificateError::UnknownIssuer | CertificateError::UnknownRevocationStatus => Refusal::UnknownIssuer,
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => Refusal::WrongName,
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => Refusal::WrongUsage,
            error if of_webpki(error) == Some(&webpki::Error::CaUsedAsEndEntity) => Refusal::OfAuthority,
            _ => Refusal::BadCertificate,
        },
        rustls::Error::NoCertificatesPresented => Refusal::NoCertificate,
        rustls::Error::NoApplicationProtocol | rustls::Error::PeerIncompatible(_) => Refusal::NoCommonProtocol,
        _ => return None,
    })
}

/// Returns what rustls knows about a refused certificate beyond its [`Refusal`].
///
/// The text does not change with the time, so that the log can skip its repetitions.
pub(crate) fn detail_of(error: &rustls::Error) -> Option<String> {
    let rustls::Error::InvalidCertificate(error) = error else { return None };
    Some(match error {
        CertificateError::UnknownIssuer | CertificateError::Revoked => return None,
        CertificateError::ExpiredContext { not_after: end, .. }
        | CertificateError::ExpiredRevocationListContext { next_update: end, .. } => {
            format!("it was valid until the Unix time {}", end.as_secs())
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("it is valid from the Unix time {}", not_before.as_secs())
        }
        CertificateError::BadSignature => "BadSignature: another authority of the same name may have signed it or \
            its revocation list, or an RSA key has fewer than 2048 bits"
            .into(),
        // rustls would list the identifiers of all algorithms, as numbers.
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "UnsupportedSignatureAlgorithm: it may be signed with SHA-1, or with a key on P-521".into()
        }
        error => match of_webpki(error) {
            Some(webpki::Error::CaUsedAsEndEntity) => return None,
            Some(error @ webpki::Error::UnsupportedCertVersion) => {
                format!("{error}: it is not of X.509 version 3; issue it with a subject alternative name")
            }
            Some(error) => error.to_string(),
            None => error.to_string(),
        },
    })
}

/// Returns the error of webpki for which rustls has no variant.
fn of_webpki(error: &CertificateError) -> Option<&webpki::Error> {
    let CertificateError::Other(other) = error else { return None };
    other.0.downcast_ref()
}

/// Returns why the peer refuses this node, or `None` if the alert does not say so.
#[must_use]
pub fn refusal_of_alert(alert: AlertDescription) -> Option<Refusal> {
    Some(match alert {
        AlertDescription::CertificateExpired => Refusal::Expired,
        AlertDescription::CertificateRevoked => Refusal::Revoked,
        AlertDescription::UnknownCA => Refusal::UnknownIssuer,
        AlertDescription::UnsupportedCertificate => Refusal::WrongUsage,
        AlertDescription::CertificateRequired => Refusal::NoCertificate,
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::DecryptError
        | AlertDescription::AccessDenied => Refusal::BadCertificate,
        AlertDescription::NoApplicationProtocol
        | AlertDescription::ProtocolVersion
        | AlertDescription::HandshakeFailure => Refusal::NoCommonProtocol,
        _ => return None,
    })
}
