//! `Entity`, which connects one entity's actor with its host and the store.

use std::sync::{
    Arc, Mutex, MutexGuard, Weak,
    atomic::{AtomicBool, AtomicU8, Ordering},
};

use actor_core::{ActorSystem, AnyLocal, Presence};
use actor_wire::lock;

use crate::{
    EntityId,
    host::{HostCore, UNUSED_CHECKS, activation::Activation, loaded::Listed},
};

/// An entity that this node has a reference to, or has loaded.
pub(crate) struct Entity<S: ActorSystem> {
    pub(crate) me: Weak<Self>,
    pub(crate) host: Arc<HostCore<S>>,
    pub(crate) id: EntityId,
    loaded: Mutex<Option<Loaded<S>>>,
    pub(crate) presence: Arc<Presence>,
    /// How many checks in a row have found it unused.
    pub(crate) unused_checks: AtomicU8,
    /// `true` while it is in the host's list of loaded entities.
    is_listed: AtomicBool,
    pub(crate) is_loading: AtomicBool,
    /// `true` if the host has asked the loaded state to end.
    pub(super) is_unloading: AtomicBool,
}

pub(crate) struct Loaded<S: ActorSystem> {
    pub(crate) activation: Arc<Activation<S>>,
    /// Keeps the state loaded.
    pub(crate) actor: AnyLocal<S>,
}

impl<S: ActorSystem> Entity<S> {
    pub(super) fn new(host: Arc<HostCore<S>>, id: EntityId) -> Arc<Self> {
        let is_here = host.placement.is_here(&id) && host.placement.is_settled(&id);
        Arc::new_cyclic(|me| Self {
            me: me.clone(),
            presence: Arc::new(Presence::new(is_here).stale_max(host.settings.stale_max)),
            host,
            id,
            loaded: Mutex::new(None),
            unused_checks: AtomicU8::new(0),
            is_listed: AtomicBool::new(false),
            is_loading: AtomicBool::new(false),
            is_unloading: AtomicBool::new(false),
        })
    }

    pub(crate) fn activation(&self) -> Option<Arc<Activation<S>>> {
        Some(self.lock().as_ref()?.activation.clone())
    }

    /// Unloads the entity if `UNUSED_CHECKS` checks in a row have found it without calls and without posts to send.
    pub(super) fn unload_if_idle(&self) {
        let is_posting = || self.activation().and_then(|it| it.with_ledger(|open| open.ledger.outbox.has_work()));
        if self.presence.take_called() || is_posting() == Some(true) {
            self.unused_checks.store(0, Ordering::Relaxed);
        } else if self.unused_checks.load(Ordering::Relaxed) + 1 >= UNUSED_CHECKS {
            self.unload();
        } else {
            self.unused_checks.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Unloads the entity when its running method has ended. It is loaded again if calls wait.
    pub(crate) fn unload(&self) {
        let actor = self.lock().as_ref().map(|loaded| loaded.actor.clone());
        if let Some(actor) = actor {
            self.is_unloading.store(true, Ordering::Relaxed);
            actor.stop_at(actor_core::StopTime::AfterMethod);
        }
    }

    /// Checks again whether the entity runs here. If it does no longer, unloads it once the waiting calls have run.
    pub(crate) fn rebalance(self: &Arc<Self>) {
        let placement = self.host.placement();
        if placement.is_here(&self.id) {
            if !self.presence.is_here() && placement.is_settled(&self.id) {
                self.presence.set_here(true);
            }
            return;
        }
        self.host.committer.watched.end(self.id.key());
        // While it is loading, later messages line up behind those that wait for it. This is called again after that.
        if !self.is_loading.load(Ordering::SeqCst) {
            self.presence.set_here(false);
            let actor = match &*self.lock() {
                Some(loaded) if loaded.activation.leaves() => Some(loaded.actor.clone()),
                _ => None,
            };
            if let Some(actor) = actor {
                let entity = self.clone();
                drop(self.host.system().execute(Box::pin(async move { entity.let_go(actor).await })));
            }
        }
    }

    /// Runs the queued calls and unloads the entity. Later calls follow it to its new node.
    pub(super) async fn let_go(&self, actor: AnyLocal<S>) {
        self.host.ty.drained(&actor).await;
        self.unload();
        self.host.ty.drained(&actor).await;
    }

    /// Drops the state at once.
    pub(crate) fn end(&self) {
        let actor = self.lock().as_ref().map(|loaded| loaded.actor.clone());
        if let Some(actor) = actor {
            self.is_unloading.store(true, Ordering::Relaxed);
            actor.stop_now();
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Loaded<S>>> {
        lock(&self.loaded)
    }
}

impl<S: ActorSystem> Listed for Entity<S> {
    fn is_loaded(&self) -> bool {
        self.lock().is_some()
    }

    fn take_called(&self) -> bool {
        self.presence.take_called()
    }

    fn set_listed(&self, is_listed: bool) -> bool {
        self.is_listed.swap(is_listed, Ordering::AcqRel)
    }
}

impl<S: ActorSystem> Drop for Entity<S> {
    fn drop(&mut self) {
        self.host.forget(self);
    }
}
