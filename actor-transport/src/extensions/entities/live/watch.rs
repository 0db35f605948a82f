//! The operation by which a node watches an entity: a stream in each direction.

use std::{pin::pin, sync::Arc};

use actor_core::{
    ActorId, ActorSystem, AnyLocal, As, BoxFuture, InvocationDecoder, InvocationEncoder, NodeId, Place, RemoteCall,
    ResultHandler, SystemError,
};
use actor_entity::{EntityId, Progress, Watch};
use actor_wire::compat::is_unknown_operation;
use bytes::Bytes;
use futures_util::{
    TryStreamExt as _,
    future::{Either, select},
    stream,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    Streaming,
    extensions::entities::{
        lookup::number, names::moving, route::ask_at_entity, search::Whereabouts, table::Entities,
        types::with_current_kind,
    },
    node::{
        Inner, Node, PeerLink,
        calls::{
            admission::{UNKNOWN_METHOD, renamed},
            arguments::{NodeDecoder, NodeEncoder},
            operation::{Handler, NODE_INSTANCE, Permission},
            reply::NodeReply,
        },
        extension::Extension,
        guests::claims::SpeaksFor,
    },
    protocol::feature,
};

/// A peer may watch an entity if it may call a method that it subscribes to.
static WATCH: Permission = Permission::new("distributed_actor::Node::watch_entity");
/// Like `WATCH`, but its notices also say which methods depend on who is present. Version 0.1.1 does not have it.
static WATCH_READERS: Permission = Permission::new("distributed_actor::Node::watch_readers");

/// The users that may be present at one entity through one node, and the bytes of each name.
const USERS_MAX: usize = 100_000;
const USER_LENGTH_MAX: usize = 4096;
/// The methods that a request may name.
const METHODS_MAX: usize = 64;

/// Stands for the user of all subscriptions of a node, whose name only the entity's node knows.
pub(super) const OWN_USER: &str = "";

/// The request to watch an entity.
#[derive(Serialize, Deserialize)]
struct Request {
    kind: String,
    key: String,
    /// The hashes of the methods that the node subscribes to.
    methods: Vec<u64>,
    updates: Streaming<Update>,
}

/// The entity's number on its node, and the notices.
type Opened<N = Notice> = (u64, Streaming<N>);

/// A notice without its readers.
type ShortNotice = (Progress, u64);

/// An item from the subscribers' node to the entity's node. Each is answered with a notice.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Update {
    /// Users, and whether each is present now.
    pub(super) users: Vec<(String, bool)>,
    /// Unless 0, asks for a check that no other node has had the entity. The numbers rise.
    pub(super) check: u64,
}

/// An item from the entity's node to the subscribers' node.
#[derive(Serialize, Deserialize)]
pub(super) struct Notice {
    pub(super) progress: Progress,
    /// The latest check that is done.
    pub(super) checked: u64,
    /// The methods that have asked who is present. `None` if any may have.
    pub(super) readers: Option<Vec<String>>,
}

/// Returns the methods and the updates for one attempt to watch.
pub(super) type Opening = Arc<dyn Fn() -> (Vec<u64>, Streaming<Update>) + Send + Sync>;

/// Finds an entity, and watches it there. The notices end when it moves.
pub(super) async fn open(
    inner: &Arc<Inner>,
    route: &Arc<Whereabouts>,
    opening: Opening,
) -> Result<(Place<Node>, Streaming<Notice>), SystemError> {
    let call = RemoteCall::new(inner.settings.call_timeout);
    let id = route.id.clone();
    let timeout = call.timeout;
    let open = move |node: Node, there: Option<ActorId>| -> BoxFuture<'static, _> {
        let id = id.clone();
        let call = call.clone();
        let opening = opening.clone();
        Box::pin(async move {
            let Some(actor) = there else {
                let (entity, watch) = watch(&node.inner, &id)?;
                return Ok((Place::Here(entity), notices(watch, without_own_user(opening().1))));
            };
            let request = || {
                let (mut methods, updates) = opening();
                let updates = as_sent_to(&node.inner, actor.node(), updates);
                methods.truncate(METHODS_MAX);
                Request { kind: id.kind().into(), key: id.key().into(), methods, updates }
            };
            let host = ActorId::new(actor.node(), NODE_INSTANCE);
            let (number, notices) = match ask(&node, (host, &WATCH_READERS), request(), call.clone()).await {
                Err(SystemError::UnknownMethod { .. }) => {
                    let (number, notices) = ask::<ShortNotice>(&node, (host, &WATCH), request(), call).await?;
                    let notices = notices.map_ok(|(progress, checked)| Notice { progress, checked, readers: None });
                    (number, Streaming::endless(notices))
                }
                answer => answer?,
            };
            Ok((Place::There(ActorId::new(actor.node(), number)), notices))
        })
    };
    ask_at_entity(inner, route.id.clone(), timeout, open).await
}

/// Sends the request to watch. Fails with `UnknownMethod` if the peer does not have the operation.
async fn ask<N: Serialize + DeserializeOwned + Send + 'static>(
    node: &Node,
    (host, operation): (ActorId, &'static Permission),
    request: Request,
    call: RemoteCall,
) -> Result<Opened<N>, SystemError> {
    let mut arguments = NodeEncoder::default();
    arguments.record_argument(&request)?;
    let answer = node.remote_call::<As<Opened<N>, false>>(&host, operation.info(), arguments, call).await;
    answer.map_err(|error| match error.into() {
        error if is_unknown_operation(&error) => SystemError::UnknownMethod { method: WATCH.info().name().into() },
        error => error,
    })
}

/// Returns the handlers of both operations. They differ only in whether the notices list the readers.
pub(crate) fn handlers() -> Vec<Handler> {
    let whole = |link: &Arc<PeerLink>, body: &Bytes, reply: NodeReply| match serve(link, body) {
        Ok(answer) => reply.on_return(&answer),
        Err(error) => reply.fail(error),
    };
    let short = |link: &Arc<PeerLink>, body: &Bytes, reply: NodeReply| match serve(link, body) {
        Ok((number, notices)) => {
            let notices = Streaming::endless(notices.map_ok(|notice| (notice.progress, notice.checked)));
            reply.on_return::<Opened<ShortNotice>>(&(number, notices));
        }
        Err(error) => reply.fail(error),
    };
    vec![
        Handler { name: WATCH_READERS.info().name(), serve: Box::new(whole) },
        Handler { name: WATCH.info().name(), serve: Box::new(short) },
    ]
}

/// Begins a peer's watch of an entity of this node, if the peer may call one of the methods that it names.
fn serve(link: &Arc<PeerLink>, body: &Bytes) -> Result<Opened, SystemError> {
    let mut decoder = NodeDecoder::of_peer(body.clone(), link.clone(), None);
    let Request { kind, key, methods, updates } =
        decoder.next_argument().map_err(|error| decoder.failure(WATCH.info(), &error))?;
    let id = with_current_kind(&link.inner, EntityId::new(&kind, &key));
    Entities::of(&link.inner).check_access(link, id.kind())?;
    let (entity, watch) = watch(&link.inner, &id)?;
    let name = || format!("a live method of {id}");
    let may_use = |method| link.may_use(method).map_err(|refusal| renamed(refusal, method, &name()));
    let mut known = methods.iter().take(METHODS_MAX).filter_map(|hash| entity.method(*hash));
    let Some(first) = known.next() else {
        may_use(&UNKNOWN_METHOD)?;
        return Err(SystemError::UnknownMethod { method: name().into() });
    };
    // One permitted method is enough.
    let mut allowed = may_use(first);
    for method in known {
        if allowed.is_err() {
            allowed = may_use(method);
        }
    }
    let updates = match link.speaks_for(allowed?.user.as_deref()) {
        SpeaksFor::All => without_own_user(updates),
        SpeaksFor::Only(user) => only_of_user(updates, user),
    };
    let notices = notices(watch, updates);
    let number = number(&link.inner, &id, &entity).instance();
    // The subscriber reads the entity by this number, and holds no reference. So a guest needs a pass, which the
    // closure below keeps for as long as the stream exists.
    let Some(pass) = link.pass_for(number) else { return Ok((number, notices)) };
    Ok((number, Streaming::endless(notices.inspect_ok(move |_| _ = &pass))))
}

/// Returns the updates for a peer. An earlier release would list `OWN_USER` as a user without a name.
fn as_sent_to(inner: &Arc<Inner>, host: NodeId, updates: Streaming<Update>) -> Streaming<Update> {
    let inner = inner.clone();
    Streaming::endless(updates.map_ok(move |mut update| {
        // The peer may not be connected yet when the request is made.
        let features = inner.peers.attached(host).and_then(|link| link.features());
        if features.is_none_or(|features| features & feature::OWN_PRESENCE == 0) {
            update.users.retain(|(user, _)| user != OWN_USER);
        }
        update
    }))
}

/// Returns the updates of a node that names its users itself.
fn without_own_user(updates: Streaming<Update>) -> Streaming<Update> {
    Streaming::endless(updates.map_ok(|mut update| {
        update.users.retain(|(user, _)| user != OWN_USER);
        update
    }))
}

/// Returns updates that list no other user than this one as present. An earlier release reports it only by its name.
fn only_of_user(updates: Streaming<Update>, user: Option<&str>) -> Streaming<Update> {
    let own = user.map(String::from);
    let mut has_subscriptions = false;
    let mut is_named = false;
    Streaming::endless(updates.map_ok(move |mut update| {
        let was_present = has_subscriptions || is_named;
        for (user, is_present) in update.users.drain(..) {
            if user == OWN_USER {
                has_subscriptions = is_present;
            } else if Some(&user) == own.as_ref() {
                is_named = is_present;
            }
        }
        let is_present = has_subscriptions || is_named;
        if let Some(own) = &own
            && is_present != was_present
        {
            update.users.push((own.clone(), is_present));
        }
        update
    }))
}

/// Watches an entity of this node.
fn watch(inner: &Inner, id: &EntityId) -> Result<(AnyLocal<Node>, Watch), SystemError> {
    let host = Entities::of(inner).host(id.kind());
    host.and_then(|host| host.watch(id.key())).ok_or_else(|| moving(id))
}

/// Applies the updates to a watch. Each of them, and each change of the entity, yields a notice.
fn notices(watch: Watch, updates: Streaming<Update>) -> Streaming<Notice> {
    let notices = stream::unfold((watch, updates, 0), |(mut watch, mut updates, mut checked)| async move {
        let update = match select(pin!(updates.next()), pin!(watch.changed())).await {
            Either::Left((update, _)) => update?.ok()?,
            Either::Right(_) => Update::default(),
        };
        let users = update.users.into_iter().filter(|(user, _)| user.len() <= USER_LENGTH_MAX);
        let count = watch.set_present(users.map(|(user, is_present)| (user.into(), is_present)));
        if update.check > 0 {
            watch.check().await;
            checked = update.check;
        }
        let notice = match count {
            ..=USERS_MAX => Ok(Notice { progress: watch.progress()?, checked, readers: watch.readers() }),
            _ => Err(SystemError::Overloaded { what: format!("more than {USERS_MAX} users are present").into() }),
        };
        Some((notice, (watch, updates, checked)))
    });
    Streaming::endless(notices)
}
