//! Watches over one link: tasks here that wait for the peer's actors to end, and local actors that the peer watches.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{Arc, Mutex, Weak},
    task::{Context, Poll, Wake, Waker},
};

use actor_core::{BoxFuture, Terminated};
use actor_wire::lock;
use tokio::sync::oneshot;

use crate::node::PeerLink;

#[derive(Default)]
pub(crate) struct Watches {
    state: Mutex<WatchTable>,
}

#[derive(Default)]
struct WatchTable {
    /// The tasks that wait here, by the instance number of the peer's actor.
    ours: BTreeMap<u64, Watchers>,
    /// Number of entries in `ours`, over all actors.
    waiting: usize,
    /// The ends of this node's actors that the peer watches. They are not awaited in tasks, because a peer can begin
    /// and end watches faster than a runtime can clean up tasks.
    theirs: HashMap<u64, BoxFuture<'static, Terminated>>,
    /// The actors in `theirs` whose futures were woken.
    woken: BTreeSet<u64>,
    /// Set once the link is lost. Later watches end with it at once.
    lost: Option<Terminated>,
}

/// The tasks that wait for one actor. Those that have given up are removed in batches, which keeps that linear.
#[derive(Default)]
struct Watchers {
    senders: Vec<oneshot::Sender<Terminated>>,
    /// How many have given up since the last batch.
    given_up: usize,
}

impl Watchers {
    /// Returns the number of tasks that still wait.
    fn len(&self) -> usize {
        self.senders.len() - self.given_up
    }

    /// Removes the tasks that have given up. Leaves room for as many as remain, so that `add` does not do this each time.
    fn tidy(&mut self) {
        self.senders.retain(|sender| !sender.is_closed());
        self.senders.reserve(self.senders.len());
        self.given_up = 0;
    }
}

impl Watches {
    /// Waits for the end of one of the peer's actors.
    ///
    /// `tell` notifies the peer, and is called only if no other task waits for this actor. It runs under the lock, so
    /// that it cannot cross the message that ends the watch.
    pub(crate) fn add<E>(
        &self,
        instance: u64,
        tell: impl FnOnce() -> Result<(), E>,
    ) -> Result<oneshot::Receiver<Terminated>, E> {
        let (sender, receiver) = oneshot::channel();
        let mut state = lock(&self.state);
        if let Some(lost) = &state.lost {
            let _ = sender.send(lost.clone());
            return Ok(receiver);
        }
        let WatchTable { ours, waiting: in_all, .. } = &mut *state;
        let waiting = ours.entry(instance).or_default();
        *in_all -= waiting.len();
        if waiting.senders.len() == waiting.senders.capacity() {
            waiting.tidy();
        }
        let told = if waiting.senders.is_empty() { tell() } else { Ok(()) };
        if told.is_ok() {
            waiting.senders.push(sender);
        }
        *in_all += waiting.len();
        if waiting.senders.is_empty() {
            ours.remove(&instance);
        }
        told.map(|()| receiver)
    }

    /// Returns how many tasks wait here for the peer's actors to end.
    pub(crate) fn waiting(&self) -> usize {
        lock(&self.state).waiting
    }

    /// Notes that one watch of an actor was given up. `tell` notifies the peer, and is called only if no watch is
    /// left.
    pub(crate) fn remove_closed(&self, instance: u64, tell: impl FnOnce()) {
        let mut state = lock(&self.state);
        let WatchTable { ours, waiting: in_all, .. } = &mut *state;
        let Some(waiting) = ours.get_mut(&instance) else { return };
        *in_all -= waiting.len();
        waiting.given_up += 1;
        if waiting.given_up >= waiting.len() {
            waiting.tidy();
        }
        *in_all += waiting.len();
        if waiting.senders.is_empty() {
            ours.remove(&instance);
            tell();
        }
    }

    /// Notifies the tasks that wait for the end of the peer's actor.
    pub(crate) fn ended(&self, instance: u64, how: &Terminated) {
        let ended = {
            let mut state = lock(&self.state);
            let ended = state.ours.remove(&instance).unwrap_or_default();
            state.waiting -= ended.len();
            ended
        };
        for waiting in ended.senders {
            let _ = waiting.send(how.clone());
        }
    }

    /// Begins to watch an actor of this node for the peer.
    ///
    /// Returns how the actor ended, if it has. Otherwise, `waker` is woken when it ends, and then has to call
    /// [`wake`](Self::wake).
    pub(crate) fn serve(
        &self,
        instance: u64,
        mut end: BoxFuture<'static, Terminated>,
        waker: &Waker,
    ) -> Option<Terminated> {
        // Polled under the lock, so that an actor that ends right now finds the entry.
        let mut state = lock(&self.state);
        if let Poll::Ready(how) = end.as_mut().poll(&mut Context::from_waker(waker)) {
            return Some(how);
        }
        if state.lost.is_none() {
            state.theirs.insert(instance, end);
        }
        None
    }

    pub(crate) fn stop_serving(&self, instance: u64) {
        let mut state = lock(&self.state);
        state.woken.remove(&instance);
        state.theirs.remove(&instance);
    }

    /// Marks an actor of this node, so that `tell_ended` checks whether it has ended. Returns `true` if the peer
    /// watches it, and it was not marked yet.
    pub(crate) fn wake(&self, instance: u64) -> bool {
        let mut state = lock(&self.state);
        state.theirs.contains_key(&instance) && state.woken.insert(instance)
    }

    /// Marks all actors that the peer watches for `tell_ended`. A shutdown does this before it says goodbye.
    pub(crate) fn wake_all(&self) {
        let mut state = lock(&self.state);
        let WatchTable { theirs, woken, .. } = &mut *state;
        woken.extend(theirs.keys());
    }

    /// Returns `true` if the peer watches an actor of this node.
    pub(crate) fn is_serving(&self) -> bool {
        !lock(&self.state).theirs.is_empty()
    }

    /// Calls `tell` for the marked actors that have ended. `waker` returns a new waker for each one that is polled.
    ///
    /// It runs under the lock, so that the goodbye of a shutdown cannot overtake an end that another task has found.
    pub(crate) fn tell_ended(&self, waker: impl Fn(u64) -> Waker, tell: impl Fn(u64, Terminated)) {
        let mut state = lock(&self.state);
        let WatchTable { theirs, woken, .. } = &mut *state;
        for instance in std::mem::take(woken) {
            if let Some(end) = theirs.get_mut(&instance)
                && let Poll::Ready(how) = end.as_mut().poll(&mut Context::from_waker(&waker(instance)))
            {
                theirs.remove(&instance);
                tell(instance, how);
            }
        }
    }

    /// Ends all watches, because the link is lost.
    pub(crate) fn lose(&self, how: &Terminated) {
        let closed = WatchTable { lost: Some(how.clone()), ..WatchTable::default() };
        let WatchTable { ours, .. } = std::mem::replace(&mut *lock(&self.state), closed);
        for waiting in ours.into_values().flat_map(|watchers| watchers.senders) {
            let _ = waiting.send(how.clone());
        }
    }
}

/// Tells the peer which of the actors that it watches have ended.
pub(crate) fn tell_ends(link: &Arc<PeerLink>) {
    link.watches.tell_ended(|instance| end_waker(link, instance), |instance, how| tell_end(link, instance, how));
}

pub(crate) fn tell_end(link: &PeerLink, instance: u64, how: Terminated) {
    let how = link.as_shown(how);
    link.with(|session| session.terminated(instance, how));
}

/// Returns the waker with which the end of an actor that the peer watches is polled.
pub(crate) fn end_waker(link: &Arc<PeerLink>, instance: u64) -> Waker {
    Arc::new(EndWaker { link: Arc::downgrade(link), instance }).into()
}

/// Wakes the writer of a link when an actor ends that the peer watches.
struct EndWaker {
    link: Weak<PeerLink>,
    instance: u64,
}

impl Wake for EndWaker {
    fn wake(self: Arc<Self>) {
        let Some(link) = self.link.upgrade() else { return };
        if link.watches.wake(self.instance) {
            link.session.writer.notify_one();
        }
    }
}
