//! Sessions over connections that the program has made itself.

use std::{
    fmt, mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::{BoxFuture, NetworkError, Never, NodeId, SystemError, Terminated};

use super::{accept::welcome_unlisted, dial::greet_over, identity::PeerValues};
use crate::{
    Address, Connection, IntoAddress,
    node::{Inner, Link, Node, calls::operation::NODE_INSTANCE},
    protocol::{CloseReason, Goodbye},
};

/// The scheme of the address that stands for the session with a node.
const SCHEME: &str = "peer";

/// The session on a connection that was given to [`Node::connect_over`] or [`Node::accept`].
///
/// Pass it to [`Node::lookup`] in place of an address. Dropping it does not end the session.
///
/// When the connection ends, calls in flight fail with `Network`, monitors report `NodeLost`, and streams fail. Later calls
/// fail with `UnknownNode`, unless the peer listens at an address that this node can dial. If the two nodes get a new
/// connection, their references work again. Actors that only the peer refers to live on for 15 s, to allow for that.
#[derive(Clone)]
pub struct PeerConnection(Arc<Link>);

/// The future of [`Node::accept`].
#[must_use = "the connection is not served unless this is awaited"]
pub struct Accept {
    inner: Arc<Inner>,
    /// Taken by the first poll, as are the values.
    connection: Option<Box<dyn Connection>>,
    values: PeerValues,
    greeting: Option<BoxFuture<'static, Result<PeerConnection, SystemError>>>,
}

impl Node {
    /// Begins a session over a connection that exists already, such as the pipes of a child process.
    ///
    /// The node at the other end calls [`accept`](Self::accept), or listens there. Calls then go in both directions. Make
    /// the connection with [`stream_connection`](crate::stream_connection) or
    /// [`message_connection`](crate::message_connection).
    ///
    /// # Errors
    /// - [`SystemError::Connect`] if the handshake fails or takes longer than 5 s, or if the nodes are connected already.
    /// - [`SystemError::Unauthorized`] if they differ in their shared secrets or the names of their clusters.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/connect_over.md"))]
    pub async fn connect_over(
        &self,
        connection: impl Into<Box<dyn Connection>>,
    ) -> Result<PeerConnection, SystemError> {
        let greeting = Box::pin(greet_over(self.inner.clone(), connection.into()));
        begin(self.inner.clone(), greeting).await
    }

    /// Serves a connection that the program has accepted itself, such as a WebSocket whose user it has checked.
    ///
    /// The node at the other end calls [`connect_over`](Self::connect_over), or dials with a transport. The future completes
    /// with the handshake, and the session goes on by itself. The limits on the connections of a listener do not apply.
    ///
    /// # Errors
    /// As for [`connect_over`](Self::connect_over). A peer that dials may also use a connection only to ask for this
    /// node's id, and then make another one. That counts as `Connect`, too.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../../examples/connect_over.md"))]
    pub fn accept(&self, connection: impl Into<Box<dyn Connection>>) -> Accept {
        Accept { inner: self.inner.clone(), connection: Some(connection.into()), values: Vec::new(), greeting: None }
    }
}

async fn begin(
    inner: Arc<Inner>,
    greeting: BoxFuture<'static, Result<Arc<Link>, SystemError>>,
) -> Result<PeerConnection, SystemError> {
    inner.runtimes.on_runtime(inner.limits.handshake_time_max, greeting).await.map(PeerConnection)
}

impl Accept {
    /// Attaches a value to the connection, such as its user. It replaces an earlier one of the same type.
    ///
    /// The methods that the peer calls over this connection get it with [`Context::get`](actor_core::Context::get). The value
    /// never leaves this node, and a later connection of the same peer does not have it.
    pub fn with<T: Send + Sync + 'static>(mut self, value: T) -> Self {
        self.values.push(Box::new(value));
        self
    }
}

impl Future for Accept {
    type Output = Result<PeerConnection, SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Self { inner, connection, values, greeting } = &mut *self;
        if let Some(connection) = connection.take() {
            let welcome = Box::pin(welcome_unlisted(inner.clone(), connection, mem::take(values)));
            *greeting = Some(Box::pin(begin(inner.clone(), welcome)));
        }
        greeting.as_mut().map_or(Poll::Pending, |greeting| greeting.as_mut().poll(cx))
    }
}

impl fmt::Debug for Accept {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Accept")
    }
}

impl PeerConnection {
    /// Returns the id of the node at the other end.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.0.peer()
    }

    /// Waits until the session has ended, and returns the reason.
    pub async fn closed(&self) -> NetworkError {
        let Ok(lost) = self.0.watches.add(NODE_INSTANCE, || Ok::<_, Never>(()));
        match lost.await {
            Ok(Terminated::NodeLost(lost)) => lost,
            _ => NetworkError::new(self.node(), "this node has ended"),
        }
    }

    /// Ends the session, and closes the connection. Calls in flight are lost.
    pub fn close(&self) {
        let goodbye = Goodbye::Protocol("its program has ended the session".into());
        self.0.say_goodbye(goodbye.clone());
        self.0.end(&CloseReason::OwnGoodbye(goodbye));
    }
}

impl fmt::Debug for PeerConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PeerConnection").field(&self.node()).finish()
    }
}

impl IntoAddress for &PeerConnection {
    fn into_address(self) -> Result<Address, SystemError> {
        format!("{SCHEME}://{}", self.node()).parse()
    }
}

impl Inner {
    /// Returns the node whose session this address stands for. A user's transport may have the scheme instead.
    pub(crate) fn peer_at(&self, address: &Address) -> Option<NodeId> {
        let is_of_session = address.scheme() == SCHEME && self.connector.transports.get(address).is_none();
        address.rest().parse().ok().filter(|_| is_of_session)
    }
}
