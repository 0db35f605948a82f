//! What a node needs to make and accept connections.

use std::{net::IpAddr, sync::OnceLock};

use actor_core::{LogLimit, OneLine, catch_panic};
use actor_transport::{Address, Connection, TransportError};

use super::{
    closure::Closure,
    crossing::Crossings,
    entrance::Entrance,
    known_addresses::KnownAddresses,
    listening::Listening,
    logouts::Logouts,
    own_user::OwnUser,
    refused::{OnRefused, RefusedConnection, RefusedReason},
    resolver::Resolver,
    tokens::Tokens,
    transports::Transports,
    trust::TrustRule,
};
use crate::{
    link::closing::ClosingLinks,
    protocol::{Reject, Secret},
    weak_table::WeakTable,
};

/// The state and the options of a node for making and accepting connections. The builder sets the options.
#[derive(Default)]
pub(crate) struct Connector {
    pub(crate) transports: Transports,
    pub(crate) known_at: KnownAddresses,
    /// The closures that services dial with, by the addresses that stand for them.
    pub(crate) closures: WeakTable<Address, Closure>,
    pub(crate) logouts: Logouts,
    pub(super) own_user: OwnUser,
    pub(super) tokens: Tokens,
    pub(super) resolver: Resolver,
    pub(super) crossings: Crossings,
    /// Returns the domain names that a certificate may have in place of the IP address that is dialed. Asked at each
    /// dial, because a discovery may learn its name late.
    pub(crate) service_names: Option<Box<dyn Fn() -> Vec<String> + Send + Sync>>,
    /// How many of the node's addresses are those of listeners for guests.
    pub(crate) guest_addresses: usize,
    /// What trusted peers are told of the node's addresses. Empty if it trusts none.
    pub(crate) shown_to_trusted: Vec<Address>,
    pub(crate) trust: TrustRule,
    /// Counts the guests that do not come through a listener.
    pub(super) given_guests: OnceLock<Entrance>,
    pub(crate) trusted_proxies: Vec<IpAddr>,
    pub(crate) shared_secret: Option<[u8; 32]>,
    pub(crate) cluster_name: Option<String>,
    pub(crate) on_refused: Option<OnRefused>,
    /// Limits the log lines about what peers are refused.
    pub(crate) lines: LogLimit,
    pub(crate) listening: Listening,
    pub(crate) closing: ClosingLinks,
}

impl Connector {
    /// Returns the node's shared secret, if it has one, with a new nonce and the channel binding of this connection.
    ///
    /// # Errors
    /// Fails if the operating system has no random bits.
    pub(crate) fn secret(&self, connection: &dyn Connection) -> Result<Option<Secret>, TransportError> {
        #[cfg(feature = "proofs")]
        if let Some(key) = self.shared_secret {
            let mut nonce = [0; 32];
            getrandom::fill(&mut nonce).map_err(|error| TransportError::Other(format!("no random bits: {error}")))?;
            let secret = Secret::new(key, nonce, connection.channel_binding());
            let allows_proxy = connection.tls_proxy() == actor_transport::__private::TlsProxy::Allowed;
            return Ok(Some(if allows_proxy { secret.allow_unbound() } else { secret }));
        }
        #[cfg(not(feature = "proofs"))]
        let _ = (connection, self.shared_secret);
        Ok(None)
    }

    /// Reports an incoming connection that was refused.
    pub(crate) fn refused(&self, remote: &str, reason: RefusedReason) {
        let from = OneLine(remote);
        let why = OneLine(&reason);
        let needs_operator = reason.is_about_identity()
            || reason == RefusedReason::Rejected(Reject::TooManyConnections)
            || matches!(&reason, RefusedReason::Handshake(error) if error.is_proxy_protocol());
        let warning = if needs_operator { self.lines.admit(reason.to_string()) } else { None };
        match warning {
            Some(line) => {
                tracing::warn!(remote = %from, reason = %why, skipped = line.skipped, "a connection was refused")
            }
            None => tracing::debug!(remote = %from, reason = %why, "a connection was refused"),
        }
        if let Some(hook) = &self.on_refused
            && !reason.is_usual()
        {
            let _ = catch_panic(|| hook(&RefusedConnection { remote: remote.to_owned(), reason }));
        }
    }
}
