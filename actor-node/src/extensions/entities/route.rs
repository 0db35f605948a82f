//! Takes the calls and messages for entities that may run on other nodes.

use std::{any::TypeId, sync::Arc, task::Waker, time::Duration};

use actor_core::{
    __intercept::{Interceptors, TargetName},
    __json::stable_hash,
    ActorId, AnyLocal, BoxFuture, EntityNames, Header, Hold, OnceId, StopTime, SystemError, calendar_distance,
    calendar_time,
};
use actor_entity::EntityId;

use super::{
    names::moving,
    naming::name_entities,
    placement::{arrive, owner_of},
    requests,
    search::ask_behind,
    stopping::stop_entity,
    table::{Entities, table_name},
};
use crate::{
    client::{
        forwarder::{Locator, forward_call_with, forward_request},
        here::run_here,
        request::Request,
        send::{Replying, Sending, failed},
    },
    message::passing::Passed,
    node::{
        Inner, Node, PeerLink,
        extension::{Extension, Killing, Route},
    },
};

/// How long one attempt of an `exactly_once` call may wait for its entity. Its caller then has to check again that the
/// entity still remembers the earlier attempts. The entity remembers them for two hours, and the caller repeats for
/// one.
const ATTEMPT_WAIT_MAX: Duration = Duration::from_mins(30);

impl Route for Entities {
    fn claims(&self, id: &ActorId) -> bool {
        id.is_entity()
    }

    /// Returns the local handle of an entity, if this node hosts its type.
    fn resolve(&self, id: &ActorId, _: TypeId, _: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        let entity = self.id_of(id.node()).ok_or(SystemError::UnknownNode { node: id.node() })?;
        Ok(self.host(entity.kind()).and_then(|host| host.entity(entity.key())))
    }

    fn hold(&self, _: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        Some(self.known(id).ok()?)
    }

    fn send(&self, inner: &Arc<Inner>, request: Request, waker: &Waker) -> Sending {
        let whereabouts = match self.known(&request.target) {
            Ok(whereabouts) => whereabouts,
            Err(error) => return Sending::Later(failed(error)),
        };
        // Earlier messages may wait in the mailbox for a load that is bound to fail. They are passed on only then, so a reference
        // with interceptors lines up behind them, as any other does.
        if request.is_intercepted
            && let Some(host) = self.host(whereabouts.id.kind())
            && host.is_present(whereabouts.id.key())
            && !runs_here(inner, &request.target)
        {
            return Sending::Later(send_here(&Node::without_guard(inner.clone()), &whereabouts.id, request));
        }
        // Only an `exactly_once` call has a limit on its wait. It uses calendar time, because the machine may sleep
        // meanwhile.
        let is_once = request.header.rare.as_ref().is_some_and(|rare| rare.once.is_some());
        let begun = if is_once { Some(calendar_time()) } else { None };
        let id = whereabouts.id.clone();
        forward_request(inner, whereabouts, request, waker, move |node, request, waker| {
            let replying = if begun.is_some_and(|begun| calendar_distance(begun, calendar_time()) > ATTEMPT_WAIT_MAX) {
                let what = format!("the call has waited too long until {id} was found").into();
                failed(SystemError::Overloaded { what })
            } else if !request.target.is_entity() {
                // The entity was found on another node, and the target is its id there.
                return node.send(request, waker);
            } else if request.is_one_way || Interceptors::of_call(&request.header).is_some() {
                // A reference with interceptors never calls an entity directly.
                send_here(node, &id, request)
            } else {
                // The entity runs here. `arrive` lets references call it directly, and after this error the call is
                // repeated as a local one.
                arrive(&node.inner, &id);
                failed(moving(&id))
            };
            Sending::Later(replying)
        })
    }

    fn description(&self, id: &ActorId) -> Option<String> {
        self.id_of(id.node()).map(|id| table_name(&id))
    }

    fn is_served_here(&self, _: &Inner, id: &ActorId) -> bool {
        self.id_of(id.node()).is_some_and(|entity| self.host(entity.kind()).is_some())
    }

    fn stays_here(&self, inner: &Inner, id: &ActorId) -> bool {
        runs_here(inner, id)
    }

    fn name_of(&self, id: &ActorId) -> TargetName {
        TargetName { names: Vec::new(), key: self.id_of(id.node()).map(|entity| entity.key().into()) }
    }

    fn send_references(&self, references: &mut Vec<Passed>, names: &mut EntityNames) {
        name_entities(references, names);
    }

    fn is_own(&self, inner: &Inner, id: &ActorId) -> bool {
        let is_hosted = |entity: EntityId| self.host(entity.kind()).is_some() || owner_of(inner, &entity).is_some();
        self.id_of(id.node()).is_some_and(is_hosted)
    }

    fn is_open_to(&self, guest: &PeerLink, id: &ActorId) -> bool {
        self.id_of(id.node()).is_some_and(|entity| self.is_open(entity.kind()) && guest.may_name(entity.kind()))
    }

    /// Mixes the user into the caller's id, so that no other user can reach the stored result by choosing the same id.
    fn tie_to_user(&self, once: &mut OnceId, user: Option<&str>) {
        let has_key = [u8::from(once.has_key())];
        let caller = once.caller.to_be_bytes();
        // The key of a trusted caller is a hash of two parts. These have four and three, so a guest cannot produce it.
        once.caller = match user {
            Some(user) => stable_hash(&[b"user", user.as_bytes(), &has_key, &caller]),
            None => stable_hash(&[b"guests", &has_key, &caller]),
        };
    }

    fn resign(&self, inner: &Inner, id: &ActorId) {
        if let Some(number) = self.forget_number(id) {
            inner.actors.remove(number);
        }
    }

    fn stores_results(&self) -> bool {
        true
    }

    fn is_counted(&self) -> bool {
        false
    }

    fn is_endless(&self) -> bool {
        true
    }

    fn stop(&self, inner: &Arc<Inner>, id: &ActorId, time: StopTime) -> Option<Killing> {
        let inner = inner.clone();
        let entity = self.id_of(id.node()).ok_or(SystemError::UnknownNode { node: id.node() });
        Some(Box::pin(async move { stop_entity(inner, entity?, time).await }))
    }

    fn kill(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Killing> {
        let inner = inner.clone();
        let entity = self.id_of(id.node()).ok_or(SystemError::UnknownNode { node: id.node() });
        Some(Box::pin(async move {
            let entity = entity?;
            requests::KILL.send(&inner, entity.kind(), entity.key(), ()).await
        }))
    }
}

/// Passes an encoded request to an entity of this node. It follows the entity if that leaves before the request has run.
fn send_here(node: &Node, id: &EntityId, request: Request) -> Replying {
    let entity = Entities::of(&node.inner).host(id.kind()).and_then(|host| host.entity(id.key()));
    if request.is_one_way {
        return run_here(&node.inner, entity.ok_or(SystemError::ShuttingDown), request);
    }
    arrive(&node.inner, id);
    let request = request.keep();
    let has_streams = request.has_streams();
    let running = run_here(&node.inner, entity.ok_or(SystemError::ShuttingDown), request.copy_for(request.target));
    let node = node.clone();
    Box::pin(async move {
        match running.await {
            Err(SystemError::WrongNode { .. }) if !has_streams && !runs_here(&node.inner, &request.target) => {
                node.send(request.copy_for(request.target), Waker::noop()).await
            }
            result => result,
        }
    })
}

/// Returns `true` if this is the id of an entity that runs on this node at this time.
pub(crate) fn runs_here(inner: &Inner, id: &ActorId) -> bool {
    let entities = Entities::of(inner);
    let entity = if id.is_entity() { entities.id_of(id.node()) } else { None };
    let hosted = entity.filter(|entity| entities.host(entity.kind()).is_some());
    hosted.is_some_and(|entity| owner_of(inner, &entity).is_none_or(|owner| owner == inner.id))
}

/// Finds an entity, and returns the answer to the request that `ask` makes there. Follows the entity if it has moved.
///
/// `ask` gets the id that the entity has on another node, or `None` if it runs here.
pub(crate) async fn ask_at_entity<T: Send + 'static>(
    inner: &Arc<Inner>,
    id: EntityId,
    timeout: Duration,
    ask: impl Fn(Node, Option<ActorId>) -> BoxFuture<'static, Result<T, SystemError>> + Send + Sync + 'static,
) -> Result<T, SystemError> {
    let whereabouts = Entities::of(inner).route(id);
    let header = Header::new(timeout);
    forward_call_with(inner, whereabouts, header, move |to| {
        ask(Node::clone(&to.node), Some(to.actor).filter(|id| !id.is_entity()))
    })
    .await
}

/// Waits until the messages that this node has sent to an entity so far are in its mailbox.
pub(crate) async fn deliver_messages(inner: &Arc<Inner>, id: &EntityId) {
    if !Entities::of(inner).existing(id).is_some_and(|route| route.forwarder().queue().is_searching) {
        return;
    }
    let entity = id.clone();
    let timeout = inner.settings.call_timeout;
    // The look-up waits in the forwarder behind those messages, and then follows them on their connection. So its
    // answer shows that they have arrived.
    let look_up = move |node: Node, there: Option<ActorId>| -> BoxFuture<'static, _> {
        let id = entity.clone();
        Box::pin(async move {
            let Some(actor) = there else { return Ok(()) };
            match ask_behind(&node.inner, actor, &id, timeout).await {
                // The node keeps the actor for this reference, until it is dropped.
                Ok(found) if found == actor => drop(node.inner.hold_from(actor.node(), &actor)),
                // The entity is leaving that node, too, which may still have to pass the messages on.
                Err(error @ SystemError::ShuttingDown) => return Err(error),
                _ => {}
            }
            Ok(())
        })
    };
    let _ = ask_at_entity(inner, id.clone(), timeout, look_up).await;
}
