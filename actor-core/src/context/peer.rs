//! The node that a call came from.

use std::{
    any::Any,
    fmt,
    net::{IpAddr, SocketAddr},
    panic::AssertUnwindSafe,
    sync::Arc,
};

use actor_wire::PeerProcess;

use crate::{DecodeContext, NodeId};

/// The node that a call came from: see [`Context::peer`](crate::Context::peer).
#[derive(Clone)]
pub struct Peer {
    facts: Arc<Facts>,
    values: Option<Arc<Values>>,
}

#[derive(Debug, PartialEq, Eq)]
struct Facts {
    node: NodeId,
    proven_name: Option<Box<str>>,
    address: Box<str>,
    process: Option<PeerProcess>,
}

/// What the program has attached to a call or a connection.
struct Values {
    own: AssertUnwindSafe<Vec<Arc<dyn Any + Send + Sync>>>,
    earlier: Option<Arc<Self>>,
}

/// The context in which the references of a peer have to be decoded.
struct ContextOfPeer(DecodeContext);

impl Peer {
    /// Describes a node that has connected from `address`. `proven_name` is a name that the node has proved, not one
    /// that it only claims.
    #[must_use]
    pub fn new(node: NodeId, proven_name: Option<&str>, address: &str) -> Self {
        Self::of_process(node, proven_name, address, None)
    }

    /// Describes a node that may have connected over a Unix socket.
    #[doc(hidden)]
    #[must_use]
    pub fn of_process(node: NodeId, proven_name: Option<&str>, address: &str, process: Option<PeerProcess>) -> Self {
        let facts = Facts { node, proven_name: proven_name.map(Into::into), address: address.into(), process };
        Self { facts: Arc::new(facts), values: None }
    }

    /// Adds values that calls find with [`Context::get`](crate::Context::get).
    #[doc(hidden)]
    #[must_use]
    pub fn with_values(self, values: Vec<Arc<dyn Any + Send + Sync>>) -> Self {
        Self { values: Some(Arc::new(Values { own: AssertUnwindSafe(values), earlier: self.values })), ..self }
    }

    /// Sets what [`context_of_caller`](crate::CallScope::context_of_caller) returns for the calls of this peer.
    #[doc(hidden)]
    #[must_use]
    pub fn with_context(self, context: DecodeContext) -> Self {
        self.with_values(vec![Arc::new(ContextOfPeer(context))])
    }

    /// Returns the node's id. A node gets a new one each time it starts.
    ///
    /// The id is the same for all calls over one connection. Another node could have claimed it, unless
    /// [`proven_name`](Self::proven_name) returns a name.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.facts.node
    }

    /// Returns the node's name, if its certificate proves it.
    #[must_use]
    pub fn proven_name(&self) -> Option<&str> {
        self.facts.proven_name.as_deref()
    }

    /// Returns the address that the node has connected from, as the transport writes it.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.facts.address
    }

    /// Returns the IP address that the node has connected from. `None` for a transport without such addresses, and for a
    /// relayed connection. In a call through a gateway of this node, this is the address of the client or of its proxy, if
    /// the gateway knows it. If the gateway runs on another node, it is that node's address.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        let address = self.address().trim_start_matches("http://");
        let ip = match address.parse::<IpAddr>() {
            Ok(ip) => ip,
            Err(_) => address.parse::<SocketAddr>().ok()?.ip(),
        };
        let ip = ip.to_canonical();
        if ip.is_unspecified() { None } else { Some(ip) }
    }

    /// Returns the id of the user as which the node has connected to a Unix socket of this node.
    ///
    /// Returns `None` if this node has dialed the connection, because the system then names only the process that has
    /// created the listener. Also returns `None` if the user has no id in this user namespace.
    #[must_use]
    pub fn user_id(&self) -> Option<u32> {
        self.facts.process?.user
    }

    /// Returns the id of the process that has connected to a Unix socket of this node.
    ///
    /// Returns `None` if this node has dialed the connection, if the process is outside this PID namespace, or if the
    /// system reports no id.
    #[must_use]
    pub fn process_id(&self) -> Option<u32> {
        self.facts.process?.id
    }

    /// Returns the last value of this type that was attached.
    #[doc(hidden)]
    #[must_use]
    pub fn value<T: 'static>(&self) -> Option<&T> {
        let all = std::iter::successors(self.values.as_deref(), |values| values.earlier.as_deref());
        all.flat_map(|values| values.own.iter().rev()).find_map(|value| value.downcast_ref())
    }

    pub(crate) fn context(&self) -> Option<&DecodeContext> {
        self.value::<ContextOfPeer>().map(|context| &context.0)
    }
}

impl PartialEq for Peer {
    fn eq(&self, other: &Self) -> bool {
        self.facts == other.facts
    }
}

impl Eq for Peer {}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Peer").field(&self.facts).finish()
    }
}
