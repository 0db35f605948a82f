//! One actor for the whole cluster.

use std::{
    fmt,
    time::{Duration, Instant},
};

use actor_core::{ActorId, DistributedActor, catch_panic};
use actor_node::Node;
use actor_wire::now;
use tokio::{
    sync::oneshot,
    time::{sleep, timeout},
};

use super::{
    handle::Registry,
    instance::{Instance, running_elsewhere},
    vacancy::{STILL_STOPPING, Vacancy},
};
use crate::digest;

/// How often a member checks whether it has to act.
const LOOK_PERIOD: Duration = Duration::from_millis(250);
/// How often it checks while it waits for votes, or for its actor to stop.
const HURRIED_LOOK_PERIOD: Duration = Duration::from_millis(20);
/// How long a member pauses after its actor has ended or could not be made.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// How long a member pauses after it was not elected: at least this long, and up to so much longer.
const ELECTION_PAUSE_MIN: Duration = Duration::from_millis(250);
const ELECTION_PAUSE_MORE: Duration = Duration::from_millis(1750);

/// A member's offer to run a [`singleton`](Registry::singleton). Dropping it withdraws the offer, and stops the actor
/// if it runs on this node.
#[must_use = "dropping it withdraws this node's offer at once"]
pub struct Singleton {
    _offer: oneshot::Sender<()>,
}

impl Singleton {
    /// Creates an offer, and a receiver that becomes ready when the offer is dropped.
    pub(super) fn new() -> (Self, oneshot::Receiver<()>) {
        let (offer, withdrawn) = oneshot::channel();
        (Self { _offer: offer }, withdrawn)
    }
}

impl Registry {
    /// Offers to run an actor that exists once in the cluster. All members [find](Self::find) it under `name`.
    ///
    /// Call it once on each node that may run the actor; the others never do. `size` is the number of nodes in the
    /// cluster, and has to be the same everywhere: more than half of them have to agree before `make` is called. No
    /// `size` suits a cluster that grows to twice its nodes or more, so use `singleton_in` there.
    ///
    /// Votes are renewed each second. The host counts a vote for 4.5 s, but the voter supports no other host for 6 s. So an old host
    /// stops before a new one can start. A node that has just started may have voted before a restart, so it waits 6 s before it votes.
    ///
    /// For [`Node::health`], a node counts as the host once its actor has lived for half a second. A start that fails later is not listed.
    ///
    /// ```
    /// # use distributed_actor::{Node, cluster::Registry, distributed_actor};
    /// # struct Scheduler;
    /// # #[distributed_actor]
    /// # impl Scheduler {
    /// #     #[distributed]
    /// #     fn next_job(&mut self) -> u64 { 1 }
    /// # }
    /// # async fn run(node: Node) -> Result<(), Box<dyn std::error::Error>> {
    /// let registry = Registry::of(&node)?;
    /// let _offer = registry.singleton("scheduler", 3, || Scheduler);
    ///
    /// // Later, on any node:
    /// if let Some(scheduler) = registry.find::<Scheduler>("scheduler") {
    ///     scheduler.next_job().await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The actor starts 6 s after more than half of the nodes have started. It moves, without its state, usually within
    /// a second when its node shuts down, and within 6 to 10 s when its node crashes. If it ends by itself, or `make`
    /// panics, another node may start it at once, and this one after 5 s. If this node has seen no host for 10 s,
    /// [`Node::health`] and the log say why.
    ///
    /// # Guarantees
    /// No two nodes run it at the same time, whatever the network does. A node that has lost touch with half of the
    /// others stops its actor 1.5 s before another node can start one, and [kills](actor_core::ActorRef::kill) it at that time. Two can
    /// overlap only if a method blocks its thread, if the host's process was suspended, or if the cluster has more than `size`
    /// nodes. In the last case, one of them stops 3 s after the two hosts see each other, and [`Node::health`] names the cause.
    ///
    /// The kill reaches the actor's tasks, its [children](actor_core::Context::spawn), and the supervision trees that were started with its
    /// context. It does not reach the children of the actors in those trees, or actors on other nodes.
    ///
    /// `make` must not block: it runs where the node serves its connections. The returned offer counts as a handle of
    /// the node, so drop it if the node is to end with its last handle.
    pub fn singleton<A: DistributedActor<System = Node>>(
        &self,
        name: impl Into<String>,
        size: usize,
        make: impl Fn() -> A + Send + 'static,
    ) -> Singleton {
        let (offer, withdrawn) = Singleton::new();
        let singleton = ElectedSingleton {
            registry: self.clone(),
            name: name.into(),
            size,
            make,
            stage: SingletonStage::Idle(now()),
            withdrawn: Some(withdrawn),
            pauses: 0,
            yielded_to: None,
        };
        // Runs on the node's own threads, so that application code cannot keep it from stopping the actor in time.
        self.shared().change(|state| state.to_watch.push(Box::pin(singleton.run())));
        offer
    }
}

/// Runs the singleton on this node whenever it is elected, as long as the offer stands.
struct ElectedSingleton<A: DistributedActor<System = Node>, M> {
    registry: Registry,
    name: String,
    size: usize,
    make: M,
    stage: SingletonStage<A>,
    /// `None` once the offer has been withdrawn.
    withdrawn: Option<oneshot::Receiver<()>>,
    /// Counts the pauses, so that each one has a different length.
    pauses: u64,
    /// The actor of another member for which this one has stopped its own, while the cause may last.
    yielded_to: Option<ActorId>,
}

enum SingletonStage<A: DistributedActor<System = Node>> {
    /// Does not try to run the actor before this time.
    Idle(Instant),
    /// Has asked the members for their votes.
    Candidate,
    Running(Instance<A>),
    /// Keeps the votes until the actor has ended, so that no other member starts one before.
    Stopping(Instance<A>),
}

impl<A: DistributedActor<System = Node>, M: Fn() -> A + Send> ElectedSingleton<A, M> {
    /// Advances the stage periodically, until the offer is withdrawn or the node has left, and the actor has stopped.
    async fn run(mut self) {
        let shared = self.registry.shared().clone();
        let mut vacancy = Vacancy::new(shared.clone(), self.name.clone());
        loop {
            let has_left = shared.with(|state| state.has_ended);
            let stage = std::mem::replace(&mut self.stage, SingletonStage::Idle(now()));
            self.stage = self.next(stage, &mut vacancy);
            if !has_left {
                vacancy.look(|failure| self.obstacle(failure));
                vacancy.set_excess(self.excess());
            }
            let pause = match &mut self.stage {
                SingletonStage::Idle(_) if self.withdrawn.is_none() || has_left => return,
                SingletonStage::Idle(_) => LOOK_PERIOD / 2 + self.any_pause(LOOK_PERIOD),
                SingletonStage::Running(_) => LOOK_PERIOD,
                SingletonStage::Candidate => HURRIED_LOOK_PERIOD,
                SingletonStage::Stopping(instance) => {
                    let held_until = shared.with(|state| state.elections.held_until(&self.name));
                    instance.kill_in_time(held_until, HURRIED_LOOK_PERIOD)
                }
            };
            match &mut self.withdrawn {
                Some(withdrawn) => {
                    if timeout(pause, withdrawn).await.is_ok() {
                        self.withdrawn = None;
                    }
                }
                None => sleep(pause).await,
            }
        }
    }

    /// Does what the present stage requires, and returns the next stage.
    fn next(&mut self, stage: SingletonStage<A>, vacancy: &mut Vacancy) -> SingletonStage<A> {
        let shared = self.registry.shared().clone();
        let has_left = shared.with(|state| state.has_ended);
        let is_offered = self.withdrawn.is_some() && !has_left && !shared.with(|state| state.is_leaving);
        let (is_holder, has_lost) = shared.with(|state| {
            let now = now();
            (state.elections.is_holder(now, &self.name), state.elections.has_lost(now, &self.name))
        });
        match stage {
            SingletonStage::Idle(until) => {
                let stands = is_offered
                    && until <= now()
                    && self.is_vacant()
                    && shared.elect(|elections, now| elections.stand(now, &self.name, self.size));
                if stands { SingletonStage::Candidate } else { SingletonStage::Idle(until) }
            }
            SingletonStage::Candidate if is_holder && is_offered => self.start(vacancy),
            SingletonStage::Candidate if has_lost || !is_offered => {
                let pause = ELECTION_PAUSE_MIN + self.any_pause(ELECTION_PAUSE_MORE);
                self.withdraw(pause)
            }
            SingletonStage::Candidate => SingletonStage::Candidate,
            SingletonStage::Running(mut instance) => {
                if let Some(how) = instance.end() {
                    vacancy.actor_ended(&how);
                    return self.withdraw(RETRY_PAUSE);
                }
                if is_holder && is_offered {
                    shared.elect(|elections, now| elections.ask(now, &self.name));
                    let Some(rival) = instance.keep_name() else { return SingletonStage::Running(instance) };
                    self.yielded_to = Some(rival);
                }
                instance.stop();
                SingletonStage::Stopping(instance)
            }
            SingletonStage::Stopping(mut instance) => {
                if instance.end().is_some() {
                    return self.withdraw(Duration::ZERO);
                }
                // A node that has left can send nothing. The others wait until its votes have expired.
                if is_holder && !has_left {
                    shared.elect(|elections, now| elections.ask(now, &self.name));
                }
                SingletonStage::Stopping(instance)
            }
        }
    }

    /// Returns why the singleton has run twice, or could in a partition.
    fn excess(&mut self) -> Option<String> {
        let size = self.size;
        let alive = self.registry.node().cluster().view().alive();
        if alive <= size && running_elsewhere(&self.registry, &self.name) != self.yielded_to {
            self.yielded_to = None;
        }
        let too_small =
            || format!("its `size` is {size}, but the cluster has {alive} members; raise it, or use `singleton_in`");
        match self.yielded_to {
            Some(_) if alive > size => Some(format!("has run twice, and was stopped on this node: {}", too_small())),
            Some(rival) => Some(format!(
                "has run twice, and was stopped on this node: node {} has its name, perhaps with another `size` than {size}",
                rival.node()
            )),
            // A rolling restart may start a node before it stops one.
            None if alive > size.saturating_add(1) => Some(format!("can run twice in a partition: {}", too_small())),
            None => None,
        }
    }

    /// Returns `true` if no member is known to run the actor, and enough members are alive to elect one.
    fn is_vacant(&self) -> bool {
        let is_known = self.registry.shared().with(|state| state.directory.named(&self.name).is_some());
        !is_known && self.registry.node().cluster().view().alive() * 2 > self.size
    }

    /// Returns what keeps this member from starting the actor, if no member runs it.
    fn obstacle(&self, failure: Option<String>) -> Option<String> {
        let alive = self.registry.node().cluster().view().alive();
        let needs = format!("its `size` is {}, so it needs the votes of {} nodes", self.size, self.size / 2 + 1);
        match self.stage {
            SingletonStage::Running(_) => failure,
            SingletonStage::Stopping(_) => Some(STILL_STOPPING.into()),
            _ if alive * 2 <= self.size => {
                Some(format!("{needs}, but this node reaches only {alive}, counting itself"))
            }
            _ if failure.is_some() => failure,
            _ => Some(format!("{needs}, but too few have voted for this one; a node votes 6 s after its start")),
        }
    }

    /// Makes and spawns the actor after a won election. Gives the votes back if `make` panics or takes too long.
    fn start(&self, vacancy: &mut Vacancy) -> SingletonStage<A> {
        let shared = self.registry.shared();
        // `make` is application code. It may panic, or take so long that this member is no longer the holder.
        let is_holder = || shared.with(|state| state.elections.is_holder(now(), &self.name));
        let made = catch_panic(|| {
            let actor = (self.make)();
            if is_holder() { Some(actor) } else { None }
        });
        if made.is_err() {
            vacancy.make_panicked();
        }
        let Ok(Some(actor)) = made else { return self.withdraw(RETRY_PAUSE) };
        let alive = self.registry.node().cluster().view().alive();
        if alive.checked_sub(1) == Some(self.size) {
            // A rolling restart may start a node before it stops one.
            tracing::info!(
                name = self.name,
                size = self.size,
                alive,
                "a singleton starts with one node above its `size`"
            );
        } else if alive > self.size {
            tracing::warn!(
                name = self.name,
                size = self.size,
                alive,
                "a singleton's `size` is below the number of nodes"
            );
        }
        SingletonStage::Running(Instance::start(&self.registry, &self.name, actor))
    }

    /// Gives the votes back, and does not try again during `pause`.
    fn withdraw(&self, pause: Duration) -> SingletonStage<A> {
        self.registry.shared().elect(|elections, now| elections.withdraw(now, &self.name));
        SingletonStage::Idle(now() + pause)
    }

    /// Returns a pseudo-random pause shorter than `most`. It differs between members and from call to call, so that the
    /// members do not all ask for votes at once.
    fn any_pause(&mut self, most: Duration) -> Duration {
        self.pauses += 1;
        let any = digest::of_node(self.registry.node().id(), self.pauses) % 1024;
        most * any as u32 / 1024
    }
}

impl fmt::Debug for Singleton {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Singleton").finish_non_exhaustive()
    }
}
