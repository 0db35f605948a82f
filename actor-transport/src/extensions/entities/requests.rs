//! Brings an operator's request to the node that runs the entity, and serves it there.
//!
//! A node that does not run the entity names the one that does, instead of forwarding the request. So the `authorize`
//! hook of the serving node sees the operator.

use std::sync::Arc;

use actor_core::{BoxFuture, NodeId, OneLine, Outcome, Pauses, SystemError};
use actor_entity::{AnyHost, EntityId, KeyRange, OpenPost};
use actor_wire::{later, now};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    names::{moving, not_hosted},
    placement::owner_of,
    table::Entities,
    transfer::{self, Part, Step, Transfer},
};
use crate::node::{
    Inner, Link, Node, NodeStage,
    actors::signals::STOP,
    calls::operation::{Handler, Needs, Operation, Permission, Responder},
    extension::Extension,
};

/// Maximum number of keys in a page, and their length.
const PAGE_COUNT_MAX: u32 = 1 << 14;
const PAGE_LENGTH_MAX: usize = 1 << 20;
/// How many nodes are asked, each named by the one before.
const HOPS_MAX: usize = 4;

// The operations on posts need the permissions of older ones, so that a hook which refuses those by name refuses these.
static KEYS: Transfer = Operation::new(Permission::new("distributed_actor::Node::entity_keys"), Needs::Own);
static EXPORT: Transfer = Operation::new(Permission::new("distributed_actor::Node::export_entity"), Needs::Own);
static IMPORT: Transfer = Operation::new(Permission::new("distributed_actor::Node::import_entity"), Needs::Own);
static DELETE: Transfer = Operation::new(Permission::new("distributed_actor::Node::delete_entity"), Needs::Own);
static SENDERS: Transfer =
    Operation::new(Permission::new("distributed_actor::Node::post_senders"), Needs::Other(&KEYS.permission));
static POSTS: Transfer =
    Operation::new(Permission::new("distributed_actor::Node::open_posts"), Needs::Other(&EXPORT.permission));
static RETRY: Transfer =
    Operation::new(Permission::new("distributed_actor::Node::retry_posts"), Needs::Other(&IMPORT.permission));
static DROP: Transfer =
    Operation::new(Permission::new("distributed_actor::Node::drop_posts"), Needs::Other(&DELETE.permission));
static KILL: Transfer =
    Operation::new(Permission::new("distributed_actor::Node::kill_entity"), Needs::Other(&STOP.permission));

pub(crate) fn handlers() -> [Handler; 9] {
    [
        KEYS.handler(serve::<Keys>),
        EXPORT.handler(serve::<Export>),
        IMPORT.handler(serve::<Import>),
        DELETE.handler(serve::<Delete>),
        SENDERS.handler(serve::<Senders>),
        POSTS.handler(serve::<Posts>),
        RETRY.handler(serve::<RetryPosts>),
        DROP.handler(serve::<DropPosts>),
        KILL.handler(serve::<Kill>),
    ]
}

pub(crate) trait Request: Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    type Answer: Serialize + DeserializeOwned + Send + 'static;
    /// `true` if the request changes an entity. Otherwise it can always be repeated.
    const CHANGES: bool;
    /// `true` if every host of the kind can serve the request.
    const IS_FOR_ANY_HOST: bool = false;
    /// Maximum length of the encoded request, with the kind and the key.
    const LENGTH_MAX: usize = 1 << 16;

    fn operation() -> &'static Transfer;

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<Self::Answer, SystemError>>;
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Served<T> {
    Here(T),
    /// The bits of the node to ask.
    Elsewhere(u128),
}

/// Has a request served. Repeats it while the entity moves, for as long as a call may take.
pub(crate) async fn send<R: Request>(
    inner: &Arc<Inner>,
    kind: &str,
    key: &str,
    request: R,
) -> Result<R::Answer, SystemError> {
    let (id, arguments) = (EntityId::new(kind, key), (kind.to_owned(), key.to_owned(), request));
    let (end, mut pauses, mut attempts) = (later(now(), inner.settings.call_timeout), Pauses::OF_CALLS, 0);
    loop {
        let error = match attempt(inner, &id, &arguments, attempts).await {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        attempts += 1;
        let may_repeat = error.may_have_moved() && (!R::CHANGES || error.outcome() == Outcome::NotExecuted);
        // A type that no peer knows is more likely misspelled than away.
        let is_unknown = error == not_hosted(&id) && attempts >= inner.peers.list().len();
        if !may_repeat || is_unknown || now() >= end || inner.stage() != NodeStage::Running {
            return Err(error);
        }
        inner.runtimes.within(pauses.take(), std::future::pending::<()>()).await;
    }
}

async fn attempt<R: Request>(
    inner: &Arc<Inner>,
    id: &EntityId,
    arguments: &(String, String, R),
    attempts: usize,
) -> Result<R::Answer, SystemError> {
    let mut node = inner.id;
    for _ in 0..=HOPS_MAX {
        let served = if node != inner.id {
            transfer::ask(R::operation(), &inner.link_by_id(node)?, arguments)
                .await
                .map_err(|error| explain(error, id, node))?
        } else if owner_of(inner, id).is_none() && Entities::of(inner).host(id.kind()).is_none() {
            // Each attempt asks the next peer.
            let mut peers = inner.peers.list();
            peers.retain(|peer| peer.id != inner.id);
            peers.sort_by_key(|peer| (!peer.connected, peer.id));
            let peer = attempts.checked_rem(peers.len()).ok_or_else(|| not_hosted(id))?;
            Served::Elsewhere(peers[peer].id.to_bits())
        } else {
            run(inner, id, arguments.2.clone(), inner.id).await?
        };
        match served {
            Served::Here(answer) => return Ok(answer),
            Served::Elsewhere(other) => node = NodeId::from_bits(other),
        }
    }
    Err(moving(id))
}

/// A node of version 0.1.0 takes an operation that it does not know for a constructor.
fn explain(error: SystemError, id: &EntityId, node: NodeId) -> SystemError {
    let SystemError::UnknownConstructor { .. } = error else { return error };
    let why = format!(
        "node {node} has no operations on entities, or not this one: it is of an earlier version, or lacks the feature"
    );
    SystemError::Storage { actor: id.to_string().into(), why: why.into(), outcome: Outcome::NotExecuted }
}

fn serve<R: Request>(link: &Arc<Link>, step: (u64, Step), reply: Responder<Part>) {
    let link = link.clone();
    reply.later(async move {
        let run = async |(kind, key, request): (String, String, R)| {
            let served = run(&link.inner, &EntityId::new(&kind, &key), request, link.peer()).await?;
            if let Served::Elsewhere(other) = served {
                link.introduce([NodeId::from_bits(other)]);
            }
            Ok(served)
        };
        transfer::serve(R::operation(), &link, step, R::LENGTH_MAX, run).await
    });
}

async fn run<R: Request>(
    inner: &Inner,
    id: &EntityId,
    request: R,
    operator: NodeId,
) -> Result<Served<R::Answer>, SystemError> {
    let host = match (Entities::of(inner).host(id.kind()), owner_of(inner, id).unwrap_or(inner.id)) {
        (Some(host), owner) if owner == inner.id || R::IS_FOR_ANY_HOST => host,
        (_, owner) if owner != inner.id => return Ok(Served::Elsewhere(owner.to_bits())),
        _ => return Err(not_hosted(id)),
    };
    let answer = request.run(&*host, id.key()).await?;
    if R::CHANGES {
        let (operation, entity) = (R::operation().name(), OneLine(id));
        tracing::info!(operation, %entity, %operator, "an operator has changed an entity");
    }
    Ok(Served::Here(answer))
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Keys {
    pub(crate) prefix: String,
    pub(crate) after: Option<String>,
    pub(crate) limit: u32,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct KeyPage {
    pub(crate) keys: Vec<String>,
    pub(crate) has_more: bool,
}

impl Request for Keys {
    type Answer = KeyPage;
    const CHANGES: bool = false;
    const IS_FOR_ANY_HOST: bool = true;

    fn operation() -> &'static Transfer {
        &KEYS
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, _: &'a str) -> BoxFuture<'a, Result<KeyPage, SystemError>> {
        Box::pin(async move {
            let limit = self.limit.clamp(1, PAGE_COUNT_MAX) as usize;
            let range = KeyRange { kind: host.kind().into(), prefix: self.prefix, after: self.after };
            let (ids, mut length) = (host.keys(range, limit).await?, 0);
            let has_room = |id: &&EntityId| {
                let has_room = length < PAGE_LENGTH_MAX;
                length += id.key().len();
                has_room
            };
            let keys: Vec<String> = ids.iter().take_while(has_room).map(|id| id.key().into()).collect();
            Ok(KeyPage { has_more: ids.len() >= limit || keys.len() < ids.len(), keys })
        })
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Export;

impl Request for Export {
    type Answer = Option<String>;
    const CHANGES: bool = false;

    fn operation() -> &'static Transfer {
        &EXPORT
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<Option<String>, SystemError>> {
        host.export(key)
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Import(pub(crate) String);

impl Request for Import {
    type Answer = ();
    const LENGTH_MAX: usize = transfer::LENGTH_MAX;
    const CHANGES: bool = true;

    fn operation() -> &'static Transfer {
        &IMPORT
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<(), SystemError>> {
        Box::pin(async move { host.import(key, &self.0).await })
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Delete;

impl Request for Delete {
    type Answer = bool;
    const CHANGES: bool = true;

    fn operation() -> &'static Transfer {
        &DELETE
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<bool, SystemError>> {
        host.delete(key)
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Senders;

impl Request for Senders {
    type Answer = Vec<String>;
    const CHANGES: bool = false;
    const IS_FOR_ANY_HOST: bool = true;

    fn operation() -> &'static Transfer {
        &SENDERS
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, _: &'a str) -> BoxFuture<'a, Result<Vec<String>, SystemError>> {
        host.senders()
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Posts;

impl Request for Posts {
    type Answer = Vec<OpenPost>;
    const CHANGES: bool = false;

    fn operation() -> &'static Transfer {
        &POSTS
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<Vec<OpenPost>, SystemError>> {
        host.posts(key)
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RetryPosts;

impl Request for RetryPosts {
    type Answer = ();
    const CHANGES: bool = false;

    fn operation() -> &'static Transfer {
        &RETRY
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<(), SystemError>> {
        Box::pin(std::future::ready(host.retry_posts(key)))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DropPosts(pub(crate) Vec<String>);

impl Request for DropPosts {
    type Answer = usize;
    const CHANGES: bool = true;
    const LENGTH_MAX: usize = transfer::LENGTH_MAX;

    fn operation() -> &'static Transfer {
        &DROP
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<usize, SystemError>> {
        Box::pin(async move { host.drop_posts(key, &self.0).await })
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Kill;

impl Request for Kill {
    type Answer = ();
    const CHANGES: bool = true;

    fn operation() -> &'static Transfer {
        &KILL
    }

    fn run<'a>(self, host: &'a dyn AnyHost<Node>, key: &'a str) -> BoxFuture<'a, Result<(), SystemError>> {
        Box::pin(async move { host.entity(key).ok_or(SystemError::ShuttingDown)?.kill().await })
    }
}
