//! Closes the connection to a server that a reference no longer uses.

use std::{sync::Arc, time::Duration};

use actor_wire::runtime::sleep;

use crate::{
    extensions::services::Services,
    link::origin::{MadeBy, Side},
    node::{NodeStage, PeerLink, extension::Extension as _},
};

/// The pause before each check. A program may make a new reference to the same servers meanwhile.
const LINGER_TIME: Duration = Duration::from_secs(10);

/// Waits until nothing uses a connection that this node has dialed, and closes it.
pub(super) async fn close_when_unused(link: Arc<PeerLink>) {
    if link.made_by() != MadeBy::Node || !matches!(link.side(), Some(Side::Dialer | Side::User)) {
        return;
    }
    loop {
        sleep(LINGER_TIME).await;
        if link.is_closed() || is_taken_over(&link) {
            return;
        }
        if link.is_needed() {
            continue;
        }
        // The latest one-way messages must have arrived.
        link.round_trip().await;
        if !is_taken_over(&link) && !link.is_needed() {
            return link.hang_up();
        }
    }
}

/// Returns `true` if the program, a service, other replicas, a cluster or a shutdown decides about the connection.
fn is_taken_over(link: &PeerLink) -> bool {
    let inner = &link.inner;
    inner.stage() != NodeStage::Running
        || link.is_requested()
        || inner.extensions.iter().any(|extension| extension.depends_on(link))
        || Services::of(inner)
            .destinations()
            .iter()
            .any(|actor| [link.peer(), link.key().listed_id()].contains(&actor.node()))
}
