//! Watches over nodes, and over the actors of other nodes.

use std::future::pending;

use actor_core::{ActorId, BoxFuture, NetworkError, Never, NodeId, SystemError, Terminated};
use actor_wire::now_or_never;
use tokio::sync::oneshot;

use crate::{
    client::forwarder::forward_signal,
    node::{Node, PeerLink},
    operation_names::NODE_INSTANCE,
    protocol::Session,
};

impl Node {
    /// Waits until the connection to a node is lost, and returns the reason.
    ///
    /// If there is no connection yet, the node makes one. If none can be made, the node counts as lost.
    ///
    /// The watch begins with this call, not with the first poll. It ends with the first loss: watch the node again if
    /// it comes back. Dropping the future has no effect on the connection.
    ///
    /// With this node's own id, waits until this node closes.
    pub fn watch_node(&self, node: NodeId) -> impl Future<Output = NetworkError> + Send + use<> {
        let inner = self.inner.clone();
        // When a link is lost, all its watches end. This one watches no actor, so nothing else can end it.
        let handle = Self::towards_node(&inner, node);
        let lost = if node == inner.id {
            None
        } else {
            Some(handle.link_to(node).map(|link| {
                let Ok(lost) = link.watches.add(NODE_INSTANCE, || Ok::<_, Never>(()));
                // A link that rests pings less often, and would notice the loss of the node late.
                link.with(Session::end_rest);
                lost
            }))
        };
        async move {
            match lost {
                None => {
                    inner.unless_closed(pending::<()>()).await;
                    NetworkError::new(node, "the node has ended")
                }
                Some(Err(error)) => NetworkError::new(node, error.to_string()),
                Some(Ok(lost)) => match lost.await {
                    Ok(Terminated::NodeLost(lost)) => lost,
                    _ => NetworkError::new(node, "this node has ended"),
                },
            }
        }
    }
}

/// Waits for the end of an actor, wherever it runs.
pub(crate) async fn watch(node: &Node, target: ActorId) -> Terminated {
    /// Waits for the end of an actor. If dropped early, tells the peer that the watch is over, unless others still
    /// wait.
    struct Watch<'a> {
        link: &'a PeerLink,
        instance: u64,
        ended: Option<oneshot::Receiver<Terminated>>,
    }
    impl Drop for Watch<'_> {
        fn drop(&mut self) {
            drop(self.ended.take());
            let Self { link, instance, .. } = *self;
            link.watches.remove_closed(instance, || link.with(|session| session.unwatch(instance)));
        }
    }

    let inner = &node.inner;
    // The id is not that of a plain actor. If it stands for one, the forwarder finds that actor and watches it.
    if let Some(route) = inner.extensions.route(&target) {
        if let Some(why) = route.why_unwatched(&target) {
            return Terminated::NodeLost(NetworkError::without_node(why));
        } else if let Some(locator) = route.signals_through(&target) {
            let begun = match locator {
                Ok(locator) => forward_signal(inner, locator, begin_watch).await,
                Err(error) => Err(error),
            };
            return match begun {
                Ok(ended) => ended.await,
                Err(SystemError::UnknownName { .. } | SystemError::UnknownActor { .. }) => Terminated::NoSuchActor,
                Err(error) => not_reached(target.node(), &error),
            };
        } else if route.is_endless() {
            return pending().await;
        } else if target.node() == inner.id {
            // No actor is behind the id, so only the end of this node can be reported.
            return inner.unless_closed(pending()).await.unwrap_or(Terminated::Stopped);
        }
    }
    if target.node() == inner.id {
        return match inner.local(&target) {
            Ok(actor) => {
                let ended = actor.terminated();
                drop(actor);
                ended.await
            }
            Err(_) => Terminated::NoSuchActor,
        };
    }
    let link = match node.link_to(target.node()) {
        Ok(link) => link,
        Err(error) => return not_reached(target.node(), &error),
    };
    let instance = target.instance();
    let ended = match link.watches.add(instance, || link.with(|session| session.watch(instance))) {
        Ok(ended) => ended,
        Err(error) => return not_reached(target.node(), &error),
    };
    link.with(Session::end_rest);
    let mut watch = Watch { link: &link, instance, ended: Some(ended) };
    match watch.ended.as_mut() {
        Some(ended) => ended.await.unwrap_or_else(|_| not_reached(target.node(), &SystemError::ShuttingDown)),
        None => Terminated::NoSuchActor,
    }
}

/// Begins a watch and polls it once, so that its request is queued ahead of later ones.
pub(super) fn begin_watch(node: &Node, target: ActorId) -> BoxFuture<'static, Terminated> {
    let node = node.clone();
    let mut ended: BoxFuture<'static, _> = Box::pin(async move { watch(&node, target).await });
    if let Some(how) = now_or_never(ended.as_mut()) {
        return Box::pin(std::future::ready(how));
    }
    ended
}

/// Returns the end that a watcher sees if the actor's node cannot be reached.
fn not_reached(node: NodeId, error: &SystemError) -> Terminated {
    Terminated::NodeLost(NetworkError::new(node, error.to_string()))
}
