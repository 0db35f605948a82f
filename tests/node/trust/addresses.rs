//! The query of an address can be a token. Only trusted peers get one, and only from `advertise`.

use distributed_actor::{ActorRef, Node};

use super::{
    listening,
    table::{Desk, Office, trusting},
};

fn known_addresses(office: &Office) -> Vec<String> {
    office.node.peers().iter().flat_map(|peer| &peer.addresses).map(ToString::to_string).collect()
}

fn knows_token(office: &Office) -> bool {
    known_addresses(office).iter().any(|address| address.contains("sesame"))
}

#[tokio::test(start_paused = true)]
async fn an_advertised_query_reaches_only_trusted_peers_whichever_side_dials() {
    let builder = Node::builder().listen("mem://trust-advertised").advertise("mem://trust-advertised?token=sesame");
    let owner = Office::start(builder.trust(|peer| peer.claimed_name() == "member")).await;
    for name in ["member", "stranger"] {
        let client = Office::start(trusting().name(name)).await;
        let desk: ActorRef<Desk> = client.node.lookup("mem://trust-advertised", "desk").await.unwrap();
        desk.bump().await.unwrap();
        let server = Office::start(trusting().name(name).listen("mem://?")).await;
        owner.visit(&server).await.bump().await.unwrap();
        for peer in [client, server] {
            assert_eq!(knows_token(&peer), name == "member", "{name}: {:?}", known_addresses(&peer));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_query_of_a_listener_reaches_no_peer() {
    let owner = Office::start(trusting().listen("mem://trust-listener?token=sesame")).await;
    let server = Office::start(trusting().listen("mem://?")).await;
    owner.visit(&server).await.bump().await.unwrap();
    assert_eq!(known_addresses(&server), ["mem://trust-listener"]);
}

#[tokio::test(start_paused = true)]
async fn a_node_is_introduced_without_the_token_with_which_it_was_dialed_and_only_to_trusted_peers() {
    let backend = Office::start(trusting().listen("mem://trust-dialed?token=sesame")).await;
    let front = Office::start(listening().trust(|peer| peer.claimed_name() != "stranger")).await;
    let inner = front.visit(&backend).await;
    assert!(knows_token(&front));
    for name in ["member", "stranger"] {
        front.desk.keep(inner.clone()).await.unwrap();
        let client = Office::start(trusting().name(name)).await;
        let _from_server = client.visit(&front).await.take().await.unwrap();
        let server = Office::start(trusting().name(name).listen("mem://?")).await;
        front.visit(&server).await.keep(inner.clone()).await.unwrap();
        for peer in [client, server] {
            let known = known_addresses(&peer);
            assert_eq!(known.contains(&"mem://trust-dialed".into()), name == "member", "{name}: {known:?}");
            assert!(!knows_token(&peer), "{name}: {known:?}");
        }
    }
}
