//! Calls entities that run on other nodes.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{Arc, Mutex, atomic::Ordering},
    task::{Context, Poll, Waker},
};

use actor_core::{
    ActorId, ActorSystem, BoxFuture, CallError, IncomingCall, MethodInfo, NodeId, Outcome, Postcard, RemoteCall, Reply,
    SystemError,
};
use actor_entity::EntityId;
use bytes::Bytes;
use tokio::sync::oneshot;

use super::{
    line::{Destination, LineState, Waiting},
    names::{look_up_name, moving},
    search::Search,
    table::Route,
};
use crate::{
    clock::now,
    lock::lock,
    node::{
        Inner, Node,
        actors::lent::KeepAlive,
        calls::{arguments::NodeEncoder, encoded::Encoded, passing::Passed},
    },
};

impl Route {
    /// Records that a node has sent a reference to the entity.
    pub(crate) fn heard_from(&self, peer: NodeId) {
        *lock(&self.via) = Some(peer);
    }
}

/// A call or a message to an entity.
struct EntityRequest<T, E> {
    inner: Arc<Inner>,
    route: Arc<Route>,
    is_one_way: bool,
    bytes: u64,
    send: Box<SendTo<T, E>>,
}

/// Returns a future that sends a request when it is first polled.
type SendTo<T, E> = dyn Fn(Destination) -> BoxFuture<'static, Result<T, E>> + Send + Sync;

/// A request that was sent.
struct SentRequest<T, E> {
    to: Destination,
    result: BoxFuture<'static, Result<T, E>>,
    in_flight: InFlight,
}

/// Counts a request that may still be refused.
struct InFlight(Arc<Route>);

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.line.lock().in_flight -= 1;
    }
}

impl<T: Send + 'static, E: From<SystemError> + Send + 'static> EntityRequest<T, E> {
    /// Sends the request after the earlier ones. Repeats that until the call's deadline, as long as the entity is not
    /// found there and nothing was executed.
    async fn reach(self, call: &RemoteCall, system_error: fn(&E) -> Option<&SystemError>) -> Result<T, E> {
        let (request, mut number, mut refused) = (Arc::new(self), None, None);
        loop {
            let SentRequest { to, result, in_flight } = request.send_in_turn(&mut number, refused.take(), call).await?;
            let result = result.await;
            let mut line = request.route.line.lock();
            let moved = result.as_ref().err().and_then(system_error).filter(|error| error.may_have_moved());
            let (Some(error), Destination::Actor(actor)) = (moved, to) else {
                line.misses = 0;
                drop(line);
                return result;
            };
            line.has_left(actor);
            let is_repeated = error.outcome() == Outcome::NotExecuted && now() < call.deadline;
            line.error = Some(error.clone());
            drop(line);
            if !is_repeated {
                return result;
            }
            refused = Some(in_flight);
        }
    }

    /// Sends the request at once, or lines it up. `refused` counts its last attempt until then.
    async fn send_in_turn(
        self: &Arc<Self>,
        number: &mut Option<u64>,
        refused: Option<InFlight>,
        call: &RemoteCall,
    ) -> Result<SentRequest<T, E>, SystemError> {
        let turn = {
            let mut line = self.route.line.lock();
            let number = *number.get_or_insert_with(|| line.next_number());
            match self.open_way(&mut line) {
                Some(to) => Err(to),
                None => Ok((self.line_up(&mut line, number)?, !std::mem::replace(&mut line.has_task, true))),
            }
        };
        drop(refused);
        match turn {
            Ok((turn, starts_task)) => {
                if starts_task {
                    Search::start(&self.inner, &self.route);
                }
                self.route.line.changed.notify_one();
                turn.wait(call).await
            }
            Err(to) => Ok(self.send(to)),
        }
    }

    /// Returns where the request can be sent without overtaking another one, if that is known.
    fn open_way(&self, line: &mut LineState) -> Option<Destination> {
        if line.has_waiting() || line.is_sending {
            return None;
        }
        let owner = || self.inner.owner_of(&self.route.id);
        let Some(place) = &mut line.place else {
            let is_here = line.unconfirmed.is_none() && line.in_flight == 0 && owner() == Some(self.inner.id);
            return is_here.then_some(Destination::Here);
        };
        let view = self.inner.board.view();
        if view != place.view {
            if owner() != place.owner {
                return None;
            }
            place.view = view;
        }
        let is_in_order = line.unconfirmed.is_none_or(|node| node == place.actor.node());
        (is_in_order && (!self.is_one_way || place.is_recent())).then_some(Destination::Actor(place.actor))
    }

    fn line_up(self: &Arc<Self>, line: &mut LineState, number: u64) -> Result<LinedUp<'_, T, E>, SystemError> {
        let ((count, bytes), limits) = (line.waiting(), &self.inner.limits);
        if count > 0 && (count >= limits.calls_waiting_max || bytes + self.bytes > limits.calls_waiting_bytes_max) {
            let what = format!("too many calls wait until {} is found", self.route.id).into();
            return Err(SystemError::Overloaded { what });
        }
        // The search sends the request itself, so a caller that does not poll its call holds up no others.
        let ((sender, sent), request) = (oneshot::channel(), self.clone());
        let send = Box::new(move |to: Result<_, _>| drop(sender.send(to.map(|to| request.send(to)))));
        line.push(number, Waiting { bytes: self.bytes, send });
        self.inner.entities.moves.waiting_messages.fetch_add(self.is_one_way.into(), Ordering::AcqRel);
        Ok(LinedUp { request: self, number, sent })
    }

    fn send(&self, to: Destination) -> SentRequest<T, E> {
        let mut result = (self.send)(to);
        if let Poll::Ready(ready) = result.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            result = Box::pin(std::future::ready(ready));
        }
        let mut line = self.route.line.lock();
        line.in_flight += 1;
        if let (true, Destination::Actor(actor)) = (self.is_one_way, to) {
            (line.unconfirmed, line.messaged) = (Some(actor.node()), Some(actor));
            if !std::mem::replace(&mut line.has_task, true) {
                drop(line);
                Search::start(&self.inner, &self.route);
            }
        }
        SentRequest { to, result, in_flight: InFlight(self.route.clone()) }
    }
}

/// A request in the line. If this is dropped, it is not sent.
struct LinedUp<'a, T, E> {
    request: &'a EntityRequest<T, E>,
    number: u64,
    sent: oneshot::Receiver<Result<SentRequest<T, E>, SystemError>>,
}

impl<T, E> LinedUp<'_, T, E> {
    async fn wait(mut self, call: &RemoteCall) -> Result<SentRequest<T, E>, SystemError> {
        let EntityRequest { inner, route, .. } = self.request;
        let has_deadline = call.timeout < RemoteCall::UNLIMITED;
        let limit = if has_deadline { call.timeout } else { inner.settings.call_timeout };
        loop {
            // A message without a deadline must not wait forever for an entity that is nowhere.
            let end = if has_deadline { call.deadline } else { actor_core::later(now(), limit) };
            let mut expiry = Node::without_guard(inner.clone()).sleep_until(end);
            let sent = poll_fn(|cx| match Pin::new(&mut self.sent).poll(cx) {
                Poll::Ready(sent) => Poll::Ready(Some(sent)),
                Poll::Pending => expiry.as_mut().poll(cx).map(|()| None),
            });
            if let Some(sent) = sent.await {
                return sent.unwrap_or(Err(SystemError::ShuttingDown));
            }
            let (withdrawn, error) = {
                let mut line = route.line.lock();
                // It does wait for a node that is busy with earlier ones.
                if !has_deadline && line.unconfirmed.is_some() {
                    continue;
                }
                (line.remove(self.number), line.error.clone())
            };
            if withdrawn.is_none() {
                // It is being sent.
                return (&mut self.sent).await.unwrap_or(Err(SystemError::ShuttingDown));
            }
            let cause = error.filter(|error| error.may_have_moved() && error.outcome() == Outcome::NotExecuted);
            return Err(cause.unwrap_or(SystemError::Deadline { after: limit, outcome: Outcome::NotExecuted }));
        }
    }
}

impl<T, E> Drop for LinedUp<'_, T, E> {
    fn drop(&mut self) {
        let EntityRequest { inner, route, is_one_way, .. } = self.request;
        // Dropped without the lock.
        let _withdrawn = route.line.lock().remove(self.number);
        inner.entities.moves.waiting_messages.fetch_sub((*is_one_way).into(), Ordering::AcqRel);
    }
}

fn system_error<E>(error: &CallError<E>) -> Option<&SystemError> {
    match error {
        CallError::System(error) => Some(error),
        CallError::Actor(_) => None,
    }
}

/// An encoded invocation, which can be sent several times.
struct Recorded {
    body: Bytes,
    actors: Vec<(ActorId, Option<KeepAlive<Node>>)>,
    /// The streams among the arguments. `None` once they were sent: then the invocation cannot be repeated.
    streams: Mutex<Option<Vec<Passed>>>,
    failed: Option<Box<str>>,
}

impl Recorded {
    fn new(NodeEncoder { body, references, failed }: NodeEncoder) -> Self {
        let (mut actors, mut streams) = (Vec::new(), Vec::new());
        for passed in references {
            match passed {
                Passed::Actor { id, keep } => actors.push((id, keep)),
                stream => streams.push(stream),
            }
        }
        Self { body: body.into_bytes(), actors, streams: Mutex::new(Some(streams)), failed }
    }

    fn copy(&self) -> NodeEncoder {
        let mut copy = NodeEncoder::default();
        copy.body.put_bytes(self.body.clone());
        copy.references = self.actors.iter().map(|(id, keep)| Passed::Actor { id: *id, keep: keep.clone() }).collect();
        copy.failed.clone_from(&self.failed);
        let mut streams = lock(&self.streams);
        match streams.take() {
            Some(sent) if sent.is_empty() => *streams = Some(sent),
            Some(sent) => copy.references.extend(sent),
            None => copy.failed = Some("its streams were sent already".into()),
        }
        copy
    }
}

impl Node {
    /// Calls an entity.
    pub(crate) fn call_entity<'a, R: Reply<Postcard>>(
        &'a self,
        entity: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> BoxFuture<'a, Result<R::Value, CallError<R::Error>>> {
        let recorded = Recorded::new(invocation);
        Box::pin(async move {
            let (inner, route) = (self.inner.clone(), self.inner.entities.known(&entity)?);
            let (node, id, sent_call) = (Self::without_guard(inner.clone()), route.id.clone(), call.clone());
            let bytes = recorded.body.len() as u64;
            let send = move |to| -> BoxFuture<'static, _> {
                let Destination::Actor(actor) = to else {
                    // The call goes on as a local one.
                    node.inner.arrive(&id);
                    return Box::pin(std::future::ready(Err(moving(&id).into())));
                };
                let (node, invocation, call) = (node.clone(), recorded.copy(), sent_call.clone());
                Box::pin(async move { node.remote_call::<R>(&actor, method, invocation, call).await })
            };
            EntityRequest { inner, route, is_one_way: false, bytes, send: Box::new(send) }
                .reach(&call, system_error)
                .await
        })
    }

    /// Sends a one-way message to an entity.
    pub(crate) fn cast_to_entity<'a>(
        &'a self,
        entity: ActorId,
        method: &'static MethodInfo,
        invocation: NodeEncoder,
        call: RemoteCall,
    ) -> BoxFuture<'a, Result<(), SystemError>> {
        let recorded = Recorded::new(invocation);
        Box::pin(async move {
            let (inner, route) = (self.inner.clone(), self.inner.entities.known(&entity)?);
            let (node, id, sent_call) = (Self::without_guard(inner.clone()), route.id.clone(), call.clone());
            let bytes = recorded.body.len() as u64;
            let send = move |to| -> BoxFuture<'static, _> {
                let (node, invocation, call) = (node.clone(), recorded.copy(), sent_call.clone());
                match to {
                    Destination::Actor(actor) => {
                        Box::pin(async move { node.remote_call_void(&actor, method, invocation, call).await })
                    }
                    Destination::Here => {
                        Box::pin(std::future::ready(node.inner.cast_here(&id, method, invocation, call)))
                    }
                }
            };
            let request = EntityRequest { inner, route, is_one_way: true, bytes, send: Box::new(send) };
            request.reach(&call, |error| Some(error)).await
        })
    }
}

impl Inner {
    /// Delivers a one-way message to an entity that has moved to this node.
    fn cast_here(
        self: &Arc<Self>,
        id: &EntityId,
        method: &'static MethodInfo,
        NodeEncoder { body, references, failed }: NodeEncoder,
        call: RemoteCall,
    ) -> Result<(), SystemError> {
        if let Some(why) = failed {
            return Err(SystemError::Unencodable { method: method.name().into(), why });
        }
        let entity = self.entities.host(id.kind()).and_then(|host| host.entity(id.key()));
        let entity = entity.ok_or(SystemError::ShuttingDown)?;
        let mut incoming = IncomingCall::new(call.timeout);
        incoming.deadline = incoming.deadline.map(|_| call.deadline);
        (incoming.parent, incoming.trace) = (call.parent, call.trace);
        self.send_here((id.actor_id(), &entity), method, Encoded::departing(body, references), incoming);
        Ok(())
    }

    /// Waits until the messages that this node has sent to an entity so far are in its mailbox.
    pub(crate) async fn deliver_messages(self: &Arc<Self>, id: &EntityId) {
        let Some(route) = self.entities.existing(id).filter(|route| route.line.lock().has_task) else { return };
        let (inner, name) = (self.clone(), look_up_name(id));
        let call = RemoteCall::new(self.settings.call_timeout);
        let asked = call.clone();
        // A look-up follows the messages on their connection.
        let send = move |to| -> BoxFuture<'static, Result<(), SystemError>> {
            let (inner, name, call) = (inner.clone(), name.clone(), asked.clone());
            Box::pin(async move {
                let Destination::Actor(actor) = to else { return Ok(()) };
                let found = inner.link_by_id(actor.node())?.look_up_behind(actor.instance(), &name, &call).await?;
                if found == actor {
                    // The node keeps the actor for this reference, until it is dropped.
                    drop(inner.hold_from(actor.node(), &found));
                }
                Ok(())
            })
        };
        let request = EntityRequest { inner: self.clone(), route, is_one_way: false, bytes: 0, send: Box::new(send) };
        let _ = request.reach(&call, |_| None).await;
    }
}
