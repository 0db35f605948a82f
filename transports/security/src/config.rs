//! The TLS configuration, shared by any number of transports.

use std::{
    fmt,
    path::Path,
    sync::{Arc, Mutex, RwLock},
};

use actor_transport::{
    __private::{TlsFiles, TlsFilesError},
    DialTarget, TransportError,
};
use actor_wire::LogLimit;
use ring::hmac;

use crate::{
    CertificateError, Identity, Trust,
    crypto::{
        provider,
        rustls::{
            ClientConfig, Error, InconsistentKeys, ServerConfig,
            client::{Resumption, WebPkiServerVerifier},
            server::WebPkiClientVerifier,
            version::TLS13,
        },
    },
    files::WatchedFiles,
    refusal::detail_of,
    revocation_list::RevocationList,
    spiffe::SpiffeServers,
    verifier::{ClientVerifier, Verifier},
};

/// The TLS configuration of a node, for `tls`, `wss` and `quic`.
///
/// Clones share their settings. [New certificates](Self::set_identity) apply from the next connection on. Existing
/// connections continue.
///
/// Only TLS 1.3 is supported, without session resumption. A certificate file may contain a chain, and the key may be
/// PKCS #1, PKCS #8 or SEC1.
///
/// # Names
/// A node's name must be one of the subject alternative names in its certificate. A wildcard such as `*.shop.example`
/// matches one label of a name.
///
/// | a node dials | the server's certificate must contain |
/// |---|---|
/// | a host name | that name |
/// | an IP address | that address, or the domain name by which the dialing node discovers its cluster |
/// | an IP address, to reach a node that it already knows | the same as in the row above, or that node's name |
///
/// # Examples
/// ```no_run
/// # use transport_security::{CertificateError, Identity, Tls, Trust};
/// let identity = Identity::from_pem_files("node.pem", "node.key")?;
/// let tls = Tls::mutual(identity, Trust::from_pem_file("authority.pem")?)?;
/// # Ok::<(), CertificateError>(())
/// ```
#[derive(Clone)]
pub struct Tls {
    shared: Arc<RwLock<State>>,
    files: Option<Arc<Mutex<WatchedFiles>>>,
}

#[derive(Clone)]
struct State {
    identity: Option<Identity>,
    trust: Trust,
    /// The lists from `set_trust`. A renewal of the files must not let their certificates in again.
    given_lists: Vec<Arc<RevocationList>>,
    takes_anonymous: bool,
    spiffe: SpiffeServers,
    current: Arc<Current>,
}

/// The configurations for the next connection.
struct Current {
    verifier: Verifier,
    client: Configs<ClientConfig>,
    /// `None` without an identity: a server needs a certificate.
    server: Option<Configs<ServerConfig>>,
}

/// A configuration for each protocol that runs over TLS.
struct Configs<C> {
    node: Arc<C>,
    web: Arc<C>,
}

/// The protocol that runs over TLS (ALPN), so that neither side mistakes one protocol for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alpn {
    /// A session between nodes, directly over TLS.
    Node,
    /// HTTP, which is then upgraded to a WebSocket.
    Web,
}

impl Tls {
    /// Requires a certificate from both sides of each connection. Use this between the nodes of a cluster.
    ///
    /// # Errors
    /// If the certificates cannot be used, for example because the key does not match.
    pub fn mutual(identity: Identity, trust: Trust) -> Result<Self, CertificateError> {
        Self::new(Some(identity), trust).inspect(Self::warn_of_flaw)
    }

    /// Presents no certificate. Such a node can only connect to servers that [allow it](Self::allow_anonymous), and
    /// cannot listen.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn client(trust: Trust) -> Result<Self, CertificateError> {
        Self::new(None, trust)
    }

    /// Requires a certificate from both sides, like [`mutual`](Self::mutual), and follows renewals of the PEM files.
    ///
    /// The files are checked for each new connection. While they cannot be used, for example because the certificate is
    /// renewed and the key is not yet, the earlier ones stay in use.
    ///
    /// # Errors
    /// If a file cannot be read, or the certificates cannot be used.
    ///
    /// # Examples
    /// ```no_run
    /// # use transport_security::{CertificateError, Tls};
    /// let tls = Tls::mutual_from_files("/tls/tls.crt", "/tls/tls.key", "/tls/ca.crt")?;
    /// # Ok::<(), CertificateError>(())
    /// ```
    pub fn mutual_from_files(
        chain: impl AsRef<Path>,
        key: impl AsRef<Path>,
        authorities: impl AsRef<Path>,
    ) -> Result<Self, CertificateError> {
        let identity = Some((chain.as_ref().into(), key.as_ref().into()));
        let authorities = authorities.as_ref().into();
        Self::from_files(&TlsFiles { identity, authorities, revocations: None, spiffe_ids: None }).map_err(unusable)
    }

    /// For transports that `NodeBuilder::from_env` creates.
    #[doc(hidden)]
    pub fn from_files(files: &TlsFiles) -> Result<Self, TlsFilesError> {
        let watched = WatchedFiles::new(files.clone());
        let (identity, trust) = watched.load()?;
        let mut tls = Self::client(trust).map_err(|error| TlsFilesError::Revocations(error.to_string()))?;
        tls.change(|state| state.identity = identity).map_err(|error| TlsFilesError::Pair(error.to_string()))?;
        tls.warn_of_flaw();
        if let Some(ids) = &files.spiffe_ids {
            tls = tls.accept_spiffe_ids(ids).map_err(|error| TlsFilesError::SpiffeIds(error.to_string()))?;
        }
        Ok(Self { files: Some(Arc::new(Mutex::new(watched))), ..tls })
    }

    fn new(identity: Option<Identity>, trust: Trust) -> Result<Self, CertificateError> {
        let spiffe = SpiffeServers::default();
        let takes_anonymous = false;
        let current = Arc::new(Current::new(identity.as_ref(), &trust, takes_anonymous, &spiffe)?);
        let state = State { identity, trust, given_lists: Vec::new(), takes_anonymous, spiffe, current };
        Ok(Self { shared: Arc::new(RwLock::new(state)), files: None })
    }

    /// Accepts servers with these SPIFFE IDs at any host. An ID without a path stands for its whole trust domain.
    ///
    /// By default, a node with a SPIFFE ID accepts all servers of its own trust domain whose certificates have no DNS
    /// name. They are guests, unless the node trusts them.
    ///
    /// # Errors
    /// If one of the texts is not a SPIFFE ID.
    ///
    /// # Examples
    /// ```no_run
    /// # use transport_security::{CertificateError, Tls};
    /// let tls = Tls::mutual_from_files("svid.pem", "svid_key.pem", "bundle.pem")?;
    /// let tls = tls.accept_spiffe_ids(["spiffe://example.org/shop"])?;
    /// # Ok::<(), CertificateError>(())
    /// ```
    pub fn accept_spiffe_ids(self, ids: impl IntoIterator<Item = impl Into<String>>) -> Result<Self, CertificateError> {
        let spiffe = SpiffeServers::listed(ids.into_iter().map(Into::into).collect())?;
        self.change(|state| state.spiffe = spiffe)?;
        Ok(self)
    }

    /// Accepts clients without a certificate, too, for public services.
    ///
    /// Clients that present a certificate still need a valid one. The others are guests, and the hook
    /// `NodeBuilder::trust` can accept one only if it has the shared secret.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn allow_anonymous(self) -> Result<Self, CertificateError> {
        self.change(|state| state.takes_anonymous = true)?;
        Ok(self)
    }

    /// Replaces the certificate from the next connection on, without a restart. The node keeps its name, so the new
    /// certificate must contain it.
    ///
    /// # Errors
    /// If the certificates cannot be used. The old ones then stay in use.
    ///
    /// # Examples
    /// ```no_run
    /// # use transport_security::{CertificateError, Identity, Tls};
    /// # fn renew(tls: &Tls) -> Result<(), CertificateError> {
    /// tls.set_identity(Identity::from_pem_files("node.pem", "node.key")?)
    /// # }
    /// ```
    pub fn set_identity(&self, identity: Identity) -> Result<(), CertificateError> {
        self.change(|state| state.identity = Some(identity))?;
        self.warn_of_flaw();
        Ok(())
    }

    /// Replaces the trusted authorities and revocation lists from the next connection on, without a restart. Existing
    /// sessions continue.
    ///
    /// With [`mutual_from_files`](Self::mutual_from_files), the next renewal of the files replaces the authorities again.
    /// The revocation lists stay.
    ///
    /// # Errors
    /// If the certificates cannot be used. The old ones then stay in use.
    pub fn set_trust(&self, trust: Trust) -> Result<(), CertificateError> {
        self.change(|state| {
            state.given_lists = trust.revoked.clone();
            state.trust = trust;
        })
    }

    /// Returns the DNS names and the SPIFFE ID in the node's certificate. Empty if it has none.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.current().verifier.own_names.clone()
    }

    /// Returns the rustls configuration for the next outgoing connection.
    #[must_use]
    pub fn client_config(&self, alpn: Alpn) -> Arc<ClientConfig> {
        self.current().client.get(alpn)
    }

    /// Returns the rustls configuration for a connection to `target`, which may accept more names than the host's.
    #[must_use]
    pub fn client_config_for(&self, alpn: Alpn, target: &DialTarget) -> Arc<ClientConfig> {
        Arc::new(self.changed_client_config(alpn, |verifier| verifier.target = Some(target.clone())))
    }

    /// Returns a configuration that also accepts the certificates of the hosts in these `host:port`s.
    #[doc(hidden)]
    #[must_use]
    pub fn client_config_also_for(&self, alpn: Alpn, authorities: &[String]) -> ClientConfig {
        let hosts = authorities.iter().filter_map(|authority| crate::server_name(authority).ok());
        self.changed_client_config(alpn, |verifier| verifier.other_hosts = hosts.collect())
    }

    /// Returns a copy of the current client configuration, whose verifier was modified by `change`.
    fn changed_client_config(&self, alpn: Alpn, change: impl FnOnce(&mut Verifier)) -> ClientConfig {
        let current = self.current();
        let mut config = ClientConfig::clone(&current.client.get(alpn));
        let mut verifier = current.verifier.clone();
        change(&mut verifier);
        config.dangerous().set_certificate_verifier(Arc::new(verifier));
        config
    }

    /// Returns the rustls configuration for the next incoming connection, or `None` without an identity.
    #[must_use]
    pub fn server_config(&self, alpn: Alpn) -> Option<Arc<ServerConfig>> {
        self.current().server.as_ref().map(|server| server.get(alpn))
    }

    /// Returns the [`server_config`](Self::server_config), or the error for a node that cannot listen.
    #[doc(hidden)]
    pub fn listener_config(&self, alpn: Alpn) -> Result<Arc<ServerConfig>, TransportError> {
        self.server_config(alpn).ok_or_else(cannot_listen)
    }

    /// Returns a secret that follows from the private key and `purpose`, or the error for a node that cannot listen.
    #[doc(hidden)]
    pub fn listener_secret(&self, purpose: &str) -> Result<Vec<u8>, TransportError> {
        let state = self.shared.read().unwrap_or_else(|poisoned| poisoned.into_inner());
        let identity = state.identity.as_ref().ok_or_else(cannot_listen)?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, identity.key.secret_der());
        Ok(hmac::sign(&key, purpose.as_bytes()).as_ref().to_vec())
    }

    /// Changes the settings, and builds the configurations again. If that fails, the old settings stay.
    fn change(&self, change: impl FnOnce(&mut State)) -> Result<(), CertificateError> {
        let mut state = self.shared.write().unwrap_or_else(|poisoned| poisoned.into_inner());
        let mut next = state.clone();
        change(&mut next);
        next.current = Arc::new(Current::new(next.identity.as_ref(), &next.trust, next.takes_anonymous, &next.spiffe)?);
        *state = next;
        Ok(())
    }

    /// Only warns, because a node with such a certificate can still use its other transports, and renew it.
    fn warn_of_flaw(&self) {
        let state = self.shared.read().unwrap_or_else(|poisoned| poisoned.into_inner()).clone();
        if let Some(identity) = &state.identity {
            state.current.verifier.warn_of_flaw(identity);
        }
    }

    fn current(&self) -> Arc<Current> {
        self.follow_files();
        self.shared.read().unwrap_or_else(|poisoned| poisoned.into_inner()).current.clone()
    }

    /// Loads the certificate files again, if they are watched and have changed.
    fn follow_files(&self) {
        let Some(files) = &self.files else { return };
        let mut files = actor_wire::lock(files);
        if !files.have_changed() {
            return;
        }
        let renewed = match files.load() {
            Ok((identity, trust)) => self.change(|state| {
                state.identity = identity;
                state.trust = Trust { enforces_dates: state.trust.enforces_dates, ..trust };
                state.trust.revoked.extend_from_slice(&state.given_lists);
            }),
            Err(error) => Err(unusable(error)),
        };
        // Unlock before logging. A subscriber may print this configuration, which takes the lock again.
        drop(files);
        match renewed {
            Ok(()) => {
                tracing::info!("renewed certificates are in use");
                self.warn_of_flaw();
            }
            Err(error) => {
                tracing::warn!(%error, "the certificate files have changed, but the earlier ones stay in use")
            }
        }
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("names", &self.names()).finish_non_exhaustive()
    }
}

impl Current {
    fn new(
        identity: Option<&Identity>,
        trust: &Trust,
        takes_anonymous: bool,
        spiffe: &SpiffeServers,
    ) -> Result<Self, CertificateError> {
        let own_names = identity.map(|identity| identity.names().to_vec()).unwrap_or_default();
        let usual = WebPkiServerVerifier::builder_with_provider(trust.roots.clone(), provider());
        let verifier = Verifier {
            usual: usual.build().map_err(unusable)?,
            trust: trust.clone(),
            own_names,
            spiffe: spiffe.clone(),
            target: None,
            other_hosts: Vec::new(),
            lines: Arc::default(),
        };
        let client = client(identity, verifier.clone())?;
        let server = identity.map(|identity| server(identity, trust, takes_anonymous)).transpose()?;
        Ok(Self {
            verifier,
            client: Configs::new(client, |config, protocols| config.alpn_protocols = protocols),
            server: server.map(|server| Configs::new(server, |config, protocols| config.alpn_protocols = protocols)),
        })
    }
}

impl<C: Clone> Configs<C> {
    fn new(config: C, set_protocols: impl Fn(&mut C, Vec<Vec<u8>>)) -> Self {
        let with = |protocol: &str| {
            let mut config = config.clone();
            set_protocols(&mut config, vec![protocol.into()]);
            Arc::new(config)
        };
        Self { node: with("distributed-actor/1"), web: with("http/1.1") }
    }

    fn get(&self, alpn: Alpn) -> Arc<C> {
        match alpn {
            Alpn::Node => self.node.clone(),
            Alpn::Web => self.web.clone(),
        }
    }
}

fn client(identity: Option<&Identity>, verifier: Verifier) -> Result<ClientConfig, CertificateError> {
    let builder = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match identity {
        Some(identity) => {
            identity.check_key()?;
            builder.with_client_auth_cert(identity.chain.clone(), identity.key.clone_key()).map_err(unusable_pair)?
        }
        None => builder.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    Ok(config)
}

fn server(identity: &Identity, trust: &Trust, takes_anonymous: bool) -> Result<ServerConfig, CertificateError> {
    let mut usual = WebPkiClientVerifier::builder_with_provider(trust.roots.clone(), provider());
    if takes_anonymous {
        usual = usual.allow_unauthenticated();
    }
    let verifier =
        ClientVerifier { usual: usual.build().map_err(unusable)?, trust: trust.clone(), lines: LogLimit::default() };
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .map_err(unusable)?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_single_cert(identity.chain.clone(), identity.key.clone_key())
        .map_err(unusable)?;
    // Resumed sessions would skip the verification of certificates.
    config.send_tls13_tickets = 0;
    Ok(config)
}

fn cannot_listen() -> TransportError {
    TransportError::Other("a node needs its own certificate to listen".into())
}

/// Explains why a certificate cannot be used with a key of a supported kind.
fn unusable_pair(error: Error) -> CertificateError {
    if error == Error::InconsistentKeys(InconsistentKeys::KeyMismatch) {
        return unusable(format_args!("the key does not belong to the first certificate of the chain ({error})"));
    }
    match detail_of(&error) {
        Some(detail) => unusable(format_args!("the node's certificate is not acceptable ({detail})")),
        None => unusable(error),
    }
}

fn unusable(error: impl fmt::Display) -> CertificateError {
    CertificateError::Unusable(error.to_string())
}
