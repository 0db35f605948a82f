//! The certificates that a node presents, and those that it accepts from peers.

use std::{fmt, path::Path, sync::Arc};

use actor_wire::input::{
    pem::{self, PemError},
    shown_path,
};
use webpki::EndEntityCert;

use crate::{
    CertificateError,
    crypto::{
        provider,
        rustls::{
            RootCertStore,
            pki_types::{CertificateDer, PrivateKeyDer},
        },
    },
    revocation_list::{RevocationList, revokes_nothing},
    spiffe::trust_domain,
};

/// The certificate that a node presents to its peers, with its intermediate certificates and its private key.
///
/// For `tls`, `wss` and `quic`, the subject alternative names of the certificate must contain the node's name and the
/// host names of its addresses. Its extended key usage must allow both servers and clients.
///
/// It must not be the certificate of an authority, which `openssl req -x509` makes by default. A [`Tls`](crate::Tls) logs a
/// warning if peers will refuse its certificate for this or another flaw.
///
/// # Formats
/// The key may be RSA of 2048 to 4096 bits, ECDSA on P-256 or P-384, or Ed25519. An ECDSA key must contain its public key.
///
/// Certificates, keys and revocation lists may be in PEM, or one to a file in DER. PEM files may be joined, and may be in
/// UTF-8, or in UTF-16 with a byte order mark. Indentation, any line endings, and text between the blocks do no harm.
///
/// A certificate or a list is never skipped. It is an error if one is truncated, damaged, commented out, or has `\n` or
/// spaces in place of its line breaks. Java keystores, PKCS #7, PKCS #12, a `TRUSTED CERTIFICATE` and an encrypted key
/// have to be converted, and the error names the command.
///
/// Of several keys, the first one that can be read is used. No error quotes the input.
pub struct Identity {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
    names: Vec<String>,
}

impl Identity {
    /// Reads an identity from PEM texts: the certificate, followed by any intermediate certificates, and the private
    /// key.
    ///
    /// # Errors
    /// If one of them cannot be read.
    pub fn from_pem(chain: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Result<Self, CertificateError> {
        let chain = certificates(chain.as_ref())?;
        let key = private_key(key.as_ref())?;
        let names = chain.first().map(|certificate| names(certificate)).unwrap_or_default();
        Ok(Self { chain, key, names })
    }

    /// Reads an identity from PEM files. Later changes to the files have no effect: see
    /// [`Tls::mutual_from_files`](crate::Tls::mutual_from_files) and [`Tls::set_identity`](crate::Tls::set_identity).
    ///
    /// # Errors
    /// If one of them cannot be read.
    pub fn from_pem_files(chain: impl AsRef<Path>, key: impl AsRef<Path>) -> Result<Self, CertificateError> {
        Self::from_pem(read(chain.as_ref())?, read(key.as_ref())?)
    }

    /// Returns the DNS names in the certificate, followed by its SPIFFE ID. A node with this identity must be named after
    /// one of them.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Checks that the key is of a supported kind, whether or not it belongs to the certificate.
    pub(crate) fn check_key(&self) -> Result<(), CertificateError> {
        let Err(error) = provider().key_provider.load_private_key(self.key.clone_key()) else { return Ok(()) };
        let why = pem::unusable_key(self.key.secret_der(), &error);
        Err(CertificateError::Unusable(format!("the private key is refused: {why}")))
    }
}

impl Clone for Identity {
    fn clone(&self) -> Self {
        Self { chain: self.chain.clone(), key: self.key.clone_key(), names: self.names.clone() }
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("names", &self.names).finish_non_exhaustive()
    }
}

/// The certificates that a node accepts from peers: those that its trusted authorities have issued and not revoked.
#[derive(Debug, Clone)]
pub struct Trust {
    pub(crate) roots: Arc<RootCertStore>,
    /// The certificates of the roots. One of them may have issued and revoked another.
    pub(crate) authorities: Arc<[CertificateDer<'static>]>,
    pub(crate) revoked: Vec<Arc<RevocationList>>,
    pub(crate) enforces_dates: bool,
}

impl Trust {
    /// Trusts the authorities whose certificates are in a PEM text. A cluster usually has one authority.
    ///
    /// [Other formats](Identity#formats) are read, too. Revocation lists in the text apply as with
    /// [`with_revocations`](Self::with_revocations).
    ///
    /// # Errors
    /// If there is none, or one cannot be read.
    pub fn from_pem(authorities: impl AsRef<[u8]>) -> Result<Self, CertificateError> {
        let mut roots = RootCertStore::empty();
        let certificates = certificates(authorities.as_ref())?;
        for authority in &certificates {
            roots.add(authority.clone()).map_err(|error| CertificateError::Unusable(error.to_string()))?;
        }
        let lists = match pem::revocation_lists(authorities.as_ref()) {
            Err(PemError::Missing { .. }) => Vec::new(),
            lists => lists.map_err(unreadable_list)?,
        };
        let mut revoked = Vec::new();
        for der in lists {
            match RevocationList::new(&der, &roots.roots) {
                Err(error) if revokes_nothing(&der) => tracing::warn!(%error, "an empty revocation list is skipped"),
                list => revoked.push(Arc::new(list?)),
            }
        }
        Ok(Self { roots: Arc::new(roots), authorities: certificates.into(), revoked, enforces_dates: false })
    }

    /// Trusts the authorities in a PEM file. Later changes to the file have no effect: see
    /// [`Tls::set_trust`](crate::Tls::set_trust).
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn from_pem_file(authorities: impl AsRef<Path>) -> Result<Self, CertificateError> {
        Self::from_pem(read(authorities.as_ref())?)
    }

    /// Refuses the certificates on these revocation lists (CRLs), in [PEM or DER](Identity#formats).
    ///
    /// A list applies to the certificates that its own authority has issued. If an authority has no list, none of its
    /// certificates count as revoked. The expiry dates of lists are ignored, unless
    /// [`enforce_revocation_dates`](Self::enforce_revocation_dates) is set.
    ///
    /// All lists count, in whichever order or call they are given. A certificate that was only put on hold is accepted again
    /// once a newer list leaves it out.
    ///
    /// If trusted authorities share a name, as during a change of keys, one without a list uses those of the others.
    ///
    /// A list that no trusted key has signed may be damaged. The
    /// certificates on it are refused. So are all others of that issuer, unless they name another key than the list
    /// (`authorityKeyIdentifier`), or the issuer has a newer list.
    ///
    /// # Errors
    /// If there is no list, or one cannot be read. Lists of version 1, delta lists and indirect lists are not supported.
    pub fn with_revocations(mut self, lists: impl AsRef<[u8]>) -> Result<Self, CertificateError> {
        let lists = pem::revocation_lists(lists.as_ref()).map_err(unreadable_list)?;
        for der in lists {
            self.revoked.push(Arc::new(RevocationList::new(&der, &self.roots.roots)?));
        }
        Ok(self)
    }

    /// Enforces the expiry dates (`nextUpdate`) of revocation lists.
    ///
    /// Once a list has expired, all certificates of its authority are refused with
    /// [`Refusal::StaleRevocations`](actor_transport::Refusal::StaleRevocations), until
    /// [`Tls::set_trust`](crate::Tls::set_trust) provides a newer list. Without this setting, an expired list stays in
    /// use, and certificates that were revoked later are accepted.
    #[must_use]
    pub fn enforce_revocation_dates(mut self) -> Self {
        self.enforces_dates = true;
        self
    }

    /// Refuses the certificates on the revocation lists in a file, like [`with_revocations`](Self::with_revocations).
    ///
    /// # Errors
    /// If the file cannot be read, or contains no list.
    pub fn with_revocations_file(self, lists: impl AsRef<Path>) -> Result<Self, CertificateError> {
        self.with_revocations(read(lists.as_ref())?)
    }
}

/// Returns the DNS names that a certificate contains, followed by its SPIFFE ID.
pub(crate) fn names(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok(certificate) = EndEntityCert::try_from(certificate) else { return Vec::new() };
    // SPIFFE allows exactly one URI.
    let mut uris = certificate.valid_uri_names();
    let id = match uris.next() {
        Some(uri) if trust_domain(uri).is_some() && uris.next().is_none() => Some(uri),
        _ => None,
    };
    certificate.valid_dns_names().chain(id).map(str::to_owned).collect()
}

pub(crate) fn certificates(file: &[u8]) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    pem::certificates(file).map_err(|error| unreadable("certificate", error))
}

pub(crate) fn private_key(file: &[u8]) -> Result<PrivateKeyDer<'static>, CertificateError> {
    pem::private_key(file).map_err(|error| unreadable("private key", error))
}

fn unreadable_list(error: PemError) -> CertificateError {
    unreadable("certificate revocation list", error)
}

fn unreadable(what: &'static str, error: PemError) -> CertificateError {
    CertificateError::Pem { what, why: error.to_string() }
}

pub(crate) fn read(path: &Path) -> Result<Vec<u8>, CertificateError> {
    std::fs::read(path).map_err(|error| CertificateError::File { path: shown_path(path).to_owned(), error })
}
