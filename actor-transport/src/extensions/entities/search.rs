//! Looks for an entity that runs on another node, and sends the requests that wait for it.
//!
//! There is one task for each such entity, so that requests keep their order.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use actor_core::{ActorId, NodeId, Pauses, RemoteCall, SystemError};
use actor_entity::EntityId;
use actor_wire::{lock, now};
use tokio::time::{sleep, timeout};

use super::{
    line::{Destination, PLACE_TIME_MAX, Place},
    names::{look_up_name, moving, not_hosted},
    placement::{arrive, owner_of},
    table::{Entities, Whereabouts},
};
use crate::{
    extensions::cluster::state::board,
    node::{
        Inner,
        actors::lookup::{LOOK_UP, Sought},
        calls::operation::NODE_INSTANCE,
        extension::Extension,
    },
};

/// The instance number in the answer of a node that does not run the entity, but knows the node that does.
pub(crate) const ASK_THERE: u64 = 0;

/// How many nodes a node asks, each named by the one before, to find an entity.
const HOPS_MAX: usize = 4;
/// How long a node may take to answer the first time. It gets longer with each miss.
const ANSWER_TIME: Duration = Duration::from_secs(2);
/// How long waiting requests leave room for earlier ones, which the entity's former node may be about to refuse.
const REFUSAL_TIME_MAX: Duration = Duration::from_millis(100);

/// The task of a route. If it is dropped before its end, the waiting requests fail.
pub(crate) struct Search {
    inner: Arc<Inner>,
    route: Arc<Whereabouts>,
    is_over: bool,
}

impl Search {
    /// Starts the task. The caller has set `has_task`.
    pub(crate) fn start(inner: &Arc<Inner>, route: &Arc<Whereabouts>) {
        Entities::of(inner).moves.searches.fetch_add(1, Ordering::AcqRel);
        let search = Self { inner: inner.clone(), route: route.clone(), is_over: false };
        inner.clone().run_until_closed(|_| search.run());
    }

    async fn run(mut self) {
        let mut pauses = Pauses::OF_CALLS;
        let mut last = self.route.line.lock().place.as_ref().map(|place| Destination::Actor(place.actor));
        while self.has_work().await {
            if self.route.line.lock().misses > 1 {
                sleep(pauses.take()).await;
            } else {
                pauses = Pauses::OF_CALLS;
            }
            match self.locate().await {
                Ok(Some(found)) => {
                    if last.replace(found) != Some(found) {
                        self.await_refusals().await;
                    }
                    self.send_waiting(found);
                }
                Ok(None) => {}
                Err(error) => self.missed(error),
            }
        }
        // The references of a host do not keep the route. Its next calls need not look again.
        if !arrive(&self.inner, &self.route.id) && Entities::of(&self.inner).host(self.route.id.kind()).is_some() {
            sleep(PLACE_TIME_MAX).await;
        }
    }

    /// Waits until the entity has to be looked for. Returns `false` if there is no need any more.
    async fn has_work(&mut self) -> bool {
        let rest_ends = now() + PLACE_TIME_MAX / 2;
        loop {
            {
                let mut line = self.route.line.lock();
                if line.has_waiting() || (line.unconfirmed.is_some() && now() >= rest_ends) {
                    return true;
                }
                if line.unconfirmed.is_none() {
                    (line.has_task, self.is_over) = (false, true);
                    return false;
                }
            }
            let _ = timeout(rest_ends.saturating_duration_since(now()), self.route.line.changed.notified()).await;
        }
    }

    /// Returns where the entity runs. Returns `None` if its former node has to be asked again, or nothing waits for it.
    async fn locate(&self) -> Result<Option<Destination>, SystemError> {
        let Self { inner, route, .. } = self;
        let (view, owner) = (board(inner).view(), owner_of(inner, &route.id));
        let unconfirmed = route.line.lock().unconfirmed.take();
        let former = unconfirmed.filter(|node| inner.peers.attached(*node).is_some());
        let mut node = former.map_or_else(|| self.first_to_ask(owner), Ok)?;
        for hop in 0..HOPS_MAX {
            if node == inner.id {
                match owner_of(inner, &route.id) {
                    Some(owner) if owner != inner.id => node = owner,
                    _ if Entities::of(inner).host(route.id.kind()).is_none() => return Err(not_hosted(&route.id)),
                    _ => {
                        route.line.lock().place = None;
                        return Ok(Some(Destination::Here));
                    }
                }
            }
            let asked_at = now();
            let found = self.ask(node).await.inspect_err(|error| {
                let is_busy = matches!(error, SystemError::Deadline { .. } | SystemError::ShuttingDown);
                if is_busy && hop == 0 && former.is_some() {
                    route.line.lock().unconfirmed = former;
                }
            })?;
            if found.node() == node && found.instance() != ASK_THERE {
                let place = Place { actor: found, held: inner.hold_from(node, &found), asked_at, view, owner };
                let mut line = route.line.lock();
                (line.place, line.error) = (Some(place), None);
                return Ok(Some(Destination::Actor(found)));
            }
            let mut line = route.line.lock();
            line.place = None;
            if line.unconfirmed.is_some() || !line.has_waiting() {
                *lock(&route.via) = Some(found.node());
                return Ok(None);
            }
            node = found.node();
        }
        Err(moving(&route.id))
    }

    fn first_to_ask(&self, owner: Option<NodeId>) -> Result<NodeId, SystemError> {
        let Self { inner, route, .. } = self;
        let last = || route.line.lock().place.as_ref().map(|place| place.actor.node());
        let any_peer = || {
            let mut peers = inner.peers.list();
            peers.retain(|peer| peer.id != inner.id);
            peers.sort_by_key(|peer| !peer.connected);
            // The next attempt asks the next one.
            let mut line = route.line.lock();
            line.guesses = line.guesses.wrapping_add(1);
            peers.get(line.guesses.wrapping_sub(1).checked_rem(peers.len())?).map(|peer| peer.id)
        };
        let host = || Entities::of(inner).host(route.id.kind()).map(|_| inner.id);
        let known = owner.or_else(host).or_else(last).or_else(|| *lock(&route.via));
        known.or_else(any_peer).ok_or_else(|| not_hosted(&route.id))
    }

    async fn ask(&self, node: NodeId) -> Result<ActorId, SystemError> {
        let call = RemoteCall::new(ANSWER_TIME * (1 + self.route.line.lock().misses.min(15)));
        let messaged = self.route.line.lock().messaged.filter(|actor| actor.node() == node);
        let behind = messaged.map_or(NODE_INSTANCE, |actor| actor.instance());
        ask_behind(&self.inner, ActorId::new(node, behind), &self.route.id, &call).await
    }

    /// Gives requests that are in flight to the former node time to line up again, ahead of later ones.
    async fn await_refusals(&self) {
        let end = now() + REFUSAL_TIME_MAX;
        while self.route.line.lock().in_flight > 0 && now() < end {
            sleep(Duration::from_millis(1)).await;
        }
    }

    fn send_waiting(&self, to: Destination) {
        let end = now() + PLACE_TIME_MAX / 2;
        loop {
            let mut line = self.route.line.lock();
            let is_there = to == Destination::Here || line.place.is_some();
            let next = if is_there && now() < end { line.pop() } else { None };
            line.is_sending = next.is_some();
            drop(line);
            let Some(waiting) = next else { return };
            (waiting.send)(Ok(to));
        }
    }

    fn missed(&self, error: SystemError) {
        // The node that had sent the reference may be gone, or was started again with another id.
        *lock(&self.route.via) = match &error {
            SystemError::NodeReplaced { old, new } => {
                self.inner.peers.hear(*new, self.inner.peers.addresses(*old));
                Some(*new)
            }
            _ => None,
        };
        let mut line = self.route.line.lock();
        line.misses = line.misses.saturating_add(1);
        if matches!(error, SystemError::Deadline { .. }) && line.unconfirmed.is_some() {
            return;
        }
        line.place = None;
        if error.may_have_moved() || matches!(error, SystemError::Deadline { .. }) {
            line.error = Some(error);
        } else {
            drop(line);
            self.fail_waiting(&error, false);
        }
    }

    fn fail_waiting(&self, error: &SystemError, ends: bool) {
        let mut line = self.route.line.lock();
        let failed: Vec<_> = std::iter::from_fn(|| line.pop()).collect();
        if ends {
            (line.has_task, line.is_sending) = (false, false);
        }
        drop(line);
        for waiting in failed {
            (waiting.send)(Err(error.clone()));
        }
    }
}

impl Drop for Search {
    fn drop(&mut self) {
        Entities::of(&self.inner).moves.searches.fetch_sub(1, Ordering::AcqRel);
        if !self.is_over {
            self.fail_waiting(&SystemError::ShuttingDown, true);
        }
    }
}

/// Asks the node of an actor for an entity, once the earlier calls and casts to that actor have been sent.
pub(crate) async fn ask_behind(
    inner: &Arc<Inner>,
    actor: ActorId,
    id: &EntityId,
    call: &RemoteCall,
) -> Result<ActorId, SystemError> {
    LOOK_UP
        .ask_behind(&inner.link_by_id(actor.node())?, Some(actor.instance()), &Sought(look_up_name(id), None), call)
        .await
}
