//! Resolves a host name, or asks the server at an endpoint.

use std::sync::Arc;

use actor_core::SystemError;
use actor_transport::Address;
use actor_wire::runtime::{sleep, timeout};

use super::behind::Drawn;
use crate::{
    connect::{backoff, known_addresses::Endpoint},
    extensions::services::{
        look_up::{Answer, BUSY_PAUSE, Pace},
        role::Role,
    },
    node::Inner,
};

pub(super) enum Probe {
    /// Finds the IP addresses of a host.
    Resolve(Address),
    /// Dials an endpoint that has several servers behind it.
    Draw(Endpoint),
    /// Asks the server at an endpoint for the name, or the one that was drawn there. It has given the `former` answer.
    Ask { endpoint: Endpoint, drawn: Option<Drawn>, former: Option<Answer>, pace: Pace },
}

/// What the requests want from a look-up.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    /// `true` if a request waits for it, or another server has just left.
    pub(super) is_urgent: bool,
    /// `true` once there was a request that cannot be repeated.
    pub(super) sends_messages: bool,
}

/// Why a probe has found no server.
pub(super) struct Miss {
    pub(super) error: SystemError,
    /// `true` if a server there has shut down, or if the probe was cancelled.
    pub(super) is_planned: bool,
}

/// Returns an endpoint for each IP address of a host name. Returns none if the transport fails, hangs or panics.
pub(super) async fn resolve(inner: &Arc<Inner>, address: Address) -> Vec<Endpoint> {
    let node = inner.clone();
    let resolving = inner.run_hook(async move { node.endpoints_of(&address).await });
    match timeout(inner.limits.dial_time_max, resolving).await {
        Ok(Some(endpoints)) => endpoints,
        _ => Vec::new(),
    }
}

/// Asks the server at an endpoint for the name. `former` is its last answer, if that still holds.
pub(super) async fn ask(
    role: &Role,
    endpoint: &Endpoint,
    drawn: Option<&Drawn>,
    mut former: Option<Answer>,
    demand: Demand,
) -> Result<Answer, Miss> {
    // If the program wants long pauses between dials, requests do not shorten them.
    let pace = if demand.is_urgent && !backoff::is_raised(&role.inner.limits) { Pace::AtOnce } else { Pace::Shared };
    let mut is_first = true;
    let mut is_planned = false;
    loop {
        let link = match (drawn, &former) {
            (Some(drawn), _) => drawn.link.clone(),
            // Behind a load balancer, a dial could lead away from a healthy server.
            (None, Some(former)) => former.link.clone(),
            (None, None) => role.link_at(endpoint, pace).await.map_err(|error| Miss { error, is_planned })?,
        };
        let error = match role.ask(link.as_ref(), demand.sends_messages).await {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        // The connection is still open, so the server is only busy.
        if let Some(former) = former.take()
            && matches!(error, SystemError::Deadline { .. } | SystemError::Overloaded { .. })
        {
            sleep(BUSY_PAUSE).await;
            return Ok(former);
        }
        if error == SystemError::ShuttingDown || link.as_ref().is_some_and(|link| link.has_peer_ended()) {
            is_planned = true;
        }
        // A successor may listen there already.
        let has_left = error == SystemError::ShuttingDown || link.as_ref().is_some_and(|link| link.is_closed());
        let error = role.missed(endpoint, link.as_ref(), error, &|| demand.is_urgent);
        if !has_left || !is_first || drawn.is_some() {
            return Err(Miss { error, is_planned });
        }
        is_first = false;
    }
}
