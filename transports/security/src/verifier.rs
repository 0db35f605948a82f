//! Verifies the certificates of servers and clients.

use std::sync::Arc;

use actor_transport::DialTarget;

use crate::{
    certificates::names,
    crypto::rustls::{
        CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme,
        client::{
            WebPkiServerVerifier,
            danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        },
        pki_types::{CertificateDer, ServerName, UnixTime},
        server::danger::{ClientCertVerified, ClientCertVerifier},
    },
    revocations::Verifiers,
    spiffe::SpiffeServers,
};

/// Verifies a certificate as usual, except that the server may prove its identity by another name than its host's.
#[derive(Debug, Clone)]
pub(crate) struct Verifier {
    /// rustls's own verifiers, which accept only the name of the dialed host.
    pub(crate) usual: Arc<Verifiers<WebPkiServerVerifier>>,
    pub(crate) own_names: Vec<String>,
    pub(crate) spiffe: SpiffeServers,
    pub(crate) target: Option<DialTarget>,
    /// Hosts whose certificates are accepted in place of the dialed one's.
    pub(crate) other_hosts: Vec<ServerName<'static>>,
}

impl Verifier {
    /// Returns `true` if a certificate with these names may stand in for one that names the dialed host.
    fn accepts(&self, names: &[String]) -> bool {
        self.spiffe.accept(&self.own_names, names)
            || self.target.as_ref().is_some_and(|target| names.iter().any(|name| target.accepts(name)))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.usual.verify(|usual| {
            let verify = |host: &ServerName<'_>| usual.verify_server_cert(certificate, intermediates, host, ocsp, now);
            match verify(host) {
                // rustls checks the name last: the issuer, dates, usage and revocations have passed.
                Err(Error::InvalidCertificate(
                    CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
                )) if self.accepts(&names(certificate)) || self.other_hosts.iter().any(|host| verify(host).is_ok()) => {
                    Ok(ServerCertVerified::assertion())
                }
                verified => verified,
            }
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.main.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.main.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.main.supported_verify_schemes()
    }
}

impl ClientCertVerifier for Verifiers<dyn ClientCertVerifier> {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verify(|usual| usual.verify_client_cert(certificate, intermediates, now))
    }

    fn client_auth_mandatory(&self) -> bool {
        self.main.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.main.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.main.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.main.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.main.supported_verify_schemes()
    }
}
