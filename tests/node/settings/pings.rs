//! The interval of pings, and the silence that follows from it.

use std::time::Duration;

use actor_testkit::{
    Network, RawPeer,
    protocol::{Frame, HelloConfig},
};
use distributed_actor::{Limits, Node, NodeId, transport::MemoryTransport};
use futures::FutureExt;
use tokio::time::{Instant, sleep, timeout_at};

use super::{MS, SECOND, limits};

async fn connected(of_nodes: [Limits; 2]) -> (Network, [Node; 2]) {
    let network = Network::seeded(1);
    network.latency(MS);
    let [of_server, of_client] = of_nodes;
    let server = network.node_with(|builder| builder.limits(of_server)).await;
    let client = network.node_with(|builder| builder.limits(of_client)).await;
    client.connect(server.address()).await.unwrap();
    (network, [server, client])
}

fn eager(ping_interval: Duration, silence_max: Duration) -> Limits {
    limits(|it| (it.ping_interval, it.silence_max) = (ping_interval, silence_max))
}

#[tokio::test(start_paused = true)]
async fn frequent_pings_are_no_anomalies_whatever_the_peer_has_set() {
    let strict = limits(|it| it.pings_per_second_max = 1);
    for own in [eager(50 * MS, 5 * SECOND), eager(10 * MS, 50 * MS), eager(100 * MS, SECOND)] {
        for of_peer in [own.clone(), Limits::default(), strict.clone()] {
            let (_network, [server, client]) = connected([of_peer, own.clone()]).await;
            let lost = client.watch_node(server.id());
            sleep(30 * SECOND).await;
            assert_eq!(lost.now_or_never(), None);
            assert_eq!([&server, &client].map(|node| node.peers()[0].session.unwrap().anomalies), [0, 0]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn two_nodes_with_frequent_pings_notice_a_short_silence() {
    let (network, [server, client]) = connected([eager(10 * MS, 50 * MS), eager(10 * MS, 50 * MS)]).await;
    let lost = client.watch_node(server.id());
    sleep(SECOND).await;
    network.partition(&server, &client);
    let begun = Instant::now();
    assert!(lost.await.to_string().contains("silent for 50 ms"));
    assert!(begun.elapsed() <= 51 * MS, "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn rare_pings_let_a_connection_survive_the_same_outage() {
    for interval in [1, 2, 5, 60].map(|seconds| seconds * SECOND) {
        for part in 0..20 {
            let rare = limits(|it| it.ping_interval = interval);
            let (network, [server, client]) = connected([rare.clone(), rare]).await;
            let lost = client.watch_node(server.id());
            sleep(interval * part / 20).await;
            network.partition(&server, &client);
            sleep(3900 * MS).await;
            network.heal();
            sleep(2 * interval).await;
            assert_eq!(lost.now_or_never(), None, "{interval:?}, {part}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_silence_that_was_chosen_beside_rare_pings_stays() {
    let (network, [server, client]) = connected([Limits::default(), eager(5 * SECOND, 7 * SECOND)]).await;
    network.partition(&server, &client);
    assert!(client.watch_node(server.id()).await.to_string().contains("silent for 7000 ms"));
}

/// Returns how many pings and probes a peer gets in this time. Its hello has the default limits.
async fn sent_to_a_peer(own: Limits, time: Duration, answers: bool) -> [usize; 2] {
    let memory = MemoryTransport::new();
    let node = Node::builder().transport(memory.clone()).limits(own).listen("mem://node").start().await.unwrap();
    let mut peer = RawPeer::connect(&memory, node.address()).await.unwrap();
    peer.dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).await.unwrap();
    let _lost = node.watch_node(NodeId::from_bits(7));
    let end = Instant::now() + time;
    let mut counts = [0, 0];
    while let Ok(frame) = timeout_at(end, peer.receive()).await {
        match frame.unwrap().unwrap().frame().unwrap() {
            Frame::Ping => counts[0] += 1,
            Frame::System([]) => counts[1] += 1,
            other => panic!("{other:?}"),
        }
        if answers {
            peer.send(&Frame::Pong).await.unwrap();
        }
    }
    counts
}

#[tokio::test(start_paused = true)]
async fn a_peer_gets_no_more_pings_than_it_accepts_and_a_probe_every_three_seconds() {
    assert_eq!(sent_to_a_peer(eager(10 * MS, 50 * MS), 10 * SECOND, true).await, [88, 0]);
    // A peer that was frozen for this long reads all of them at once.
    assert_eq!(sent_to_a_peer(eager(SECOND, Duration::MAX), 3600 * SECOND, false).await, [8, 1194]);
}
