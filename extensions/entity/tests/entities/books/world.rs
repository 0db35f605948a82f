//! The bank's hosts, and what their operators do.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{
    MemoryStore, Node, NodeBuilder, NodeId,
    cluster::{Registry, Singleton},
    entities::{Entities, StateStore},
};
use futures::future::join_all;
use tokio::time::sleep;

use super::{
    actors::{Auditor, Books, Till},
    clients::{Client, Customer, TILLS, hesitant},
};
use crate::{
    different_stores::try_start,
    journal::all_see,
    restorable::Restorable,
    shaky::{Line, Shaky},
};

const HOSTS: usize = 3;

pub(super) struct World {
    seed: u64,
    has_partitions: bool,
    network: Network,
    pub(super) books: Books,
    store: Restorable,
    hosts: Vec<Host>,
    /// The nodes outside of the cluster. All but the last one are guests.
    outsiders: Vec<(Node, Client)>,
    guests: Vec<Node>,
}

struct Host {
    node: Node,
    client: Client,
    /// The host's way to the store of the singleton's lease.
    leases: Shaky,
    _offer: Singleton,
}

impl World {
    pub(super) async fn start(seed: u64, has_partitions: bool) -> Self {
        let network = Network::seeded(seed);
        network.latency(Duration::from_millis(1));
        network.jitter(Duration::from_millis(3));
        let mut guests = Vec::new();
        for _ in 0..3 {
            guests.push(network.node_with(NodeBuilder::guests).await);
        }
        let books = Books::new(seed);
        let store = Restorable::default();
        let mut world =
            Self { seed, has_partitions, network, books, store, hosts: Vec::new(), outsiders: Vec::new(), guests };
        let leases = Shaky::steady();
        for _ in 0..HOSTS {
            let node = world.network.node_with(world.hosting(world.store.clone())).await;
            world.hosts.push(world.host(node, leases.other_line()));
        }
        world.all_have_joined().await;
        let trusted = world.network.node().await;
        let users = [Some("north"), Some("south"), None, None];
        for (place, node) in world.guests.iter().cloned().chain([trusted]).enumerate() {
            for host in &world.hosts {
                node.connect(host.node.address()).await.unwrap();
            }
            let customer = Customer { is_guest: place < world.guests.len(), user: users[place], ..world.customer() };
            let client = Client::start(&node, &customer);
            world.outsiders.push((node, client));
        }
        world
    }

    pub(super) async fn restart(&mut self, place: usize) {
        let pause_max = if self.seed.is_multiple_of(2) { 1000 } else { 50 };
        self.books.pause(pause_max).await;
        let Host { node, client, .. } = &mut self.hosts[place];
        client.stop().await;
        node.shutdown().await;
        self.books.pause(pause_max).await;
        let node = self.network.restart_with(&self.hosts[place].node, self.hosting(self.store.clone())).await;
        self.hosts[place] = self.host(node, self.hosts[place].leases.clone());
        self.all_have_joined().await;
    }

    /// Starts a host with an empty store, or with a clone.
    pub(super) async fn try_wrong_store(&self) {
        let wrong = if self.books.below(2) == 0 { MemoryStore::new() } else { self.store.backup().to_store() };
        let started = try_start(self.network.node_with(self.hosting(wrong))).await;
        assert!(started.is_err_and(|error| error.contains("different stores")), "seed {}", self.seed);
    }

    /// Cuts the singleton's host off from the other hosts, and from its lease.
    pub(super) async fn cut_off_auditor(&self, time: Duration) {
        while self.books.open().auditing.is_empty() {
            sleep(Duration::from_secs(1)).await;
        }
        let auditing = self.books.open().auditing.first().copied();
        let host = self.hosts.iter().find(|host| Some(host.node.id()) == auditing).unwrap();
        for other in self.hosts.iter().filter(|other| other.node.id() != host.node.id()) {
            self.network.partition(&host.node, &other.node);
        }
        host.leases.set_line(Line::Silent);
        sleep(time).await;
        assert!(!self.books.open().auditing.contains(&host.node.id()), "seed {}: it still audits", self.seed);
        self.network.heal();
        host.leases.set_line(Line::Works);
        self.all_have_joined().await;
    }

    pub(super) async fn check(mut self) {
        let seed = self.seed;
        let clients = self.hosts.iter_mut().map(|host| &mut host.client);
        join_all(clients.chain(self.outsiders.iter_mut().map(|(_, client)| client)).map(Client::stop)).await;
        sleep(Duration::from_secs(12)).await;
        for key in 0..TILLS {
            let (cents, notes) = self.hosts[0].node.entity::<Till>(key.to_string()).close().await.unwrap();
            let pages = self.books.open();
            let paid = pages.paid.get(&key).copied().unwrap_or(0);
            let perhaps = pages.perhaps_paid.get(&key).copied().unwrap_or(0);
            assert!(
                (paid..=paid + perhaps).contains(&cents),
                "seed {seed}: till {key} has {cents}, and {paid} are paid"
            );
            if !self.has_partitions {
                assert_eq!(pages.disorders, [""; 0], "seed {seed}");
                let sent = pages.sent.range((key, 0)..(key + 1, 0)).map(|((_, sender), count)| (*sender, *count));
                assert_eq!(notes, sent.collect(), "seed {seed}, till {key}");
            }
        }
        let pages = self.books.open();
        assert_eq!(pages.faults, [""; 0], "seed {seed}");
        assert!(!pages.auditing.is_empty() && pages.audits >= 2 && !pages.paid.is_empty(), "seed {seed}");
        drop(pages);
        self.hosts.iter().for_each(|host| host.node.close());
        self.outsiders.iter().for_each(|(node, _)| node.close());
    }

    fn hosting<S: StateStore>(&self, store: S) -> impl FnOnce(NodeBuilder) -> NodeBuilder + use<S> {
        let guests: Vec<NodeId> = self.guests.iter().map(Node::id).collect();
        let contacts: Vec<_> =
            (guests.len()..guests.len() + HOSTS).map(|number| format!("sim://node{number}")).collect();
        let tills = Entities::new(store).open_to_guests().guest_methods(["pay", "charge", "note"]);
        let books = self.books.clone();
        move |node| {
            let node = node.trust(move |peer| !guests.contains(&peer.node())).join(contacts);
            node.intercept(hesitant(&books, true)).provide(books).entities::<Till>("Till", tills)
        }
    }

    fn host(&self, node: Node, leases: Shaky) -> Host {
        let registry = Registry::of(&node).unwrap();
        let offer = match self.seed % 2 {
            0 => registry.singleton("auditor", HOSTS, || Auditor),
            _ => registry.singleton_in(leases.clone(), "auditor", || Auditor),
        };
        Host { client: Client::start(&node, &self.customer()), node, leases, _offer: offer }
    }

    fn customer(&self) -> Customer {
        Customer { books: self.books.clone(), is_guest: false, user: None, may_fail: self.has_partitions }
    }

    async fn all_have_joined(&self) {
        all_see(self.hosts.iter().map(|host| &host.node), HOSTS).await;
    }
}
