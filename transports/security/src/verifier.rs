//! Verifies the certificates of servers and clients.

use std::{net::Ipv4Addr, sync::Arc};

use actor_transport::{DialTarget, Refusal};
use actor_wire::{LogLimit, OneLine};
use webpki::KeyUsage;

use crate::{
    Identity, Trust,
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
    refusal::{detail_of, refusal_of_error},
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
    pub(crate) lines: Arc<LogLimit>,
}

impl Verifier {
    /// Logs a warning if peers with the same trust will refuse the node's own certificate.
    pub(crate) fn warn_of_flaw(&self, identity: &Identity) {
        let Some((certificate, intermediates)) = identity.chain.split_first() else { return };
        let any_host = ServerName::from(Ipv4Addr::UNSPECIFIED);
        let Err(error) = self.usual.verify_server_cert(certificate, intermediates, &any_host, &[], UnixTime::now())
        else {
            return;
        };
        match refusal_of_error(&error) {
            // Peers may trust other authorities and dial any host, and the node may be only a client.
            None | Some(Refusal::UnknownIssuer | Refusal::WrongName | Refusal::WrongUsage) => {}
            Some(reason) => {
                let detail = detail_of(&error);
                tracing::warn!(%reason, detail, "peers will probably refuse the certificate of this node");
            }
        }
    }

    /// Passes on the detail of a refusal: to the dial, or else to the log.
    fn report(&self, error: &Error) {
        match (&self.target, detail_of(error)) {
            (Some(target), Some(detail)) => target.explain_refusal(detail),
            _ => log_detail(&self.lines, error),
        }
    }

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
            verified => verified.inspect_err(|error| self.report(error))?,
        };
        let checked = revocations::check(&self.trust, certificate, intermediates, KeyUsage::server_auth(), now);
        checked.map_err(Error::from).inspect_err(|error| self.report(error))?;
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
        self.usual.verify_tls13_signature(message, certificate, signature).inspect_err(|error| self.report(error))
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
    pub(crate) lines: LogLimit,
}

impl ClientCertVerifier for ClientVerifier {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let log = |error: &Error| log_detail(&self.lines, error);
        let verified = self.usual.verify_client_cert(certificate, intermediates, now).inspect_err(log)?;
        let checked = revocations::check(&self.trust, certificate, intermediates, KeyUsage::client_auth(), now);
        checked.map_err(Error::from).inspect_err(log)?;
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
        self.usual
            .verify_tls13_signature(message, certificate, signature)
            .inspect_err(|error| log_detail(&self.lines, error))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

/// Logs why a certificate is not acceptable. The node logs each refusal, but this one names no cause.
fn log_detail(lines: &LogLimit, error: &Error) {
    if refusal_of_error(error) == Some(Refusal::BadCertificate)
        && let Some(detail) = detail_of(error)
        && let Some(line) = lines.admit(&detail)
    {
        tracing::warn!(detail = %OneLine(&detail), skipped = line.skipped, "a peer's certificate is not acceptable");
    }
}
