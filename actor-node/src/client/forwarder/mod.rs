//! Sends the requests for an actor that has to be found, and may move: a service or an entity.
//!
//! Requests keep their order. While the actor's place is known, each is sent at once. Otherwise it waits in the queue
//! (`queue.rs`), and one task searches for the actor and sends the requests (`search.rs`). A request that was refused
//! without running waits again, ahead of later ones.
//!
//! Services and entities each give their forwarder a `Locator`, which finds the actor. An entity's former node passes
//! messages on to the new one. So the sender lets the former node confirm that it has done so, before it sends anything
//! to another node.
//!
//! A one-way message has no reply that could refuse it. So the sender keeps asking for the actor's place while messages
//! wait in the session, and a server that shuts down serves them until the last one has arrived (`promise.rs`). When a
//! look-up is refused, the forwarder takes back the requests that have not left. It then waits until the former server
//! has run the rest.

pub(crate) mod forwarded;
pub(crate) mod queue;
pub(crate) mod search;

use std::{
    sync::{Arc, Mutex, MutexGuard},
    task::Waker,
    time::Duration,
};

use actor_core::{ActorId, BoxFuture, CallSide, Header, MethodInfo, Outcome, SystemError};
use actor_wire::lock;
use tokio::sync::Notify;

use self::queue::{Queue, Queued};
use super::{
    request::{KeptArguments, Request},
    send::{Reply, Sending, count_failed_call, failed},
};
use crate::{
    Limits,
    node::{Inner, Node},
};

pub(crate) use self::forwarded::Forwarded;

/// Knows or finds where the actor of a reference is.
pub(crate) trait Locator: Send + Sync {
    fn forwarder(&self) -> &Forwarder;

    /// Returns what errors call the actor.
    fn name(&self) -> String;

    /// Returns where the actor was found, and for how long a request of this kind may still go there.
    ///
    /// Called with the queue locked.
    fn known(&self, inner: &Arc<Inner>, kind: RequestKind) -> Option<(Destination, Duration)>;

    /// Looks for the actor. Returns `None` if it was not found this time.
    ///
    /// # Errors
    /// If searching on is useless. The waiting requests fail with that error.
    fn locate<'a>(&'a self, inner: &'a Arc<Inner>) -> BoxFuture<'a, Result<Option<Destination>, SystemError>>;

    /// Waits until later requests can overtake none that went to the former actor: its refusals should have arrived.
    fn await_former<'a>(&'a self, inner: &'a Arc<Inner>, former: ActorId) -> BoxFuture<'a, ()>;

    /// Called when a search has ended. The locator is kept alive until the returned future has completed.
    fn after_search(&self, _: &Inner) -> Option<BoxFuture<'static, ()>> {
        None
    }
}

/// The kinds of requests, by what this node can do if one is refused.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum RequestKind {
    /// A call, which is sent again.
    Call,
    /// A call with streams among its arguments, which fails. Streams can be sent only once.
    CallWithStreams,
    /// A one-way message. Its refusal goes unnoticed.
    Message,
    /// A watch, or a request to stop, kill or link. Its refusal goes unnoticed, too.
    Signal,
}

impl RequestKind {
    pub(crate) fn of(request: &Request<KeptArguments>) -> Self {
        if request.is_one_way {
            Self::Message
        } else if request.has_streams() {
            Self::CallWithStreams
        } else {
            Self::Call
        }
    }
}

/// Where a request is sent.
#[derive(Clone)]
pub(crate) struct Destination {
    pub(crate) actor: ActorId,
    /// A handle that may remember the link. It is shared, because a clone of it changes several counters.
    pub(crate) node: Arc<Node>,
}

/// The requests of this node for the references with one id.
pub(crate) struct Forwarder {
    /// A request whose destination is this id stays on this node, and is not repeated.
    id: ActorId,
    /// `true` if a node that the actor has left passes its messages on. It then has to confirm that it has done so before
    /// another node is sent anything, which would overtake them.
    confirms_messages: bool,
    queue: Mutex<Queue>,
    /// Wakes the search when a request begins to wait, and when the refusals that it waits for have arrived.
    changed: Notify,
}

impl Forwarder {
    pub(crate) fn new(id: ActorId, confirms_messages: bool) -> Self {
        Self { id, confirms_messages, queue: Mutex::default(), changed: Notify::new() }
    }

    pub(crate) fn queue(&self) -> MutexGuard<'_, Queue> {
        lock(&self.queue)
    }

    /// Returns the actor to which the latest request was sent, or which was found since.
    pub(crate) fn actor(&self) -> Option<ActorId> {
        self.queue().actor
    }

    /// Records that the actor is lost, and lets the requests wait again that have not left their connection's queue. Those
    /// that cannot be repeated fail with `error`.
    pub(crate) fn take_back(&self, error: &SystemError) {
        let in_flight: Vec<_> = {
            let mut queue = self.queue();
            queue.is_lost = true;
            queue.in_flight.values().cloned().collect()
        };
        // The latest is taken back first. Otherwise it could leave while an earlier one waits again, and overtake that.
        for entry in in_flight.iter().rev() {
            if !entry.change(|state| entry.take_back(self, state, error)) {
                break;
            }
        }
    }

    /// Counts the result of a request, unless it is a call that goes on as a local one.
    fn count(&self, inner: &Inner, request: &Queued, result: Result<&Reply, &SystemError>) {
        let Some(method) = request.method else { return };
        let is_unexecuted = result.is_err_and(|error| error.outcome() == Outcome::NotExecuted);
        if is_unexecuted && self.actor() == Some(self.id) {
            return;
        }
        count_result(inner, method, request.kind, &request.header, result);
    }
}

/// Forwards a call or a message. `send` gets a copy of it for each attempt. The statistics count a call once.
pub(crate) fn forward_request(
    inner: &Arc<Inner>,
    locator: Arc<dyn Locator>,
    request: Request,
    waker: &Waker,
    send: impl Fn(&Node, Request, &Waker) -> Sending + Send + Sync + 'static,
) -> Sending {
    let method = request.method;
    let checked = request.arguments.check(method.name());
    let request = request.keep();
    let queued = Queued {
        kind: RequestKind::of(&request),
        method: Some(method),
        header: request.header.times_to_begin(),
        bytes: request.arguments.body.length() as u64,
        has_streams: request.has_streams(),
        send: Box::new(move |to, waker| send(&to.node, request.copy_for(to.actor), waker)),
    };
    match checked {
        Ok(()) => Forwarded::begin(inner, locator, queued, waker),
        Err(error) => refuse(inner, locator.forwarder(), &queued, error),
    }
}

/// Fails a request that has not entered the queue.
#[cold]
fn refuse(inner: &Inner, forwarder: &Forwarder, request: &Queued, error: SystemError) -> Sending {
    forwarder.count(inner, request, Err(&error));
    Sending::Later(failed(error))
}

/// Adds the result of a request's last attempt to the statistics.
pub(crate) fn count_result(
    inner: &Inner,
    method: &'static MethodInfo,
    kind: RequestKind,
    header: &Header,
    result: Result<&Reply, &SystemError>,
) {
    match result {
        Err(error) if kind != RequestKind::Message => count_failed_call(inner, method, header, error),
        // The reply of a peer was counted when it arrived.
        Ok(Reply::OfThisNode { elapsed, .. }) => inner.statistics.count_and_time(method, CallSide::Caller, *elapsed),
        _ => {}
    }
}

/// Returns `true` if a request may wait for its actor beside `others`. `bytes` is the length of the arguments of all.
pub(crate) fn may_wait(limits: &Limits, others: usize, bytes: u64) -> bool {
    others == 0 || (others < limits.calls_waiting_max && bytes <= limits.calls_waiting_bytes_max)
}

/// Has `ask` make a call of its own to the actor, in order with the other requests. Repeats that if the actor has moved.
#[allow(dead_code, reason = "only extensions need it, and a build may have none that does")]
pub(crate) async fn forward_call_with<T: Send + 'static>(
    inner: &Arc<Inner>,
    locator: Arc<dyn Locator>,
    header: Header,
    ask: impl Fn(Destination) -> BoxFuture<'static, Result<T, SystemError>> + Send + Sync + 'static,
) -> Result<T, SystemError> {
    forward_other(inner, locator, RequestKind::Call, header, ask).await
}

/// Calls `signal` with the actor, in order with the calls, and returns its result. Waits as long as a call would.
pub(crate) fn forward_signal<T: Send + 'static>(
    inner: &Arc<Inner>,
    locator: Arc<dyn Locator>,
    signal: impl Fn(&Node, ActorId) -> T + Send + Sync + 'static,
) -> BoxFuture<'static, Result<T, SystemError>> {
    let inner = inner.clone();
    let header = Header::new(inner.settings.call_timeout);
    let send = move |to: Destination| Box::pin(std::future::ready(Ok(signal(&to.node, to.actor)))) as _;
    Box::pin(async move { forward_other(&inner, locator, RequestKind::Signal, header, send).await })
}

/// Forwards something whose result is no reply. The result waits in a place of its own, so the queue is compiled once.
async fn forward_other<T: Send + 'static>(
    inner: &Arc<Inner>,
    locator: Arc<dyn Locator>,
    kind: RequestKind,
    header: Header,
    send: impl Fn(Destination) -> BoxFuture<'static, Result<T, SystemError>> + Send + Sync + 'static,
) -> Result<T, SystemError> {
    let result = Arc::new(Mutex::new(None));
    let place = result.clone();
    let send = Box::new(move |to, _: &Waker| {
        let sending = send(to);
        let place = place.clone();
        Sending::Later(Box::pin(async move {
            let value = sending.await?;
            *lock(&place) = Some(value);
            Ok(Reply::None)
        }))
    });
    let queued = Queued { kind, method: None, header, bytes: 0, has_streams: false, send };
    Forwarded::begin(inner, locator, queued, Waker::noop()).await?;
    lock(&result).take().ok_or(SystemError::Cancelled)
}
