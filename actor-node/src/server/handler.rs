//! Where the result of a method goes.

use std::sync::Arc;

use actor_core::{Codec, MethodInfo, OnceReply, Postcard, ResultHandler, SystemError};

use super::{encoded_reply::EncodedReply, failures::OwnCall, reply::NodeReply, takeover};
use crate::message::any_value::{Encodable, Thrown};

/// Receives the result of a call: from a peer, or through a gateway.
pub enum NodeHandler {
    /// Sends the result to a peer.
    Peer(NodeReply),
    /// Keeps the result encoded.
    Encoded(EncodedReply),
    /// Records the result of a post.
    Recorded(&'static MethodInfo, Arc<OnceReply>, Box<OwnCall>),
}

impl NodeHandler {
    fn returned(self, value: &dyn Encodable) {
        match self {
            Self::Peer(reply) => reply.returned(value),
            Self::Encoded(reply) => reply.returned(value),
            Self::Recorded(method, once, _) => {
                let is_value = true;
                once.encode(method.name(), is_value, &|out| value.encode(out));
            }
        }
    }

    fn threw(self, thrown: Thrown<'_>) {
        match self {
            Self::Peer(reply) => reply.threw(thrown),
            Self::Encoded(reply) => reply.threw(thrown),
            Self::Recorded(method, once, mut call) => {
                call.threw(thrown.error);
                let is_value = false;
                once.encode(method.name(), is_value, &|out| thrown.encodable.encode(out));
            }
        }
    }
}

impl From<NodeReply> for NodeHandler {
    fn from(reply: NodeReply) -> Self {
        Self::Peer(reply)
    }
}

impl ResultHandler for NodeHandler {
    type Requirement = Postcard;

    #[inline]
    fn on_begin() {
        takeover::allow();
    }

    #[inline]
    fn on_return<T: 'static>(self, value: &T)
    where
        Postcard: Codec<T>,
    {
        self.returned(value);
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Postcard: Codec<E>,
    {
        self.threw(Thrown::of(error));
    }

    fn on_failure(self, error: SystemError) {
        match self {
            Self::Peer(reply) => reply.on_failure(error),
            Self::Encoded(reply) => reply.on_failure(error),
            Self::Recorded(_, once, mut call) => {
                call.failed(&error);
                once.fail(error);
            }
        }
    }

    fn is_one_way(&self) -> bool {
        match self {
            Self::Peer(reply) => reply.is_one_way(),
            Self::Encoded(reply) => reply.is_one_way(),
            Self::Recorded(..) => false,
        }
    }

    fn on_forwarded(self) {
        if let Self::Peer(reply) = self {
            reply.on_forwarded();
        }
    }

    fn __set_begun(&mut self, has_begun: bool) {
        match self {
            Self::Peer(reply) => reply.call.set_begun(has_begun),
            Self::Encoded(reply) => reply.set_begun(has_begun),
            Self::Recorded(_, _, call) => call.set_begun(has_begun),
        }
    }
}
