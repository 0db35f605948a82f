//! The transports that a crate offers to every node, just by being linked.

use std::{path::PathBuf, sync::Arc};

use crate::Transport;

/// A transport that every node has by default.
///
/// A node's builder can replace it with another transport for the same scheme. Transport crates submit their default
/// transport if the facade crate links them.
#[derive(Debug)]
pub struct DefaultTransport(pub fn() -> Arc<dyn Transport>);

inventory::collect!(DefaultTransport);

/// Creates a transport with certificates. Each crate with such a transport submits one.
#[derive(Debug)]
#[allow(clippy::type_complexity, reason = "an alias would be used once")]
pub struct TransportFromEnv(pub fn(&TlsFiles) -> Result<Arc<dyn Transport>, TlsFilesError>);

inventory::collect!(TransportFromEnv);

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
