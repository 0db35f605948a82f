//! What a node needs to make and accept connections.

use std::{net::IpAddr, sync::Mutex};

use actor_core::{LogLimit, NodeId, OneLine, catch_panic};
use actor_wire::lock;
use tokio::task::AbortHandle;

use super::{
    peers::KnownAddresses,
    refused::{OnRefused, RefusedConnection, RefusedReason},
    transports::Transports,
};
use crate::{Address, TransportError, protocol::Secret, transport::Connection};

pub(crate) struct Connector {
    pub(super) transports: Transports,
    pub(super) known_at: KnownAddresses,
    /// The address of a node that does not listen.
    pub(crate) nowhere: Address,
    pub(crate) trusted_proxies: Vec<IpAddr>,
    pub(crate) shared_secret: Option<[u8; 32]>,
    pub(crate) cluster_name: Option<String>,
    pub(crate) on_refused: Option<OnRefused>,
    /// Limits the lines about incoming connections.
    pub(super) lines: LogLimit,
    /// The tasks that accept connections.
    pub(super) listeners: Mutex<Vec<AbortHandle>>,
}

impl Connector {
    pub(crate) fn new(id: NodeId, transports: Transports) -> Self {
        #[allow(clippy::expect_used, reason = "the text is an address whatever the id")]
        let nowhere = format!("none://{id}").parse().expect("scheme, separator and rest are there");
        Self {
            transports,
            known_at: KnownAddresses::default(),
            nowhere,
            trusted_proxies: Vec::new(),
            shared_secret: None,
            cluster_name: None,
            on_refused: None,
            lines: LogLimit::default(),
            listeners: Mutex::default(),
        }
    }

    /// Returns the node's shared secret for one connection.
    ///
    /// # Errors
    /// Fails if the operating system has no random bits.
    pub(crate) fn secret(&self, connection: &dyn Connection) -> Result<Option<Secret>, TransportError> {
        #[cfg(feature = "proofs")]
        if let Some(key) = self.shared_secret {
            let mut nonce = [0; 32];
            getrandom::fill(&mut nonce).map_err(|error| TransportError::Other(format!("no random bits: {error}")))?;
            return Ok(Some(Secret::new(key, nonce, connection.channel_binding())));
        }
        #[cfg(not(feature = "proofs"))]
        let _ = (connection, self.shared_secret);
        Ok(None)
    }

    /// Reports an incoming connection that was refused.
    pub(crate) fn refused(&self, remote: &str, reason: RefusedReason) {
        let (from, why) = (OneLine(remote), OneLine(&reason));
        match reason.is_about_identity().then(|| self.lines.admit(reason.to_string())).flatten() {
            Some(line) => {
                tracing::warn!(remote = %from, reason = %why, skipped = line.skipped, "a connection was refused")
            }
            None => tracing::debug!(remote = %from, reason = %why, "a connection was refused"),
        }
        if let Some(hook) = self.on_refused.as_ref().filter(|_| !reason.is_usual()) {
            let _ = catch_panic(|| hook(&RefusedConnection::new(remote.to_owned(), reason)));
        }
    }

    pub(crate) fn stop_listening(&self) {
        for task in lock(&self.listeners).drain(..) {
            task.abort();
        }
    }
}
