//! Names and singletons whose holder is in a store, so that they hold even when the network is divided.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use actor_core::{
    ActorId, ActorRef, Callable, DistributedActor, LogLimit, NodeId, OneLine, Outcome, SystemError, catch_panic,
};
use actor_entity::{Claim as StoreClaim, Claimed, EntityId, Epoch, StateStore, StoreError};
use actor_node::Node;
use actor_wire::now;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

use super::{
    claim::Claim,
    handle::Registry,
    instance::{Instance, STOP_TIME, running_elsewhere},
    packet::Kind,
    shared::Shared,
    singleton::Singleton,
    vacancy::{STILL_STOPPING, Vacancy},
};
use crate::digest;

/// How often a holder renews its lease, and how often others look whether it does.
const PERIOD: Duration = Duration::from_secs(1);
/// How long a holder relies on a renewal, counted from the moment that it was sent.
const RELIANCE: Duration = Duration::from_millis(4500);
/// How long the lease has to be seen without a renewal before another node takes it.
const SILENCE_MAX: Duration = RELIANCE.saturating_add(STOP_TIME);
/// Time limit for one request to the store.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1);
/// How often a singleton's task checks whether it has to act.
const LOOK_PERIOD: Duration = Duration::from_millis(250);
/// How long a member pauses after its singleton has ended or could not be made.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The name under which stores keep leases, in place of a type of entities.
const KIND: &str = "distributed-actor/names";

impl Registry {
    /// Claims a name as [`claim`](Self::claim) does, and keeps its holder in a store that all members can reach. So two
    /// nodes never have it at the same time, even when the network is divided.
    ///
    /// The node renews its claim in the store once a second. A node that cannot do so for 4.5 s loses the name, which
    /// [`Claim::lost`] reports. Others can claim it after 6 s. If the last holder has crashed, this waits until then.
    /// Clocks do not matter, but a process that was suspended may take a moment to notice that it has lost the name.
    ///
    /// Claim a name in the same way on all nodes.
    ///
    /// ```
    /// # use distributed_actor::{ActorRef, MemoryStore, Node, cluster::Registry, distributed_actor};
    /// # struct Queue;
    /// # #[distributed_actor]
    /// # impl Queue {
    /// #     #[distributed]
    /// #     fn take(&mut self) -> Option<u64> { None }
    /// # }
    /// # async fn run(node: Node, store: MemoryStore) -> Result<(), Box<dyn std::error::Error>> {
    /// let queue = node.spawn(Queue);
    /// let claim = Registry::of(&node)?.claim_in(store, "queue", &queue).await?;       // a `PostgresStore`, for example
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`SystemError::NameTaken`] if another actor has the name; [`SystemError::Storage`] if the store cannot be reached.
    /// Otherwise as [`claim`](Self::claim).
    ///
    /// # Cancel safety
    /// If the future is dropped early, the name may be taken for 6 s.
    pub async fn claim_in<A: Callable<System = Node> + ?Sized>(
        &self,
        store: impl StateStore,
        name: impl Into<String>,
        actor: &ActorRef<A>,
    ) -> Result<Claim, SystemError> {
        let name = name.into();
        let mut lease = NameLease::new(self, store, &name);
        let mut holder = None;
        while !lease.is_held() {
            let failed = |error: StoreError| SystemError::Storage {
                actor: name.as_str().into(),
                why: error.to_string().into(),
                outcome: Outcome::NotExecuted,
            };
            lease.ask().await.map_err(failed)?;
            let seen = lease.latest.map(|(epoch, _)| epoch);
            if !lease.is_held() {
                if holder.is_some() && holder != seen {
                    // The epoch has changed since the last look, so the holder is alive and renews its lease.
                    return Err(SystemError::NameTaken { name: name.into() });
                }
                holder = seen;
                sleep(PERIOD).await;
            }
        }
        // The registry may still list a holder that has crashed. Members forget it at about the time that its lease ends.
        let entered = loop {
            match self.claim(name.as_str(), actor) {
                Err(SystemError::NameTaken { .. }) if lease.is_held() && lease.age() < SILENCE_MAX * 2 => {
                    sleep(PERIOD / 2).await;
                    lease.renew().await;
                }
                entered => break entered,
            }
        };
        if entered.is_err() {
            lease.release().await;
        } else {
            let shared = self.shared().clone();
            let actor = *actor.id();
            self.shared().change(|state| {
                state.leases += 1;
                state.to_watch.push(Box::pin(keep_name(shared, lease, name, actor)));
            });
        }
        entered
    }

    /// Offers to run an actor that exists once in the cluster, as [`singleton`](Self::singleton) does. The node that runs
    /// it is recorded in a store that all members can reach.
    ///
    /// So the actor runs as long as one node can reach the store, even if fewer than half of the nodes are left, and the
    /// size of the cluster need not be known. Call it once on each node that may run the actor. If it has had no host for
    /// 10 s because the store, `make` or the actor's start fails, [`Node::health`] and the log say so.
    ///
    /// ```
    /// # use distributed_actor::{MemoryStore, Node, cluster::Registry, distributed_actor};
    /// # struct Scheduler;
    /// # #[distributed_actor]
    /// # impl Scheduler {
    /// #     #[distributed]
    /// #     fn next_job(&mut self) -> u64 { 1 }
    /// # }
    /// # async fn run(node: Node, store: MemoryStore) -> Result<(), Box<dyn std::error::Error>> {
    /// let _offer = Registry::of(&node)?.singleton_in(store, "scheduler", || Scheduler);      // a `PostgresStore`, for example
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Guarantees
    /// No two nodes run it at the same time, whatever the network does. A node that cannot reach the store stops its
    /// actor after 4.5 s, and [kills](ActorRef::kill) it 1.5 s later, before another node can start one. Two can overlap only if a
    /// method blocks its thread, or if the host's process was suspended. If members have different stores by mistake, one of two actors
    /// stops after 3 s, and [`Node::health`] names the cause.
    ///
    /// `make` must not block. The returned offer counts as a handle of the node.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("with_tree.md"))]
    pub fn singleton_in<A: DistributedActor<System = Node>>(
        &self,
        store: impl StateStore,
        name: impl Into<String>,
        make: impl Fn() -> A + Send + 'static,
    ) -> Singleton {
        let (offer, withdrawn) = Singleton::new();
        let name = name.into();
        let lease = NameLease::new(self, store, &name);
        let singleton =
            LeasedSingleton { registry: self.clone(), name, make, lease, withdrawn: Some(withdrawn), yielded_to: None };
        self.shared().change(|state| {
            state.leases += 1;
            state.to_watch.push(Box::pin(singleton.run()));
        });
        offer
    }
}

/// Keeps a name until its claim is released, its actor has ended, or the lease is lost.
async fn keep_name(shared: Arc<Shared>, mut lease: NameLease, name: String, actor: ActorId) {
    let holds = || shared.with(|state| !state.is_leaving && state.directory.named(&name) == Some(actor));
    while holds() && lease.is_held() {
        sleep(LOOK_PERIOD).await;
        lease.renew().await;
    }
    shared.remove(usize::MAX, Kind::Name, &name, actor);
    lease.release().await;
    shared.change(|state| state.leases -= 1);
}

/// One node's attempt to get and keep a name whose holder is recorded in a store.
///
/// The holder claims the name again and again, which raises its epoch. So others see that it is there, without a clock
/// that all agree on.
struct NameLease {
    store: Box<dyn StateStore>,
    id: EntityId,
    /// The owner that the store records. It is made up for this lease, so that two leases of one node are rivals, too.
    owner: NodeId,
    /// The epoch that was seen last, and since when.
    latest: Option<(Epoch, Instant)>,
    /// `true` if that epoch belongs to this lease.
    is_own: bool,
    /// The other lease that had the name at the latest answer of the store.
    rival: Option<NodeId>,
    /// `true` if that lease had it at the answer before, too. A node that fails to start a singleton gives it back sooner.
    is_rival_steady: bool,
    /// Until when this node may rely on the lease.
    until: Option<Instant>,
    /// When the latest request to the store was sent.
    asked: Option<Instant>,
    created: Instant,
    /// Why the latest renewal has failed, if it has.
    failure: Option<StoreError>,
    failure_lines: LogLimit,
}

impl NameLease {
    fn new(registry: &Registry, store: impl StateStore, name: &str) -> Self {
        let number = digest::of_node(registry.node().id(), registry.any_number() as u64);
        Self {
            store: Box::new(store),
            id: EntityId::new(KIND, name),
            owner: NodeId::from_bits(registry.node().id().to_bits() ^ u128::from(number)),
            latest: None,
            is_own: false,
            rival: None,
            is_rival_steady: false,
            until: None,
            asked: None,
            created: now(),
            failure: None,
            failure_lines: LogLimit::default(),
        }
    }

    fn is_held(&self) -> bool {
        self.until.is_some_and(|until| now() < until)
    }

    fn age(&self) -> Duration {
        now().saturating_duration_since(self.created)
    }

    /// Asks the store, at most once in each `PERIOD`. After an error, which is logged, the lease is not extended.
    async fn renew(&mut self) {
        if self.asked.is_some_and(|asked| now().saturating_duration_since(asked) < PERIOD) {
            return;
        }
        self.failure = self.ask().await.err();
        if let Some(error) = &self.failure
            && let Some(line) = self.failure_lines.admit(())
        {
            let id = OneLine(&self.id);
            let error = OneLine(error);
            tracing::warn!(%error, skipped = line.skipped, "the lease of {id} could not be renewed");
        }
    }

    /// Renews a lease that is held. So this never takes longer than the lease lasts.
    async fn extend(&mut self) {
        if self.is_held() {
            self.renew().await;
        }
    }

    /// Asks the store for the name, or extends the lease.
    async fn ask(&mut self) -> Result<(), StoreError> {
        let asked = now();
        self.asked = Some(asked);
        let is_free = |since: Instant| asked.saturating_duration_since(since) >= SILENCE_MAX;
        // The claim replaces this lease's own epoch, or one that has not changed for `SILENCE_MAX`.
        let replaces = match self.latest {
            Some((epoch, since)) if self.is_own || is_free(since) => Some(epoch),
            _ => None,
        };
        let claim = self.store.claim(self.owner, vec![StoreClaim { id: self.id.clone(), replaces }]);
        // A holder waits no longer than its lease lasts, so that it notices the loss in time.
        let remaining = self.until.map(|until| until.saturating_duration_since(asked)).filter(|time| !time.is_zero());
        let answer = timeout(remaining.unwrap_or(ANSWER_TIME_MAX).min(ANSWER_TIME_MAX), claim).await;
        let answer = answer.map_err(|_| StoreError::new("the store has not answered in time"))?;
        match answer?.pop() {
            Some(Claimed::Won { epoch, .. }) => {
                self.latest = Some((epoch, asked));
                self.is_own = true;
                self.until = Some(asked + RELIANCE);
                self.set_rival(None);
            }
            Some(Claimed::Held { epoch, owner }) => {
                // An earlier request may have arrived without an answer.
                self.is_own = owner == self.owner;
                if self.is_own {
                    self.set_rival(None);
                } else {
                    self.until = None;
                    self.set_rival(Some(owner));
                }
                if self.latest.is_none_or(|(latest, _)| latest != epoch) {
                    self.latest = Some((epoch, now()));
                }
            }
            None => return Err(StoreError::new("the store has not answered the claim")),
        }
        Ok(())
    }

    fn set_rival(&mut self, rival: Option<NodeId>) {
        self.is_rival_steady = rival.is_some() && rival == self.rival;
        self.rival = rival;
    }

    /// Gives the name up, so that others can have it at once.
    async fn release(&mut self) {
        self.until = None;
        if let Some((epoch, _)) = self.latest
            && self.is_own
        {
            self.is_own = false;
            // If this fails, others take it over later.
            let _ = timeout(ANSWER_TIME_MAX, self.store.release(vec![(self.id.clone(), epoch)])).await;
        }
    }
}

/// Runs the singleton on this node whenever it has the lease, as long as the offer stands.
struct LeasedSingleton<M> {
    registry: Registry,
    name: String,
    make: M,
    lease: NameLease,
    /// `None` once the offer has been withdrawn.
    withdrawn: Option<oneshot::Receiver<()>>,
    /// The actor of another member for which this one has stopped its own.
    yielded_to: Option<ActorId>,
}

impl<A: DistributedActor<System = Node>, M: Fn() -> A + Send> LeasedSingleton<M> {
    async fn run(mut self) {
        let mut vacancy = Vacancy::new(self.registry.shared().clone(), self.name.clone());
        while self.is_offered() {
            self.lease.renew().await;
            vacancy.look(|failure| self.obstacle(failure));
            // Members may not have heard yet that the former actor has ended. Or its node has the lease of another store.
            let elsewhere = running_elsewhere(&self.registry, &self.name);
            if elsewhere != self.yielded_to {
                self.yielded_to = None;
            }
            vacancy.set_excess(self.yielded_to.map(ran_twice));
            if self.lease.is_held() && elsewhere.is_none() {
                let pause = self.serve(&mut vacancy).await;
                self.lease.release().await;
                self.rest(pause, &mut vacancy).await;
            } else {
                self.pause(LOOK_PERIOD).await;
            }
        }
        self.registry.shared().change(|state| state.leases -= 1);
    }

    /// Returns why the singleton does not run, for the health report. `None` if another node keeps the lease, because
    /// that node runs it.
    fn obstacle(&self, failure: Option<String>) -> Option<String> {
        match &self.lease.failure {
            Some(error) => Some(format!("its store fails: {error}")),
            None if self.lease.is_rival_steady => None,
            None => failure,
        }
    }

    /// Runs the actor until it ends, or has to. Returns how long this member pauses then.
    async fn serve(&mut self, vacancy: &mut Vacancy) -> Duration {
        // `make` is application code. It may panic, or take so long that the lease is lost.
        let Ok(actor) = catch_panic(|| (self.make)()) else {
            vacancy.make_panicked();
            return RETRY_PAUSE;
        };
        if !self.lease.is_held() {
            return Duration::ZERO;
        }
        let mut instance = Instance::start(&self.registry, &self.name, actor);
        while self.is_offered() && self.lease.is_held() {
            if let Some(how) = instance.end() {
                vacancy.actor_ended(&how);
                return RETRY_PAUSE;
            }
            self.yielded_to = instance.keep_name();
            if self.yielded_to.is_some() {
                break;
            }
            vacancy.look(|failure| failure);
            self.pause(LOOK_PERIOD).await;
            self.lease.extend().await;
        }
        instance.stop();
        // Keeps the lease until the actor has ended, so that no other member starts one before.
        while instance.end().is_none() {
            vacancy.look(|_| Some(STILL_STOPPING.into()));
            sleep(instance.kill_in_time(self.lease.until, LOOK_PERIOD / 10)).await;
            self.lease.extend().await;
        }
        Duration::ZERO
    }

    /// Leaves the singleton to other members for this time, and keeps the report up to date.
    async fn rest(&mut self, time: Duration, vacancy: &mut Vacancy) {
        let until = now() + time;
        while self.is_offered() && now() < until {
            vacancy.look(|failure| self.obstacle(failure));
            self.pause(LOOK_PERIOD).await;
        }
    }

    fn is_offered(&self) -> bool {
        self.withdrawn.is_some() && !self.registry.shared().with(|state| state.is_leaving || state.has_ended)
    }

    /// Waits, but no longer than the offer stands.
    async fn pause(&mut self, time: Duration) {
        if let Some(withdrawn) = &mut self.withdrawn
            && timeout(time, withdrawn).await.is_ok()
        {
            self.withdrawn = None;
        }
    }
}

/// Says why this node has stopped its singleton.
fn ran_twice(rival: ActorId) -> String {
    let node = rival.node();
    format!(
        "has run twice, and was stopped on this node: node {node} runs it too; give all members the same store for it"
    )
}
