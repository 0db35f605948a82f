//! Faults of a simulated network.

use std::{task::Waker, time::Duration};

use actor_node::{Node, NodeBuilder};

use super::{Network, NetworkState, freezer::Freezer, place};

impl Network {
    /// Cuts the network between two nodes, in both directions. Data in flight is held back until [`heal`](Self::heal),
    /// as TCP would retransmit it. New connections wait.
    ///
    /// # Examples
    /// ```
    /// # use std::time::Duration;
    /// # use actor_testkit::Network;
    /// # use distributed_actor::{ActorRef, distributed_actor};
    /// # struct Counter(u64);
    /// # #[distributed_actor]
    /// # impl Counter {
    /// #     #[distributed]
    /// #     fn add(&mut self, n: u64) -> u64 { self.0 += n; self.0 }
    /// # }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let network = Network::seeded(7);
    /// # let [server, client] = network.nodes().await;
    /// # let local = server.spawn(Counter(0));
    /// # let counter: ActorRef<Counter> = client.resolve(local.id())?;
    /// network.partition(&server, &client);
    /// assert!(counter.add(1).timeout(Duration::from_secs(1)).await.is_err());
    /// network.heal();
    /// counter.add(1).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn partition(&self, one: &Node, other: &Node) {
        self.cut(one, other);
        self.cut(other, one);
    }

    /// Holds back everything that `from` sends to `to`, until [`heal`](Self::heal).
    pub fn cut(&self, from: &Node, to: &Node) {
        self.lock().cut.entry(place(from)).or_default().insert(place(to));
    }

    /// Ends all partitions. Data that was held back arrives.
    pub fn heal(&self) {
        self.change(|state| {
            state.cut.clear();
            state.cables.take_wakers()
        });
    }

    /// Sets the latency of everything that is sent from now on. Initially zero.
    ///
    /// # Examples
    /// ```
    /// # use std::time::Duration;
    /// # use actor_testkit::Network;
    /// # use distributed_actor::{ActorRef, distributed_actor};
    /// # struct Counter(u64);
    /// # #[distributed_actor]
    /// # impl Counter {
    /// #     #[distributed]
    /// #     fn add(&mut self, n: u64) -> u64 { self.0 += n; self.0 }
    /// # }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let network = Network::seeded(7);
    /// # let [server, client] = network.nodes().await;
    /// # let local = server.spawn(Counter(0));
    /// # let counter: ActorRef<Counter> = client.resolve(local.id())?;
    /// network.latency(Duration::from_millis(50));
    /// let sent = tokio::time::Instant::now();
    /// counter.add(1).await?;
    /// assert!(sent.elapsed() >= Duration::from_millis(100)); // there and back
    /// # Ok(())
    /// # }
    /// ```
    pub fn latency(&self, latency: Duration) {
        self.lock().latency = latency;
    }

    /// Sets the latency of everything that one node sends to another from now on.
    pub fn latency_between(&self, from: &Node, to: &Node, latency: Duration) {
        self.lock().lines.entry((place(from), place(to))).or_default().latency = Some(latency);
    }

    /// Adds a random delay of up to this time, which follows from the seed, to everything sent from now on. Order is
    /// kept.
    pub fn jitter(&self, jitter: Duration) {
        self.lock().jitter = jitter;
    }

    /// Makes later connections return `Pending` at random polls, which follow from the seed.
    pub(crate) fn hesitate(&self) {
        self.lock().hesitates = true;
    }

    /// Limits the bandwidth from one node to another from now on. `None` removes the limit.
    pub fn bandwidth(&self, from: &Node, to: &Node, bytes_per_second: Option<u64>) {
        self.lock().lines.entry((place(from), place(to))).or_default().bytes_per_second = bytes_per_second;
    }

    /// Breaks all connections between two nodes, like a TCP reset.
    pub fn reset(&self, one: &Node, other: &Node) {
        self.change(|state| state.cables.reset(&place(one), &place(other)));
    }

    /// Breaks each existing connection between two nodes after exactly this many more bytes from `from` to `to`.
    pub fn break_after(&self, from: &Node, to: &Node, bytes: u64) {
        self.change(|state| {
            state.cables.break_after(&place(from), &place(to), bytes);
            state.cables.take_wakers()
        });
    }

    /// Pauses a node: nothing arrives at it, and nothing that it sends arrives anywhere, until it is
    /// [resumed](Self::resume). To its peers, it looks like a stopped process. But its actors and timers go on, and it
    /// notices that its peers are silent. To stop those too, [`freeze`](Self::freeze) it.
    ///
    /// # Examples
    /// ```
    /// # use std::time::Duration;
    /// # use actor_testkit::Network;
    /// # use distributed_actor::{ActorRef, distributed_actor};
    /// # struct Counter(u64);
    /// # #[distributed_actor]
    /// # impl Counter {
    /// #     #[distributed]
    /// #     fn add(&mut self, n: u64) -> u64 { self.0 += n; self.0 }
    /// # }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let network = Network::seeded(7);
    /// # let [server, client] = network.nodes().await;
    /// # let local = server.spawn(Counter(0));
    /// # let counter: ActorRef<Counter> = client.resolve(local.id())?;
    /// network.pause(&server);
    /// assert!(counter.add(1).timeout(Duration::from_secs(1)).await.is_err());
    /// network.resume(&server);
    /// # Ok(())
    /// # }
    /// ```
    pub fn pause(&self, node: &Node) {
        self.lock().paused.insert(place(node));
    }

    /// Freezes a node, like a suspended process or virtual machine, until it is [resumed](Self::resume).
    ///
    /// The node is [paused](Self::pause), and none of its tasks runs: no method goes on, no timer fires, and no lease is
    /// renewed or given up. The clock goes on. So the node wakes with what it knew before, and with all its timers overdue.
    ///
    /// Only the node's own tasks are frozen. Tasks of `tokio::spawn` and dispatchers with their own threads go on. If the
    /// test calls an actor of the node through a local reference, the method may run on the test's task.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/freeze.md"))]
    pub fn freeze(&self, node: &Node) {
        self.pause(node);
        if let Some(freezer) = self.lock().freezers.get(&place(node)) {
            freezer.freeze();
        }
    }

    /// Resumes a paused or frozen node.
    pub fn resume(&self, node: &Node) {
        self.change(|state| {
            state.paused.remove(&place(node));
            let mut wakers = state.freezers.get(&place(node)).map(Freezer::thaw).unwrap_or_default();
            wakers.extend(state.cables.take_wakers());
            wakers
        });
    }

    /// Crashes a node, like a killed process. Its connections break, its actors end, and it sends nothing more.
    /// Nothing listens at its address until it is [restarted](Self::restart).
    ///
    /// # Examples
    /// ```
    /// # use actor_testkit::Network;
    /// # use distributed_actor::{ActorRef, distributed_actor};
    /// # struct Counter(u64);
    /// # #[distributed_actor]
    /// # impl Counter {
    /// #     #[distributed]
    /// #     fn add(&mut self, n: u64) -> u64 { self.0 += n; self.0 }
    /// # }
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let network = Network::seeded(7);
    /// # let [server, client] = network.nodes().await;
    /// # let local = server.spawn(Counter(0));
    /// # let counter: ActorRef<Counter> = client.resolve(local.id())?;
    /// network.crash(&server);
    /// assert!(counter.add(1).await.is_err());
    ///
    /// let server = network.restart(&server).await; // at the old address, without its actors
    /// client.connect(server.address()).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn crash(&self, node: &Node) {
        let place = place(node);
        self.started_nodes().retain(|other| other.id() != node.id());
        self.change(|state| {
            // Transports that the crashed node still holds become invalid.
            *state.started.entry(place.clone()).or_default() += 1;
            state.paused.remove(&place);
            state.listeners.remove(&place);
            state.cables.isolate(&place)
        });
        node.close();
        // Frozen tasks have to run in order to end.
        self.change(|state| state.freezers.get(&place).map(Freezer::thaw).unwrap_or_default());
    }

    /// Replaces a node that has crashed or shut down. The new node has the same name and address, but another id.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub async fn restart(&self, node: &Node) -> Node {
        self.restart_with(node, |builder| builder).await
    }

    /// Replaces a node that has crashed or shut down with a new one, configured by `build`.
    ///
    /// # Panics
    /// Outside a tokio runtime, or if the node cannot start with this configuration.
    pub async fn restart_with(&self, node: &Node, build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Node {
        self.started_nodes().retain(|other| other.id() != node.id());
        self.start(place(node), build).await
    }

    /// Changes the state under its lock, and wakes the returned tasks after releasing it.
    pub(super) fn change(&self, change: impl FnOnce(&mut NetworkState) -> Vec<Waker>) {
        let wakers = change(&mut self.lock());
        for waker in wakers {
            waker.wake();
        }
    }
}
