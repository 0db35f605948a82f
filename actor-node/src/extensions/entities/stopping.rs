//! Unloads an entity that is asked to stop, wherever it runs.

use std::sync::Arc;

use actor_core::{ActorId, AnyLocal, BoxFuture, Header, StopTime, SystemError};
use actor_entity::EntityId;

use super::{guesses::release_found, names::moving, route::ask_at_entity, search::ask_behind, table::Entities};
use crate::{
    node::{Inner, Node, PeerLink, extension::Extension},
    operations::{
        operation::{Handler, Responder},
        signals::{self, STOP, STOP_AFTER_QUEUE},
    },
};

/// Asks an entity to stop, in order with this node's calls, and waits until it is unloaded.
pub(super) async fn stop_entity(inner: Arc<Inner>, id: EntityId, time: StopTime) -> Result<(), SystemError> {
    let entity = id.clone();
    let stop = move |node: Node, there: Option<ActorId>| -> BoxFuture<'static, _> {
        let id = entity.clone();
        Box::pin(async move {
            match there {
                Some(actor) => stop_there(&node.inner, &id, actor, time).await,
                None => {
                    let entity = Entities::of(&node.inner).host(id.kind()).and_then(|host| host.entity(id.key()));
                    stop_here(entity.ok_or(SystemError::ShuttingDown)?, time).await
                }
            }
        })
    };
    ask_at_entity(&inner, id, inner.settings.call_timeout, stop).await
}

/// Asks another node to stop an entity, which has the id `actor` there.
async fn stop_there(inner: &Arc<Inner>, id: &EntityId, actor: ActorId, time: StopTime) -> Result<(), SystemError> {
    let link = inner.link_by_id(actor.node())?;
    let instance = actor.instance();
    // The answer waits for the entity's methods.
    let timeout = inner.settings.call_timeout_max;
    let stopping = match time {
        StopTime::AfterMethod => STOP.ask_within(&link, &instance, timeout),
        StopTime::AfterQueue => STOP_AFTER_QUEUE.ask_behind(&link, Some(instance), &instance, &Header::new(timeout)),
    };
    // A node also agrees to stop an actor that it does not have. Only a look-up shows that the entity is still there.
    let found = ask_behind(inner, actor, id, timeout).await?;
    release_found(inner, actor.node(), &found);
    if found != actor {
        return Err(moving(id));
    }
    stopping.await
}

/// Asks an entity of this node to stop now. The result waits until it is unloaded.
fn stop_here(entity: AnyLocal<Node>, time: StopTime) -> impl Future<Output = Result<(), SystemError>> {
    entity.stop_at(time);
    async move {
        entity.unloaded().await;
        Ok(())
    }
}

/// Returns the handlers for a peer's requests to stop. For an entity, they answer when it is unloaded.
pub(super) fn handlers() -> [Handler; 2] {
    [
        STOP.handler(|link, instance, reply| serve(link, instance, reply, StopTime::AfterMethod)),
        STOP_AFTER_QUEUE.handler(|link, instance, reply| {
            link.in_turn(instance, move |link| serve(link, instance, reply, StopTime::AfterQueue));
        }),
    ]
}

/// Serves a peer's request to stop. An ordinary actor is left to the node's usual handlers, which these replace.
fn serve(link: &Arc<PeerLink>, instance: u64, reply: Responder<()>, time: StopTime) {
    match link.inner.actors.open_to_peers(instance).filter(AnyLocal::is_stored) {
        Some(entity) => reply.later(stop_here(entity, time)),
        None => signals::stop(link, instance, reply, time),
    }
}
