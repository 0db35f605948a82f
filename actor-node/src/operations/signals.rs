//! Stops and kills actors of other nodes, and links actors across nodes.

use std::{
    future::pending,
    sync::{Arc, Once},
};

use actor_core::{
    ActorId, BoxFuture, DeadLetter, Header, LinkSignal, NetworkError, OneLine, Outcome, StopTime, SystemError,
};
use actor_wire::now_or_never;
use tokio::sync::oneshot;

use super::watch::begin_watch;
use crate::{
    client::forwarder::forward_signal,
    node::{Inner, Node, PeerLink, extension::Killing},
    operation_names::NODE_INSTANCE,
    operations::operation::{Needs, Operation, Responder},
    server::{
        admission::is_refusal,
        permission::Permission,
        watch::{LinkingActors, WATCH},
    },
};

/// Stops the peer's actor with this instance number after its running method.
pub(crate) static STOP: Operation<u64, ()> =
    Operation::new(Permission::new("distributed_actor::Node::stop"), Needs::Own);

/// Stops the peer's actor with this instance number after its queued calls.
pub(crate) static STOP_AFTER_QUEUE: Operation<u64, ()> =
    Operation::new(Permission::new("distributed_actor::Node::stop_after_queue"), Needs::Other(&STOP.permission));

/// Kills the peer's actor with this instance number.
pub(super) static KILL: Operation<u64, ()> =
    Operation::new(Permission::new("distributed_actor::Node::kill"), Needs::Other(&STOP.permission));

/// Carries a signal for an actor of the peer, from the actor that it is linked to.
pub(super) static LINK: Operation<(u64, ActorId, LinkSignal), ()> =
    Operation::new(Permission::new("distributed_actor::Node::link"), Needs::Nothing).with_length_max(8192);

/// A request to an actor that runs no method, and has no result.
#[derive(Clone)]
pub(crate) enum Signal {
    Stop(StopTime),
    /// News from the actor with this id, which is or was linked to the receiver.
    Link(ActorId, LinkSignal),
}

/// Complete once the peer of a connection was asked whether it takes links.
struct LinkCheck(Once);

impl Default for LinkCheck {
    fn default() -> Self {
        Self(Once::new())
    }
}

/// Completes if a peer refuses to stop an actor, and never otherwise.
type StopRefusal = BoxFuture<'static, SystemError>;

/// Asks an actor to stop, wherever it runs, even if the result is dropped.
///
/// For an actor of a peer, the result fails if the peer refuses, and otherwise never completes.
pub(crate) fn request(node: &Node, target: &ActorId, time: StopTime) -> BoxFuture<'static, Result<(), SystemError>> {
    let waiting = match time {
        StopTime::AfterMethod => None,
        StopTime::AfterQueue => node.inner.calls_left(*target),
    };
    let Some(calls_left) = waiting else { return request_now(node, target, time) };
    let (sender, receiver) = oneshot::channel();
    let handle = node.clone();
    let target = *target;
    node.inner.runtimes.run(Box::pin(async move {
        calls_left.await;
        drop(sender.send(request_now(&handle, &target, time)));
    }));
    Box::pin(async { receiver.await.map_err(|_| SystemError::ShuttingDown)?.await })
}

/// Does what `request` does, without waiting for calls that are in the interceptors of their references.
fn request_now(node: &Node, target: &ActorId, time: StopTime) -> BoxFuture<'static, Result<(), SystemError>> {
    let inner = &node.inner;
    if let Some(stopping) = inner.extensions.route(target).and_then(|route| route.stop(inner, target, time)) {
        let log = inner.clone();
        let target = *target;
        let stopping =
            async move { stopping.await.inspect_err(|error| log.failure_log.note_not_stopped(&target, error)) };
        return detach(inner, Ok(Box::pin(stopping)));
    }
    let refusal = signal(node, target, Signal::Stop(time));
    Box::pin(async {
        let Some(refusal) = refusal else { return Ok(()) };
        Err(refusal.await)
    })
}

/// Sends a signal to an actor, wherever it runs, even if the result is dropped. A signal that cannot be delivered is lost.
///
/// Returns `None` if there can be no refusal to wait for.
pub(crate) fn signal(node: &Node, target: &ActorId, sent: Signal) -> Option<StopRefusal> {
    let inner = &node.inner;
    let instance = target.instance();
    if let Some(route) = inner.extensions.route(target) {
        // The id is not that of a plain actor. The signal goes to the actor that the route's locator finds for it.
        let locator = route.signals_through(target)?.ok()?;
        let sending = forward_signal(inner, locator, move |node, actor| signal(node, &actor, sent.clone()));
        let (sender, receiver) = oneshot::channel();
        begin(inner, Box::pin(async { drop(sender.send(sending.await)) }));
        return Some(Box::pin(async {
            match receiver.await {
                Ok(Ok(Some(refusal))) => refusal.await,
                _ => pending().await,
            }
        }));
    }
    if target.node() == inner.id {
        let actor = inner.local(target).ok()?;
        match sent {
            Signal::Stop(time) => actor.stop_at(time),
            Signal::Link(from, news) => actor.link_signal(from, news),
        }
        return None;
    }
    let link = node.link_to(target.node()).ok()?;
    match sent {
        Signal::Stop(StopTime::AfterMethod) => Some(send_stop(link, instance)),
        Signal::Stop(StopTime::AfterQueue) => Some(send_stop_after_queue(&link, instance)),
        Signal::Link(from, news) => {
            // A guest has to watch the actor that links to its own, although it may have no reference to that actor.
            let is_new = matches!(news, LinkSignal::Link | LinkSignal::Depend);
            if is_new && !link.is_trusted() {
                link.state::<LinkingActors>().add(inner, &from);
            }
            LINK.tell(&link, &link.as_shown((instance, from, news)));
            if is_new {
                link.state::<LinkCheck>().0.call_once(|| warn_if_links_are_refused(&link, from));
            }
            None
        }
    }
}

/// Logs a peer's refusal of links. A signal has no reply, so this sends one that names no actor, as a call.
fn warn_if_links_are_refused(link: &Arc<PeerLink>, from: ActorId) {
    let asking = LINK.ask(link, &(NODE_INSTANCE, from, LinkSignal::Link));
    let peer = link.peer();
    link.inner.runtimes.run(Box::pin(async move {
        if let Err(error) = asking.await
            && is_refusal(&error)
        {
            let error = OneLine(error);
            tracing::warn!(%peer, %error, "a node refuses links, so its actors do not end with the linked ones here");
        }
    }));
}

/// Asks a peer to stop an actor. The request is a one-way message, so it needs no free slot for a call, and a shutdown
/// delivers it.
///
/// Such a message has no reply, and so reports no refusal. If the result is awaited, it sends a second request as a call.
/// That one names no actor and stops nothing, but needs the same permission.
fn send_stop(link: Arc<PeerLink>, instance: u64) -> StopRefusal {
    STOP.tell(&link, &instance);
    Box::pin(async move {
        match STOP.ask_within(&link, &NODE_INSTANCE, link.inner.settings.call_timeout_max).await {
            Err(error) if is_refusal(&error) => {
                link.inner.failure_log.note_not_stopped(&ActorId::new(link.peer(), instance), &error);
                error
            }
            _ => pending().await,
        }
    })
}

/// Asks a peer to stop an actor after its queue. The request stays behind this node's earlier calls and casts to the
/// actor. A task waits for the reply, so that dropping the result does not cancel the request. A refusal is a dead letter then.
fn send_stop_after_queue(link: &Arc<PeerLink>, instance: u64) -> StopRefusal {
    let header = Header::new(link.inner.settings.call_timeout_max);
    let asking = STOP_AFTER_QUEUE.ask_behind(link, Some(instance), &instance, &header);
    let (sender, receiver) = oneshot::channel();
    let inner = link.inner.clone();
    let peer = link.peer();
    link.inner.runtimes.run(Box::pin(async move {
        let Err(error) = asking.await else { return };
        // A node that shuts down stops the actor anyway.
        let is_refused = error.outcome() == Outcome::NotExecuted && error != SystemError::ShuttingDown;
        if !is_refused {
            return;
        }
        let actor = ActorId::new(peer, instance);
        inner.failure_log.note_not_stopped(&actor, &error);
        if let Err(error) = sender.send(error)
            && is_refusal(&error)
        {
            inner.dead_letter(&DeadLetter::new(actor.to_string(), STOP.name(), error));
        }
    }));
    Box::pin(async move {
        match receiver.await {
            Ok(error) if is_refusal(&error) || matches!(error, SystemError::Overloaded { .. }) => error,
            Ok(error) => SystemError::Network(NetworkError::new(peer, error.to_string())),
            Err(_) => pending().await,
        }
    })
}

/// Runs a task. Its first poll comes now, so that a request which it makes stays ahead of later ones.
fn begin(inner: &Inner, mut task: BoxFuture<'static, ()>) {
    if now_or_never(task.as_mut()).is_none() {
        inner.runtimes.run(task);
    }
}

/// Serves a peer's `STOP`, or its `STOP_AFTER_QUEUE` whose turn has come. An unknown actor is no error.
pub(crate) fn stop(link: &Arc<PeerLink>, instance: u64, reply: Responder<()>, time: StopTime) {
    if let Some(actor) = link.inner.actors.open_to_peers(instance) {
        actor.stop_at(time);
    }
    reply.send(Ok(()));
}

/// Kills an actor, wherever it runs. The request goes on if the result is dropped.
pub(crate) fn kill(node: &Node, target: &ActorId) -> BoxFuture<'static, Result<(), SystemError>> {
    detach(&node.inner, begin_kill(node, target))
}

/// Runs a request as a task, so that it goes on even if the returned future is dropped.
fn detach(inner: &Inner, request: Result<Killing, SystemError>) -> BoxFuture<'static, Result<(), SystemError>> {
    let (sender, receiver) = oneshot::channel();
    let task = Box::pin(async move {
        let result = match request {
            Ok(ending) => ending.await,
            Err(error) => Err(error),
        };
        drop(sender.send(result));
    });
    begin(inner, task);
    Box::pin(async { receiver.await.unwrap_or(Err(SystemError::ShuttingDown)) })
}

/// Begins to kill an actor: through its route, on this node, or by a request to its node. The result waits for the end.
fn begin_kill(node: &Node, target: &ActorId) -> Result<Killing, SystemError> {
    let inner = &node.inner;
    if let Some(route) = inner.extensions.route(target) {
        let Some(locator) = route.signals_through(target) else {
            return route.kill(inner, target).ok_or_else(cannot_kill);
        };
        let sending = forward_signal(inner, locator?, |node, actor| kill(node, &actor));
        return Ok(Box::pin(async {
            let killing = sending.await?;
            killing.await
        }));
    }
    if target.node() == inner.id {
        return Ok(Box::pin(inner.local(target)?.kill()));
    }
    let link = node.link_to(target.node())?;
    // The answer does not say whether the actor has ended, or is restarted. The watch does, for `is_alive`.
    let watch = begin_watch(node, *target);
    let asking = KILL.ask(&link, &target.instance());
    Ok(Box::pin(async move {
        let killed = asking.await;
        drop(watch);
        killed
    }))
}

/// Returns the error for an actor whose route does not support killing.
fn cannot_kill() -> SystemError {
    SystemError::UnknownMethod { method: KILL.name().into() }
}

/// Serves a peer's `KILL`. The reply is sent when the kill has completed.
pub(super) fn serve_kill(link: &Arc<PeerLink>, instance: u64, reply: Responder<()>) {
    let Some(actor) = link.inner.actors.open_to_peers(instance) else {
        let actor = ActorId::new(link.inner.id, instance).to_string().into();
        return reply.send(Err(SystemError::UnknownActor { actor }));
    };
    reply.later(actor.kill());
}

/// Passes a signal from an actor of the peer to an actor of this node that it links to.
///
/// Only new links need permission. The other signals concern actors that are already linked, either with permission
/// or because this node's actor has made the link.
pub(super) fn link_signal(
    link: &Arc<PeerLink>,
    (instance, from, signal): (u64, ActorId, LinkSignal),
    reply: Responder<()>,
) {
    if from.node() != link.peer() {
        return reply.send(Err(LINK.bad_arguments(&format_args!("{from} does not live on node {}", link.peer()))));
    }
    let is_new = !matches!(signal, LinkSignal::Unlink | LinkSignal::Ended(_));
    if is_new && let Err(error) = admit(link) {
        return reply.send(Err(error));
    }
    // A contested guest could speak for another peer's actor. If its own actor is linked, a watch reports the end.
    if let Some(actor) = link.inner.actors.get(instance)
        && (!is_new || !actor.is_local_only())
        && !link.is_contested()
    {
        actor.link_signal(from, signal);
    }
    // Each actor link has a task, and the reply gives the peer room for more signals. So a task sends the reply, which
    // runs after those of the links. Otherwise a fast peer could start tasks faster than they are cleaned up.
    reply.later(async { Ok(()) });
}

/// Checks that the peer may link another of its actors to one of this node.
///
/// Linked actors are notified of each other's end, and can end each other. So a peer that may not watch or stop
/// actors may not link to them either.
fn admit(link: &PeerLink) -> Result<(), SystemError> {
    LINK.permission.check(link)?;
    STOP.permission.check(link)?;
    WATCH.check(link)?;
    if link.watches.waiting() >= link.inner.limits.watches_max {
        return Err(SystemError::Overloaded {
            what: "too many actors of the node are linked (see `Limits::watches_max`)".into(),
        });
    }
    Ok(())
}
