//! The calls and messages of this node to one entity that runs elsewhere, in their order.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use actor_core::{ActorId, NodeId, SystemError};
use actor_wire::{lock, now};
use tokio::sync::Notify;

use crate::{extensions::cluster::ClusterView, node::actors::held::HeldActor};

/// For how long after a look-up one-way messages are sent to the place that it has found.
///
/// A message has no reply that could report a move. So its sender asks again, and a node that shuts down accepts
/// messages for this long after its last answer.
pub(crate) const PLACE_TIME_MAX: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(crate) struct Line {
    state: Mutex<LineState>,
    /// Wakes the task that looks for the entity.
    pub(crate) changed: Notify,
}

#[derive(Default)]
pub(crate) struct LineState {
    pub(crate) place: Option<Place>,
    /// The requests that wait until the entity is found, by number.
    waiting: BTreeMap<u64, Waiting>,
    waiting_bytes: u64,
    last_number: u64,
    /// The number of requests that were sent, and may still be refused.
    pub(crate) in_flight: usize,
    /// The node to which messages were sent since it was last asked. It has to be asked before another node is sent
    /// anything, which would overtake the messages that it forwards.
    pub(crate) unconfirmed: Option<NodeId>,
    /// The actor to which the latest message was sent. A look-up must not overtake the messages that wait for it.
    pub(crate) messaged: Option<ActorId>,
    /// `true` while a task looks for the entity, or will ask about messages.
    pub(crate) has_task: bool,
    /// `true` while that task sends the waiting requests.
    pub(crate) is_sending: bool,
    /// How often the entity was not found since the last request has reached it.
    pub(crate) misses: u32,
    /// Why it was not found the last time.
    pub(crate) error: Option<SystemError>,
    /// Counts the nodes that were asked because none was known to host the entity.
    pub(crate) guesses: usize,
}

/// Where an entity was found.
pub(crate) struct Place {
    pub(crate) actor: ActorId,
    #[allow(dead_code, reason = "it keeps the actor known to its node")]
    pub(crate) held: Arc<HeldActor>,
    pub(crate) asked_at: Instant,
    /// The members at that time, and which of them should have run the entity.
    pub(crate) view: ClusterView,
    pub(crate) owner: Option<NodeId>,
}

/// Where a request is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Destination {
    Here,
    Actor(ActorId),
}

pub(crate) struct Waiting {
    pub(crate) bytes: u64,
    /// Sends the request, or fails it.
    pub(crate) send: Box<dyn FnOnce(Result<Destination, SystemError>) + Send>,
}

impl Line {
    pub(crate) fn lock(&self) -> MutexGuard<'_, LineState> {
        lock(&self.state)
    }
}

impl LineState {
    /// Returns the number of a new request. It keeps it if it has to be sent again.
    pub(crate) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// Returns the number of waiting requests, and their bytes.
    pub(crate) fn waiting(&self) -> (usize, u64) {
        (self.waiting.len(), self.waiting_bytes)
    }

    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn push(&mut self, number: u64, waiting: Waiting) {
        self.waiting_bytes += waiting.bytes;
        self.waiting.insert(number, waiting);
    }

    pub(crate) fn pop(&mut self) -> Option<Waiting> {
        self.remove(*self.waiting.first_key_value()?.0)
    }

    pub(crate) fn remove(&mut self, number: u64) -> Option<Waiting> {
        self.waiting.remove(&number).inspect(|waiting| self.waiting_bytes -= waiting.bytes)
    }

    /// Forgets where the entity was, unless that has changed since.
    pub(crate) fn has_left(&mut self, was: ActorId) {
        if self.place.take_if(|place| place.actor == was).is_some() {
            self.misses = self.misses.saturating_add(1);
        }
    }
}

impl Place {
    pub(crate) fn is_recent(&self) -> bool {
        now().saturating_duration_since(self.asked_at) < PLACE_TIME_MAX
    }
}
