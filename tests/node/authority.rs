//! What a peer may do to a node's actors, and what the `authorize` hook prevents.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

use std::assert_matches;

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{ActorRef, CallError, Context, Exit, Node, SystemError, Terminated, distributed_actor};
use tokio::time::timeout;

#[derive(Default)]
struct Guest;

#[distributed_actor]
impl Guest {
    #[distributed(spawn)]
    fn create() -> Self {
        Self
    }

    #[distributed]
    fn ping(&self) {}

    #[distributed]
    fn link(&self, #[ctx] ctx: &Context<Self>, other: ActorRef<Guest>) {
        ctx.link(&other);
    }

    #[distributed]
    fn depend_on(&self, #[ctx] ctx: &Context<Self>, server: ActorRef<Guest>) {
        ctx.depend_on(&server);
    }

    #[distributed]
    fn panic(&self) {
        panic!("on purpose");
    }
}

const STOP: &str = "distributed_actor::Node::stop";
const WATCH: &str = "distributed_actor::Node::watch";
const LINK: &str = "distributed_actor::Node::link";

fn is_unauthorized<T, E>(result: Result<T, CallError<E>>) -> bool {
    matches!(result, Err(CallError::System(SystemError::Unauthorized { .. })))
}

/// Waits until this node has handled everything that `peer` requested.
async fn settle() {
    tokio::time::sleep(Duration::from_secs(5)).await;
}

/// A node that refuses these operations to all peers, with an actor, and a peer with an actor of its own.
async fn scene(network: &Network, refused: &'static [&'static str]) -> (Node, ActorRef<Guest>, Node, ActorRef<Guest>) {
    let allows = |name: &str| !refused.contains(&"all") && !refused.contains(&name);
    let server = network.node_with(|builder| builder.authorize(move |_, method| allows(method.name()))).await;
    let peer = network.node().await;
    let victim = server.spawn(Guest);
    let attacker = peer.spawn(Guest);
    (server, victim, peer, attacker)
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_may_do_nothing_cannot_reach_or_end_an_actor() {
    let network = Network::seeded(1);
    let (server, victim, peer, attacker) = scene(&network, &["all"]).await;
    server.register("victim", &victim).unwrap();
    let remote: ActorRef<Guest> = peer.resolve(victim.id()).unwrap();

    assert!(is_unauthorized(remote.ping().await));
    let found = peer.lookup::<Guest>(server.address(), "victim").await;
    assert_matches!(found, Err(SystemError::Unauthorized { .. }));
    assert!(is_unauthorized(peer.spawn_on(server.id(), Guest::spawn_create()).await));
    assert_eq!(remote.terminated().await, Terminated::NoSuchActor);
    remote.stop().await;
    attacker.depend_on(remote.clone()).await.unwrap();
    attacker.link(remote).await.unwrap();
    let _ = attacker.panic().await;
    settle().await;
    victim.ping().await.unwrap();
    assert_eq!(server.actor_count(), 1);
}

/// A linked actor learns how the other one ended, and can end it: a link takes all three permissions.
#[tokio::test(start_paused = true)]
async fn a_link_needs_the_permission_to_link_stop_and_watch() {
    for refused in [&[LINK][..], &[STOP], &[WATCH]] {
        let network = Network::seeded(2);
        let (_server, victim, peer, attacker) = scene(&network, refused).await;
        attacker.link(peer.resolve(victim.id()).unwrap()).await.unwrap();
        let _ = attacker.panic().await;
        settle().await;
        victim.ping().await.unwrap_or_else(|error| panic!("{refused:?}: {error}"));
    }
    let network = Network::seeded(3);
    let (_server, victim, peer, attacker) = scene(&network, &[]).await;
    attacker.link(peer.resolve(victim.id()).unwrap()).await.unwrap();
    let _ = attacker.panic().await;
    let Terminated::Failed(reason) = victim.terminated().await else { panic!("it ended otherwise") };
    assert_eq!(reason.exit(), Exit::Linked);
}

#[tokio::test(start_paused = true)]
async fn a_refused_link_still_ends_the_actor_that_asked_for_it() {
    let network = Network::seeded(4);
    let (_server, victim, peer, attacker) = scene(&network, &[LINK]).await;
    attacker.link(peer.resolve(victim.id()).unwrap()).await.unwrap();
    settle().await;
    let _ = victim.panic().await;
    assert_matches!(attacker.terminated().await, Terminated::Failed(reason) if reason.exit() == Exit::Linked);
}

/// The node's own actor asked for the notification, so the peer needs no permission to send it.
#[tokio::test(start_paused = true)]
async fn an_actor_that_linked_itself_ends_with_the_actor_of_a_refused_peer() {
    let network = Network::seeded(5);
    let (server, own, _peer, other) = scene(&network, &["all"]).await;
    own.link(server.resolve(other.id()).unwrap()).await.unwrap();
    settle().await;
    let _ = other.panic().await;
    let how = timeout(Duration::from_secs(1), own.terminated()).await.unwrap();
    assert_matches!(how, Terminated::Failed(reason) if reason.exit() == Exit::Linked);
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_may_start_actors_takes_a_name_only_with_permission() {
    let network = Network::seeded(6);
    let (server, _, peer, _) = scene(&network, &["distributed_actor::Node::register"]).await;
    assert!(is_unauthorized(peer.spawn_on(server.id(), Guest::spawn_create().named("admin")).await));
    peer.spawn_on(server.id(), Guest::spawn_create()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_caller_of_a_refused_stop_is_notified() {
    let network = Network::seeded(7);
    let (server, victim, peer, _) = scene(&network, &[STOP]).await;
    server.register("victim", &victim).unwrap();
    let by_id: ActorRef<Guest> = peer.resolve(victim.id()).unwrap();
    let by_name: ActorRef<Guest> = peer.service(server.address(), "victim").unwrap();
    for remote in [by_id, by_name] {
        for stop in [ActorRef::stop, crate::stopping::stop_after_method] {
            let how = timeout(Duration::from_secs(1), stop(&remote)).await.unwrap();
            assert_matches!(&how, Terminated::Refused { why } if why.contains("not authorized"));
        }
        assert_matches!(ActorRef::kill(&remote).await, Err(SystemError::Unauthorized { .. }));
        remote.ping().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_that_stops_an_actor_is_notified_of_the_refusal() {
    let [server, guest] = [Node::builder().start().await.unwrap(), Node::builder().start().await.unwrap()];
    server.register("victim", &server.spawn(Guest)).unwrap();
    let (near, far) = tokio::io::duplex(4096);
    let (_, connection) = tokio::try_join!(server.accept(far).as_guest(), guest.connect_over(near)).unwrap();
    let remote: ActorRef<Guest> = guest.lookup(&connection, "victim").await.unwrap();
    let how = timeout(Duration::from_secs(1), remote.stop()).await.unwrap();
    assert_matches!(&how, Terminated::Refused { why } if why.contains("not authorized"));
    remote.ping().await.unwrap();
}
