//! Encryption between this program and gRPC servers.

use std::{error::Error, sync::Arc};

use tokio_rustls::{
    TlsConnector,
    rustls::{
        ClientConfig, RootCertStore,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    },
};

/// Certificates and keys, in PEM.
#[derive(Clone, Default)]
pub(super) struct ClientTls {
    pub(super) trusted: Vec<u8>,
    pub(super) trusts_system: bool,
    /// A certificate chain and its key.
    pub(super) identity: Option<(Vec<u8>, Vec<u8>)>,
}

impl ClientTls {
    pub(super) fn connector(&self) -> Result<TlsConnector, Box<dyn Error>> {
        let read = |pem| CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>();
        let mut roots = RootCertStore::empty();
        for certificate in read(&self.trusted)? {
            roots.add(certificate)?;
        }
        if self.trusts_system {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        }
        if roots.is_empty() {
            return Err("there is no certificate to trust: call `trust` or `trust_system`".into());
        }
        let config = ClientConfig::builder_with_provider(crate::server::tls::provider());
        let config = config.with_safe_default_protocol_versions()?.with_root_certificates(roots);
        let mut config = match &self.identity {
            Some((chain, key)) => {
                let key =
                    PrivateKeyDer::from_pem_slice(key).map_err(|error| format!("the key cannot be read: {error}"))?;
                config.with_client_auth_cert(read(chain)?, key)?
            }
            None => config.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Arc::new(config).into())
    }
}
