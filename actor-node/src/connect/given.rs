//! Sessions over connections that the program has made itself.

use std::{
    fmt, mem,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{BoxFuture, NetworkError, Never, NodeId, SystemError, Terminated};
use actor_transport::{Address, Connection, IntoAddress};

use super::{
    accept::welcome_unlisted,
    dial::greet_over,
    login::{LoginHook, PendingUser},
    terms::{ExposedNames, Standing, Terms},
};
use crate::{
    node::{Inner, Node, PeerLink},
    operation_names::NODE_INSTANCE,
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
pub struct PeerConnection(Arc<PeerLink>);

/// The future of [`Node::connect_over`].
#[must_use = "the connection is not used unless this is awaited"]
pub struct ConnectOver(LazyHandshake);

/// The future of [`Node::accept`].
#[must_use = "the connection is not served unless this is awaited"]
pub struct Accept(LazyHandshake);

/// A handshake that begins at its first poll.
struct LazyHandshake {
    inner: Arc<Inner>,
    /// Taken by the first poll, as are the terms.
    connection: Option<Box<dyn Connection>>,
    terms: Terms,
    begun: Option<BoxFuture<'static, Result<Arc<PeerLink>, SystemError>>>,
}

/// Performs one side of a handshake.
type ShakeHands = fn(Arc<Inner>, Box<dyn Connection>, Terms) -> BoxFuture<'static, Result<Arc<PeerLink>, SystemError>>;

impl Node {
    /// Begins a session over a connection that exists already, such as a serial line or the pipes of a child process.
    ///
    /// The connection is any `AsyncRead + AsyncWrite`, or a [`message_connection`](actor_transport::message_connection). Two pipes
    /// become one stream with [`tokio::io::join`]. The node at the other end calls [`accept`](Self::accept), or listens
    /// there. Calls then go in both directions.
    ///
    /// The node cannot make this connection again. To have it reconnect, give [`service`](Self::service) a
    /// [`Dial`](crate::Dial) instead.
    ///
    /// If this node has closed or lost its former connection to the peer, the new one replaces that even if the peer has
    /// not noticed the loss.
    ///
    /// Frames on a plain stream have checksums.
    ///
    /// # Errors
    /// - [`SystemError::Connect`] if the handshake fails, or if the nodes are connected already. It has 5 s, or the time
    ///   for [silence](ConnectOver::silence_max) if that is longer.
    /// - [`SystemError::Unauthorized`] if they differ in their shared secrets or the names of their clusters, or if the peer
    ///   names another user than [this node's](crate::Dial#logins).
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/connect_over.md"))]
    #[doc(alias("custom_io", "existing_connection", "connect_with_connector"))]
    pub fn connect_over(&self, connection: impl Into<Box<dyn Connection>>) -> ConnectOver {
        ConnectOver(LazyHandshake::new(self, connection.into()))
    }

    /// Serves a connection that the program has accepted itself, such as a WebSocket whose user it has checked.
    ///
    /// It takes what [`connect_over`](Self::connect_over) takes. The node at the other end calls that, or dials with a
    /// transport or a [`Dial`](crate::Dial). The future completes with the handshake, and the session goes on by itself.
    ///
    /// The peer is a guest, unless the node [trusts](crate::NodeBuilder::trust) it. All guests that are accepted like this count as the
    /// connections of one listener, and have its [limits](crate::Limits::connections_per_listener_max). The limit for one address applies
    /// if the connection's `remote` is an IP address. Beyond a limit, the future fails with `Connect`.
    ///
    /// # Errors
    /// As for [`connect_over`](Self::connect_over). A peer that dials may also use a connection only to ask for this
    /// node's id, and then make another one. That counts as `Connect`, too.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/connect_over.md"))]
    #[doc(alias("custom_io", "existing_connection", "serve_connection"))]
    pub fn accept(&self, connection: impl Into<Box<dyn Connection>>) -> Accept {
        Accept(LazyHandshake::new(self, connection.into()))
    }
}

impl LazyHandshake {
    fn new(node: &Node, connection: Box<dyn Connection>) -> Self {
        let shown_to_guest = node.addresses_for_guests().iter().map(Address::without_secrets).collect();
        let terms = Terms { shown_to_guest, ..Terms::of_program() };
        Self { inner: node.inner.clone(), connection: Some(connection), terms, begun: None }
    }

    /// Polls the handshake. The first poll begins it with `shake_hands`, because the options may change until then.
    fn poll(&mut self, cx: &mut Context<'_>, shake_hands: ShakeHands) -> Poll<Result<PeerConnection, SystemError>> {
        if let Some(connection) = self.connection.take() {
            let inner = self.inner.clone();
            let terms = mem::take(&mut self.terms);
            Terms::check_silence(&inner, terms.silence_max)?;
            let time = terms.handshake_time(&inner.limits);
            let handshake = shake_hands(inner.clone(), connection, terms);
            self.begun = Some(Box::pin(async move { inner.runtimes.on_runtime(time, handshake).await }));
        }
        let Some(begun) = &mut self.begun else { return Poll::Pending };
        begun.as_mut().poll(cx).map_ok(PeerConnection)
    }
}

impl ConnectOver {
    /// Sets how long the other end may be silent, or take no bytes, before this node gives the connection up.
    ///
    /// The default is 5 s, or the node's `Limits::silence_max`. With `Duration::MAX` there is no limit, so the other end
    /// may be frozen for any time, even during the handshake. Calls still end at their own deadlines.
    ///
    /// This concerns only this node's end. If the line itself may stall, set it at both ends.
    ///
    /// A node notices a restart at the other end by the greetings with which the new node tries to begin a session. It can
    /// mistake a value for that, and end the session, if the value consists only of such greetings and a chunk of it takes
    /// over a second.
    ///
    /// A time of about 100 ms or less leaves no room for a ping. The future then fails with `BadLimits`.
    pub fn silence_max(mut self, time: Duration) -> Self {
        self.0.terms.silence_max = Some(time);
        self
    }
}

impl Accept {
    /// Makes the peer a guest, whatever the hook [`trust`](crate::NodeBuilder::trust) says. A guest reaches each registered actor.
    pub fn as_guest(mut self) -> Self {
        self.0.terms.standing = Standing::Guest;
        self
    }

    /// Treats the peer as a guest that needs neither the shared secret nor the name of the cluster, and reaches only these
    /// names. For `Pages`.
    #[doc(hidden)]
    pub fn as_page(mut self, exposed_names: ExposedNames) -> Self {
        self.0.terms.exposed_names = Some(exposed_names);
        self.0.terms.standing = Standing::Page;
        self
    }

    /// Names the user of the connection. All calls of the peer then run as this user.
    ///
    /// Methods read the name with [`ctx.user()`](actor_core::Context::user), and nested calls inherit it. The idempotency keys of
    /// the peer's own calls belong to this user. [`Node::dismiss_user`] ends the user's connections.
    ///
    /// A guest that comes back as another user is a new guest, without the former one's
    /// references and callbacks. A trusted peer may still call all actors. If it listens, this node does not dial it back, because
    /// that connection would have no user.
    ///
    /// The future fails with `Unauthorized` if the user is dismissed between this call and the end of the handshake, or unless the
    /// name has 1 to 1,024 bytes. It does not notice an earlier logout, so do not await anything between your check and this call.
    ///
    /// ```
    /// # use actor_node::Node;
    /// # async fn serve(node: &Node, socket: tokio::io::DuplexStream) -> Result<(), actor_core::SystemError> {
    /// node.accept(socket).user("anna").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn user(mut self, name: impl Into<String>) -> Self {
        let name: String = name.into();
        self.0.terms.user = Some(PendingUser::new(&self.0.inner, name.into()));
        self
    }

    /// Has a hook find the user and its values once the peer has greeted, or refuse the peer. For `Pages`.
    #[doc(hidden)]
    pub fn login(mut self, hook: LoginHook) -> Self {
        self.0.terms.login = Some(hook);
        self
    }

    /// Attaches a value to the connection, such as the roles of its user. It replaces an earlier one of the same type.
    ///
    /// The methods that the peer calls over this connection get it with [`Context::try_get`](actor_core::Context::try_get). The
    /// value never leaves this node, and a later connection of the same peer does not have it. The node cannot tell users apart
    /// by it, so name the [`user`](Self::user), too.
    pub fn with<T: Send + Sync + 'static>(mut self, value: T) -> Self {
        self.0.terms.values.push(Arc::new(value));
        self
    }

    /// Sets how long the other end may be silent, or take no bytes. See [`ConnectOver::silence_max`].
    pub fn silence_max(mut self, time: Duration) -> Self {
        self.0.terms.silence_max = Some(time);
        self
    }
}

impl Future for ConnectOver {
    type Output = Result<PeerConnection, SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll(cx, |inner, connection, terms| Box::pin(greet_over(inner, connection, terms)))
    }
}

impl Future for Accept {
    type Output = Result<PeerConnection, SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.poll(cx, |inner, connection, terms| Box::pin(welcome_unlisted(inner, connection, terms)))
    }
}

impl fmt::Debug for ConnectOver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ConnectOver")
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

    /// Waits until the session has ended and the node has dropped the connection, and returns the reason.
    ///
    /// The program can then open the same device again. If the connection takes no more bytes, the node tries to send its
    /// last ones for up to `Limits::write_stall_max`.
    pub async fn closed(&self) -> NetworkError {
        // A watch of the peer node itself completes when the session ends, with the reason.
        let Ok(lost) = self.0.watches.add(NODE_INSTANCE, || Ok::<_, Never>(()));
        let lost = lost.await;
        self.0.gone().await;
        match lost {
            Ok(Terminated::NodeLost(lost)) => lost,
            _ => NetworkError::new(self.node(), "this node has ended"),
        }
    }

    /// Ends the session, and closes the connection. Calls in flight are lost. A guest is [dismissed](Node::dismiss).
    ///
    /// If the peer has a newer connection, that one is not affected.
    ///
    /// Await [`closed`](Self::closed) to know that the connection is dropped.
    pub fn close(&self) {
        self.0.dismiss();
    }
}

impl fmt::Debug for PeerConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PeerConnection").field(&self.node()).finish()
    }
}

impl IntoAddress for &PeerConnection {
    fn into_address(self) -> Result<Address, SystemError> {
        // A guest can claim any id, so its address has the alias that this node has given to it.
        match &self.0.guest {
            Some(guest) => address_of_session(guest.alias),
            None => address_of_session(self.node()),
        }
    }
}

/// Returns the address `peer://<id>`, which stands for the existing session with a node.
pub(super) fn address_of_session(node: NodeId) -> Result<Address, SystemError> {
    format!("{SCHEME}://{node}").parse()
}

impl Inner {
    /// Returns the id in an address `peer://<id>`: that of a node, or the alias of a guest. Returns `None` for other
    /// addresses, and if the user has a transport for this scheme.
    pub(crate) fn peer_at(&self, address: &Address) -> Option<NodeId> {
        let is_of_session = address.scheme() == SCHEME && self.connector.transports.get(address).is_none();
        if is_of_session { address.rest().parse().ok() } else { None }
    }

    /// Returns the link for a result of [`peer_at`](Self::peer_at), while it has a connection.
    pub(super) fn given_link(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        match self.guests.by_alias.get(&node) {
            Some(guest) => guest.link(self),
            None => self.peers.attached(node),
        }
    }
}
