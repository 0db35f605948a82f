//! Spawns actors on behalf of other nodes.

use std::sync::{Arc, Mutex, OnceLock};

use actor_core::{ActorId, AnyLocal, CancelToken, IncomingCall, NodeId, Orphan, SystemError};
use actor_wire::lock;
use serde::{Deserialize, Serialize};

use super::{
    constructors::{Constructor, Constructors},
    places::SpawnQuota,
};
use crate::{
    message::arguments::NodeDecoder,
    node::{
        Inner, Node, PeerLink,
        extension::{Extension, ExtensionMethod, FoundMethod},
    },
    operation_names::NODE_INSTANCE,
    protocol::{CloseReason, RemoteMethod},
    server::{permission::Permission, reply::NodeReply, takeover},
};

/// Maximum length of a name under which another node registers an actor here, in bytes.
const NAME_LENGTH_MAX: usize = 1024;

/// The header before the arguments of a constructor (`docs/protocol.md`, section 5).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Wanted {
    pub(crate) name: Option<String>,
    /// What happens to the actor when the peer is lost. With `None`, it outlives the peer.
    pub(crate) owner: Option<Orphan>,
}

/// Lets a peer name an actor that it starts here.
static REGISTER: Permission = Permission::new("distributed_actor::Node::register");

/// The constructors that peers may call, and the actors that they have spawned.
#[derive(Default)]
pub(crate) struct Spawning {
    constructors: OnceLock<Constructors>,
    places: Mutex<SpawnQuota>,
}

impl Extension for Spawning {
    fn method(&self, inner: &Arc<Inner>, instance: u64, method: &RemoteMethod) -> Option<FoundMethod> {
        if instance != NODE_INSTANCE {
            return None;
        }
        let constructors = self.constructors.get_or_init(Constructors::of_this_binary);
        Some(constructors.find(inner.id, method).map(|constructor| ExtensionMethod {
            info: constructor.entry.info(),
            types: constructor.entry.types(),
            begin: Arc::new(move |link, decoder, reply, call| construct(link, &constructor, decoder, reply, call)),
        }))
    }

    fn depends_on(&self, link: &PeerLink) -> bool {
        let has_ended = false;
        !lock(&self.places).orphans(link.peer(), has_ended).is_empty()
    }

    fn peer_lost(&self, link: &PeerLink, why: &CloseReason) {
        let orphans = lock(&self.places).orphans(link.peer(), why.has_peer_ended());
        for instance in orphans {
            if let Some(actor) = link.inner.actors.get(instance) {
                // Its supervisor may start a replacement soon.
                actor.stop_at(actor_core::StopTime::AfterMethod);
            }
        }
    }
}

/// Spawns an actor on behalf of the peer. Returns the token that cancels the constructor, unless it has ended.
fn construct(
    link: &Arc<PeerLink>,
    Constructor { entry, pace }: &Constructor,
    mut decoder: NodeDecoder,
    mut reply: NodeReply,
    call: IncomingCall,
) -> Option<CancelToken> {
    // If the constructor blocks this thread, another task may take over the reading, and serve the later requests.
    takeover::allow();
    match prepare(link, &mut decoder, reply.method()) {
        Ok(keep) => {
            reply.call.begin(&link.inner, entry.info());
            entry.execute(&Node::without_guard(link.inner.clone()), decoder, reply.into(), call, pace, keep)
        }
        Err(error) => {
            reply.fail(error);
            None
        }
    }
}

/// Reads the header, takes a place in the quota of spawned actors, and reserves the name that the peer wants.
/// Returns the function that registers the actor and keeps it alive once it runs. Dropping that function frees the
/// place and the name.
fn prepare(
    link: &Arc<PeerLink>,
    decoder: &mut NodeDecoder,
    method: &RemoteMethod,
) -> Result<impl FnOnce(AnyLocal<Node>, &ActorId) -> Result<(), SystemError> + use<>, SystemError> {
    let bad = |why: String| SystemError::BadArguments { method: method.name.clone(), why: why.into() };
    let Wanted { name, owner } = decoder.header().map_err(|error| bad(error.to_string()))?;
    if name.as_ref().is_some_and(|name| name.len() > NAME_LENGTH_MAX) {
        return Err(bad(format!("the name has more than {NAME_LENGTH_MAX} bytes")));
    }
    if name.is_some() {
        REGISTER.check(link)?;
    }
    let mut permit = SpawnPermit::new(link)?;
    let name = name.map(|name| ReservedName::new(&link.inner, name)).transpose()?;
    let link = link.clone();
    Ok(move |actor: AnyLocal<Node>, id: &ActorId| {
        let inner = &link.inner;
        if let Some(name) = name {
            name.register(id, &actor)?;
        }
        lock(&Spawning::of(inner).places).occupy(link.peer(), id.instance(), owner);
        permit.instance = Some(id.instance());
        if inner.retain(id, Some(Box::new(permit))) != Ok(true) {
            inner.kept.forget(id);
            return Err(SystemError::ShuttingDown);
        }
        // Without the link, the peer would never learn of the actor. If the link closes after this check, its cleanup
        // finds the actor.
        if link.is_closed() {
            inner.kept.forget(id);
            return Err(SystemError::Cancelled);
        }
        Ok(())
    })
}

/// A place for an actor that a peer spawns. It is free again when this is dropped.
struct SpawnPermit {
    inner: Arc<Inner>,
    peer: NodeId,
    /// The actor, once it runs.
    instance: Option<u64>,
}

impl SpawnPermit {
    /// Takes a place for an actor that the peer wants to spawn.
    ///
    /// # Errors
    /// [`SystemError::Overloaded`] if all places are taken by actors of nodes that are connected.
    fn new(link: &PeerLink) -> Result<Self, SystemError> {
        let inner = &link.inner;
        let Some(account) = link.identity.get().map(|peer| peer.account().clone()) else {
            return Err(SystemError::Cancelled);
        };
        let is_connected = |node| inner.peers.attached(node).is_some();
        let evicted = lock(&Spawning::of(inner).places).admit(link.peer(), account, &inner.limits, &is_connected)?;
        if let Some(evicted) = evicted.and_then(|instance| inner.actors.get(instance)) {
            // Stopped at once, because actors that take long to stop would pile up.
            evicted.stop_now();
        }
        Ok(Self { inner: inner.clone(), peer: link.peer(), instance: None })
    }
}

impl Drop for SpawnPermit {
    fn drop(&mut self) {
        lock(&Spawning::of(&self.inner).places).leave(self.peer, self.instance);
    }
}

/// A name reserved for an actor that is being spawned. If the name is still unused when this is dropped, it is free
/// again.
pub(crate) struct ReservedName {
    inner: Arc<Inner>,
    name: String,
}

impl ReservedName {
    pub(crate) fn new(inner: &Arc<Inner>, name: String) -> Result<Self, SystemError> {
        inner.kept.reserve(&name)?;
        Ok(Self { inner: inner.clone(), name })
    }

    pub(crate) fn register(self, id: &ActorId, actor: &AnyLocal<Node>) -> Result<(), SystemError> {
        self.inner.kept.redeem(&self.name, *id, actor)?;
        self.inner.keep_name(id, &self.name);
        Ok(())
    }
}

impl Drop for ReservedName {
    fn drop(&mut self) {
        self.inner.kept.unreserve(&self.name);
    }
}
