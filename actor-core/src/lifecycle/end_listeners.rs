//! The listeners for an actor's end: tasks that wait for it, and linked actors.
//!
//! `I` is the type of an actor's id, and `L` that of a weak reference to an actor of this process.

use std::{
    any::Any,
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, OnceLock, Weak},
    task::{Poll, Waker},
};

use actor_wire::{lock, wake};

use super::{
    ending::{Ending, HasEnding},
    link::{ActorEnd, LinkKind},
};
use crate::{CancelToken, Exit, ExitReason, SystemError, Terminated, call::cancel::CancelOnDrop};

/// The listeners for an actor's end. Created when the first one appears.
pub(crate) struct EndListeners<I, L> {
    pub(crate) ending: Ending,
    /// The error for callers, if the actor ends because its method under `#[on_start]` has failed.
    pub(crate) start_failure: OnceLock<SystemError>,
    link_state: Mutex<LinkState<I, L>>,
}

pub(crate) struct LinkState<I, L> {
    /// Set once the actor has ended forever.
    pub(super) over: Option<ActorEnd>,
    /// How many states the actor has had before this one.
    pub(crate) life: u64,
    pub(crate) links: Links<I, L>,
    /// The shared part of the context, if that has children.
    pub(crate) context: Option<Weak<dyn Any + Send + Sync>>,
}

/// The links of an actor's current state.
pub(crate) struct Links<I, L> {
    pub(super) entries: BTreeMap<I, LinkEntry<L>>,
    /// `true` if the actor is notified when linked actors end, and goes on.
    pub(crate) traps: bool,
    /// The exit reason if something outside the actor stops it, such as the end of a linked actor.
    pub(crate) asked: Option<ExitReason>,
    /// One token for each request to kill this state. Dropping it tells the request that the state is gone.
    pub(super) kills: Vec<CancelOnDrop>,
    /// `true` if the clients have been asked to stop before this actor.
    asked_clients: bool,
    /// Woken when the last client is gone.
    drained: Option<Waker>,
}

/// The link to another actor.
pub(super) struct LinkEntry<L> {
    pub(super) peer: LinkedActor<L>,
    pub(crate) kind: LinkKind,
}

/// Where a linked actor lives.
#[derive(Clone)]
pub(super) enum LinkedActor<L> {
    Here(L),
    /// On another node, with the token of the task that waits for its end.
    Elsewhere(CancelToken),
}

impl<L> LinkedActor<L> {
    pub(crate) fn new(local: Option<L>) -> Self {
        local.map_or_else(|| Self::Elsewhere(CancelToken::new()), Self::Here)
    }
}

/// The result of adding a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Added {
    /// The actors had a link already.
    Known,
    First,
    /// The actor has as many links as it may have.
    Full,
}

/// Returns how a state of an actor has ended, and the links that it had. Its own reason goes before one from outside.
pub(crate) fn end_of_state<I: Clone + Ord, L: Clone>(
    listeners: Option<&Arc<EndListeners<I, L>>>,
    how: Terminated,
    own_reason: Option<ExitReason>,
) -> (ActorEnd, Option<Links<I, L>>) {
    let links = listeners.map(|listeners| listeners.end(None));
    let reason = own_reason.or_else(|| links.as_ref()?.outside_reason());
    let how = match (how, &reason) {
        (Terminated::Stopped, Some(reason)) => Terminated::Failed(Box::new(reason.clone())),
        (how, _) => how,
    };
    (ActorEnd::of(how, reason), links)
}

impl<I: Clone + Ord, L: Clone> EndListeners<I, L> {
    pub(crate) fn link_state(&self) -> MutexGuard<'_, LinkState<I, L>> {
        lock(&self.link_state)
    }

    /// Removes and returns the links of a state that has ended. `for_ever` is set if it was the last one.
    pub(crate) fn end(&self, for_ever: Option<&ActorEnd>) -> Links<I, L> {
        let mut link_state = self.link_state();
        link_state.life += 1;
        if let Some(end) = for_ever {
            link_state.over.get_or_insert_with(|| end.clone());
        }
        let mut links = std::mem::take(&mut link_state.links);
        drop(link_state);
        wake(links.drained.take());
        links
    }

    /// Completes the requests to kill that have come between two states. `is_between` is called under the lock.
    pub(crate) fn forget_kills_if(&self, is_between: impl FnOnce() -> bool) {
        // Dropped after the lock.
        let _kills;
        let mut link_state = self.link_state();
        if !link_state.links.kills.is_empty() && is_between() {
            _kills = std::mem::take(&mut link_state.links.kills);
        }
    }

    /// Adds a link that another actor has requested. Fails if this one has ended.
    pub(super) fn admit(&self, from: I, peer: LinkedActor<L>, kind: LinkKind, limit: u32) -> Result<Added, ActorEnd> {
        let mut link_state = self.link_state();
        if let Some(end) = &link_state.over {
            return Err(end.clone());
        }
        let Some(kind) = link_state.links.admissible(kind) else { return Ok(Added::Known) };
        Ok(link_state.links.add(from, peer, kind, limit))
    }

    /// Removes the given link kinds on this side. Returns the other actor, if there was a link.
    pub(super) fn take_back(&self, id: &I, kind: LinkKind) -> Option<LinkedActor<L>> {
        let mut link_state = self.link_state();
        let peer = link_state.links.entries.get(id)?.peer.clone();
        let parted = link_state.links.part(id, kind);
        let drained = link_state.links.drained();
        drop(link_state);
        if let Some(parted) = parted {
            parted.cancel();
        }
        wake(drained);
        Some(peer)
    }

    /// Waits until all clients are gone. Returns `None` if the state number `life` has ended instead.
    pub(super) fn poll_drained(&self, life: u64, waker: &Waker) -> Poll<Option<()>> {
        let mut link_state = self.link_state();
        if link_state.life != life {
            return Poll::Ready(None);
        }
        if !link_state.links.has_clients() {
            return Poll::Ready(Some(()));
        }
        link_state.links.drained = Some(waker.clone());
        Poll::Pending
    }
}

impl<I: Clone + Ord, L: Clone> LinkState<I, L> {
    /// Returns the ids of linked actors.
    pub(crate) fn ids(&self) -> Vec<I> {
        self.links.entries.keys().cloned().collect()
    }
}

impl<I: Clone + Ord, L: Clone> Links<I, L> {
    /// Returns the exit reason if something outside the actor has ended it.
    fn outside_reason(&self) -> Option<ExitReason> {
        let killed = || (!self.kills.is_empty()).then(|| ExitReason::new(Exit::Killed, "it was killed"));
        self.asked.clone().or_else(killed)
    }

    pub(super) fn add(&mut self, id: I, peer: LinkedActor<L>, kind: LinkKind, limit: u32) -> Added {
        if let Some(known) = self.entries.get_mut(&id) {
            known.kind = known.kind.and(kind);
            return Added::Known;
        }
        if self.entries.len() >= usize::try_from(limit).unwrap_or(usize::MAX) {
            return Added::Full;
        }
        self.entries.insert(id, LinkEntry { peer, kind });
        Added::First
    }

    /// Removes the client kind if the clients have been asked to stop: there must be no new ones then. Returns `None`
    /// if no kind is left.
    fn admissible(&self, mut kind: LinkKind) -> Option<LinkKind> {
        kind.client &= !self.asked_clients;
        (kind != LinkKind::default()).then_some(kind)
    }

    /// Removes kinds from a link. Returns the entry if no kind is left.
    fn part(&mut self, id: &I, kind: LinkKind) -> Option<LinkEntry<L>> {
        let entry = self.entries.get_mut(id)?;
        entry.kind = entry.kind.without(kind);
        if entry.kind == LinkKind::default() { self.entries.remove(id) } else { None }
    }

    pub(super) fn has_clients(&self) -> bool {
        self.entries.values().any(|entry| entry.kind.client)
    }

    /// Returns the waker to wake if the last client is gone.
    pub(crate) fn drained(&mut self) -> Option<Waker> {
        self.drained.take_if(|_| !self.entries.values().any(|entry| entry.kind.client))
    }

    /// Returns the clients that have to stop first, or `None` if there are none. The list is empty if they have been
    /// asked before.
    pub(super) fn clients_to_ask(&mut self) -> Option<Vec<(I, LinkedActor<L>)>> {
        let clients = self.entries.iter().filter(|(_, entry)| entry.kind.client);
        let clients: Vec<_> = clients.map(|(id, entry)| (id.clone(), entry.peer.clone())).collect();
        if clients.is_empty() {
            return None;
        }
        let asked = std::mem::replace(&mut self.asked_clients, true);
        Some(if asked { Vec::new() } else { clients })
    }
}

impl<L> LinkEntry<L> {
    /// Stops waiting for the end of an actor on another node. Not to be called under a lock.
    pub(crate) fn cancel(&self) {
        if let LinkedActor::Elsewhere(token) = &self.peer {
            token.cancel();
        }
    }
}

impl<I: Send, L: Send> HasEnding for EndListeners<I, L> {
    fn ending(&self) -> &Ending {
        &self.ending
    }
}

impl<I, L> Default for EndListeners<I, L> {
    fn default() -> Self {
        let link_state = Mutex::new(LinkState { over: None, life: 0, links: Links::default(), context: None });
        Self { ending: Ending::default(), start_failure: OnceLock::new(), link_state }
    }
}

impl<I, L> Default for Links<I, L> {
    fn default() -> Self {
        Self {
            entries: BTreeMap::new(),
            traps: false,
            asked: None,
            kills: Vec::new(),
            asked_clients: false,
            drained: None,
        }
    }
}
