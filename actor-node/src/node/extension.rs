//! The points at which features plug into a node. The builder lists the extensions, and the node knows only these traits.
//!
//! To add an extension, follow `extensions/inspect/`:
//!
//! 1. Define its state, `Inspection`. `Inspection::of(inner)` finds it.
//! 2. Declare `static INSPECT: Operation<ActorId, ActorDetails>` with its permission.
//! 3. Implement `Extension`, and return `INSPECT.handler(..)` from `operations`.
//! 4. Write the users' methods in an `impl Node` there. `Node::inspect` calls `INSPECT.ask`.
//! 5. List the extension in `builder/start.rs`, which also starts what has to run from the beginning.

use std::{
    any::{Any, TypeId},
    sync::Arc,
    task::Waker,
};

use actor_core::{
    __intercept::TargetName, ActorId, AnyLocal, BoxFuture, CancelToken, EntityNames, Hold, IncomingCall, MethodInfo,
    MethodTypes, NodeId, OnceId, StopTime, SystemError,
};
use actor_transport::{Address, Connection};
use bytes::Bytes;

use super::{Inner, Node, PeerLink};
use crate::{
    client::{forwarder::Locator, request::Request, send::Sending},
    message::{arguments::NodeDecoder, passing::Passed},
    operations::operation::Handler,
    protocol::{CloseReason, RemoteMethod},
    server::reply::NodeReply,
};

/// A feature of a node: its state, and the hooks that the node calls.
///
/// Extensions are called in the order of the builder's list. Hooks run on the node's own tasks, and must not block.
#[allow(unused_variables, reason = "most hooks do nothing by default")]
pub(crate) trait Extension: Any + Send + Sync {
    /// Returns a node's extension of this type.
    fn of(inner: &Inner) -> &Self
    where
        Self: Sized,
    {
        let active = inner.extensions.all.iter().map(|extension| &**extension as &dyn Any);
        let passive = inner.extensions.passive.iter().map(|state| &**state as &dyn Any);
        let found = active.chain(passive).find_map(<dyn Any>::downcast_ref);
        #[allow(clippy::expect_used, reason = "every node has all extensions")]
        found.expect("the builder lists every extension")
    }

    /// Returns the operations that peers can ask the extension for. Called once.
    ///
    /// A handler replaces that of an earlier extension for the same operation.
    fn operations(&self) -> Vec<Handler> {
        Vec::new()
    }

    /// Makes the connection to `node`, if the address is one for this extension and not for a transport.
    fn dial(&self, inner: &Arc<Inner>, address: &Address, node: NodeId) -> Option<Dialing> {
        None
    }

    /// Called when a link has got its connection, unless the peer has come as a guest.
    fn peer_connected(&self, link: &PeerLink) {}

    /// Returns `true` if the extension loses something with this link, even while it is idle. It is then pinged more often.
    fn depends_on(&self, link: &PeerLink) -> bool {
        false
    }

    /// Called when a link has closed, with or without a connection, unless the peer has come as a guest.
    fn peer_lost(&self, link: &PeerLink, why: &CloseReason) {}

    /// Called for each system message of a peer.
    fn system_message(&self, link: &PeerLink, payload: &Bytes) {}

    /// Finds the method that a peer calls, for an instance number that no actor has.
    fn method(&self, inner: &Arc<Inner>, instance: u64, method: &RemoteMethod) -> Option<FoundMethod> {
        None
    }

    /// Checks that a peer without trust may call this method of this actor.
    fn check_guest_call(&self, inner: &Inner, actor: &AnyLocal<Node>, method: &MethodInfo) -> Result<(), SystemError> {
        Ok(())
    }

    /// Returns `true` for a request of a peer that is served although the node is shutting down.
    fn serves_while_leaving(&self, inner: &Inner, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        false
    }

    /// Returns the actors to which the extension's forwarders send at present. The receipt for a peer that shuts down
    /// waits for the messages that are queued for them, so that it does not overtake those.
    fn destinations(&self) -> Vec<ActorId> {
        Vec::new()
    }

    /// Returns the extension's work for a step of a graceful shutdown.
    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        None
    }

    /// Called when the node closes, before its actors are stopped. The extension drops whatever refers to the node.
    fn closed(&self) {}

    /// Called if the runtime ends before the node has closed. The extension ends its own actors, so that their hooks run.
    fn runtime_ended(&self) {}
}

/// Claims ids that are not those of plain actors, and takes their requests.
///
/// Requests and replies are encoded, so a route is compiled once and not for each method.
#[allow(unused_variables, reason = "some methods do nothing by default")]
pub(crate) trait Route: Send + Sync {
    /// Returns `true` if the id belongs to this route.
    fn claims(&self, id: &ActorId) -> bool;

    /// Returns the actor for a new reference of the type `protocol`, or `None` if its calls take the route.
    fn resolve(&self, id: &ActorId, protocol: TypeId, type_name: &str) -> Result<Option<AnyLocal<Node>>, SystemError>;

    /// Returns what keeps the id known while a reference or a message has it.
    fn hold(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Hold>;

    /// Sends a request, at the first poll at the latest: see [`Node::send`]. Dropping the result cancels it.
    fn send(&self, inner: &Arc<Inner>, request: Request, waker: &Waker) -> Sending;

    /// Returns what another node needs to make a reference with this id: texts that are separated by zero bytes.
    fn description(&self, id: &ActorId) -> Option<String> {
        None
    }

    /// Returns the id that is encoded in place of one that only this node understands or may know, and what keeps that known.
    fn fixed_copy(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<(ActorId, Hold)> {
        None
    }

    /// Returns `true` if this node may serve the id's requests itself.
    fn is_served_here(&self, inner: &Inner, id: &ActorId) -> bool {
        false
    }

    /// Returns `true` if the id's requests do not leave this node at present.
    fn stays_here(&self, inner: &Inner, id: &ActorId) -> bool {
        false
    }

    /// Returns the name or the key that interceptors see of the id.
    fn name_of(&self, id: &ActorId) -> TargetName {
        TargetName::default()
    }

    /// Returns `false` if the requests for this id may overtake each other.
    fn keeps_order(&self, id: &ActorId) -> bool {
        true
    }

    /// Takes the route's own references out of those of an outgoing message, before the node lends the rest. The route
    /// may describe them in `names`, which is appended to the message.
    fn send_references(&self, references: &mut Vec<Passed>, names: &mut EntityNames) {}

    /// Returns `true` if the id leads to an actor of this node or of its cluster.
    fn is_own(&self, inner: &Inner, id: &ActorId) -> bool {
        id.node() == inner.id
    }

    /// Returns `true` if this guest may pass the id without having been given it.
    fn is_open_to(&self, guest: &PeerLink, id: &ActorId) -> bool {
        false
    }

    /// Returns the alias of the first guest, if the requests for this id go only to the connections of guests.
    fn guest_behind(&self, id: &ActorId) -> Option<NodeId> {
        None
    }

    /// Called when the local actor with this id has ended.
    fn resign(&self, inner: &Inner, id: &ActorId) {}

    /// Returns `true` if the actors store the results of calls that are to take effect once.
    fn stores_results(&self) -> bool {
        false
    }

    /// Changes the id under which the actors store a call's result, so that no other user can choose the same one.
    fn tie_to_user(&self, once: &mut OnceId, user: Option<&str>) {}

    /// Returns `false` if nodes neither count nor release the references with these ids.
    fn is_counted(&self) -> bool {
        true
    }

    /// Returns `true` if the actors outlast their states and their nodes, so that a watch has nothing to report.
    fn is_endless(&self) -> bool {
        false
    }

    /// Returns the reason if the id cannot be watched. Monitors and links then warn, and have no effect.
    fn why_unwatched(&self, id: &ActorId) -> Option<&'static str> {
        None
    }

    /// Returns the locator of the plain actor that takes the watches and signals for this id, if the route has such actors.
    fn signals_through(&self, id: &ActorId) -> Option<Result<Arc<dyn Locator>, SystemError>> {
        None
    }

    /// Returns what stops the actor, if no signal does.
    fn stop(&self, inner: &Arc<Inner>, id: &ActorId, time: StopTime) -> Option<Killing> {
        None
    }

    /// Returns what kills the actor, if no signal does.
    fn kill(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Killing> {
        None
    }
}

/// Stops or kills an actor, and waits until its state is gone.
pub(crate) type Killing = BoxFuture<'static, Result<(), SystemError>>;

/// A connection that an extension is making.
pub(crate) type Dialing = BoxFuture<'static, Result<Box<dyn Connection>, SystemError>>;

/// A method that peers can call, and that no actor runs.
pub(crate) struct ExtensionMethod {
    pub(crate) info: &'static MethodInfo,
    pub(crate) types: MethodTypes,
    pub(crate) begin: BeginCall,
}

/// The method of an extension, or the error for an instance number that has no method of that name.
pub(crate) type FoundMethod = Result<ExtensionMethod, SystemError>;

/// Begins a call that is authorized. Returns the token that cancels it, unless it has ended.
pub(crate) type BeginCall =
    Arc<dyn Fn(&Arc<PeerLink>, NodeDecoder, NodeReply, IncomingCall) -> Option<CancelToken> + Send + Sync>;

/// The steps of a graceful shutdown, in their order.
#[derive(Clone, Copy)]
pub(crate) enum ShutdownStep {
    /// The node still listens. The extension limits the time itself.
    Leave,
    /// The calls that the node has accepted have ended, or their time is over.
    Save,
    /// Only if saving took too long. The work runs while the actors stop.
    Stop,
}

/// The extensions of a node, with their routes and operations.
pub(crate) struct Extensions {
    all: Vec<Arc<dyn Extension>>,
    /// Those of which only the state is kept. Their hooks are not called, and so are not linked into the program.
    passive: Vec<Arc<dyn Any + Send + Sync>>,
    routes: Vec<Arc<dyn Route>>,
    operations: Vec<Handler>,
}

impl Extensions {
    pub(crate) fn new(
        all: Vec<Arc<dyn Extension>>,
        passive: Vec<Arc<dyn Any + Send + Sync>>,
        routes: Vec<Arc<dyn Route>>,
    ) -> Self {
        let operations = all.iter().flat_map(|extension| extension.operations()).collect();
        Self { all, passive, routes, operations }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &dyn Extension> {
        self.all.iter().map(|extension| &**extension)
    }

    pub(crate) fn routes(&self) -> impl Iterator<Item = &dyn Route> {
        self.routes.iter().map(|route| &**route)
    }

    /// Returns the route that claims an id.
    pub(crate) fn route(&self, id: &ActorId) -> Option<&dyn Route> {
        self.routes().find(|route| route.claims(id))
    }

    /// Returns `false` if nodes neither count nor release the references with this id.
    pub(crate) fn is_counted(&self, id: &ActorId) -> bool {
        self.route(id).is_none_or(Route::is_counted)
    }

    /// Returns the operation that a peer calls by this name.
    pub(crate) fn operation(&self, name: &str) -> Option<&Handler> {
        self.operations.iter().rfind(|handler| handler.name == name)
    }
}
