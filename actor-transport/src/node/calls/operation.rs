//! The operations of a node itself. The `authorize` hook sees them as methods.

use std::{fmt, sync::Arc};

use actor_core::{__macro::MethodParts, ActorId, LinkSignal, MethodInfo, Postcard, SystemError};
use bytes::Bytes;

use super::reply::NodeReply;
use crate::{node::Link, snapshot::SnapshotRequest};

/// Maximum length of a message between linked actors, in bytes.
const LINK_LENGTH_MAX: usize = 8192;

/// The instance number of the node itself.
pub(crate) const NODE_INSTANCE: u64 = 0;

/// By how many of its methods an actor is recognized that is looked up.
pub(crate) const LOOK_UP_METHODS_MAX: usize = 64;

/// An operation of the node itself (`docs/protocol.md`, section 5).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    /// Looks up an actor by name.
    LookUp,
    /// Stops an actor.
    Stop,
    /// Links an actor of the peer to one of this node.
    Link,
    /// Keeps actors alive that another node has kept alive for the peer.
    Hold,
    /// Reports which of the actors that the peer keeps alive for this node are still referenced.
    Holds,
    /// Records that the peer has dropped references.
    Release,
    /// Relays bytes to another node.
    Relay,
    /// Reports the state of the node.
    Snapshot,
    /// Reports what is known about an actor.
    Inspect,
    /// Reports the problems, stores and entities of the node. It needs the permission for `Snapshot`.
    Diagnose,
    /// Waits for the end of an actor.
    Watch,
    /// Registers an actor that the peer starts here under a name.
    Register,
    /// Takes part in the cluster.
    Gossip,
    /// Calls the reminders of entities that are due.
    #[cfg(feature = "entities")]
    Remind,
}

static LOOK_UP: MethodInfo = info("distributed_actor::Node::lookup", "lookup");
static STOP: MethodInfo = info("distributed_actor::Node::stop", "stop");
static LINK: MethodInfo = info("distributed_actor::Node::link", "link");
static HOLD: MethodInfo = info("distributed_actor::Node::hold", "hold");
static HOLDS: MethodInfo = info("distributed_actor::Node::holds", "holds");
static RELEASE: MethodInfo = info("distributed_actor::Node::release", "release");
static RELAY: MethodInfo = info("distributed_actor::Node::relay", "relay");
static SNAPSHOT: MethodInfo = info("distributed_actor::Node::snapshot", "snapshot");
static INSPECT: MethodInfo = info("distributed_actor::Node::inspect", "inspect");
static DIAGNOSE: MethodInfo = info("distributed_actor::Node::diagnose", "diagnose");
static WATCH: MethodInfo = info("distributed_actor::Node::watch", "watch");
static REGISTER: MethodInfo = info("distributed_actor::Node::register", "register");
static GOSSIP: MethodInfo = info("distributed_actor::Node::gossip", "gossip");
#[cfg(feature = "entities")]
static REMIND: MethodInfo = info("distributed_actor::Node::remind", "remind");

impl Operation {
    /// Returns the operation that a peer calls by this name. The others are frames, or part of a constructor's call.
    pub(crate) fn called(name: &str) -> Option<Self> {
        let called = [
            Self::LookUp,
            Self::Stop,
            Self::Link,
            Self::Hold,
            Self::Holds,
            Self::Release,
            Self::Relay,
            Self::Snapshot,
            Self::Inspect,
            Self::Diagnose,
            #[cfg(feature = "entities")]
            Self::Remind,
        ];
        called.into_iter().find(|operation| operation.name() == name)
    }

    pub(crate) fn name(self) -> &'static str {
        self.info().name()
    }

    pub(crate) fn bad_arguments(self, why: &dyn fmt::Display) -> SystemError {
        SystemError::BadArguments { method: self.name().into(), why: why.to_string().into() }
    }

    pub(crate) fn info(self) -> &'static MethodInfo {
        match self {
            Self::LookUp => &LOOK_UP,
            Self::Stop => &STOP,
            Self::Link => &LINK,
            Self::Hold => &HOLD,
            Self::Holds => &HOLDS,
            Self::Release => &RELEASE,
            Self::Relay => &RELAY,
            Self::Snapshot => &SNAPSHOT,
            Self::Inspect => &INSPECT,
            Self::Diagnose => &DIAGNOSE,
            Self::Watch => &WATCH,
            Self::Register => &REGISTER,
            Self::Gossip => &GOSSIP,
            #[cfg(feature = "entities")]
            Self::Remind => &REMIND,
        }
    }
}

const fn info(name: &'static str, method: &'static str) -> MethodInfo {
    MethodInfo::new(MethodParts {
        name,
        module: "distributed_actor",
        actor: "Node",
        method,
        parameters: &[],
        result: "()",
        error: None,
        docs: "",
        signature: "",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: false,
        position: 0,
    })
}

impl Link {
    /// Runs an operation of the node itself for the peer.
    pub(crate) fn operate(self: &Arc<Self>, operation: Operation, body: &Bytes, reply: NodeReply) {
        match operation {
            Operation::LookUp => self.look_up(body, reply),
            Operation::Stop => self.stop(body, reply),
            Operation::Link => self.link_signal(body, reply),
            Operation::Hold => reply.answer_with(self.hold(body)),
            Operation::Holds => reply.answer_with(self.holds(body)),
            Operation::Relay => self.relay(body, reply),
            Operation::Release => reply.answer_with(self.release(body)),
            Operation::Snapshot | Operation::Inspect | Operation::Diagnose => self.look_inside(operation, body, reply),
            #[cfg(feature = "entities")]
            Operation::Remind => self.remind(body, reply),
            // These are frames of their own, or part of a constructor's call.
            Operation::Watch | Operation::Gossip | Operation::Register => {
                reply.fail(SystemError::UnknownMethod { method: operation.name().into() });
            }
        }
    }

    fn look_up(self: &Arc<Self>, body: &[u8], reply: NodeReply) {
        if let Err(error) = self.may_ask(Operation::LookUp) {
            return reply.fail(error);
        }
        let parsed = Postcard::take_own::<String>(body).and_then(|(name, rest)| {
            let methods: Vec<u64> = if rest.is_empty() { Vec::new() } else { Postcard::read_own(rest)? };
            Ok((name, methods))
        });
        match parsed {
            #[cfg(feature = "entities")]
            Ok((name, _)) if crate::extensions::entities::names::is_name(&name) => self.look_up_entity(&name, reply),
            Ok((name, methods)) => match self.inner.retained.named(&name) {
                Some(id) if !self.has_any(&id, &methods) => {
                    let (actor, expected) = (id.to_string().into(), "type that was looked up".into());
                    reply.fail(SystemError::WrongType { actor, expected });
                }
                // The peer holds a reference from now on.
                Some(id) => match self.lend(vec![self.inner.passed(&id)]) {
                    Ok(()) => reply.encoded(&id),
                    Err(what) => reply.fail(SystemError::Overloaded { what }),
                },
                None => reply.fail(SystemError::UnknownName { name: name.into() }),
            },
            Err(error) => reply.fail(Operation::LookUp.bad_arguments(&error)),
        }
    }

    /// Returns `true` if the actor has one of the methods with these hashes, or there are none. An actor of another
    /// node is not asked.
    fn has_any(&self, id: &ActorId, methods: &[u64]) -> bool {
        if methods.is_empty() || id.node() != self.inner.id {
            return true;
        }
        let Some(actor) = self.inner.actors.get(id.instance()) else { return true };
        methods.iter().take(LOOK_UP_METHODS_MAX).any(|hash| actor.method_and_types(*hash).is_some())
    }

    fn look_inside(&self, operation: Operation, body: &[u8], reply: NodeReply) {
        // A hook that keeps peers from snapshots also keeps them from what later versions report.
        let permission = if operation == Operation::Diagnose { Operation::Snapshot } else { operation };
        if let Err(error) = self.may_ask(permission) {
            return reply.fail(error);
        }
        let bad = |error| operation.bad_arguments(&error);
        if operation == Operation::Inspect {
            let id = Postcard::read_own::<ActorId>(body).map_err(bad);
            return reply.answer_with(id.and_then(|id| self.inner.details(&id)));
        }
        match Postcard::read_own::<SnapshotRequest>(body) {
            // It may take milliseconds, in which the other calls of the peer are to go on.
            Ok(request) => {
                let inner = self.inner.clone();
                self.inner.run(Box::pin(async move {
                    match operation {
                        Operation::Diagnose => reply.encoded(&inner.diagnose(&request).await),
                        _ => reply.encoded(&inner.snapshot_in_steps(&request).await),
                    }
                }));
            }
            Err(error) => reply.fail(bad(error)),
        }
    }

    fn stop(&self, body: &[u8], reply: NodeReply) {
        if let Err(error) = self.may_ask(Operation::Stop) {
            return reply.fail(error);
        }
        match Postcard::read_own::<u64>(body) {
            Ok(instance) => {
                if let Some(actor) = self.inner.actors.open_to_peers(instance) {
                    actor.stop();
                }
                reply.encoded(&());
            }
            Err(error) => reply.fail(Operation::Stop.bad_arguments(&error)),
        }
    }

    /// Passes a signal from an actor of the peer to an actor of this node that it links to.
    ///
    /// Only new links need permission. The other signals concern actors that are already linked, either with permission
    /// or because this node's actor has made the link.
    fn link_signal(&self, body: &[u8], reply: NodeReply) {
        let bad = |why: &dyn fmt::Display| Operation::Link.bad_arguments(why);
        if body.len() > LINK_LENGTH_MAX {
            return reply.fail(bad(&format_args!("it is longer than {LINK_LENGTH_MAX} bytes")));
        }
        let (instance, from, signal) = match Postcard::read_own::<(u64, ActorId, LinkSignal)>(body) {
            Ok(said) => said,
            Err(error) => return reply.fail(bad(&error)),
        };
        if from.node() != self.peer() {
            return reply.fail(bad(&format_args!("{from} does not live on node {}", self.peer())));
        }
        let is_new = !matches!(signal, LinkSignal::Unlink | LinkSignal::Ended(_));
        if is_new && let Err(error) = self.may_link() {
            return reply.fail(error);
        }
        if is_new && self.watches.waiting() >= self.inner.limits.watches_max {
            return reply.fail(SystemError::Overloaded { what: "too many actors of the node are linked".into() });
        }
        if let Some(actor) = self.inner.actors.get(instance).filter(|actor| !is_new || !actor.is_local_only()) {
            actor.link_signal(from, signal);
        }
        // Each actor link has a task. This answer, which gives the peer room for more casts, is sent by a task that
        // runs after them. Otherwise, tasks that have started and ended would pile up.
        self.inner.run(Box::pin(async move { reply.encoded(&()) }));
    }
}
