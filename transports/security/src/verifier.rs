//! Verifies the certificates of servers and clients.

use std::sync::Arc;

use actor_transport::DialTarget;
use webpki::KeyUsage;

use crate::{
    Trust,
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
    revocations,
    spiffe::SpiffeServers,
};

/// Verifies a certificate as usual, except that the server may prove its identity by another name than its host's.
#[derive(Debug, Clone)]
pub(crate) struct Verifier {
    /// rustls's own verifier, which accepts only the name of the dialed host.
    pub(crate) usual: Arc<WebPkiServerVerifier>,
    pub(crate) trust: Trust,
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
        let verify = |host: &ServerName<'_>| self.usual.verify_server_cert(certificate, intermediates, host, ocsp, now);
        let verified = match verify(host) {
            // rustls checks the name last: the issuer, dates and usage have passed.
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.accepts(&names(certificate)) || self.other_hosts.iter().any(|host| verify(host).is_ok()) => {
                ServerCertVerified::assertion()
            }
            verified => verified?,
        };
        revocations::check(&self.trust, certificate, intermediates, KeyUsage::server_auth(), now)?;
        Ok(verified)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

/// Verifies a client's certificate as usual, and then against the revocation lists.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    pub(crate) usual: Arc<dyn ClientCertVerifier>,
    pub(crate) trust: Trust,
}

impl ClientCertVerifier for ClientVerifier {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.usual.verify_client_cert(certificate, intermediates, now)?;
        revocations::check(&self.trust, certificate, intermediates, KeyUsage::client_auth(), now)?;
        Ok(verified)
    }

    fn client_auth_mandatory(&self) -> bool {
        self.usual.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.usual.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}
