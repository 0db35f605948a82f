//! The requests of a forwarder, in their order.
//!
//! The search sends the requests that wait, and polls those in flight. So a caller that does not poll its call holds up
//! no others, and is not overtaken.
//!
//! An entry's lock is taken before that of the queue.

use std::{
    collections::BTreeMap,
    mem,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
    time::Duration,
};

use actor_core::{ActorId, Header, MethodInfo, Outcome, Pauses, SystemError};
use actor_wire::{Instant, later, lock, now, now_or_never};

use super::{Destination, Forwarder, Locator, RequestKind, may_wait};
use crate::{
    actors::freshness::RENEWAL_TIME,
    client::send::{Reply, Sending},
    node::Inner,
};

#[derive(Default)]
pub(crate) struct Queue {
    /// The actor to which the latest request was sent, or which was found since.
    pub(super) actor: Option<ActorId>,
    /// `true` if that actor has refused a request, or was not found again.
    pub(crate) is_lost: bool,
    /// How often the actor was missed since a request has last reached it.
    pub(crate) misses: u32,
    /// The pauses between searches, from the second miss on.
    pub(super) pauses: Option<Pauses>,
    /// The error for a request that waits until its deadline, if the reason is known.
    pub(crate) cause: Option<SystemError>,
    /// The actor of the latest message, until its node has [confirmed](Forwarder::confirms_messages) that. The number
    /// changes with each message.
    pub(crate) unconfirmed: Option<(ActorId, u64)>,
    /// When the actor, or a server that is about to make way for it, was last known to be there.
    pub(crate) reached_at: Option<Instant>,
    /// The number of the latest message to the actor's node, until a later call was answered.
    pub(super) latest_message: Option<u64>,
    /// `true` once there was a request that cannot be repeated.
    pub(crate) has_unrepeatable: bool,
    /// `true` while the task of the search runs.
    pub(crate) is_searching: bool,
    /// `true` if the search has to look for the actor although no request waits.
    pub(super) is_outdated: bool,
    /// `true` from the moment at which the search has found the actor, until it has sent the waiting requests.
    pub(super) is_sending: bool,
    pub(super) waiting: BTreeMap<u64, Arc<Entry>>,
    waiting_bytes: u64,
    pub(super) in_flight: BTreeMap<u64, Arc<Entry>>,
    last_number: u64,
}

/// What the queue knows of a request: how to send it, and until when.
pub(super) struct Queued {
    pub(super) kind: RequestKind,
    /// The method for which the statistics count the result, if they do.
    pub(super) method: Option<&'static MethodInfo>,
    pub(super) header: Header,
    pub(super) bytes: u64,
    /// Streams can be sent only once.
    pub(super) has_streams: bool,
    pub(super) send: SendAttempt,
}

/// Sends a request once. The waker is that of its caller.
type SendAttempt = Box<dyn Fn(Destination, &Waker) -> Sending + Send + Sync>;

/// A request with its place in the queue, and its progress.
pub(super) struct Entry {
    number: u64,
    pub(super) request: Queued,
    pub(super) state: Mutex<EntryState>,
}

pub(super) struct EntryState {
    pub(super) stage: Stage,
    /// Wakes the caller.
    pub(super) waker: Waker,
}

pub(super) enum Stage {
    Waiting,
    InFlight(ActorId, Sending),
    /// `None` once the caller has taken the result, or has given up.
    Ended(Option<Result<Reply, SystemError>>),
}

impl Entry {
    #[inline]
    pub(super) fn new(number: u64, request: Queued, waker: Waker) -> Arc<Self> {
        let state = Mutex::new(EntryState { stage: Stage::Waiting, waker });
        Arc::new(Self { number, request, state })
    }

    /// Sends a request that has [departed](Queue::depart). Returns `true` if a search has to be started: it confirms a
    /// message, and asks again for as long as one waits for room.
    #[inline]
    pub(super) fn send(self: &Arc<Self>, forwarder: &Forwarder, to: Destination, state: &mut EntryState) -> bool {
        let actor = to.actor;
        let mut sending = (self.request.send)(to, &state.waker);
        // A call that is in a link needs no poll until its caller is woken.
        if sending.has_waker() {
            state.stage = Stage::InFlight(actor, sending);
            return false;
        }
        let mut is_unconfirmed = false;
        let is_message = self.request.kind == RequestKind::Message && actor != forwarder.id;
        if forwarder.confirms_messages && is_message {
            // The message leaves first, because a look-up that is ahead of it does not confirm it. It is marked before it
            // stops being in flight, so that no later request slips through in between.
            if let Some(sent) = now_or_never(Pin::new(&mut sending)) {
                sending = Sending::Later(Box::pin(std::future::ready(sent)));
            }
            let mut queue = forwarder.queue();
            let number = queue.next_number();
            queue.unconfirmed = Some((actor, number));
            is_unconfirmed = true;
        }
        state.stage = Stage::InFlight(actor, sending);
        self.check(forwarder, state);
        let waits_for_room = is_message && matches!(state.stage, Stage::InFlight(..));
        (is_unconfirmed || waits_for_room) && !forwarder.queue().is_searching
    }

    /// Polls a request that is in flight. If it was refused, it waits again.
    pub(super) fn check(self: &Arc<Self>, forwarder: &Forwarder, state: &mut EntryState) {
        if let Some(result) = self.poll_attempt(forwarder, state) {
            state.stage = Stage::Ended(Some(result));
        }
    }

    /// Does what `check` does, but returns a final result instead of storing it.
    #[inline(always)]
    pub(super) fn poll_attempt(
        self: &Arc<Self>,
        forwarder: &Forwarder,
        state: &mut EntryState,
    ) -> Option<Result<Reply, SystemError>> {
        let Stage::InFlight(actor, sending) = &mut state.stage else { return None };
        let Poll::Ready(result) = Pin::new(sending).poll(&mut Context::from_waker(&state.waker)) else { return None };
        let mut queue = forwarder.queue();
        queue.remove(forwarder, self);
        let refusal = result.as_ref().err().filter(|error| error.may_have_moved() && *actor != forwarder.id);
        match refusal {
            // The actor may have been found elsewhere since.
            Some(error) if queue.actor == Some(*actor) && !queue.is_lost => queue.miss(error),
            Some(_) => {}
            None => queue.misses = 0,
        }
        // The reply to a later call shows that the latest message has arrived, so a move cannot leave it behind.
        if result.is_ok()
            && self.request.kind == RequestKind::Call
            && queue.latest_message.is_some_and(|number| number < self.number)
        {
            queue.latest_message = None;
        }
        let is_repeated = refusal.is_some_and(|error| error.outcome() == Outcome::NotExecuted)
            && !self.request.has_streams
            && !self.is_overdue();
        if is_repeated {
            queue.wait(self);
            drop(queue);
            state.stage = Stage::Waiting;
            return None;
        }
        drop(queue);
        state.stage = Stage::Ended(None);
        Some(result)
    }

    /// Lets a request wait again if it has not left its connection's queue. A request with streams fails instead.
    /// Returns `false` if it cannot be withdrawn but may still leave. Earlier requests must then stay in flight.
    pub(super) fn take_back(
        self: &Arc<Self>,
        forwarder: &Forwarder,
        state: &mut EntryState,
        error: &SystemError,
    ) -> bool {
        let Stage::InFlight(_, sending) = &mut state.stage else { return true };
        if !sending.withdraw() {
            return !matches!(sending, Sending::Forwarded(_) | Sending::Later(_));
        }
        if self.request.has_streams {
            let is_unexecuted = error.outcome() == Outcome::NotExecuted;
            self.end(forwarder, state, Some(if is_unexecuted { error.clone() } else { SystemError::ShuttingDown }));
        } else {
            state.stage = Stage::Waiting;
            let mut queue = forwarder.queue();
            queue.remove(forwarder, self);
            queue.wait(self);
        }
        true
    }

    /// Returns the time that the request may wait. One without a deadline must not wait forever for an actor that is nowhere.
    pub(super) fn timeout(&self, inner: &Inner) -> Duration {
        let header = &self.request.header;
        if header.deadline.is_some() { header.timeout } else { inner.settings.call_timeout }
    }

    pub(super) fn is_overdue(&self) -> bool {
        self.request.header.deadline.is_some_and(|deadline| deadline <= now())
    }

    /// Ends a request that has waited for too long.
    pub(super) fn expire(&self, inner: &Inner, forwarder: &Forwarder, state: &mut EntryState) {
        let cause = forwarder.queue().cause.clone();
        let after = self.timeout(inner);
        let error = cause.unwrap_or(SystemError::Deadline { after, outcome: Outcome::NotExecuted });
        self.end(forwarder, state, Some(inner.unless_runtime_has_ended(error)));
    }

    /// Takes a request out of the queue, and fails it with `error`. `None` means that its caller has given up.
    pub(super) fn end(&self, forwarder: &Forwarder, state: &mut EntryState, error: Option<SystemError>) {
        if !matches!(mem::replace(&mut state.stage, Stage::Ended(error.map(Err))), Stage::Ended(_)) {
            forwarder.queue().remove(forwarder, self);
        }
    }

    /// Changes the request on the search's task, and wakes its caller unless it is in flight afterwards.
    pub(super) fn change<R>(&self, change: impl FnOnce(&mut EntryState) -> R) -> R {
        let mut state = lock(&self.state);
        let result = change(&mut state);
        if !matches!(state.stage, Stage::InFlight(..)) {
            state.waker.wake_by_ref();
        }
        result
    }
}

impl Queue {
    /// Returns where a new request goes at once, or `None` if it has to wait.
    ///
    /// # Errors
    /// Fails with `Overloaded` if too many requests wait.
    #[inline]
    pub(super) fn admit(
        &mut self,
        inner: &Arc<Inner>,
        locator: &dyn Locator,
        request: &Queued,
    ) -> Result<Option<Destination>, SystemError> {
        if request.kind != RequestKind::Call {
            self.has_unrepeatable = true;
        }
        let known = locator.known(inner, request.kind);
        let Some((to, time_left)) = known.filter(|(to, left)| !left.is_zero() && self.is_open_to(to.actor)) else {
            if may_wait(&inner.limits, self.waiting.len(), self.waiting_bytes + request.bytes) {
                return Ok(None);
            }
            let what = format!(
                "too many calls wait until {} is found (see `Limits::calls_waiting_max` and `calls_waiting_bytes_max`)",
                locator.name()
            );
            return Err(SystemError::Overloaded { what: what.into() });
        };
        // A connection limits what waits for it. A mailbox does not.
        if to.actor.node() == inner.id
            && request.kind == RequestKind::Message
            && self.in_flight.len() >= inner.limits.calls_waiting_max
        {
            let what = format!(
                "too many messages wait for {}, which does not keep up (see `Limits::calls_waiting_max`)",
                locator.name()
            );
            return Err(SystemError::Overloaded { what: what.into() });
        }
        if time_left < RENEWAL_TIME && !self.is_searching {
            self.is_outdated = true;
        }
        self.actor = Some(to.actor);
        self.is_lost = false;
        Ok(Some(to))
    }

    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn has_waiting_calls(&self) -> bool {
        self.waiting.values().any(|entry| entry.request.kind != RequestKind::Message)
    }

    pub(crate) fn has_waiting_messages(&self) -> bool {
        self.waiting.values().any(|entry| entry.request.kind == RequestKind::Message)
    }

    /// Returns `true` if messages wait for room on the actor's connection, or in its mailbox on this node.
    pub(crate) fn has_messages_in_flight(&self) -> bool {
        self.first_message_in_flight().is_some()
    }

    pub(super) fn first_message_in_flight(&self) -> Option<&Arc<Entry>> {
        self.in_flight.values().find(|entry| entry.request.kind == RequestKind::Message)
    }

    /// Returns until when a message without a deadline goes on waiting, after it has waited for `time`. It does so if the
    /// actor is there, and its node is only slow to answer, or busy with earlier messages.
    pub(super) fn extension(&self, inner: &Arc<Inner>, locator: &dyn Locator, time: Duration) -> Option<Instant> {
        let is_there = !self.is_lost && self.actor.is_some() && locator.known(inner, RequestKind::Call).is_some();
        let is_busy = is_there || self.is_sending || self.unconfirmed.is_some();
        let reached_at = if is_busy { now() } else { self.reached_at? };
        Some(later(reached_at, time)).filter(|end| now() < *end)
    }

    /// Records that the actor was not where it was expected.
    pub(crate) fn miss(&mut self, error: &SystemError) {
        self.is_lost = true;
        self.misses = self.misses.saturating_add(1);
        let is_refusal = error.may_have_moved() && error.outcome() == Outcome::NotExecuted;
        self.cause = if is_refusal { Some(error.clone()) } else { None };
    }

    /// Returns `true` if a new request to this actor would overtake no other.
    fn is_open_to(&self, actor: ActorId) -> bool {
        let is_in_order = match self.actor {
            Some(last) if last == actor => !self.is_lost,
            _ => self.in_flight.is_empty(),
        };
        is_in_order && self.is_confirmed_for(actor) && self.waiting.is_empty() && !self.is_sending
    }

    /// Returns `false` if the latest message went to another node than this actor's, and is not confirmed yet. A
    /// request to this actor could overtake that message.
    pub(super) fn is_confirmed_for(&self, actor: ActorId) -> bool {
        self.unconfirmed.is_none_or(|(messaged, _)| messaged.node() == actor.node())
    }

    pub(super) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(super) fn wait(&mut self, entry: &Arc<Entry>) {
        self.waiting_bytes += entry.request.bytes;
        self.waiting.insert(entry.number, entry.clone());
    }

    /// Counts a request as in flight. It must not be among the waiting ones.
    pub(super) fn depart(&mut self, entry: &Arc<Entry>) {
        if entry.request.kind == RequestKind::Message {
            self.latest_message = Some(entry.number);
        }
        self.in_flight.insert(entry.number, entry.clone());
    }

    /// Takes a request out of the queue. Wakes the search if it may be waiting for the last request in flight.
    pub(super) fn remove(&mut self, forwarder: &Forwarder, entry: &Entry) {
        if self.in_flight.remove(&entry.number).is_some() {
            if self.is_sending && self.in_flight.is_empty() {
                forwarder.changed.notify_waiters();
            }
        } else if self.waiting.remove(&entry.number).is_some() {
            self.waiting_bytes -= entry.request.bytes;
        }
    }
}
