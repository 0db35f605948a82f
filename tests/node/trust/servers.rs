//! Nodes that dial each other, of which at most one trusts the other.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Address, Node, Outcome};
use tokio::time::sleep;

use super::{
    listening,
    table::{Desk, Office, trusting},
};
use crate::support::system;

/// Whether the first node trusts the second, and the second the first.
const TRUST: [(bool, bool); 3] = [(false, false), (true, false), (false, true)];

async fn office(network: &Network, is_trusting: bool) -> Office {
    let node = network.node_with(|builder| builder.trust(move |_| is_trusting)).await;
    let desk = node.spawn(Desk::default());
    node.register("desk", &desk).unwrap();
    Office { node, desk }
}

fn service(from: &Office, to: &Office) -> ActorRef<Desk> {
    from.node.service(to.node.address(), "desk").unwrap()
}

fn addresses_of(node: &Office, at: &Office) -> Vec<Address> {
    at.node.peers().into_iter().filter(|peer| peer.id == node.node.id()).flat_map(|peer| peer.addresses).collect()
}

async fn call_each_other(one: &Office, other: &Office, case: &str) {
    let there = service(one, other);
    let back = service(other, one);
    for round in 0..3 {
        let [ones, others] = [one, other].map(|office| office.node.spawn(Desk::default()));
        let results = tokio::join!(there.call_back(ones), back.call_back(others));
        assert_eq!(results, (Ok(1), Ok(1)), "{case}, round {round}");
        sleep(Duration::from_secs(40)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn two_default_nodes_that_both_listen_call_each_other_at_once_with_callbacks() {
    for _ in 0..10 {
        call_each_other(&Office::start(listening()).await, &Office::start(listening()).await, "default").await;
    }
}

#[tokio::test(start_paused = true)]
async fn two_nodes_call_each_other_at_once_with_callbacks_whichever_trusts_the_other() {
    for (first, second) in TRUST {
        for seed in 0..20 {
            let network = Network::seeded(seed);
            network.latency(Duration::from_millis(seed % 3));
            network.jitter(Duration::from_millis(seed % 5));
            let one = office(&network, first).await;
            let other = office(&network, second).await;
            call_each_other(&one, &other, &format!("{first}, {second}, seed {seed}")).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn references_and_callbacks_survive_a_lost_connection_whichever_side_trusts() {
    for (trusts_client, trusts_server) in TRUST {
        for seed in 0..10 {
            let case = format!("the server trusts: {trusts_client}, the client trusts: {trusts_server}, seed {seed}");
            let network = Network::seeded(seed);
            network.latency(Duration::from_millis(seed));
            let server = office(&network, trusts_client).await;
            let client = office(&network, trusts_server).await;
            let desk = service(&client, &server);
            let cart = desk.open().await.unwrap();
            desk.keep(client.node.spawn(Desk::default())).await.unwrap();
            let callback = server.desk.take().await.unwrap().unwrap();
            for round in 1..4 {
                if round == 2 {
                    network.partition(&server.node, &client.node);
                    sleep(Duration::from_secs(15)).await;
                    network.heal();
                } else {
                    network.reset(&server.node, &client.node);
                }
                sleep(Duration::from_secs(100)).await;
                assert_eq!((callback.bump().await, cart.bump().await), (Ok(round), Ok(round)), "{case}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_can_come_as_a_guest_at_once_after_a_given_connection_to_it_has_ended() {
    let server = Office::start(Node::builder()).await;
    let client = Office::start(Node::builder()).await;
    let (near, far) = tokio::io::duplex(4096);
    let (accepted, dialed) = tokio::try_join!(server.node.accept(far), client.node.connect_over(near)).unwrap();
    let desk: ActorRef<Desk> = client.node.lookup(&dialed, "desk").await.unwrap();
    desk.keep(client.node.spawn(Desk::default())).await.unwrap();
    accepted.close();
    dialed.closed().await;
    assert_eq!(server.visit_over(&client, |accept| accept).await.bump().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn an_untrusted_server_calls_a_callback_without_a_strong_reference_only_while_it_watches_that() {
    let server = Office::start(listening()).await;
    let client = Office::start(Node::builder()).await;
    let screen = client.node.spawn(Desk::default());
    let desk = client.visit(&server).await;
    desk.keep(screen.clone()).await.unwrap();
    let callback = server.desk.take().await.unwrap().unwrap();
    let watch = callback.terminated();
    let weak = callback.downgrade();
    drop(callback);
    sleep(Duration::from_secs(200)).await;
    assert_eq!(weak.upgrade().unwrap().bump().await, Ok(1));
    drop(watch);
    sleep(Duration::from_secs(200)).await;
    assert!(weak.upgrade().unwrap().bump().await.is_err());
    assert_eq!(screen.bump().await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn a_service_behind_a_service_needs_only_trust_to_get_the_user() {
    for is_trusted in [true, false] {
        let builder = if is_trusted { listening().trust(|peer| peer.claimed_name() == "front") } else { listening() };
        let backend = Office::start(builder).await;
        let front = Office::start(Node::builder().name("front")).await;
        let inner = service(&front, &backend);
        front.node.register("front", &front.node.spawn(Front(inner))).unwrap();
        let client = Node::builder().start().await.unwrap();
        let (near, far) = tokio::io::duplex(4096);
        let (_, dialed) = tokio::try_join!(front.node.accept(far).user("anna"), client.connect_over(near)).unwrap();
        let remote: ActorRef<Front> = client.service(&dialed, "front").unwrap();
        let user = remote.inner_user().metadata("user", "root").await.unwrap();
        assert_eq!(user.as_deref(), is_trusted.then_some("anna"));
    }
}

struct Front(ActorRef<Desk>);

#[distributed_actor::distributed_actor]
impl Front {
    #[distributed]
    async fn inner_user(&self) -> Option<String> {
        self.0.user().await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_follows_an_untrusted_server_to_a_node_that_it_does_not_know() {
    let backend = Office::start(listening()).await;
    let server = Office::start(trusting().listen("mem://?")).await;
    let client = Office::start(Node::builder()).await;
    let desk = client.visit(&server).await;
    for inner in [server.visit(&backend).await, service(&server, &backend)] {
        server.desk.keep(inner).await.unwrap();
        desk.take().await.unwrap().unwrap().bump().await.unwrap();
    }
    assert_eq!(backend.desk.bump().await, Ok(3));
}

#[tokio::test(start_paused = true)]
async fn only_a_trusted_server_adds_an_address_to_a_node_that_the_client_knows() {
    for is_trusted in [true, false] {
        let backend = Office::start(listening()).await;
        let server = Office::start(trusting().name("server").listen("mem://?")).await;
        let client = Node::builder().trust(move |peer| is_trusted && peer.claimed_name() == "server");
        let client = Office::start(client).await;
        let _own = client.visit(&backend).await;
        let elsewhere: Address = "mem://elsewhere".parse().unwrap();
        server.node.introduce(backend.node.id(), std::slice::from_ref(&elsewhere));
        server.desk.keep(server.node.resolve(backend.desk.id()).unwrap()).await.unwrap();
        let passed = client.visit(&server).await.take().await.unwrap().unwrap();
        assert_eq!(passed.bump().await, Ok(1));
        assert_eq!(addresses_of(&backend, &client).contains(&elsewhere), is_trusted);
    }
}

#[tokio::test(start_paused = true)]
async fn an_untrusted_server_cannot_have_the_client_call_a_trusted_node_for_it() {
    let backend = Office::start(trusting().name("backend").listen("mem://?")).await;
    let server = Office::start(trusting().listen("mem://?")).await;
    let client = Office::start(Node::builder().trust(|peer| peer.claimed_name() == "backend")).await;
    let backends_desk = client.visit(&backend).await;
    let desk = client.visit(&server).await;
    desk.keep(client.desk.clone()).await.unwrap();
    let clients_desk = server.desk.take().await.unwrap().unwrap();
    let hidden = backend.node.spawn(Desk::default());
    server.node.introduce(backend.node.id(), backend.node.addresses());
    let guessed: ActorRef<Desk> = server.node.resolve(hidden.id()).unwrap();
    assert_eq!(system(clients_desk.call_back(guessed.clone()).await).outcome(), Outcome::NotExecuted);

    // The same holds for a result.
    server.desk.keep(guessed).await.unwrap();
    let error = system(desk.take().await);
    assert!(error.to_string().contains("NodeBuilder::trust"), "{error}");
    assert_eq!(hidden.bump().await, Ok(1));

    // It may pass back what it was given.
    desk.keep(backends_desk).await.unwrap();
    assert_eq!(desk.take().await.unwrap().unwrap().bump().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_server_without_a_listener_dials_its_client_which_keeps_its_references() {
    let server = Office::start(Node::builder()).await;
    let client = Office::start(super::listening()).await;
    let session = client.visit_over(&server, |accept| accept).await.open().await.unwrap();
    assert_eq!(server.visit(&client).await.bump().await, Ok(1));
    assert_eq!(session.bump().await, Ok(1));
}
