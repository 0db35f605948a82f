//! The requests of this node to one service, in their order.
//!
//! While the queue is open, a request is sent at once. Otherwise it waits, and the search sends it. The search also polls
//! the requests that were sent, so a caller that does not poll its call holds up no others, and is not overtaken.
//!
//! A request's lock is taken before that of the queue.

use std::{
    collections::BTreeMap,
    future::poll_fn,
    mem,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

use actor_core::{ActorId, Outcome, RemoteCall, SystemError};
use actor_wire::{lock, now};

use super::{
    holder::{Answer, Holder, Sending, TRUST_TIME},
    role::Role,
    search::Search,
    usual_time,
};
use crate::node::{
    Node,
    calls::{recorded_arguments::RecordedArguments, send::RoutedCall},
};

#[derive(Default)]
pub(super) struct Queue {
    /// Where the service was found last.
    pub(super) holder: Option<Arc<Holder>>,
    /// `true` if requests may go straight to the holder. None waits then.
    pub(super) is_open: bool,
    /// `true` if the holder has refused a request since it was found.
    pub(super) has_refused: bool,
    /// Number of holders in a row that have refused a request.
    pub(super) misses: u32,
    pub(super) is_searching: bool,
    /// `true` once there was a request that cannot be repeated.
    pub(super) sends_messages: bool,
    /// Why the service was not found, by the positions of its addresses.
    pub(super) causes: BTreeMap<usize, SystemError>,
    waiting: BTreeMap<u64, Arc<Request>>,
    waiting_bytes: u64,
    sent: BTreeMap<u64, Arc<Request>>,
    last_number: u64,
}

/// What a request sends, and until when.
pub(super) struct Delivery {
    send: Box<dyn Fn(&Holder) -> Sending + Send + Sync>,
    bytes: u64,
    /// The timeout and the deadline. `None` for a request without one.
    time: Option<(Duration, Instant)>,
    kind: RequestKind,
    /// `true` if there are streams, which can be sent only once.
    has_streams: bool,
}

#[derive(PartialEq)]
enum RequestKind {
    /// Only for a call does this node learn of a refusal.
    Call,
    Message,
    Signal,
}

/// A call, a message or a signal.
pub(super) struct Request {
    number: u64,
    delivery: Delivery,
    /// It waits for the service this long, and until then.
    timeout: Duration,
    deadline: Instant,
    state: Mutex<RequestState>,
}

struct RequestState {
    stage: RequestStage,
    /// Wakes the caller.
    waker: Waker,
}

enum RequestStage {
    Waiting,
    Sent(Arc<Holder>, Sending),
    /// `None` once the caller has taken the result, or has given up.
    Ended(Option<Result<Answer, SystemError>>),
}

impl Delivery {
    pub(super) fn of_call(call: RoutedCall, is_one_way: bool) -> Result<Self, SystemError> {
        let RoutedCall { target, method, arguments, options } = call;
        arguments.check(method.name())?;
        let recorded = RecordedArguments::new(arguments);
        let (bytes, has_streams) = (recorded.length(), recorded.has_streams());
        let time = (options.timeout < RemoteCall::UNLIMITED).then_some((options.timeout, options.deadline));
        let send = Box::new(move |holder: &Holder| {
            holder.send(RoutedCall { target, method, arguments: recorded.copy(), options: options.clone() }, is_one_way)
        });
        let kind = if is_one_way { RequestKind::Message } else { RequestKind::Call };
        Ok(Self { send, bytes, time, kind, has_streams })
    }

    pub(super) fn of_signal(send: impl Fn(&Node, ActorId) -> Answer + Send + Sync + 'static) -> Self {
        let send = Box::new(move |holder: &Holder| -> Sending {
            Box::pin(std::future::ready(Ok(send(&holder.node, holder.actor))))
        });
        Self { send, bytes: 0, time: None, kind: RequestKind::Signal, has_streams: false }
    }

    fn is_repeatable(&self) -> bool {
        self.kind == RequestKind::Call && !self.has_streams
    }
}

/// Sends a request after the earlier ones. Repeats that until its deadline, as long as it is known not to have run.
pub(super) async fn deliver(role: Arc<Role>, delivery: Delivery) -> Result<Answer, SystemError> {
    /// Withdraws or cancels a request that has not ended.
    struct Withdraw<'a>(&'a Role, Arc<Request>);
    impl Drop for Withdraw<'_> {
        fn drop(&mut self) {
            let mut state = lock(&self.1.state);
            if !matches!(mem::replace(&mut state.stage, RequestStage::Ended(None)), RequestStage::Ended(_)) {
                self.0.queue().remove(&self.1);
            }
        }
    }

    let request = Withdraw(&role, Request::begin(&role, delivery)?);
    let (request, mut expiry) = (&request.1, None);
    poll_fn(|cx| {
        loop {
            let mut state = lock(&request.state);
            state.waker.clone_from(cx.waker());
            request.check(&role, &mut state);
            match &mut state.stage {
                RequestStage::Ended(result) => {
                    return Poll::Ready(result.take().unwrap_or(Err(SystemError::Cancelled)));
                }
                RequestStage::Sent(..) => return Poll::Pending,
                RequestStage::Waiting => {}
            }
            let expiry = expiry.get_or_insert_with(|| role.inner.runtimes.sleep_until(request.deadline));
            if expiry.as_mut().poll(cx).is_pending() {
                drop(state);
                Search::start(&role);
                return Poll::Pending;
            }
            request.expire(&role, &mut state);
        }
    })
    .await
}

impl Request {
    /// Sends a request at once, or lets it wait.
    fn begin(role: &Arc<Role>, delivery: Delivery) -> Result<Arc<Self>, SystemError> {
        let (timeout, deadline) = delivery.time.unwrap_or_else(|| {
            let usual = usual_time(&role.inner);
            (usual.timeout, usual.deadline)
        });
        let state = Mutex::new(RequestState { stage: RequestStage::Waiting, waker: Waker::noop().clone() });
        let is_repeatable = delivery.is_repeatable();
        let number = role.queue().next_number();
        let request = Arc::new(Self { number, delivery, timeout, deadline, state });
        let (mut state, mut queue) = (lock(&request.state), role.queue());
        queue.sends_messages |= !is_repeatable;
        let holder = queue.holder.clone().filter(|holder| queue.is_open && holder.is_there(&role.name));
        let time_left = holder.as_ref().map_or(Duration::ZERO, |holder| holder.time_left(is_repeatable));
        match holder.filter(|_| !time_left.is_zero()) {
            Some(holder) => {
                queue.sent.insert(number, request.clone());
                drop(queue);
                request.send(role, holder, &mut state);
            }
            None => {
                let (limits, bytes) = (&role.inner.limits, queue.waiting_bytes + request.delivery.bytes);
                if queue.waiting.len() >= limits.calls_waiting_max || bytes > limits.calls_waiting_bytes_max {
                    let what = format!("too many calls wait until service `{}` is found", role.name).into();
                    return Err(SystemError::Overloaded { what });
                }
                queue.wait(&request);
                drop(queue);
            }
        }
        drop(state);
        // The server is asked early, so that a steady flow of requests need not wait for its answer.
        if time_left < TRUST_TIME / 2 {
            Search::start(role);
        }
        Ok(request)
    }

    fn send(self: &Arc<Self>, role: &Role, holder: Arc<Holder>, state: &mut RequestState) {
        let sending = (self.delivery.send)(&holder);
        state.stage = RequestStage::Sent(holder, sending);
        self.check(role, state);
    }

    /// Polls a request that was sent. If it was refused, it waits again.
    fn check(self: &Arc<Self>, role: &Role, state: &mut RequestState) {
        let RequestStage::Sent(holder, sending) = &mut state.stage else { return };
        let Poll::Ready(result) = sending.as_mut().poll(&mut Context::from_waker(&state.waker)) else { return };
        let mut queue = role.queue();
        queue.remove(self);
        let refusal = result.as_ref().err().filter(|error| error.may_have_moved());
        match refusal {
            Some(error) => queue.refused(holder, error),
            None => queue.misses = 0,
        }
        let is_repeated = refusal.is_some_and(|error| error.outcome() == Outcome::NotExecuted)
            && !self.delivery.has_streams
            && now() < self.deadline;
        if is_repeated {
            queue.wait(self);
        }
        drop(queue);
        state.stage = if is_repeated { RequestStage::Waiting } else { RequestStage::Ended(Some(result)) };
    }

    /// Ends a request that has waited until its deadline.
    fn expire(&self, role: &Role, state: &mut RequestState) {
        let mut queue = role.queue();
        queue.remove(self);
        let passed = SystemError::Deadline { after: self.timeout, outcome: Outcome::NotExecuted };
        state.stage = RequestStage::Ended(Some(Err(queue.cause().unwrap_or(passed))));
    }

    /// Changes the request on the search's task, and wakes its caller unless it is in flight afterwards.
    fn change(&self, change: impl FnOnce(&mut RequestState)) {
        let mut state = lock(&self.state);
        change(&mut state);
        if !matches!(state.stage, RequestStage::Sent(..)) {
            state.waker.wake_by_ref();
        }
    }
}

/// Lets the requests wait again whose refusals have arrived. Returns `true` if others are still in flight.
pub(super) fn collect_refusals(role: &Role) -> bool {
    let sent: Vec<_> = role.queue().sent.values().cloned().collect();
    for request in sent {
        request.change(|state| request.check(role, state));
    }
    !role.queue().sent.is_empty()
}

/// Sends the waiting requests to a holder that was just found, and opens the queue. Stops if one of them is refused.
pub(super) fn send_waiting(role: &Role, holder: Holder) {
    let holder = Arc::new(holder);
    let mut queue = role.queue();
    (queue.holder, queue.has_refused) = (Some(holder.clone()), false);
    queue.causes.clear();
    while !queue.has_refused {
        let Some(request) = queue.first_waiting() else {
            queue.is_open = true;
            return;
        };
        drop(queue);
        request.change(|state| match state.stage {
            RequestStage::Waiting if now() >= request.deadline => request.expire(role, state),
            RequestStage::Waiting => {
                let mut queue = role.queue();
                queue.remove(&request);
                queue.sent.insert(request.number, request.clone());
                drop(queue);
                request.send(role, holder.clone(), state);
            }
            // Its caller has just given up.
            _ => {}
        });
        drop(request);
        queue = role.queue();
    }
}

/// Fails the requests that wait now.
pub(super) fn fail_waiting(role: &Role, error: &SystemError) {
    let waiting: Vec<_> = role.queue().waiting.values().cloned().collect();
    for request in waiting {
        request.change(|state| {
            if matches!(state.stage, RequestStage::Waiting) {
                role.queue().remove(&request);
                state.stage = RequestStage::Ended(Some(Err(error.clone())));
            }
        });
    }
}

impl Queue {
    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(super) fn has_waiting_messages(&self) -> bool {
        self.waiting.values().any(|request| request.delivery.kind == RequestKind::Message)
    }

    fn first_waiting(&self) -> Option<Arc<Request>> {
        self.waiting.values().next().cloned()
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn wait(&mut self, request: &Arc<Request>) {
        self.is_open = false;
        self.waiting_bytes += request.delivery.bytes;
        self.waiting.insert(request.number, request.clone());
    }

    fn remove(&mut self, request: &Request) {
        if self.sent.remove(&request.number).is_none() && self.waiting.remove(&request.number).is_some() {
            self.waiting_bytes -= request.delivery.bytes;
        }
    }

    /// Closes the queue, unless the service was found elsewhere since the request was sent.
    fn refused(&mut self, by: &Holder, error: &SystemError) {
        if self.holder.as_ref().is_some_and(|holder| holder.actor == by.actor) {
            self.misses = self.misses.saturating_add((!self.has_refused).into());
            (self.is_open, self.has_refused) = (false, true);
            if error.outcome() == Outcome::NotExecuted {
                self.causes.insert(by.address, error.clone());
            }
        }
    }

    /// Returns the answer of a server, or else why none could be reached.
    fn cause(&self) -> Option<SystemError> {
        let (mut addresses, mut reason) = (Vec::new(), None);
        for cause in self.causes.values() {
            let SystemError::Connect { address, why } = cause else { return Some(cause.clone()) };
            addresses.push(&**address);
            reason = Some(why);
        }
        Some(SystemError::Connect { why: reason?.clone(), address: addresses.join(", ").into() })
    }
}
