//! Calls entities that run on other nodes.

use std::{
    sync::{Arc, Mutex, atomic::Ordering},
    task::{Context, Poll, Waker},
    time::Duration,
};

use actor_core::{
    ActorId, AnyLocal, BoxFuture, IncomingCall, MethodInfo, NodeId, Outcome, RemoteCall, SystemError,
    calendar_distance, calendar_time,
};
use actor_entity::EntityId;
use actor_wire::{lock, now};
use tokio::sync::oneshot;

use super::{
    line::{Destination, LineState, Waiting},
    names::moving,
    placement::{arrive, owner_of},
    search::{Search, ask_behind},
    table::{Entities, Whereabouts},
};
use crate::{
    extensions::cluster::state::board,
    node::{
        Inner, Node,
        calls::{
            arguments::NodeDecoder,
            encoded::Encoded,
            encoded_reply::EncodedReply,
            recorded_arguments::RecordedArguments,
            send::{RoutedCall, RoutedReply},
        },
        extension::Extension,
        runtimes::before,
        system::NodeHandler,
    },
};

/// How long an attempt of a call that takes effect once may wait for its entity. Its caller then has to check again that
/// the entity still remembers the earlier attempts. It does so for two hours, and the caller repeats for one.
const ATTEMPT_WAIT_MAX: Duration = Duration::from_secs(30 * 60);

impl Whereabouts {
    /// Records that a node has sent a reference to the entity.
    pub(crate) fn heard_from(&self, peer: NodeId) {
        *lock(&self.via) = Some(peer);
    }
}

/// A call or a message to an entity.
struct EntityRequest {
    inner: Arc<Inner>,
    route: Arc<Whereabouts>,
    is_one_way: bool,
    bytes: u64,
    send: Box<dyn Fn(Destination) -> Sending + Send + Sync>,
}

/// Sends a request when it is first polled. Only a call has an answer.
type Sending = BoxFuture<'static, Result<Option<RoutedReply>, SystemError>>;

/// A request that was sent.
struct SentRequest {
    to: Destination,
    result: Sending,
    in_flight: InFlight,
}

/// Counts a request that may still be refused.
struct InFlight(Arc<Whereabouts>);

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.line.lock().in_flight -= 1;
    }
}

impl EntityRequest {
    /// Sends the request after the earlier ones. Repeats that until the call's deadline, as long as the entity is not
    /// found there and nothing was executed.
    async fn reach(self, call: &RemoteCall) -> Result<Option<RoutedReply>, SystemError> {
        let (request, mut number, mut refused) = (Arc::new(self), None, None);
        loop {
            let SentRequest { to, result, in_flight } = request.send_in_turn(&mut number, refused.take(), call).await?;
            let result = result.await;
            let mut line = request.route.line.lock();
            let moved = result.as_ref().err().filter(|error| error.may_have_moved());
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
    ) -> Result<SentRequest, SystemError> {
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
        let owner = || owner_of(&self.inner, &self.route.id);
        let Some(place) = &mut line.place else {
            let is_here = line.unconfirmed.is_none() && line.in_flight == 0 && owner() == Some(self.inner.id);
            return is_here.then_some(Destination::Here);
        };
        let view = board(&self.inner).view();
        if view != place.view {
            if owner() != place.owner {
                return None;
            }
            place.view = view;
        }
        let is_in_order = line.unconfirmed.is_none_or(|node| node == place.actor.node());
        (is_in_order && (!self.is_one_way || place.is_recent())).then_some(Destination::Actor(place.actor))
    }

    fn line_up(self: &Arc<Self>, line: &mut LineState, number: u64) -> Result<LinedUp<'_>, SystemError> {
        let ((count, bytes), limits) = (line.waiting(), &self.inner.limits);
        if count > 0 && (count >= limits.calls_waiting_max || bytes + self.bytes > limits.calls_waiting_bytes_max) {
            let what = format!("too many calls wait until {} is found", self.route.id).into();
            return Err(SystemError::Overloaded { what });
        }
        // The search sends the request itself, so a caller that does not poll its call holds up no others.
        let ((sender, sent), request) = (oneshot::channel(), self.clone());
        let send = Box::new(move |to: Result<_, _>| drop(sender.send(to.map(|to| request.send(to)))));
        line.push(number, Waiting { bytes: self.bytes, send });
        Entities::of(&self.inner).moves.waiting_messages.fetch_add(self.is_one_way.into(), Ordering::AcqRel);
        Ok(LinedUp { request: self, number, sent })
    }

    fn send(&self, to: Destination) -> SentRequest {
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
struct LinedUp<'a> {
    request: &'a EntityRequest,
    number: u64,
    sent: oneshot::Receiver<Result<SentRequest, SystemError>>,
}

impl LinedUp<'_> {
    async fn wait(mut self, call: &RemoteCall) -> Result<SentRequest, SystemError> {
        let EntityRequest { inner, route, .. } = self.request;
        let has_deadline = call.timeout < RemoteCall::UNLIMITED;
        let limit = if has_deadline { call.timeout } else { inner.settings.call_timeout };
        loop {
            // A message without a deadline must not wait forever for an entity that is nowhere.
            let end = if has_deadline { call.deadline } else { actor_core::later(now(), limit) };
            if let Some(sent) = before(inner.runtimes.sleep_until(end), &mut self.sent).await {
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

impl Drop for LinedUp<'_> {
    fn drop(&mut self) {
        let EntityRequest { inner, route, is_one_way, .. } = self.request;
        // Dropped without the lock.
        let _withdrawn = route.line.lock().remove(self.number);
        Entities::of(inner).moves.waiting_messages.fetch_sub((*is_one_way).into(), Ordering::AcqRel);
    }
}

/// Calls an entity, wherever it runs.
pub(crate) async fn call_entity(inner: Arc<Inner>, call: RoutedCall) -> Result<RoutedReply, SystemError> {
    let answer = send_to_entity(inner, call, false, |node, id, to, mut call| match to {
        Destination::Actor(actor) => {
            call.target = actor;
            Box::pin(async move { node.call_encoded(call).await.map(Some) })
        }
        Destination::Here => {
            // The call goes on as a local one.
            arrive(&node.inner, id);
            Box::pin(std::future::ready(Err(moving(id))))
        }
    });
    answer.await?.ok_or(SystemError::Cancelled)
}

/// Sends a one-way message to an entity.
pub(crate) async fn cast_to_entity(inner: Arc<Inner>, call: RoutedCall) -> Result<(), SystemError> {
    let sent =
        send_to_entity(inner, call, true, |node, id, to, call| match to {
            Destination::Actor(actor) => Box::pin(async move {
                node.send_cast(&actor, call.method, call.arguments, call.options).await.map(|()| None)
            }),
            Destination::Here => Box::pin(std::future::ready(cast_here(&node.inner, id, call).map(|()| None))),
        });
    sent.await.map(drop)
}

/// Has `send` send a copy of the call each time that the entity is found.
async fn send_to_entity(
    inner: Arc<Inner>,
    RoutedCall { target, method, arguments, options }: RoutedCall,
    is_one_way: bool,
    send: fn(Node, &EntityId, Destination, RoutedCall) -> Sending,
) -> Result<Option<RoutedReply>, SystemError> {
    let (route, recorded) = (Entities::of(&inner).known(&target)?, RecordedArguments::new(arguments));
    let (node, id, sent) = (Node::without_guard(inner.clone()), route.id.clone(), options.clone());
    let bytes = recorded.length();
    let copy = move || RoutedCall { target, method, arguments: recorded.copy(), options: sent.clone() };
    // On the calendar, because the machine may sleep meanwhile.
    let begun = options.once.map(|_| calendar_time());
    let send = Box::new(move |to| -> Sending {
        if begun.is_some_and(|begun| calendar_distance(begun, calendar_time()) > ATTEMPT_WAIT_MAX) {
            let what = format!("the call has waited too long until {id} was found").into();
            return Box::pin(std::future::ready(Err(SystemError::Overloaded { what })));
        }
        send(node.clone(), &id, to, copy())
    });
    EntityRequest { inner, route, is_one_way, bytes, send }.reach(&options).await
}

/// Delivers a one-way message to an entity that has moved to this node.
fn cast_here(inner: &Arc<Inner>, id: &EntityId, call: RoutedCall) -> Result<(), SystemError> {
    let RoutedCall { method, arguments, options, .. } = call;
    arguments.check(method.name())?;
    let entity = Entities::of(inner).host(id.kind()).and_then(|host| host.entity(id.key()));
    let entity = entity.ok_or(SystemError::ShuttingDown)?;
    let mut incoming = IncomingCall::new(options.timeout);
    incoming.deadline = incoming.deadline.map(|_| options.deadline);
    (incoming.parent, incoming.trace) = (options.parent, options.trace);
    send_here(
        inner,
        (id.actor_id(), &entity),
        method,
        Encoded::departing(arguments.body, arguments.references),
        incoming,
    );
    Ok(())
}

/// Finds an entity, and returns the answer to the request that `ask` makes there. Follows the entity if it has moved.
pub(crate) async fn ask_at_entity<
    T: Send + 'static,
    Asking: Future<Output = Result<T, SystemError>> + Send + 'static,
>(
    inner: &Arc<Inner>,
    id: EntityId,
    call: &RemoteCall,
    ask: impl Fn(Destination) -> Result<Asking, SystemError> + Send + Sync + 'static,
) -> Result<T, SystemError> {
    let answer = Arc::new(Mutex::new(None));
    let answer_to = answer.clone();
    let send = Box::new(move |to| -> Sending {
        let (asking, answer_to) = (ask(to), answer_to.clone());
        Box::pin(async move {
            let answer = asking?.await?;
            *lock(&answer_to) = Some(answer);
            Ok(None)
        })
    });
    let route = Entities::of(inner).route(id);
    EntityRequest { inner: inner.clone(), route, is_one_way: false, bytes: 0, send }.reach(call).await?;
    lock(&answer).take().ok_or(SystemError::Cancelled)
}

/// Waits until the messages that this node has sent to an entity so far are in its mailbox.
pub(crate) async fn deliver_messages(inner: &Arc<Inner>, id: &EntityId) {
    let Some(route) = Entities::of(inner).existing(id).filter(|route| route.line.lock().has_task) else { return };
    let (node, id, call) = (inner.clone(), id.clone(), RemoteCall::new(inner.settings.call_timeout));
    let asked = call.clone();
    // A look-up follows the messages on their connection.
    let send = Box::new(move |to| -> Sending {
        let (inner, id, call) = (node.clone(), id.clone(), asked.clone());
        Box::pin(async move {
            if let Destination::Actor(actor) = to
                && ask_behind(&inner, actor, &id, &call).await == Ok(actor)
            {
                // The node keeps the actor for this reference, until it is dropped.
                drop(inner.hold_from(actor.node(), &actor));
            }
            Ok(None)
        })
    });
    let _ = EntityRequest { inner: inner.clone(), route, is_one_way: false, bytes: 0, send }.reach(&call).await;
}

/// Queues an encoded one-way message for an actor of this node.
fn send_here(
    inner: &Arc<Inner>,
    (id, actor): (ActorId, &AnyLocal<Node>),
    method: &'static MethodInfo,
    arguments: Encoded,
    call: IncomingCall,
) {
    let mut handler = EncodedReply::new(inner, method);
    handler.message_to = Some(id);
    let mut decoder = NodeDecoder::new(arguments.body, inner.decode_context());
    decoder.set_streams(arguments.streams);
    actor.execute(method, decoder, NodeHandler::Encoded(handler), call);
}
