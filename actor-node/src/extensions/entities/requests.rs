//! Brings an operator's request to the node that runs the entity, and serves it there.
//!
//! A node that does not run the entity names the one that does, instead of forwarding the request. So the `authorize`
//! hook of the serving node sees the operator.

use std::sync::Arc;

use actor_core::{BoxFuture, NodeId, OneLine, Outcome, Pauses, SystemError};
use actor_entity::{AnyHost, EntityId, KeyRange, OpenPost};
use actor_wire::{forms::is_unknown_operation, later, now};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    guesses::Candidates,
    names::{moving, not_hosted},
    placement::owner_of,
    same_store::clearance::clearance,
    table::Entities,
    transfer::{self, Part, Step, Transfer},
};
use crate::{
    node::{Inner, Node, NodeStage, PeerLink, extension::Extension},
    operations::{
        operation::{Handler, Needs, Operation},
        signals::STOP,
    },
    server::permission::Permission,
};

/// Maximum number of keys in a page, and their length.
const PAGE_COUNT_MAX: u32 = 1 << 14;
const PAGE_LENGTH_MAX: usize = 1 << 20;
/// How many nodes are asked, each named by the one before.
const HOPS_MAX: usize = 4;

/// Maximum length of most requests, with the kind and the key.
const SHORT_LENGTH_MAX: usize = 1 << 16;

pub(crate) static KEYS: HostRequest<Keys, KeyPage> = HostRequest::new(
    Permission::new("distributed_actor::Node::entity_keys"),
    Needs::Own,
    Effect::Lists,
    |host, _, keys| Box::pin(keys.read(host)),
);

pub(crate) static EXPORT: HostRequest<(), Option<String>> = HostRequest::new(
    Permission::new("distributed_actor::Node::export_entity"),
    Needs::Own,
    Effect::Repeatable,
    |host, key, ()| host.export(key),
);

pub(crate) static IMPORT: HostRequest<String, ()> = HostRequest {
    length_max: transfer::LENGTH_MAX,
    ..HostRequest::new(
        Permission::new("distributed_actor::Node::import_entity"),
        Needs::Own,
        Effect::Changes,
        |host, key, json| Box::pin(async move { host.import(key, &json).await }),
    )
};

pub(crate) static DELETE: HostRequest<(), bool> = HostRequest::new(
    Permission::new("distributed_actor::Node::delete_entity"),
    Needs::Own,
    Effect::Changes,
    |host, key, ()| host.delete(key),
);

// The operations on posts need the permissions of older ones, so that a hook which refuses those by name refuses these.

pub(crate) static SENDERS: HostRequest<(), Vec<String>> = HostRequest::new(
    Permission::new("distributed_actor::Node::post_senders"),
    KEYS.permission(),
    Effect::Lists,
    |host, _, ()| host.senders(),
);

pub(crate) static POSTS: HostRequest<(), Vec<OpenPost>> = HostRequest::new(
    Permission::new("distributed_actor::Node::open_posts"),
    EXPORT.permission(),
    Effect::Repeatable,
    |host, key, ()| host.posts(key),
);

pub(crate) static RETRY_POSTS: HostRequest<(), ()> = HostRequest::new(
    Permission::new("distributed_actor::Node::retry_posts"),
    IMPORT.permission(),
    Effect::Repeatable,
    |host, key, ()| Box::pin(std::future::ready(host.retry_posts(key))),
);

pub(crate) static DROP_POSTS: HostRequest<Vec<String>, usize> = HostRequest {
    length_max: transfer::LENGTH_MAX,
    ..HostRequest::new(
        Permission::new("distributed_actor::Node::drop_posts"),
        DELETE.permission(),
        Effect::Changes,
        |host, key, ids| Box::pin(async move { host.drop_posts(key, &ids).await }),
    )
};

pub(crate) static KILL: HostRequest<(), ()> = HostRequest::new(
    Permission::new("distributed_actor::Node::kill_entity"),
    Needs::Other(&STOP.permission),
    Effect::Changes,
    |host, key, ()| Box::pin(async move { host.entity(key).ok_or(SystemError::ShuttingDown)?.kill().await }),
);

pub(crate) fn handlers() -> impl Iterator<Item = Handler> {
    let on_entities = [KEYS.handler(), EXPORT.handler(), IMPORT.handler(), DELETE.handler(), KILL.handler()];
    on_entities.into_iter().chain([SENDERS.handler(), POSTS.handler(), RETRY_POSTS.handler(), DROP_POSTS.handler()])
}

/// A request for the host of an entity. It carries the kind, the key and `A`, and is answered with `R`.
pub(crate) struct HostRequest<A, R> {
    operation: Transfer,
    effect: Effect,
    /// Maximum length of the encoded request.
    length_max: usize,
    run: RunOnHost<A, R>,
}

/// Runs a request on the host, for the entity with this key.
type RunOnHost<A, R> = for<'a> fn(&'a dyn AnyHost<Node>, &'a str, A) -> BoxFuture<'a, Result<R, SystemError>>;

/// What a request does, which decides where it can be served and whether it may be repeated.
#[derive(PartialEq)]
enum Effect {
    /// Lists entities. Every host of the kind can serve the request, and it can always be repeated.
    Lists,
    /// Needs the entity's own host, and can always be repeated.
    Repeatable,
    /// Changes the entity. It is repeated only if it was not executed.
    Changes,
}

/// The reply to a request: its result, or the node to ask instead.
#[derive(Serialize, Deserialize)]
enum Served<T> {
    Here(T),
    /// The bits of the node to ask.
    Elsewhere(u128),
}

impl<A, R> HostRequest<A, R>
where
    A: Clone + Serialize + DeserializeOwned + Send + Sync + 'static,
    R: Serialize + DeserializeOwned + Send + 'static,
{
    const fn new(permission: Permission, needs: Needs, effect: Effect, run: RunOnHost<A, R>) -> Self {
        Self { operation: Operation::new(permission, needs), effect, length_max: SHORT_LENGTH_MAX, run }
    }

    /// Returns what another request names in order to need the permission of this one.
    const fn permission(&'static self) -> Needs {
        Needs::Other(&self.operation.permission)
    }

    /// Sends the request to the entity's host. Repeats it while the entity moves, for as long as a call may take.
    pub(crate) async fn send(
        &'static self,
        inner: &Arc<Inner>,
        kind: &str,
        key: &str,
        fields: A,
    ) -> Result<R, SystemError> {
        let id = EntityId::new(kind, key);
        let arguments = (kind.to_owned(), key.to_owned(), fields);
        let end = later(now(), inner.settings.call_timeout);
        let mut pauses = Pauses::OF_CALLS;
        let mut asked = Asked::default();
        loop {
            let error = match self.attempt(inner, &id, &arguments, &mut asked).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            asked.note(error == not_hosted(&id));
            let may_repeat =
                error.may_have_moved() && (self.effect != Effect::Changes || error.outcome() == Outcome::NotExecuted);
            // A type that no peer knows is more likely misspelled than away.
            let is_unknown = error == not_hosted(&id) && asked.attempts >= inner.peers.list().len();
            if !may_repeat || is_unknown || now() >= end || inner.stage() != NodeStage::Running {
                return Err(error);
            }
            // Another peer is asked next, which needs no time to recover.
            if error != not_hosted(&id) {
                inner.runtimes.within(pauses.take(), std::future::pending::<()>()).await;
            }
        }
    }

    /// Follows the request from this node to the one that serves it. `asked` chooses the first peer to ask, if this
    /// node knows no host.
    async fn attempt(
        &'static self,
        inner: &Arc<Inner>,
        id: &EntityId,
        arguments: &(String, String, A),
        asked: &mut Asked,
    ) -> Result<R, SystemError> {
        let mut node = inner.id;
        for _ in 0..=HOPS_MAX {
            let served = if node != inner.id {
                transfer::ask(&self.operation, &inner.link_by_id(node)?, arguments)
                    .await
                    .map_err(|error| explain(error, id, node))?
            } else if owner_of(inner, id).is_none() && Entities::of(inner).host(id.kind()).is_none() {
                Served::Elsewhere(asked.next(inner).ok_or_else(|| not_hosted(id))?.to_bits())
            } else {
                self.run_here(inner, id, arguments.2.clone(), inner.id).await?
            };
            match served {
                Served::Here(answer) => return Ok(answer),
                Served::Elsewhere(other) => node = NodeId::from_bits(other),
            }
        }
        Err(moving(id))
    }

    fn handler(&'static self) -> Handler {
        self.operation.handler(move |link, step, reply| reply.later(self.serve(link.clone(), step)))
    }

    /// Serves a peer's request. If the reply names another node, that node is introduced, so that the peer can dial it.
    async fn serve(&'static self, link: Arc<PeerLink>, step: (u64, Step)) -> Result<Part, SystemError> {
        let run = async |(kind, key, fields): (String, String, A)| {
            let served = self.run_here(&link.inner, &EntityId::new(&kind, &key), fields, link.peer()).await?;
            if let Served::Elsewhere(other) = served {
                link.introduce([NodeId::from_bits(other)]);
            }
            Ok(served)
        };
        transfer::serve(&self.operation, &link, step, self.length_max, run).await
    }

    /// Runs the request if this node may serve it, and otherwise names the node that does. `operator` is for the log.
    async fn run_here(
        &self,
        inner: &Arc<Inner>,
        id: &EntityId,
        fields: A,
        operator: NodeId,
    ) -> Result<Served<R>, SystemError> {
        let entities = Entities::of(inner);
        let may_list = self.effect == Effect::Lists && !entities.moves.lacks_store(inner.id, id.kind());
        let host = match (entities.host(id.kind()), owner_of(inner, id).unwrap_or(inner.id)) {
            (Some(host), owner) if owner == inner.id || may_list => host,
            (_, owner) if owner != inner.id => return Ok(Served::Elsewhere(owner.to_bits())),
            _ => return Err(not_hosted(id)),
        };
        // Not every request loads its entity, and none may read a wrong store.
        if let Some(cleared) = clearance(inner, id.kind()) {
            cleared.await.map_err(|error| unserved(id, error.to_string()))?;
        }
        let answer = (self.run)(&*host, id.key(), fields).await?;
        if self.effect == Effect::Changes {
            let operation = self.operation.name();
            let entity = OneLine(id);
            tracing::info!(operation, %entity, %operator, "an operator has changed an entity");
        }
        Ok(Served::Here(answer))
    }
}

/// The peers that one request has asked, on a node that knows no host.
#[derive(Default)]
struct Asked {
    attempts: usize,
    latest: Option<NodeId>,
    /// The peers that have answered that they lack the type.
    lacking: Vec<NodeId>,
}

impl Asked {
    /// Returns the peer for the next attempt. They take turns.
    fn next(&mut self, inner: &Inner) -> Option<NodeId> {
        let Candidates { first, others } = Candidates::of(inner);
        let are_first_done = !others.is_empty() && first.iter().all(|peer| self.lacking.contains(&peer.id));
        let peers = if are_first_done { others } else { first };
        self.latest = Some(peers[self.attempts.checked_rem(peers.len())?].id);
        self.latest
    }

    /// Counts an attempt that has failed.
    fn note(&mut self, lacks_type: bool) {
        self.attempts += 1;
        if lacks_type {
            self.lacking.extend(self.latest.take());
        }
    }
}

/// Replaces the error for an unknown operation with one that says why the node lacks it.
fn explain(error: SystemError, id: &EntityId, node: NodeId) -> SystemError {
    if !is_unknown_operation(&error) {
        return error;
    }
    let why = format!("node {node} has no operations on entities, because it was built without the feature `entities`");
    unserved(id, why)
}

fn unserved(id: &EntityId, why: String) -> SystemError {
    SystemError::Storage { actor: id.to_string().into(), why: why.into(), outcome: Outcome::NotExecuted }
}

/// The request for a page of keys.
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

impl Keys {
    /// Reads a page from the store. It ends at `limit` keys, or once they have `PAGE_LENGTH_MAX` bytes.
    async fn read(self, host: &dyn AnyHost<Node>) -> Result<KeyPage, SystemError> {
        let limit = self.limit.clamp(1, PAGE_COUNT_MAX) as usize;
        let range = KeyRange { kind: host.kind().into(), prefix: self.prefix, after: self.after };
        let ids = host.keys(range, limit).await?;
        let mut length = 0;
        let mut keys = Vec::<String>::new();
        for id in &ids {
            if length >= PAGE_LENGTH_MAX {
                break;
            }
            length += id.key().len();
            keys.push(id.key().into());
        }
        Ok(KeyPage { has_more: ids.len() >= limit || keys.len() < ids.len(), keys })
    }
}
