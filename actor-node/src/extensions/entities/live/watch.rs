//! The operation by which a node watches an entity: a stream in each direction.

use std::{pin::pin, sync::Arc};

use actor_core::{
    __intercept::{InterceptedCall, Interceptors, Repeats},
    ActorId, ActorSystem, AnyLocal, As, BoxFuture, Header, InvocationEncoder, MethodInfo, Place, RemoteCall,
    SystemError,
};
use actor_entity::{EntityId, Progress, Watch};
use actor_wire::now;
use futures_util::{
    TryStreamExt as _,
    future::{Either, select},
    stream,
};
use serde::{Deserialize, Serialize};

use super::subscriber::Subscriber;
use crate::{
    Streaming,
    client::intercepted::LeavingCall,
    extensions::entities::{names::moving, route::ask_at_entity, search::Whereabouts, table::Entities},
    message::arguments::NodeEncoder,
    node::{Inner, Node, extension::Extension},
    operation_names::NODE_INSTANCE,
    server::permission::Permission,
};

/// A peer may watch an entity if it may call a method that it subscribes to.
pub(super) static WATCH: Permission = Permission::new("distributed_actor::Node::watch_readers");

/// The users that may be present at one entity through one node, and the bytes of each name.
const USERS_MAX: usize = 100_000;
const USER_LENGTH_MAX: usize = 4096;
/// The methods that a request may name.
pub(super) const METHODS_MAX: usize = 64;

/// Stands for the user of all subscriptions of a node, whose name only the entity's node knows.
pub(super) const OWN_USER: &str = "";

/// The request to watch an entity.
#[derive(Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) kind: String,
    pub(super) key: String,
    /// The hashes of the methods that the node subscribes to.
    pub(super) methods: Vec<u64>,
    pub(super) updates: Streaming<Update>,
}

/// The entity's number on its node, and the notices.
pub(super) type Opened = (u64, Streaming<Notice>);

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

/// A watch that has begun.
type Watched = (Place<Node>, Streaming<Notice>);

/// Finds an entity, and watches it there in the name of `watcher`. The notices end when it moves.
pub(super) async fn open(
    inner: &Arc<Inner>,
    route: &Arc<Whereabouts>,
    opening: Opening,
    watcher: Option<&Subscriber>,
) -> Result<Watched, SystemError> {
    let mut header = Header::new(inner.settings.call_timeout);
    if let Some(watcher) = watcher {
        header.parent.clone_from(&watcher.header.parent);
        header.rare.clone_from(&watcher.header.rare);
    }
    let Some((watcher, interceptors)) = watcher.zip(Interceptors::of_call(&header)) else {
        return open_with(inner.clone(), route.id.clone(), opening, header).await;
    };
    let call = InterceptedCall {
        interceptors,
        method: watcher.method,
        types: None,
        target: route.id.actor_id(),
        directory: inner.clone(),
        arguments_length: 0,
        repeats: Repeats::UnlessExecuted,
    };
    // The request to watch would otherwise pass them once more.
    header.with_rare(|rare| rare.interceptors = None);
    let id = route.id.clone();
    let node = inner.clone();
    let send = move |header| Box::pin(open_with(node.clone(), id.clone(), opening.clone(), header));
    LeavingCall::unordered(inner, call, header, send).run().await
}

/// Opens a watch of one method in no name, and closes it again.
pub(super) async fn try_watch(
    inner: Arc<Inner>,
    entity: ActorId,
    method: &'static MethodInfo,
) -> Result<(), SystemError> {
    let route = Entities::of(&inner).known(&entity)?;
    let opening = Arc::new(|| (vec![method.hash()], Streaming::endless(stream::empty::<Result<_, SystemError>>())));
    open(&inner, &route, opening, None).await.map(drop)
}

/// Does what `open` does, with a request that has this header.
async fn open_with(inner: Arc<Inner>, id: EntityId, opening: Opening, header: Header) -> Result<Watched, SystemError> {
    let timeout = header.end().saturating_duration_since(now());
    let call = RemoteCall::of(header, None);
    let entity = id.clone();
    let open = move |node: Node, there: Option<ActorId>| -> BoxFuture<'static, _> {
        let id = entity.clone();
        let call = call.clone();
        let opening = opening.clone();
        Box::pin(async move {
            let Some(actor) = there else {
                let (entity, watch) = watch(&node.inner, &id)?;
                return Ok((Place::Here(entity), notices(watch, without_own_user(opening().1))));
            };
            let (mut methods, updates) = opening();
            methods.truncate(METHODS_MAX);
            let mut arguments = NodeEncoder::default();
            arguments.record_argument(&Request { kind: id.kind().into(), key: id.key().into(), methods, updates })?;
            let host = ActorId::new(actor.node(), NODE_INSTANCE);
            let (number, notices) = node.remote_call::<As<Opened, false>>(&host, WATCH.info(), arguments, call).await?;
            Ok((Place::There(ActorId::new(actor.node(), number)), notices))
        })
    };
    ask_at_entity(&inner, id, timeout, open).await
}

/// Returns the updates of a node that names its users itself.
pub(super) fn without_own_user(updates: Streaming<Update>) -> Streaming<Update> {
    Streaming::endless(updates.map_ok(|mut update| {
        update.users.retain(|(user, _)| user != OWN_USER);
        update
    }))
}

/// Watches an entity of this node.
pub(super) fn watch(inner: &Inner, id: &EntityId) -> Result<(AnyLocal<Node>, Watch), SystemError> {
    let host = Entities::of(inner).host(id.kind());
    host.and_then(|host| host.watch(id.key())).ok_or_else(|| moving(id))
}

/// Applies the updates to a watch. Each of them, and each change of the entity, yields a notice.
pub(super) fn notices(watch: Watch, updates: Streaming<Update>) -> Streaming<Notice> {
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
