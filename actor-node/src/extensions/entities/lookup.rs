//! Answers peers that look for an entity.

use std::{sync::Arc, time::Duration};

use actor_core::{ActorId, AnyLocal, SystemError};
use actor_entity::EntityId;
use actor_wire::forms::{ASK_THERE, ASK_THERE_IF_KNOWN, StoreNews, is_about_entities};
use tokio::time::timeout;

use super::{
    names::{entity_named, not_hosted},
    placement::owner_of,
    route::deliver_messages,
    stand_ins::hear_of_store,
    table::Entities,
    types::with_current_kind,
};
use crate::{
    node::{Inner, Node, NodeStage, PeerLink, extension::Extension},
    operations::{
        lookup::{Sought, serve},
        operation::Responder,
    },
};

/// How long a look-up waits for an entity to leave. Then it fails with `ShuttingDown`, and the peer asks again.
const LET_GO_WAIT_MAX: Duration = Duration::from_secs(1);

/// Answers a peer's look-up of an entity. Any other name is passed to the ordinary look-up.
pub(crate) fn look_up_entity(link: &Arc<PeerLink>, sought: Sought, reply: Responder<ActorId>) {
    let name = &*sought.0;
    if !is_about_entities(name) {
        return serve(link, sought, reply);
    }
    // A member's news about its store also travels as a look-up (see `stand_ins.rs`).
    if let Some(news) = StoreNews::from_name(name) {
        return reply.of_type().send(hear_of_store(&link.inner, link.peer(), news));
    }
    let Some(id) = entity_named(name) else {
        return reply.send(Err(SystemError::UnknownName { name: name.into() }));
    };
    let link = link.clone();
    let id = with_current_kind(&link.inner, id);
    // The answer tells the peer that its earlier messages have reached the entity.
    let number = Entities::of(&link.inner).existing_number(&id);
    let calls_passed = number.and_then(|number| link.calls_passed(number..=number));
    reply.later(async move {
        if let Some(calls_passed) = calls_passed {
            calls_passed.await;
        }
        let (found, _entity) = find_entity(&link, &id).await?;
        // A client may know only this member of the cluster.
        link.introduce([found.node()]);
        link.lend_own([&found]).map(|()| found)
    });
}

/// Returns the id under which peers call an entity, and a handle that keeps the entity alive until it is lent.
///
/// If the entity belongs on another node, returns an id of that node with the instance `ASK_THERE` or
/// `ASK_THERE_IF_KNOWN`. If the entity is still here, it is saved first. The answer also waits
/// until the messages that this node has passed on to the entity have arrived.
async fn find_entity(link: &PeerLink, id: &EntityId) -> Result<(ActorId, Option<AnyLocal<Node>>), SystemError> {
    let inner = &link.inner;
    Entities::of(inner).check_access(link, id)?;
    let host = Entities::of(inner).host(id.kind());
    match (owner_of(inner, id).unwrap_or(inner.id), host) {
        (owner, Some(host)) if owner == inner.id => {
            let entity = host.entity(id.key()).ok_or(SystemError::ShuttingDown)?;
            if inner.stage() != NodeStage::Running {
                return Err(SystemError::ShuttingDown);
            }
            // The peer may now send messages without asking again, so a shutdown has to wait for them.
            link.make_promise();
            Ok((number(inner, id, &entity), Some(entity)))
        }
        // The only host may be starting again, so the caller goes on looking.
        (owner, None) if owner == inner.id => Err(not_hosted(id)),
        (owner, host) => {
            if let Some(host) = host {
                timeout(LET_GO_WAIT_MAX, host.let_go(id.key())).await.map_err(|_| SystemError::ShuttingDown)?;
                let delivered = deliver_messages(inner, id);
                if link.peer() == owner {
                    // The entity's new node may be waiting for this answer before it gives its own.
                    let _ = timeout(LET_GO_WAIT_MAX / 2, delivered).await;
                } else {
                    delivered.await;
                }
            }
            if link.is_trusted() {
                return Ok((ActorId::new(owner, ASK_THERE), None));
            }
            // A guest gives up on a host that it cannot reach, so it is not sent to one whose start may yet fail.
            if Entities::of(inner).store_check(id.kind()).is_some_and(|check| check.doubts(inner, owner)) {
                return Err(SystemError::ShuttingDown);
            }
            Ok((ActorId::new(owner, ASK_THERE_IF_KNOWN), None))
        }
    }
}

/// Returns the id under which peers call an entity on this node, and enters it among the node's actors.
pub(super) fn number(inner: &Inner, id: &EntityId, entity: &AnyLocal<Node>) -> ActorId {
    let number = Entities::of(inner).number(id, || inner.actors.mint());
    inner.actors.insert(number, entity.downgrade());
    ActorId::new(inner.id, number)
}
