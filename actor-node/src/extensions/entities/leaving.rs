//! What a node that shuts down does for entities, so that no call fails and no message is lost.

use std::{sync::Arc, time::Duration};

use actor_core::{Postcard, ResultHandler};
use actor_wire::{forms::is_about_entities, now};
use tokio::time::sleep;

use super::{search::Whereabouts, table::Entities};
use crate::{
    client::forwarder::Locator,
    node::{Inner, NodeStage, extension::Extension},
    operation_names::NODE_INSTANCE,
    operations::lookup::LOOK_UP,
    server::reply::NodeReply,
};

/// How long the node waits for its own messages, if their entities are not found.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(2);

/// Returns `true` for a request that the node still serves while it shuts down: a look-up of an entity, which waits
/// until the entity is saved, or a one-way message to one, which its sender cannot repeat.
pub(crate) fn concerns_moving_entity(inner: &Inner, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
    if inner.stage() == NodeStage::Closed {
        return false;
    }
    if instance == NODE_INSTANCE {
        let name = Postcard::take_own::<String>(body);
        return *request.method().name == *LOOK_UP.name() && name.is_ok_and(|(name, _)| is_about_entities(&name));
    }
    let is_served = request.is_one_way() && inner.actors.get(instance).is_some_and(|actor| actor.is_stored());
    if is_served {
        // This extends the time for which the node waits for further messages of the peer.
        let is_arriving = true;
        request.link.is_promised(is_arriving);
    }
    is_served
}

/// Saves the entities of this node, and sends its messages to those of others.
pub(crate) async fn save_entities(inner: &Inner) {
    Entities::of(inner).save_all().await;
    let end = now() + SEARCH_TIME_MAX;
    let has_messages = |route: &Arc<Whereabouts>| route.forwarder().queue().has_waiting_messages();
    while Entities::of(inner).routes.values().iter().any(has_messages) && now() < end {
        sleep(Duration::from_millis(5)).await;
    }
}
