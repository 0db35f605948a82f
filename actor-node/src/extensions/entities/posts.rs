//! Takes posts to the node that runs their receiver, and runs them there.

use std::{sync::Arc, time::Duration};

use actor_core::{
    ActorId, ActorRef, AnyLocal, BoxFuture, CallScope, Callable, DistributedActor, EntitySystem, Header, Incoming,
    MethodInfo, NameTable, PostAddress, Signature, SystemError,
};
use actor_entity::{Attempt, Delivery, EntityId, Receipt};
use bytes::Bytes;

use super::{
    names::not_hosted,
    placement::owner_of,
    route::ask_at_entity,
    table::Entities,
    transfer::{self, Part, Step, Transfer},
};
use crate::{
    message::{
        arguments::{NodeDecoder, NodeEncoder},
        passing::Passed,
    },
    node::{Inner, Node, PeerLink, extension::Extension},
    operations::operation::{Needs, Operation, Responder},
    server::{failures::OwnCall, handler::NodeHandler, permission::Permission},
};

/// How long a node outside of the receiver's cluster looks for it. Then the attempt has failed.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(5);

/// Room in a message for the numbers of a delivery.
const HEAD_LENGTH: usize = 128;

/// Runs posts on an entity. The peer also needs the permission for each of their methods.
pub(crate) static POST: Operation<(PostAddress, Delivery), Receipt> =
    Operation::new(Permission::new("distributed_actor::Node::post"), Needs::Own);

/// Runs posts like `POST`, but travels in parts. It is used if a post or its result is longer than a message.
pub(crate) static LONG_POST: Transfer =
    Operation::new(Permission::new("distributed_actor::Node::long_post"), Needs::Other(&POST.permission));

impl EntitySystem for Node {
    fn entity_ref<A: DistributedActor<System = Self>>(&self, key: &str) -> ActorRef<A> {
        self.entity(key)
    }

    fn service_ref<A: Callable<System = Self> + ?Sized + 'static>(&self, name: &str) -> ActorRef<A> {
        let registered = self.inner.kept.actor(name).map(|(id, _)| id);
        // An unknown name gets an unused id, so calls through the reference fail.
        let id = registered.unwrap_or_else(|| ActorId::new(self.inner.id, self.inner.actors.mint()));
        ActorRef::resolve(self, id).unwrap_or_else(|_| ActorRef::remote(self, id))
    }

    fn address_of(&self, id: &ActorId) -> Option<PostAddress> {
        if !id.is_entity() {
            return None;
        }
        let entity = Entities::of(&self.inner).id_of(id.node())?;
        Some(PostAddress::entity(entity.kind(), entity.key()))
    }

    /// Returns the arguments of a post as they are saved. Fails if they contain a stream or an ordinary actor.
    fn stored_arguments(&self, NodeEncoder { body, references, failed, .. }: NodeEncoder) -> Result<Bytes, Box<str>> {
        let passing = references.iter().flatten().find_map(|passed| match passed {
            Passed::Actor { id, .. } if id.is_entity() => None,
            Passed::Actor { .. } => Some("a reference to an ordinary actor"),
            Passed::Departing(_) | Passed::Arriving(_) => Some("a stream"),
        });
        let refusal = passing.map(|what| format!("a post cannot contain {what}, which ends with its process").into());
        match failed.or(refusal) {
            Some(why) => Err(why),
            None => Ok(body.into_bytes()),
        }
    }
}

/// Sends posts of an entity of this node to their receiver: a registered actor, an entity on another member, one on
/// this node, or one that has to be searched for.
///
/// Each case has a future of its own, so that the one for a local receiver stays small.
pub(crate) fn deliver(
    inner: Arc<Inner>,
    to: PostAddress,
    delivery: Delivery,
) -> BoxFuture<'static, Result<Receipt, SystemError>> {
    let Some(kind) = to.kind() else {
        return Box::pin(async move {
            let service = inner.kept.actor(to.name()).map(|(_, actor)| actor);
            let service = service.ok_or_else(|| SystemError::UnknownName { name: to.name().into() })?;
            delivery.run_first(&service, &|actor, attempt| run(&inner, actor, None, attempt)).await
        });
    };
    let id = EntityId::new(kind, to.name());
    match owner_of(&inner, &id) {
        Some(owner) if owner != inner.id => Box::pin(async move { send(inner.link_by_id(owner)?, to, delivery).await }),
        _ if Entities::of(&inner).host(kind).is_some() => {
            Box::pin(async move { receive(&inner, &id, None, &delivery).await })
        }
        _ => Box::pin(async move {
            let entity = id.clone();
            let ask = move |node: Node, there: Option<ActorId>| -> BoxFuture<'static, _> {
                let link =
                    there.ok_or_else(|| not_hosted(&entity)).and_then(|actor| node.inner.link_by_id(actor.node()));
                let to = to.clone();
                let delivery = delivery.clone();
                Box::pin(async move { send(link?, to, delivery).await })
            };
            ask_at_entity(&inner, id, SEARCH_TIME_MAX, ask).await
        }),
    }
}

/// Sends as many posts to a peer as fit into a message, and at least one.
async fn send(link: Arc<PeerLink>, to: PostAddress, mut delivery: Delivery) -> Result<Receipt, SystemError> {
    if link.is_attached() {
        let limit = link.session.peek(|session| session.agreed().message_length_max);
        let head = HEAD_LENGTH + to.kind().map_or(0, str::len) + to.name().len();
        delivery.shorten(usize::try_from(limit).unwrap_or(usize::MAX).saturating_sub(head));
    }
    let request = (to, delivery);
    match POST.ask_within(&link, &request, Delivery::TIME_MAX).await {
        // Posts that have run are recognized, so the delivery can be repeated for its receipt.
        Err(SystemError::MessageTooLarge { .. } | SystemError::ReplyTooLarge { .. }) => {
            transfer::ask(&LONG_POST, &link, &request).await
        }
        answer => answer,
    }
}

/// Runs the posts that a peer has sent.
pub(crate) fn serve_posts(link: &Arc<PeerLink>, request: (PostAddress, Delivery), reply: Responder<Receipt>) {
    reply.later(receive_from(link.clone(), request));
}

/// Takes one step of a peer's delivery that travels in parts.
pub(crate) fn serve_long_posts(link: &Arc<PeerLink>, step: (u64, Step), reply: Responder<Part>) {
    let link = link.clone();
    reply.later(async move {
        transfer::serve(&LONG_POST, &link, step, transfer::LENGTH_MAX, |request| receive_from(link.clone(), request))
            .await
    });
}

async fn receive_from(link: Arc<PeerLink>, (to, delivery): (PostAddress, Delivery)) -> Result<Receipt, SystemError> {
    let kind = to.kind().ok_or_else(|| POST.bad_arguments(&"only entities take posts from other nodes"))?;
    receive(&link.inner, &EntityId::new(kind, to.name()), Some(&link), &delivery).await
}

/// Runs posts on an entity of this node. `link` leads to the sender, if that runs on another node.
async fn receive(
    inner: &Arc<Inner>,
    id: &EntityId,
    link: Option<&PeerLink>,
    delivery: &Delivery,
) -> Result<Receipt, SystemError> {
    let host = Entities::of(inner).host(id.kind()).ok_or_else(|| not_hosted(id))?;
    host.receive(id.key(), delivery, &|entity, attempt| run(inner, entity, link, attempt)).await
}

/// Queues the method of a post, and returns the signature that the method has in this program. `link` leads to the
/// sender, if that runs on another node.
fn run(
    inner: &Arc<Inner>,
    actor: &AnyLocal<Node>,
    link: Option<&PeerLink>,
    attempt: Attempt<'_>,
) -> Result<Signature, SystemError> {
    let signature = &attempt.call().signature;
    let bytes = &attempt.call().bytes;
    // The method's type may have moved to another module since the post was saved.
    let is_moved = |(method, _): &(&MethodInfo, _)| last_segments(method.name()).eq(last_segments(&signature.name()));
    // Without a method of that hash, take the one whose type and name match, if there is exactly one.
    let found = actor.method_and_types(signature.hash).or_else(|| {
        let mut moved = actor.methods().into_iter().filter(is_moved);
        let first = moved.next()?;
        let is_ambiguous = moved.next().is_some();
        if is_ambiguous { None } else { Some(first) }
    });
    let (method, types) = found.ok_or_else(|| SystemError::UnknownMethod { method: signature.name().into() })?;
    if let Some(link) = link {
        link.may_use(method)?;
    }
    let context = inner.decode_context();
    let names = NameTable::at_end_of(bytes);
    // A post that was stored by another version is read like a call of a peer with that version.
    let mut written = signature.written_for(types, &context)?;
    let own = Signature::of(method, types, &context);
    let mut decoder = NodeDecoder::new(bytes.clone(), Vec::new(), context);
    // With a structure, even an empty one, the decoder accepts the names behind the arguments.
    if written.is_none() && names.is_some() {
        written = Some(Arc::default());
    }
    decoder.set_written(written);
    let mut header = Header::new(Delivery::TIME_MAX);
    if method.uses_context() {
        let peer = link.and_then(|link| link.caller()?.peer().cloned());
        header.parent = CallScope::of_post(attempt.id(), inner.mint_call(), peer);
    }
    let call = Incoming { header, inline: false, once: Some(attempt.reply.clone()) };
    let handler =
        NodeHandler::Recorded(method, attempt.reply, OwnCall::new(inner, *actor.actor_id(), method, None, None));
    // `execute` would refuse a service that is `local_only`. Only this node can post to a service: see `receive_from`.
    NameTable::scope(names.as_ref(), || actor.serve(method, decoder, handler, call));
    Ok(own)
}

/// Returns the method and the type in the name of a method.
fn last_segments(name: &str) -> impl Iterator<Item = &str> {
    name.rsplit("::").take(2)
}
