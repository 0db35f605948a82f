//! The peer's actors that take no casts for now, and the calls and casts that wait for them.

use std::{collections::BTreeMap, ops::Bound};

use super::event::CallKey;

/// Largest number of actors with a queue. A peer that follows the protocol pauses less than a tenth of this: it returns
/// too little credit in advance for more actors to fill up.
const ACTORS_MAX: usize = 1024;

/// A queue for each actor that is paused, was resumed and has not got all of its requests yet, or has used up its share of
/// the connection.
#[derive(Debug, Default)]
pub(crate) struct PausedActors {
    queues: BTreeMap<u64, ActorQueue>,
    /// Number of requests in all queues.
    count: usize,
    last_place: u64,
    /// The actor whose queue a request has left last.
    last_served: u64,
}

#[derive(Debug, Default)]
struct ActorQueue {
    is_paused: bool,
    /// The requests by their places, which give their order.
    requests: BTreeMap<u64, CallKey>,
    bytes: u64,
}

/// The first request in the queue of an actor.
pub(crate) struct FirstRequest {
    pub(crate) instance: u64,
    pub(crate) key: CallKey,
    pub(crate) is_paused: bool,
}

impl PausedActors {
    /// Pauses or resumes an actor. Returns `false` if that changes nothing, or if too many are paused.
    pub(crate) fn set(&mut self, instance: u64, is_paused: bool) -> bool {
        if self.queues.len() >= ACTORS_MAX && !self.contains(instance) {
            return false;
        }
        let queue = self.queues.entry(instance).or_default();
        let was_paused = std::mem::replace(&mut queue.is_paused, is_paused);
        self.remove_if_over(instance);
        was_paused != is_paused
    }

    /// Gives an actor a queue, so that its waiting requests hold up no others. A request has to be pushed next.
    pub(crate) fn hold_back(&mut self, instance: u64) {
        if self.queues.len() < ACTORS_MAX {
            self.queues.entry(instance).or_default();
        }
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    /// Returns `true` if requests to the actor have to pass through its queue.
    #[inline]
    pub(crate) fn contains(&self, instance: u64) -> bool {
        !self.is_empty() && self.queues.contains_key(&instance)
    }

    #[inline]
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Returns the number of requests that wait for the actor, and their bytes.
    #[inline]
    pub(crate) fn waiting_for(&self, instance: u64) -> (usize, u64) {
        self.queues.get(&instance).map_or((0, 0), |queue| (queue.requests.len(), queue.bytes))
    }

    /// Appends a request to the actor's queue, and returns its place. Returns `None` if the actor has no queue.
    pub(crate) fn push(&mut self, instance: u64, key: CallKey, length: u64) -> Option<u64> {
        let queue = self.queues.get_mut(&instance)?;
        self.last_place = self.last_place.saturating_add(1);
        queue.requests.insert(self.last_place, key);
        queue.bytes = queue.bytes.saturating_add(length);
        self.count = self.count.saturating_add(1);
        Some(self.last_place)
    }

    pub(crate) fn remove(&mut self, instance: u64, place: u64, length: u64) {
        if let Some(queue) = self.queues.get_mut(&instance)
            && queue.requests.remove(&place).is_some()
        {
            queue.bytes = queue.bytes.saturating_sub(length);
            self.count = self.count.saturating_sub(1);
            self.last_served = instance;
            self.remove_if_over(instance);
        }
    }

    /// Returns the first request of each actor that has one. They take turns, beginning behind the actor that was served last.
    pub(crate) fn first_requests(&self) -> Vec<FirstRequest> {
        let behind = self.queues.range((Bound::Excluded(self.last_served), Bound::Unbounded));
        let mut requests = Vec::new();
        for (instance, queue) in behind.chain(self.queues.range(..=self.last_served)) {
            if let Some((_, key)) = queue.requests.first_key_value() {
                requests.push(FirstRequest { instance: *instance, key: *key, is_paused: queue.is_paused });
            }
        }
        requests
    }

    /// Removes the queue of an actor that is not paused and has no requests, so that its next ones go directly.
    fn remove_if_over(&mut self, instance: u64) {
        if self.queues.get(&instance).is_some_and(|queue| !queue.is_paused && queue.requests.is_empty()) {
            self.queues.remove(&instance);
        }
    }
}
