//! The listeners for an actor's end: tasks that wait for it, and linked actors.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    task::{Poll, Waker},
};

use actor_wire::{lock, wake};
use tokio::sync::SetOnce;

use crate::{
    ActorSystem, CancelToken, Exit, ExitReason, SystemError, Terminated, WeakAnyLocal,
    cell::{
        ActorCell,
        caller_polled::CallerSlot,
        input_calls::InputCalls,
        link_kind::{ActorEnd, LinkKind},
        overload::Overload,
    },
    context::{cancel::CancelOnDrop, waits::Waits},
    scheduler::delegations::Delegations,
    system::SharedContext,
};

/// The listeners for an actor's end, and other parts of a cell that most actors lack. Created when the first one is needed.
pub(crate) struct EndListeners<S: ActorSystem> {
    /// Set when the actor has ended forever, and linked actors were notified.
    pub(crate) terminated: SetOnce<Terminated>,
    /// The error for callers, if the actor ends because its method under `#[on_start]` has failed.
    pub(crate) start_failure: OnceLock<SystemError>,
    /// How the actor has ended, if it has failed after its start.
    pub(crate) abnormal_exit: OnceLock<Exit>,
    pub(crate) input_calls: OnceLock<Box<InputCalls>>,
    /// Created when the first caller polls a method that waits. In the cell, it would make every actor larger.
    pub(crate) caller_slot: OnceLock<Arc<CallerSlot<S>>>,
    pub(crate) waits: OnceLock<Arc<Waits>>,
    /// `true` while only its children keep the actor's end from being announced.
    pub(crate) awaits_children: AtomicBool,
    /// The ancestor that waits for this child's end, if calls wait for that ancestor's next state.
    pub(crate) returning_root: OnceLock<Weak<ActorCell<S>>>,
    /// Set by a [`shutdown`](crate::shutdown). Its system may share its settings with others, so it marks each actor.
    pub(crate) is_leaving: AtomicBool,
    /// `true` while the start hook of a singleton runs.
    pub(crate) is_starting_singleton: AtomicBool,
    /// `true` once a refused message was logged.
    pub(crate) has_refused: AtomicBool,
    /// `true` while the system knows that the mailbox is far beyond its limit.
    pub(crate) is_flooded: AtomicBool,
    /// `true` if a method of the present state was ended at an await, or has panicked.
    pub(crate) has_cut_method: AtomicBool,
    /// `true` for the front of a pool, and for a supervisor. The actors that they stop report their own hooks.
    pub(crate) hook_only_stops_others: AtomicBool,
    /// How many futures of the program wait for `terminated`.
    pub(crate) watchers: AtomicUsize,
    /// The replies that the actor has delegated, if its system has no pool.
    pub(crate) delegations: OnceLock<Box<Delegations>>,
    pub(crate) overload: OnceLock<Box<Mutex<Overload>>>,
    link_state: Mutex<LinkState<S>>,
}

/// The links of an actor, and which of its states they belong to. They share a lock, so that a signal for one state cannot
/// reach the next one.
pub(crate) struct LinkState<S: ActorSystem> {
    /// Set once the actor has ended forever.
    pub(crate) over: Option<ActorEnd>,
    /// How many states the actor has had before this one.
    pub(crate) life: u64,
    /// `true` while the start hook of that state runs, if the actor may be restarted.
    pub(crate) is_starting: bool,
    pub(crate) links: LinkTable<S>,
    /// The shared part of the context, if that has children, ties or main work.
    pub(crate) context: Weak<SharedContext<S>>,
}

/// The links of an actor's current state.
pub(crate) struct LinkTable<S: ActorSystem> {
    pub(crate) entries: BTreeMap<S::ActorId, LinkEntry<S>>,
    /// `true` if the actor is notified when linked actors end, and goes on.
    pub(crate) traps: bool,
    /// The exit reason if something outside the actor stops it, such as the end of a linked actor.
    pub(crate) asked: Option<ExitReason>,
    /// One token for each request to kill this state. Dropping it tells the request that the state is gone.
    pub(crate) kills: Vec<CancelOnDrop>,
    /// `true` if the clients have been asked to stop. A *client* is an actor that is stopped before this one.
    pub(super) asked_clients: bool,
    /// Woken when the last client is gone.
    drained: Option<Waker>,
}

/// The link to another actor.
pub(crate) struct LinkEntry<S: ActorSystem> {
    pub(super) peer: LinkedActor<S>,
    pub(crate) kind: LinkKind,
}

/// Where a linked actor lives.
#[derive(Clone)]
pub(crate) enum LinkedActor<S: ActorSystem> {
    Here(WeakAnyLocal<S>),
    /// On another node, with the token of the task that waits for its end, and the handle that leads there.
    Elsewhere(CancelToken, S),
}

impl<S: ActorSystem> LinkedActor<S> {
    pub(crate) fn new(local: Option<WeakAnyLocal<S>>, system: &S) -> Self {
        match local {
            Some(local) => Self::Here(local),
            None => Self::Elsewhere(CancelToken::new(), system.clone()),
        }
    }

    /// Stops waiting for the end of an actor on another node. Not to be called under a lock.
    pub(super) fn stop_watching(&self) {
        if let Self::Elsewhere(token, _) = self {
            token.cancel();
        }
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

impl<S: ActorSystem> EndListeners<S> {
    pub(crate) fn link_state(&self) -> MutexGuard<'_, LinkState<S>> {
        lock(&self.link_state)
    }

    pub(crate) fn waits(&self) -> Arc<Waits> {
        self.waits.get_or_init(Arc::default).clone()
    }

    pub(crate) fn is_watched(&self) -> bool {
        self.watchers.load(Relaxed) > 0 || self.link_state().links.entries.values().any(|entry| entry.kind.linked)
    }

    /// Removes and returns the links of a state that has ended. `for_ever` is set if it was the last one.
    pub(crate) fn end(&self, for_ever: Option<&ActorEnd>) -> LinkTable<S> {
        let mut link_state = self.link_state();
        link_state.life += 1;
        link_state.is_starting = false;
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
    pub(super) fn admit(
        &self,
        from: S::ActorId,
        peer: LinkedActor<S>,
        mut kind: LinkKind,
        limit: u32,
    ) -> Result<Added, ActorEnd> {
        let mut link_state = self.link_state();
        if let Some(end) = &link_state.over {
            return Err(end.clone());
        }
        // There must be no new clients once the clients have been asked to stop.
        if link_state.links.asked_clients {
            kind.client = false;
        }
        // If the peer only asked to be a client, and was refused above, there is nothing to record.
        if kind == LinkKind::default() {
            return Ok(Added::Known);
        }
        Ok(link_state.links.add(from, peer, kind, limit))
    }

    /// Removes the link to another actor on this side, and the dependency of the given kind. Returns the other actor, if
    /// there was a link.
    pub(super) fn take_back(&self, id: &S::ActorId, dependency: LinkKind) -> Option<LinkedActor<S>> {
        let mut link_state = self.link_state();
        let entry = link_state.links.entries.get_mut(id)?;
        entry.kind = entry.kind.unlinked(dependency);
        let peer = entry.peer.clone();
        let is_empty = entry.kind == LinkKind::default();
        let removed = if is_empty { link_state.links.entries.remove(id) } else { None };
        let drained = link_state.links.drained();
        drop(link_state);
        if let Some(entry) = removed {
            entry.peer.stop_watching();
        }
        wake(drained);
        Some(peer)
    }

    /// Waits until all clients are gone, or the state number `life` has ended.
    pub(super) fn poll_drained(&self, life: u64, waker: &Waker) -> Poll<()> {
        let mut link_state = self.link_state();
        if link_state.life != life || !link_state.links.has_clients() {
            return Poll::Ready(());
        }
        link_state.links.drained = Some(waker.clone());
        Poll::Pending
    }
}

impl<S: ActorSystem> LinkTable<S> {
    /// Returns the exit reason if something outside the actor has ended it.
    pub(crate) fn outside_reason(&self) -> Option<ExitReason> {
        if self.asked.is_none() && !self.kills.is_empty() {
            return Some(ExitReason::new(Exit::Killed, "it was killed"));
        }
        self.asked.clone()
    }

    /// Adds a link, or adds `kind` to an existing one. Only a new link counts towards `limit`.
    pub(super) fn add(&mut self, id: S::ActorId, peer: LinkedActor<S>, kind: LinkKind, limit: u32) -> Added {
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

    pub(super) fn has_clients(&self) -> bool {
        self.entries.values().any(|entry| entry.kind.client)
    }

    /// Returns the waker to wake if the last client is gone.
    pub(crate) fn drained(&mut self) -> Option<Waker> {
        if self.drained.is_some() && !self.has_clients() { self.drained.take() } else { None }
    }

    pub(super) fn clients(&self) -> Vec<(S::ActorId, LinkedActor<S>)> {
        let clients = self.entries.iter().filter(|(_, entry)| entry.kind.client);
        clients.map(|(id, entry)| (id.clone(), entry.peer.clone())).collect()
    }
}

impl<S: ActorSystem> Default for EndListeners<S> {
    fn default() -> Self {
        let link_state = Mutex::new(LinkState {
            over: None,
            life: 0,
            is_starting: false,
            links: LinkTable::default(),
            context: Weak::new(),
        });
        Self {
            terminated: SetOnce::new(),
            start_failure: OnceLock::new(),
            abnormal_exit: OnceLock::new(),
            input_calls: OnceLock::new(),
            caller_slot: OnceLock::new(),
            waits: OnceLock::new(),
            awaits_children: AtomicBool::new(false),
            returning_root: OnceLock::new(),
            has_refused: AtomicBool::new(false),
            is_flooded: AtomicBool::new(false),
            has_cut_method: AtomicBool::new(false),
            hook_only_stops_others: AtomicBool::new(false),
            watchers: AtomicUsize::new(0),
            is_leaving: AtomicBool::new(false),
            is_starting_singleton: AtomicBool::new(false),
            overload: OnceLock::new(),
            delegations: OnceLock::new(),
            link_state,
        }
    }
}

impl<S: ActorSystem> Default for LinkTable<S> {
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

impl<S: ActorSystem> ActorCell<S> {
    /// Records whether the start hook of the present state is running. Only an actor that may be restarted keeps track.
    pub(crate) fn set_starting(&self, is_starting: bool) {
        if self.may_return() {
            self.listeners().link_state().is_starting = is_starting;
        }
    }

    pub(crate) fn starting_life(&self) -> Option<u64> {
        let link_state = self.listeners.get()?.link_state();
        if link_state.is_starting { Some(link_state.life) } else { None }
    }
}
