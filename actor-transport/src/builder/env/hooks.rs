//! Lets the crates above this one provide what environment variables ask for.

use std::{path::PathBuf, sync::Arc};

use actor_core::SystemError;

use crate::{Address, Transport, extensions::cluster::Discovery};

/// Creates a transport with certificates. Each crate with such a transport submits one.
#[derive(Debug)]
#[allow(clippy::type_complexity, reason = "an alias would be used once")]
pub struct TransportFromEnv(pub fn(&TlsFiles) -> Result<Arc<dyn Transport>, TlsFilesError>);

inventory::collect!(TransportFromEnv);

/// Creates the discovery for a domain name. The facade crate submits it.
#[derive(Debug)]
pub struct DiscoveryFromEnv(pub fn(Address) -> Result<Arc<dyn Discovery>, SystemError>);

inventory::collect!(DiscoveryFromEnv);

/// The PEM files of a TLS configuration.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The node's certificate chain and its private key.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// The trusted authorities.
    pub authorities: PathBuf,
    /// The revocation lists.
    pub revocations: Option<PathBuf>,
    /// The SPIFFE IDs of servers.
    pub spiffe_ids: Option<Vec<String>>,
}

/// The part of [`TlsFiles`] that cannot be used, with the reason.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub enum TlsFilesError {
    /// The certificate chain.
    Certificate(String),
    /// The private key.
    Key(String),
    /// The certificate and the key together.
    Pair(String),
    /// The trusted authorities.
    Authorities(String),
    /// The revocation lists.
    Revocations(String),
    /// The SPIFFE IDs.
    SpiffeIds(String),
}
