//! The node that a call came from.

use std::sync::Arc;

use crate::NodeId;

/// The node that a call came from: see [`Context::peer`](crate::Context::peer).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer(Arc<Facts>);

#[derive(Debug, PartialEq, Eq)]
struct Facts {
    node: NodeId,
    proven_name: Option<Box<str>>,
    address: Box<str>,
}

impl Peer {
    /// Describes a node that has connected from `address`. `proven_name` is a name that the node has proved, not one
    /// that it only claims.
    #[must_use]
    pub fn new(node: NodeId, proven_name: Option<&str>, address: &str) -> Self {
        Self(Arc::new(Facts { node, proven_name: proven_name.map(Into::into), address: address.into() }))
    }

    /// Returns the node's id. A node gets a new one each time it starts.
    ///
    /// The id is the same for all calls over one connection. Another node could have claimed it, unless
    /// [`proven_name`](Self::proven_name) returns a name.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.0.node
    }

    /// Returns the node's name, if its certificate proves it.
    #[must_use]
    pub fn proven_name(&self) -> Option<&str> {
        self.0.proven_name.as_deref()
    }

    /// Returns the address that the node has connected from, as the transport writes it.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.0.address
    }
}
