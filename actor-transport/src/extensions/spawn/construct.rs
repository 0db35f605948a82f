//! Spawns actors on behalf of other nodes.

use std::sync::Arc;

use actor_core::{
    ActorId, AnyLocal, CancelToken, IncomingCall, InvocationDecoder, MethodInfo, NodeId, Orphan, SystemError,
};
use serde::{Deserialize, Serialize};

use super::constructors::Constructor;
use crate::{
    node::{
        Inner, Link, Node,
        calls::{arguments::NodeDecoder, encoded::WrittenArguments, operation::Operation, reply::NodeReply},
    },
    protocol::RemoteMethod,
};

/// Maximum length of a name under which another node registers an actor here, in bytes.
const NAME_LENGTH_MAX: usize = 1024;

/// The header before the arguments of a constructor (`docs/protocol.md`, section 5).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Wanted {
    pub(crate) name: Option<String>,
    pub(crate) owner: Option<Orphan>,
}

/// Spawns an actor on behalf of the peer. Returns the token that cancels the constructor, unless it has ended.
pub(crate) fn construct(
    inner: &Arc<Inner>,
    link: &Arc<Link>,
    Constructor { entry, pace }: &Constructor<Node>,
    written: Option<WrittenArguments>,
    mut decoder: NodeDecoder,
    reply: NodeReply,
    call: IncomingCall,
) -> Option<CancelToken> {
    let admission = match prepare(inner, link, entry.info(), &mut decoder, reply.method()) {
        Ok(admission) => admission,
        Err(error) => {
            reply.fail(error);
            return None;
        }
    };
    decoder.set_written(written);
    let system = Node::without_guard(inner.clone());
    let link_of_caller = link.clone();
    let keep = move |actor, id: &_| admission.keep(&link_of_caller, actor, id);
    entry.execute(&system, decoder, reply.into(), call, pace, keep)
}

fn prepare(
    inner: &Arc<Inner>,
    link: &Link,
    constructor: &'static MethodInfo,
    decoder: &mut NodeDecoder,
    method: &RemoteMethod,
) -> Result<Admission, SystemError> {
    link.may_call(constructor)?;
    let bad = |why: String| SystemError::BadArguments { method: method.name.clone(), why: why.into() };
    let Wanted { name, owner } = decoder.next_argument().map_err(|error| bad(error.to_string()))?;
    if name.as_ref().is_some_and(|name| name.len() > NAME_LENGTH_MAX) {
        return Err(bad(format!("the name has more than {NAME_LENGTH_MAX} bytes")));
    }
    if name.is_some() {
        link.may_ask(Operation::Register)?;
    }
    let permit = SpawnPermit::new(inner, link)?;
    let name = name.map(|name| Reserved::new(inner, name)).transpose()?;
    Ok(Admission { permit, name, owner })
}

/// What an actor gets that is spawned for a peer.
struct Admission {
    permit: SpawnPermit,
    name: Option<Reserved>,
    owner: Option<Orphan>,
}

impl Admission {
    /// Keeps the actor alive.
    fn keep(self, link: &Link, actor: AnyLocal<Node>, id: &ActorId) -> Result<(), SystemError> {
        let inner = link.inner.clone();
        if let Some(name) = self.name {
            name.register(id, actor.clone())?;
        }
        if !self.permit.keep(id, actor, self.owner) {
            return Err(SystemError::ShuttingDown);
        }
        // Without the link, the peer would never learn of the actor. If the link closes after this check, its cleanup
        // finds the actor.
        if link.is_closed() {
            inner.retained.forget(id.instance());
            inner.spawned.forget(id.instance());
            return Err(SystemError::Cancelled);
        }
        Ok(())
    }
}

/// A place for an actor that a peer spawns. If no actor has taken it when this is dropped, it is free again.
struct SpawnPermit {
    inner: Arc<Inner>,
    peer: NodeId,
    is_taken: bool,
}

impl SpawnPermit {
    /// Takes a place for an actor that the peer wants to spawn.
    ///
    /// # Errors
    /// [`SystemError::Overloaded`] if all places are taken by actors of nodes that are connected.
    fn new(inner: &Arc<Inner>, link: &Link) -> Result<Self, SystemError> {
        let Some(account) = link.identity.get().map(|peer| peer.account().clone()) else {
            return Err(SystemError::Cancelled);
        };
        let is_connected = |node| inner.peers.attached(node).is_some();
        if let Some(evicted) = inner.spawned.admit(link.peer(), account, &inner.limits, &is_connected)? {
            // Stopped at once, because actors that take long to stop would pile up.
            evicted.stop_now();
        }
        Ok(Self { inner: inner.clone(), peer: link.peer(), is_taken: false })
    }

    /// Keeps the actor alive. Returns `false` if the actor or the node has already ended.
    fn keep(mut self, id: &ActorId, actor: AnyLocal<Node>, orphan: Option<Orphan>) -> bool {
        self.is_taken = self.inner.spawned.keep(self.peer, id.instance(), actor, orphan);
        // If the actor ended while it was being added, its cleanup came too early to remove the entry.
        if self.is_taken && self.inner.local(id).is_err() {
            self.inner.spawned.forget(id.instance());
            return false;
        }
        self.is_taken
    }
}

impl Drop for SpawnPermit {
    fn drop(&mut self) {
        if !self.is_taken {
            self.inner.spawned.leave(self.peer);
        }
    }
}

/// A name reserved for an actor that is being spawned. If the name is still unused when this is dropped, it is free
/// again.
pub(crate) struct Reserved {
    inner: Arc<Inner>,
    name: String,
}

impl Reserved {
    pub(crate) fn new(inner: &Arc<Inner>, name: String) -> Result<Self, SystemError> {
        inner.retained.reserve(&name)?;
        Ok(Self { inner: inner.clone(), name })
    }

    pub(crate) fn register(self, id: &ActorId, actor: AnyLocal<Node>) -> Result<(), SystemError> {
        self.inner.retained.redeem(&self.name, *id, actor)
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        self.inner.retained.unreserve(&self.name);
    }
}
