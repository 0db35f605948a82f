//! The registry as users see it.

use std::{
    fmt,
    future::poll_fn,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use actor_core::{ActorId, ActorRef, Callable, StartJoins, SystemError, broadcast};
use actor_node::{Node, cluster::Member};
use tokio::sync::watch;

use super::{
    copy::{ENTRIES_MAX, NAME_LENGTH_MAX},
    key::Key,
    least_loaded::LeastLoaded,
    packet::{Entry, Kind},
    shared::Shared,
};
use crate::digest;

/// The names and groups of a cluster.
///
/// Every member has a copy of all entries, so looking something up sends no message. A new entry reaches the other
/// members with one message, or some seconds later if that was lost. Entries disappear with their actor and their node.
///
/// A registry is cheap to clone, and counts as a handle of its node.
///
/// # Examples
/// ```
/// # use distributed_actor::{ActorRef, Node, cluster::{Key, Registry}, distributed_actor};
/// # struct Worker;
/// # #[distributed_actor]
/// # impl Worker {
/// #     #[distributed]
/// #     fn run(&mut self, job: u64) -> u64 { job }
/// # }
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let node = Node::builder().trust(|_| true).listen("tcp://127.0.0.1:0").trust(|_| true).join(None::<&str>).start().await?;
/// # let worker = node.spawn(Worker);
/// const WORKERS: Key<Worker> = Key::new("workers");
///
/// let registry = Registry::of(&node)?;
/// registry.join(&WORKERS, &worker)?; // a group: any number of actors
/// let claim = registry.claim("scheduler", &worker)?; // a name: one actor
///
/// assert_eq!(registry.members(&WORKERS), [worker.clone()]);
/// assert_eq!(registry.find("scheduler"), Some(worker));
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Registry {
    node: Node,
    shared: Arc<Shared>,
}

impl Registry {
    /// Returns the registry of the cluster that `node` belongs to.
    ///
    /// # Errors
    /// [`SystemError::UnknownName`] if it belongs to none, or has another membership than [`Gossip`](crate::Gossip).
    pub fn of(node: &Node) -> Result<Self, SystemError> {
        let shared = node.cluster().lent::<Shared>().ok_or_else(|| SystemError::UnknownName {
            // The error message puts this text between two backticks.
            name: "Registry` on this node: build it with `join`, and with no other membership than `Gossip".into(),
        })?;
        Ok(Self { node: node.clone(), shared })
    }

    /// Adds an actor of this node to a group. Joins are counted: call [`leave`](Self::leave) once for each.
    ///
    /// Joins outlast a restart. So if the actor joins while its `#[on_start]` runs, that takes the place of a join from an
    /// earlier start.
    ///
    /// # Errors
    /// [`SystemError::WrongNode`] for an actor of another node; [`SystemError::UnknownActor`] if it has ended; [`SystemError::Overloaded`]
    /// beyond 65,536 entries of this node, and for keys above 255 bytes; [`SystemError::ShuttingDown`] after the node
    /// has left the cluster; [`SystemError::Unauthorized`] if the reference has [interceptors](ActorRef::with_interceptor).
    pub fn join<A: Callable<System = Node> + ?Sized>(
        &self,
        key: &Key<A>,
        actor: &ActorRef<A>,
    ) -> Result<(), SystemError> {
        self.enter(Kind::Group, key.name(), actor)
    }

    /// Reverts one [`join`](Self::join). Returns `false` if there was none.
    pub fn leave<A: Callable<System = Node> + ?Sized>(&self, key: &Key<A>, actor: &ActorRef<A>) -> bool {
        let id = *actor.id();
        let has_left = id.node() == self.node.id() && self.remove(1, Kind::Group, key.name(), id) > 0;
        if has_left {
            self.shared.with(|state| state.start_joins_of(id, key.name()).map(StartJoins::leave));
        }
        has_left
    }

    /// Returns the actors of a group in the order of their ids, each as often as it has joined.
    #[must_use]
    pub fn members<A: Callable<System = Node> + ?Sized + 'static>(&self, key: &Key<A>) -> Vec<ActorRef<A>> {
        self.resolve(self.ids(key.name()))
    }

    /// Returns the actors of a group that live on this node.
    #[must_use]
    pub fn local_members<A: Callable<System = Node> + ?Sized + 'static>(&self, key: &Key<A>) -> Vec<ActorRef<A>> {
        let own = ActorId::new(self.node.id(), 0)..=ActorId::new(self.node.id(), u64::MAX);
        let ids = self.shared.with(|state| {
            let actors = state.directory.members_within(key.name(), own);
            actors.flat_map(|(actor, count)| std::iter::repeat_n(actor, count)).collect()
        });
        self.resolve(ids)
    }

    /// Calls `say` for each actor of a group, all at the same time. Returns how many of these calls succeeded.
    ///
    /// ```
    /// # use distributed_actor::{cluster::{Key, Registry}, distributed_actor};
    /// # struct Screen;
    /// # #[distributed_actor]
    /// # impl Screen {
    /// #     #[distributed]
    /// #     fn say(&mut self, text: String) { drop(text) }
    /// # }
    /// const ROOM: Key<Screen> = Key::new("room");
    ///
    /// async fn greet(registry: &Registry) -> usize {
    ///     registry.broadcast(&ROOM, |screen| async move { screen.say("hello".into()).cast().await }).await
    /// }
    /// ```
    ///
    /// # Cancel safety
    /// If the future is dropped early, some actors may not have been called.
    pub async fn broadcast<A, F, E>(&self, key: &Key<A>, say: impl FnMut(ActorRef<A>) -> F) -> usize
    where
        A: Callable<System = Node> + ?Sized + 'static,
        F: Future<Output = Result<(), E>>,
    {
        let mut ids = self.ids(key.name());
        ids.dedup();
        broadcast(self.resolve(ids), say).await
    }

    /// Waits until this node has caught up with its cluster. From then on it finds all names and groups that existed
    /// when it joined.
    ///
    /// That takes some milliseconds after it has found another member. A node that finds none counts as the first one
    /// after 5 s, or at once if it was started without contacts. Returns at once when the node has ended.
    ///
    /// # Cancel safety
    /// Dropping the future changes nothing.
    pub async fn ready(&self) {
        let mut changes = self.shared.changes();
        while !self.shared.with(|state| state.has_ended || state.directory.has_caught_up()) {
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Returns the actor with that name, waiting up to `time` for one on a node that this node can reach.
    ///
    /// When a call to a singleton fails because its node has crashed, this waits for the next one. In the first
    /// milliseconds it may still return the lost actor, so call it in a loop.
    ///
    /// # Errors
    /// [`SystemError::UnknownName`] if there is none in time, or the node ends before.
    ///
    /// # Cancel safety
    /// Dropping the future changes nothing.
    ///
    /// # Examples
    /// ```
    /// # use std::time::Duration;
    /// # use distributed_actor::{ActorRef, SystemError, cluster::Registry, distributed_actor};
    /// # struct Worker;
    /// # #[distributed_actor]
    /// # impl Worker {
    /// #     #[distributed]
    /// #     fn run(&mut self, job: u64) -> u64 { job }
    /// # }
    /// async fn scheduler(registry: &Registry) -> Result<ActorRef<Worker>, SystemError> {
    ///     registry.find_within("scheduler", Duration::from_secs(10)).await
    /// }
    /// ```
    pub async fn find_within<A: Callable<System = Node> + ?Sized + 'static>(
        &self,
        name: &str,
        time: Duration,
    ) -> Result<ActorRef<A>, SystemError> {
        let found = self.node.within(time, self.find_reachable(name)).await;
        found.flatten().ok_or_else(|| SystemError::UnknownName { name: name.to_owned().into() })
    }

    /// Waits until an actor on a reachable node has the name. Returns `None` if this node ends before.
    async fn find_reachable<A: Callable<System = Node> + ?Sized + 'static>(&self, name: &str) -> Option<ActorRef<A>> {
        let mut subscription = self.shared.changes_of(name);
        loop {
            let mut member_changes = self.shared.member_changes();
            let is_named = match self.find(name) {
                Some(actor) if self.is_reachable(&actor) => return Some(actor),
                found => found.is_some(),
            };
            if self.shared.with(|state| state.has_ended) {
                return None;
            }
            // The members matter only while the name's node cannot be reached.
            if is_named {
                either_changed(&mut subscription.changes, &mut member_changes).await.ok()?;
            } else {
                subscription.changes.changed().await.ok()?;
            }
        }
    }

    fn is_reachable<A: Callable<System = Node> + ?Sized>(&self, actor: &ActorRef<A>) -> bool {
        self.node.cluster().view().get(actor.id().node()).is_some_and(Member::is_alive)
    }

    /// Returns the actor with that name, if this node knows of one. If that actor is not an `A`, the first call fails.
    #[must_use]
    pub fn find<A: Callable<System = Node> + ?Sized + 'static>(&self, name: &str) -> Option<ActorRef<A>> {
        let id = self.shared.with(|state| state.directory.named(name))?;
        self.node.resolve(&id).ok()
    }

    /// Returns a placement on the node with the least load, for [`spawn_where`](Node::spawn_where).
    ///
    /// The load of a node is the number of its actors, plus the calls from other nodes that wait or run there. Calls
    /// between actors of one node do not count, and neither does the load of its processors.
    ///
    /// This node asks the others for their load once a second, from now until 30 s after the last choice. Actors that
    /// it has placed since the last answer count as well.
    #[must_use]
    pub fn least_loaded(&self) -> LeastLoaded {
        LeastLoaded::new(self.shared.clone())
    }

    pub(super) fn node(&self) -> &Node {
        &self.node
    }

    pub(super) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Returns a pseudo-random number. A repeated simulation gets the same numbers.
    pub(super) fn any_number(&self) -> usize {
        let taken = self.shared.with(|state| {
            state.numbers_taken += 1;
            state.numbers_taken
        });
        // Uses half of the range, so that callers can count up from here.
        (digest::of_node(self.node.id(), taken) >> 1) as usize
    }

    /// Returns the ids of a group's actors in their order, each as often as it has joined.
    pub(super) fn ids(&self, group: &str) -> Vec<ActorId> {
        self.shared.with(|state| {
            let actors = state.directory.actors(Kind::Group, group);
            actors.flat_map(|(actor, count)| std::iter::repeat_n(actor, count)).collect()
        })
    }

    /// Returns references to these actors, without those that have just ended.
    pub(super) fn resolve<A: Callable<System = Node> + ?Sized + 'static>(&self, ids: Vec<ActorId>) -> Vec<ActorRef<A>> {
        ids.into_iter().filter_map(|id| self.node.resolve(&id).ok()).collect()
    }

    pub(super) fn remove(&self, most: usize, kind: Kind, key: &str, actor: ActorId) -> usize {
        self.shared.remove(most, kind, key, actor)
    }

    /// Adds an actor of this node to a group, or gives it a name. A task removes its entries when it ends.
    pub(super) fn enter<A: Callable<System = Node> + ?Sized>(
        &self,
        kind: Kind,
        key: &str,
        actor: &ActorRef<A>,
    ) -> Result<(), SystemError> {
        let id = *actor.id();
        self.node.refuse_if_standalone(actor)?;
        ActorRef::refuse_if_guarded(actor)?;
        // If several nodes run in one process, a local actor may belong to another node.
        if !actor.is_local() || id.node() != self.node.id() {
            let why = format!("it lives on node {}, and must be registered there", id.node());
            return Err(SystemError::WrongNode { actor: id.to_string().into(), why: why.into() });
        }
        if key.len() > NAME_LENGTH_MAX {
            let what = format!("the key has {} bytes, and the limit is {NAME_LENGTH_MAX}", key.len());
            return Err(SystemError::Overloaded { what: what.into() });
        }
        let mut entry = Entry { kind, key: key.into(), instance: id.instance() };
        let mut ended = actor.terminated();
        let shared = self.shared.clone();
        // An actor that ends after this check is entered, and the task that waits for its end removes it again.
        let is_over = Pin::new(&mut ended).poll(&mut Context::from_waker(Waker::noop())).is_ready();
        let starting_life = if kind == Kind::Group { StartJoins::starting_life(actor) } else { None };
        self.shared.change(|state| {
            if state.has_ended {
                return Err(SystemError::ShuttingDown);
            }
            if is_over {
                return Err(SystemError::UnknownActor { actor: id.to_string().into() });
            }
            // Claiming a name again has no further effect.
            if let Some(holder) = state.directory.named(key)
                && kind.is_name()
            {
                return if holder == id { Ok(()) } else { Err(SystemError::NameTaken { name: key.into() }) };
            }
            if kind.is_name() && !state.directory.has_caught_up() {
                // Another node may hold the name already, unknown to this one. Its claim then wins.
                entry.kind = Kind::ProvisionalName;
            }
            // A restarted actor joins again in its `#[on_start]`. That takes the place of its earlier join.
            if let Some(life) = starting_life
                && state.start_joins_of(id, key).is_some_and(|joins| joins.take_over(life))
            {
                return Ok(());
            }
            let what = || format!("this node has reached its limit of {ENTRIES_MAX} registry entries");
            state.directory.add(entry).ok_or_else(|| SystemError::Overloaded { what: what().into() })?;
            if let Some(life) = starting_life {
                state.start_joins.entry(id.instance()).or_default().entry(key.into()).or_default().add(life);
            }
            if state.watched.insert(id.instance()) {
                // This also works if the actor has ended meanwhile.
                state.to_watch.push(Box::pin(async move {
                    ended.await;
                    shared.actor_ended(id);
                }));
            }
            Ok(())
        })?;
        actor_node::__private::keep_name(&self.node, &id, key);
        Ok(())
    }
}

/// Waits until one of two channels has a new value.
async fn either_changed(
    one: &mut watch::Receiver<u64>,
    other: &mut watch::Receiver<u64>,
) -> Result<(), watch::error::RecvError> {
    let mut one = pin!(one.changed());
    let mut other = pin!(other.changed());
    poll_fn(|cx| match one.as_mut().poll(cx) {
        Poll::Pending => other.as_mut().poll(cx),
        ready @ Poll::Ready(_) => ready,
    })
    .await
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Registry").field(&self.node).finish()
    }
}
