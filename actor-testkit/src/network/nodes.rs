//! Starts the nodes of a simulated network.

use std::{sync::Arc, time::Duration};

use actor_core::{ActorSystem, NodeId};
use actor_node::{Node, NodeBuilder};
use actor_transport::Address;
use actor_wire::lock;

use super::{Network, freezer::Freezer, place, transport::SimulatedTransport};

impl Network {
    /// Starts `N` nodes that know each other.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub async fn nodes<const N: usize>(&self) -> [Node; N] {
        let mut nodes = Vec::with_capacity(N);
        for _ in 0..N {
            nodes.push(self.node().await);
        }
        #[allow(clippy::unreachable, reason = "N nodes were made")]
        nodes.try_into().unwrap_or_else(|_| unreachable!("{N} nodes were made"))
    }

    /// Starts a cluster of `N` nodes, each configured by `build`, and waits until all see each other as members.
    ///
    /// Needs the feature `cluster` of `distributed-actor`. Later nodes can join through any of their addresses.
    ///
    /// # Panics
    /// Outside a tokio runtime, if a node cannot start, or if the nodes have not found each other within 30 s.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/cluster.md"))]
    #[allow(clippy::panic, reason = "a test that cannot set its nodes up has failed")]
    pub async fn cluster<const N: usize>(&self, mut build: impl FnMut(NodeBuilder) -> NodeBuilder) -> [Node; N] {
        let first = self.lock().named;
        let contacts = (first..first + N).map(|number| format!("sim://node{number}"));
        let mut nodes = Vec::with_capacity(N);
        for _ in 0..N {
            // The first node has only itself as a contact. Each later one has all nodes before it.
            let started = contacts.clone().take(nodes.len().max(1));
            let node = self.node_with(|node| build(node.join(started))).await;
            nodes.push(node);
        }
        for node in &nodes {
            if let Err(error) = node.cluster().wait_until(|view| view.alive() >= N, Duration::from_secs(30)).await {
                panic!("the cluster has not formed: {error}");
            }
        }
        nodes.try_into().unwrap_or_else(|_| panic!("{N} nodes were made"))
    }

    /// Starts one more node. It and the existing nodes know each other.
    ///
    /// The nodes of a network trust each other, except for those that are built with `trust`, or whose listeners are all for `guests`.
    ///
    /// A node becomes a guest when it dials a listener for guests. It and the others then forget the addresses of each other that they
    /// have not used, so it reaches no more than a real guest does.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub async fn node(&self) -> Node {
        self.node_with(|builder| builder).await
    }

    /// Starts one more node, configured by `build`, for example with other limits.
    ///
    /// # Panics
    /// Outside a tokio runtime, or if the node cannot start with this configuration.
    ///
    /// # Examples
    /// ```
    /// # use std::time::Duration;
    /// # use actor_testkit::Network;
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() {
    /// let network = Network::seeded(7);
    /// let hasty = network.node_with(|node| node.call_timeout(Duration::from_millis(10))).await;
    /// # }
    /// ```
    pub async fn node_with(&self, build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Node {
        let name = {
            let mut state = self.lock();
            state.named += 1;
            format!("node{}", state.named - 1)
        };
        self.start(name, build).await
    }

    /// Starts a node that listens at `sim://{name}`, and introduces it and the other nodes to each other.
    pub(super) async fn start(&self, name: String, build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Node {
        let freezer = Freezer::default();
        let (id, started) = {
            let mut state = self.lock();
            state.freezers.insert(name.clone(), freezer.clone());
            state.clients.remove(&name);
            let id = NodeId::from_bits(u128::from(state.random.next()) << 64 | u128::from(state.random.next()));
            let started = state.started.entry(name.clone()).or_default();
            *started += 1;
            (id, *started)
        };
        let builder = Node::builder()
            .id(id)
            .name(name.clone())
            .wrap_tasks(move |task| freezer.wrap(task))
            .transport(SimulatedTransport {
                network: self.without_nodes(),
                nodes: Arc::downgrade(&self.nodes),
                name: name.clone(),
                started,
            })
            .listen(format!("sim://{name}"));
        #[allow(clippy::panic, reason = "a test that cannot set its nodes up has failed")]
        let node = build(builder)
            .trust_by_default()
            .start()
            .await
            .unwrap_or_else(|error| panic!("a node could not start: {error}"));
        let mut nodes = self.started_nodes();
        for other in &*nodes {
            let is_client = self.lock().clients.contains(&place(other));
            for (told, of) in [(&node, other), (other, &node)] {
                introduce(told, of, is_client);
            }
        }
        nodes.push(node.unguarded());
        drop(nodes);
        node
    }
}

/// Introduces the node `of` to the node `told`. If one of the two is a guest, it learns no address.
fn introduce(told: &Node, of: &Node, is_either_guest: bool) {
    // A node refuses a guest with the id of a node that it knows.
    let takes_guests = !told.addresses_for_guests().is_empty();
    if takes_guests && (is_either_guest || ordinary_addresses(told).is_empty()) {
        return;
    }
    let ordinary = ordinary_addresses(of);
    let addresses: &[Address] = if is_either_guest {
        &[]
    } else if ordinary.is_empty() {
        of.addresses()
    } else {
        ordinary
    };
    told.introduce(of.id(), addresses);
}

/// Returns the addresses of a node that are not for guests. Those for guests come first in its list.
fn ordinary_addresses(node: &Node) -> &[Address] {
    &node.addresses()[node.addresses_for_guests().len()..]
}

impl SimulatedTransport {
    /// Makes this transport's node a guest if the address is one for guests.
    ///
    /// A real guest and the other nodes know nothing of each other, so their introductions are taken back.
    pub(super) fn note_dial(&self, address: &Address) {
        let Some(nodes) = self.nodes.upgrade() else { return };
        let nodes = lock(&nodes);
        if !nodes.iter().any(|node| node.addresses_for_guests().contains(address)) {
            return;
        }
        let Some(guest) = nodes.iter().rfind(|node| place(node) == self.name) else { return };
        if !self.network.lock().clients.insert(self.name.clone()) {
            return;
        }
        for other in nodes.iter() {
            other.forget_addresses(guest.id(), guest.addresses());
            let mut unknown = other.addresses().to_vec();
            unknown.retain(|known| known != address);
            guest.forget_addresses(other.id(), &unknown);
        }
    }
}
