//! `stop` and `terminated` of an entity mean the same on its own node, on other members, and on clients.

use std::{assert_matches, cell::RefCell, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Context, Exit, ExitReason, Group, MemoryStore, Node, Terminated, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);

thread_local! {
    static LOG: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

fn note(line: &'static str) {
    LOG.with_borrow_mut(|log| log.push(line));
}

#[derive(Default, Serialize, Deserialize)]
struct Lamp(u64);

#[distributed_actor]
impl Lamp {
    #[on_start]
    fn start(&mut self) {
        note("start");
    }

    #[on_stop]
    async fn cool_down(&self) {
        sleep(SECOND).await;
        note("stop");
    }

    #[distributed]
    async fn switch(&mut self) -> u64 {
        sleep(SECOND).await;
        note("switch");
        self.0 += 1;
        self.0
    }
}

struct Plug;

#[distributed_actor]
impl Plug {
    #[distributed]
    fn link(&self, #[ctx] ctx: &Context<Self>, lamp: ActorRef<Lamp>) {
        ctx.link(&lamp);
    }
}

/// Returns two hosts, a member that hosts nothing, and a client.
async fn nodes(network: &Network, store: &MemoryStore) -> [Node; 4] {
    let mut hosts = 0..2;
    let [one, other, member] = network
        .cluster(|node| if hosts.next().is_some() { node.entities::<Lamp>("Lamp", store.clone()) } else { node })
        .await;
    [one, other, member, network.node().await]
}

#[tokio::test(start_paused = true)]
async fn a_stop_unloads_an_entity_from_any_node_and_completes_when_it_has() {
    let nodes = nodes(&Network::seeded(1), &MemoryStore::new()).await;
    for (round, node) in (0..).zip(&nodes) {
        let lamp = node.entity::<Lamp>("hall");
        assert_eq!(lamp.stop().await, Terminated::Stopped);
        assert!(LOG.take().is_empty(), "a stop loads nothing");

        lamp.switch().await.unwrap();
        assert_eq!(lamp.stop().await, Terminated::Stopped);
        assert_eq!(LOG.take(), ["start", "switch", "stop"], "{round}");

        // The request needs no await, and stays ahead of later calls.
        lamp.switch().await.unwrap();
        drop(lamp.stop());
        assert_eq!(lamp.switch().await, Ok(3 * round + 3));
        lamp.stop().await;
        assert_eq!(LOG.take(), ["start", "switch", "stop", "start", "switch", "stop"], "{round}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_after_the_queue_unloads_an_entity_from_any_node_when_its_messages_have_run() {
    for node in &nodes(&Network::seeded(2), &MemoryStore::new()).await {
        let lamp = node.entity::<Lamp>("hall");
        lamp.switch().send().unwrap();
        lamp.switch().send().unwrap();
        assert_eq!(lamp.stop().await, Terminated::Stopped);
        assert_eq!(LOG.take(), ["start", "switch", "switch", "stop"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_follows_an_entity_that_has_moved_since_the_last_call() {
    let network = Network::seeded(3);
    let store = MemoryStore::new();
    let [one, _other, _member, client] = nodes(&network, &store).await;
    let lamps: Vec<_> = (0..12).map(|key| client.entity::<Lamp>(key.to_string())).collect();
    for lamp in &lamps {
        lamp.switch().await.unwrap();
    }
    let new = network.node_with(|node| node.join([one.address().clone()]).entities::<Lamp>("Lamp", store)).await;
    sleep(10 * SECOND).await;
    let mut moved = 0;
    for (key, lamp) in lamps.iter().enumerate() {
        let at_new = new.entity::<Lamp>(key.to_string());
        at_new.switch().await.unwrap();
        moved += usize::from(at_new.is_local());
        LOG.take();
        assert_eq!(lamp.stop().await, Terminated::Stopped);
        assert_eq!(LOG.take(), ["stop"], "{key}");
    }
    assert!(moved > 0);
}

#[tokio::test(start_paused = true)]
async fn an_entity_never_ends_for_a_watcher_on_any_node() {
    let network = Network::seeded(4);
    let nodes = nodes(&network, &MemoryStore::new()).await;
    let lamps = nodes.each_ref().map(|node| node.entity::<Lamp>("hall"));
    let ends = lamps.each_ref().map(ActorRef::terminated);
    let group = Group::new();
    group.join(&lamps[3]).unwrap();
    lamps[3].switch().await.unwrap();
    lamps[3].stop().await;
    network.crash(&nodes[usize::from(lamps[1].is_local())]);
    for end in ends {
        assert!(timeout(60 * SECOND, end).await.is_err());
    }
    assert_eq!(group.members()[0].switch().await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn a_link_to_an_entity_on_another_node_fails_with_that_reason() {
    let [_one, _other, _member, client] = nodes(&Network::seeded(5), &MemoryStore::new()).await;
    let plug = client.spawn(Plug);
    plug.link(client.entity("hall")).await.unwrap();
    let reason = ExitReason::from(&plug.terminated().await);
    assert!(reason.exit() == Exit::Linked && reason.why().contains("runs on another node"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_stop_of_an_entity_that_its_node_refuses_says_so_and_unloads_nothing() {
    let network = Network::seeded(6);
    let lamps = Entities::<Lamp>::new(MemoryStore::new());
    let _host =
        network.node_with(|node| node.authorize(|_, method| method.method() != "stop").entities("Lamp", lamps)).await;
    let client = network.node().await;
    let lamp = client.entity::<Lamp>("hall");
    lamp.switch().await.unwrap();
    for stopping in [lamp.stop(), crate::stopping::stop_after_method(&lamp)] {
        let how = stopping.await;
        assert_matches!(&how, Terminated::Refused { why } if why.contains("Node::stop"));
    }
    sleep(5 * SECOND).await;
    assert_eq!(LOG.take(), ["start", "switch"]);
}
