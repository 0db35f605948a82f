//! Links between actors, and what happens to linked actors when one of them ends.
//!
//! Linked actors exchange [`LinkSignal`]s, within a node and between nodes.

use std::{
    future::poll_fn,
    mem,
    sync::{Arc, MutexGuard},
    task::Poll,
};

use actor_wire::{after, wake};

use super::end_listeners::{Added, LinkState, LinkTable, LinkedActor};
use crate::{
    ActorSystem, AnyLocal, Exit, ExitReason, LinkSignal, StopTime, Terminated, WeakAnyLocal,
    cell::{
        ActorCell, CellCore, Job,
        enqueue::Stop,
        link_kind::{ActorEnd, LinkKind},
        nothing,
        panics::despite_panic,
    },
    system::abilities,
};

impl<S: ActorSystem> AnyLocal<S> {
    /// Delivers a link signal from an actor on another node. For authors of actor systems.
    pub fn link_signal(&self, from: S::ActorId, signal: LinkSignal) {
        self.0.receive(from, None, signal);
    }
}

impl<S: ActorSystem> CellCore<S> {
    /// Notifies all listeners that the actor has ended forever. `links` are those of its last state.
    pub(crate) fn announce(&self, end: &ActorEnd, links: &mut Option<LinkTable<S>>) {
        // Other tasks may begin to wait for the end at any time. From here on, they find listeners that know it.
        let listeners = self.listeners();
        let late = &mut Some(listeners.end(Some(end)));
        self.tell_linked(links, end);
        self.tell_linked(late, end);
        // Only the first end counts.
        let _ = listeners.terminated.set(end.how.clone());
    }

    /// Notifies the actors that were linked to a state of its end. The requests to kill it stay in `links`.
    pub(crate) fn tell_linked(&self, links: &mut Option<LinkTable<S>>, end: &ActorEnd) {
        let Some(links) = links else { return };
        for (id, entry) in mem::take(&mut links.entries) {
            entry.peer.stop_watching();
            self.signal(&id, &entry.peer, None, LinkSignal::Ended(end.reason.clone()));
        }
    }

    /// Notifies the linked actors among `children` ahead of the others, because the end waits for those that it stops.
    pub(crate) fn tell_linked_children(
        &self,
        links: &mut LinkTable<S>,
        children: &[Arc<ActorCell<S>>],
        end: &ActorEnd,
    ) {
        for child in children {
            if let Some(entry) = links.entries.remove(&child.id) {
                self.signal(&child.id, &entry.peer, None, LinkSignal::Ended(end.reason.clone()));
            }
        }
    }

    /// Sends a signal to `peer`, whose id is `to`. `me` is needed for signals that add a link.
    fn signal(&self, to: &S::ActorId, peer: &LinkedActor<S>, me: Option<WeakAnyLocal<S>>, signal: LinkSignal) {
        match peer {
            LinkedActor::Here(local) => {
                if let Some(local) = local.0.upgrade() {
                    local.receive(self.id.clone(), me, signal);
                }
            }
            LinkedActor::Elsewhere(_, system) => system.remote_link(to, &self.id, signal),
        }
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// Asks the actor to stop when its running method has ended, and its clients have.
    pub(crate) fn stop(&self) {
        self.stop_at(StopTime::AfterMethod);
    }

    /// Stops the actor's clients, and then the actor itself, each at this time.
    pub(crate) fn stop_at(&self, time: StopTime) {
        if self.waits_for_clients(time) {
            // A client may wait for a method that waits for `is_stopping`.
            return self.wake_running();
        }
        match time {
            StopTime::AfterMethod => self.stop_itself(Stop::AfterCurrent),
            StopTime::AfterQueue => self.stop_after_queue(),
        }
    }

    /// Returns `true` if the actor or its pool was asked to stop, and serves its clients until they have ended.
    pub(crate) fn serves_last_clients(&self) -> bool {
        let has_asked = |cell: &Self| cell.listeners.get().is_some_and(|it| it.link_state().links.asked_clients);
        has_asked(self) || self.owner().and_then(|owner| owner.front()).is_some_and(|front| has_asked(&front))
    }

    /// Adds a link from this actor to another one.
    pub(crate) fn add_link(&self, id: S::ActorId, peer: LinkedActor<S>, kind: LinkKind) {
        if id == self.id {
            return;
        }
        let limit = self.system.settings().links_max;
        let added = self.listeners().link_state().links.add(id.clone(), peer.clone(), kind, limit);
        match added {
            Added::Full => return self.refuse_link(&id, kind, self.too_many()),
            Added::First => {
                let asked_for_it = false;
                self.watch_if_elsewhere(id.clone(), peer.clone(), asked_for_it);
            }
            // The signal is sent all the same: the peer may have removed the link meanwhile.
            Added::Known => {}
        }
        let signal = if kind.linked { LinkSignal::Link } else { LinkSignal::Depend };
        self.signal(&id, &peer, Some(self.weak()), signal);
    }

    /// Removes this actor's link to `id` and its dependency on it, and notifies that actor. If that actor is a client
    /// of this one, it stays one.
    pub(crate) fn remove_link(&self, id: &S::ActorId) {
        if let Some(peer) = self.listeners.get().and_then(|listeners| listeners.take_back(id, LinkKind::TO_SERVER)) {
            self.signal(id, &peer, None, LinkSignal::Unlink);
        }
    }

    /// Handles a link signal. `local` is set if its sender lives on this system.
    fn receive(&self, from: S::ActorId, local: Option<WeakAnyLocal<S>>, signal: LinkSignal) {
        let kind = match signal {
            LinkSignal::Link => LinkKind::LINKED,
            LinkSignal::Depend => LinkKind::TO_CLIENT,
            LinkSignal::Unlink => return drop(self.listeners().take_back(&from, LinkKind::TO_CLIENT)),
            LinkSignal::Ended(reason) => return self.linked_has_ended(&from, &ActorEnd::from(reason)),
        };
        let peer = LinkedActor::new(local, &self.system);
        match self.listeners().admit(from.clone(), peer.clone(), kind, self.system.settings().links_max) {
            Ok(Added::First) => {
                let asked_for_it = true;
                self.watch_if_elsewhere(from, peer, asked_for_it);
            }
            Ok(Added::Known) => {}
            Ok(Added::Full) => self.signal(&from, &peer, None, LinkSignal::Ended(self.too_many())),
            Err(end) => self.signal(&from, &peer, None, LinkSignal::Ended(end.reason)),
        }
    }

    /// Removes the link to an actor that has ended. If this actor traps, it is notified. Otherwise a failure stops it.
    fn linked_has_ended(&self, from: &S::ActorId, end: &ActorEnd) {
        let Some(listeners) = self.listeners.get() else { return };
        let mut link_state = listeners.link_state();
        let Some(entry) = link_state.links.entries.remove(from) else { return };
        let drained = link_state.links.drained();
        let is_linked = entry.kind.linked;
        let traps = link_state.links.traps;
        let life = link_state.life;
        if is_linked && !traps && !end.reason.is_normal() {
            link_state.links.asked.get_or_insert_with(|| {
                ExitReason::new(Exit::Linked, format_args!("linked actor {from} has ended")).caused_by(&end.reason)
            });
            self.stop_present_state(link_state);
        } else {
            drop(link_state);
        }
        entry.peer.stop_watching();
        wake(drained);
        if is_linked && traps {
            self.tell_of_end(life, from.clone(), end.how.clone());
        }
    }

    /// Waits for the end of an actor on another node. `asked_for_it` is `true` if that actor has requested the link.
    fn watch_if_elsewhere(&self, id: S::ActorId, peer: LinkedActor<S>, asked_for_it: bool) {
        let LinkedActor::Elsewhere(token, system) = peer else { return };
        let mut ended = system.remote_terminated(&id);
        let me = self.weak();
        let watch = async move {
            let Some(how) = token.or_cancelled(ended.as_mut()).await else { return };
            if abilities::is_unwatched(&how) {
                return abilities::warn_of_unwatched("link", &id, &how);
            }
            if how == Terminated::NoSuchActor && asked_for_it {
                // It has ended since. Its own signal says how, unless that is lost: wait for it first.
                let late = system.sleep_until(after(system.settings().call_timeout));
                if token.or_cancelled(late).await.is_none() {
                    return;
                }
            }
            if let Some(me) = me.0.upgrade()
                && !token.is_cancelled()
            {
                me.linked_has_ended(&id, &ActorEnd::of(how, None));
            }
        };
        drop(self.execute(Box::pin(watch)));
    }

    /// Asks the clients to stop first, and starts a task that stops this actor once they are gone, or after
    /// `hook_time_max`. Returns `false` if the caller has to stop the actor itself, as when there are no clients.
    fn waits_for_clients(&self, time: StopTime) -> bool {
        let Some(listeners) = self.listeners.get() else { return false };
        let mut link_state = listeners.link_state();
        let clients = link_state.links.clients();
        let life = link_state.life;
        if clients.is_empty() {
            return false;
        }
        if link_state.links.asked_clients {
            return true;
        }
        link_state.links.asked_clients = true;
        drop(link_state);
        let Some(me) = self.me.upgrade() else { return false };
        let listeners = listeners.clone();
        // The limit counts from here, however late the task first runs.
        let mut expiry = self.system.sleep_until(after(self.system.settings().hook_time_max));
        let stop = async move {
            poll_fn(|cx| match listeners.poll_drained(life, cx.waker()) {
                Poll::Pending => expiry.as_mut().poll(cx),
                drained => drained,
            })
            .await;
            let link_state = listeners.link_state();
            match time {
                _ if link_state.life != life => {}
                StopTime::AfterMethod => me.stop_present_state(link_state),
                StopTime::AfterQueue => {
                    drop(link_state);
                    me.stop_after_queue();
                }
            }
        };
        if self.execute(Box::pin(stop)).is_err() {
            return false;
        }
        for (id, client) in clients {
            match client {
                LinkedActor::Here(local) => {
                    if let Some(local) = local.0.upgrade() {
                        local.stop_at(time);
                    }
                }
                LinkedActor::Elsewhere(_, system) => drop(abilities::request_stop(&system, &id, time)),
            }
        }
        true
    }

    /// Stops the actor after its running method, with an exit reason from outside. The first such reason counts.
    pub(crate) fn stop_because(&self, reason: ExitReason) {
        self.listeners().link_state().links.asked.get_or_insert(reason);
        self.stop_itself(Stop::AfterCurrent);
    }

    /// Stops the actor after its running method. The lock makes sure that it has not been restarted meanwhile.
    fn stop_present_state(&self, locked: MutexGuard<'_, LinkState<S>>) {
        let idle = self.mailbox.stop(Stop::AfterCurrent);
        drop(locked);
        let Some(state) = idle else { return self.take_over_from_caller() };
        // Not on this stack, because linked actors may end each other in a long chain.
        self.schedule(state, None);
    }

    /// Queues a call of the method under `#[on_terminated]`, for the state with the number `life`.
    fn tell_of_end(&self, life: u64, who: S::ActorId, how: Terminated) {
        let listeners = self.listeners().clone();
        let resumes = self.resumes_after_panic();
        self.notify(Job::unattended(move |actor| {
            let is_same_state = listeners.link_state().life == life;
            let hook = if is_same_state { actor.on_terminated(who, how) } else { nothing() };
            if resumes { despite_panic(hook) } else { hook }
        }));
    }

    /// Treats a link that cannot be made like one whose other actor has failed.
    pub(crate) fn refuse_link(&self, id: &S::ActorId, kind: LinkKind, reason: ExitReason) {
        if !kind.linked {
            return;
        }
        let link_state = self.listeners().link_state();
        let traps = link_state.links.traps;
        let life = link_state.life;
        drop(link_state);
        if traps {
            return self.tell_of_end(life, id.clone(), Terminated::Failed(Box::new(reason)));
        }
        self.stop_because(reason);
    }

    /// Returns the exit reason for a link beyond this actor's limit.
    fn too_many(&self) -> ExitReason {
        let limit = self.system.settings().links_max;
        ExitReason::new(
            Exit::Linked,
            format_args!(
                "actor {} has reached its limit of {limit} links (see `Limits::links_per_actor_max`)",
                self.id
            ),
        )
    }
}
