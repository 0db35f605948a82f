//! What a node sends: a call or a one-way message.

use std::sync::Mutex;

use actor_core::{ActorId, Header, MethodInfo, MethodTypes, RemoteCall};
use actor_wire::{KeptMessage, lock};

use crate::{
    actors::lent::KeepAlive,
    message::{arguments::NodeEncoder, passing::Passed},
    node::Node,
};

/// A call or a one-way message. `A` holds its encoded arguments.
pub(crate) struct Request<A = NodeEncoder> {
    pub(crate) target: ActorId,
    pub(crate) method: &'static MethodInfo,
    /// `None` for an operation of a node.
    pub(crate) types: Option<MethodTypes>,
    pub(crate) header: Header,
    pub(crate) arguments: A,
    pub(crate) is_one_way: bool,
    /// `true` if the header was made just now. The request then has its whole timeout left, which saves reading the clock.
    pub(crate) is_new: bool,
    /// `true` if a forwarder may send the request again. It then counts the call's failure, once that is final.
    pub(crate) is_attempt: bool,
    /// `true` if the request comes from the interceptors of its reference.
    pub(crate) is_intercepted: bool,
}

impl Request {
    /// Creates the first attempt of a call.
    #[inline(always)]
    pub(crate) fn new(
        target: ActorId,
        method: &'static MethodInfo,
        types: Option<MethodTypes>,
        header: Header,
        arguments: NodeEncoder,
    ) -> Self {
        Self {
            target,
            method,
            types,
            header,
            arguments,
            is_one_way: false,
            is_new: false,
            is_attempt: false,
            is_intercepted: false,
        }
    }

    /// Creates a call with the header that an actor system or its user has filled in.
    pub(crate) fn of(target: ActorId, method: &'static MethodInfo, arguments: NodeEncoder, call: RemoteCall) -> Self {
        Self::new(target, method, call.types, call.into_header(), arguments)
    }

    /// Returns a request that can be sent several times.
    #[inline(always)]
    pub(crate) fn keep(self) -> Request<KeptArguments> {
        let Self { target, method, types, header, arguments, is_one_way, is_intercepted, .. } = self;
        let references = arguments.references.map(KeptReferences::new);
        let arguments = KeptArguments { body: arguments.body.keep(), references };
        Request {
            target,
            method,
            types,
            header,
            arguments,
            is_one_way,
            is_new: false,
            is_attempt: true,
            is_intercepted,
        }
    }
}

/// Encoded arguments that can be copied.
pub(crate) struct KeptArguments {
    pub(crate) body: KeptMessage,
    /// Most requests have none, and so need no lock.
    references: Option<Box<KeptReferences>>,
}

impl Request<KeptArguments> {
    /// Returns a copy for one attempt. The first one takes the streams, so a request with streams cannot be repeated.
    #[inline(always)]
    pub(crate) fn copy_for(&self, target: ActorId) -> Request {
        let Self { method, types, is_one_way, is_new, is_attempt, is_intercepted, .. } = *self;
        let KeptArguments { body, references } = &self.arguments;
        let references = references.as_deref().and_then(KeptReferences::copy);
        let arguments = NodeEncoder { body: body.copy(), references, failed: None, audience: None };
        Request {
            target,
            method,
            types,
            header: self.header.clone(),
            arguments,
            is_one_way,
            is_new,
            is_attempt,
            is_intercepted,
        }
    }

    pub(crate) fn has_streams(&self) -> bool {
        self.arguments.references.as_ref().is_some_and(|references| !lock(&references.streams).is_empty())
    }
}

/// The actors and streams among kept arguments.
struct KeptReferences {
    actors: Vec<(ActorId, Option<KeepAlive<Node>>)>,
    streams: Mutex<Vec<Passed>>,
}

impl KeptReferences {
    fn new(references: Vec<Passed>) -> Box<Self> {
        let mut actors = Vec::new();
        let mut streams = Vec::new();
        for passed in references {
            match passed {
                Passed::Actor { id, keep } => actors.push((id, keep)),
                Passed::Departing(_) => streams.push(passed),
                // The other notes matter only while a message is encoded or decoded.
                _ => {}
            }
        }
        Box::new(Self { actors, streams: Mutex::new(streams) })
    }

    /// Copies the actors, and takes the streams.
    fn copy(&self) -> Option<Vec<Passed>> {
        let mut references: Vec<_> =
            self.actors.iter().map(|(id, keep)| Passed::Actor { id: *id, keep: keep.clone() }).collect();
        references.append(&mut lock(&self.streams));
        if references.is_empty() { None } else { Some(references) }
    }
}
