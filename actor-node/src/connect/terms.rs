//! What the program has chosen for one connection.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use actor_core::SystemError;
use actor_transport::Address;

use super::{
    identity::PeerValues,
    login::{LoginHook, PendingUser},
};
use crate::{
    Limits,
    link::origin::{MadeBy, Side},
    node::Inner,
};

/// More frequent pings would exceed what peers accept by default.
const PING_INTERVAL_MIN: Duration = Duration::from_millis(101);

/// How long a web page may be silent by default. Browsers pause a page, for example while it shows a dialog.
const PAGE_SILENCE_MAX: Duration = Duration::from_mins(1);

/// Whether the peer of an accepted connection may be trusted.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Standing {
    /// The node's `TrustRule` decides.
    #[default]
    ByRule,
    Guest,
    /// A guest that knows neither the shared secret nor the name of the cluster.
    Page,
}

/// The names of the actors and of the types of entities that a visitor may reach.
pub(crate) type ExposedNames = Arc<BTreeSet<String>>;

/// The terms of a connection. The default ones are those of a transport's connections.
#[derive(Default)]
pub(crate) struct Terms {
    pub(crate) made_by: MadeBy,
    pub(crate) standing: Standing,
    /// Set for a page. Other peers reach all names.
    pub(crate) exposed_names: Option<ExposedNames>,
    /// The addresses that the peer of an accepted connection is told if it is a guest.
    pub(crate) shown_to_guest: Arc<[Address]>,
    /// Set at the end of the handshake.
    pub(crate) side: Side,
    /// Replaces the node's limits on silence and stalls.
    pub(crate) silence_max: Option<Duration>,
    pub(crate) values: PeerValues,
    pub(crate) user: Option<PendingUser>,
    /// Finds the user during the handshake.
    pub(crate) login: Option<LoginHook>,
}

impl Terms {
    pub(super) fn of_program() -> Self {
        Self { made_by: MadeBy::Program, ..Self::default() }
    }

    pub(super) fn of_closure(silence_max: Option<Duration>) -> Self {
        Self { made_by: MadeBy::Closure, silence_max, ..Self::default() }
    }

    /// Returns `true` if the connection has a user, or will have one.
    pub(super) fn has_user(&self) -> bool {
        self.user.is_some() || self.login.is_some()
    }

    /// Returns `true` if the connection has a user, or values that may stand for one. Methods can then tell it from
    /// another connection of the same peer.
    pub(super) fn has_login(&self) -> bool {
        self.has_user() || !self.values.is_empty()
    }

    /// Checks that a peer has time to answer a ping.
    pub(super) fn check_silence(inner: &Inner, silence_max: Option<Duration>) -> Result<(), SystemError> {
        let least = inner.limits.ping_interval.min(PING_INTERVAL_MIN);
        let Some(time) = silence_max.filter(|time| *time <= least) else { return Ok(()) };
        let why = format!("the connection's `silence_max` is {time:?}, and must be above {least:?}");
        Err(SystemError::BadLimits { why: why.into() })
    }

    /// Returns the time limit of the handshake. It is at least the connection's own `silence_max`.
    pub(super) fn handshake_time(&self, limits: &Limits) -> Duration {
        limits.handshake_time_max.max(self.silence_max.unwrap_or_default())
    }

    /// Returns the limits of the connection, if they differ from those of its node.
    pub(crate) fn limits(&self, of_node: &Limits) -> Option<Limits> {
        let time = self.silence_max.or_else(|| self.silence_of_page(of_node))?;
        let mut limits = of_node.clone();
        limits.silence_max = time;
        limits.write_stall_max = time;
        limits.message_stall_max = limits.message_stall_max.max(time);
        limits.ping_interval = limits.ping_interval.min((time / 5).max(PING_INTERVAL_MIN));
        Some(limits)
    }

    /// Returns how long a page may be silent, unless the program has chosen a time for all peers.
    fn silence_of_page(&self, of_node: &Limits) -> Option<Duration> {
        if self.standing != Standing::Page {
            return None;
        }
        // The default follows the interval of pings.
        let mut default = Limits::default();
        default.ping_interval = of_node.ping_interval;
        let is_default = of_node.silence_max == default.effective().silence_max;
        if is_default { Some(PAGE_SILENCE_MAX.max(of_node.silence_max)) } else { None }
    }
}
