//! A connection adapts to its path: to a long one, and to one that stays on the machine.

use std::{sync::Arc, time::Duration};

use actor_testkit::{Network, TcpProxy};
use bytes::Bytes;
use distributed_actor::{ActorRef, Node};
use futures::future::try_join_all;
use tokio::{sync::Semaphore, time::sleep};

use crate::support::{LONG, Worker, now, place, worker};

const MEGABYTE: usize = 1024 * 1024;
const ROUND_TRIP: Duration = Duration::from_millis(200);

/// Returns a server and a client whose window has grown so far that it uses its reserve of credit.
async fn filled_long_link() -> (Network, Node, Node) {
    let network = Network::seeded(1);
    network.latency(ROUND_TRIP / 2);
    let [server, client] = network.nodes().await;
    let (_kept, remote) = worker(&server, &client).await;
    let ballast = Bytes::from(vec![7; MEGABYTE]);
    try_join_all((0..32).map(|number| remote.note(number, ballast.clone()))).await.unwrap();
    (network, server, client)
}

#[tokio::test(start_paused = true)]
async fn large_calls_that_wait_for_a_stuck_actor_on_a_long_link_hold_up_no_other_and_keep_their_order() {
    let (_network, server, client) = filled_long_link().await;
    let gate = Arc::new(Semaphore::new(0));
    let (_kept, stuck) = place(&server, &client, Worker::gated(&gate)).await;
    let (_other, free) = worker(&server, &client).await;
    let ballast = Bytes::from(vec![7; MEGABYTE]);
    stuck.wait(0).send().unwrap();
    let large = try_join_all((1..32).map(|number| stuck.note(number, ballast.clone()).timeout(LONG)));
    let small = async {
        sleep(10 * ROUND_TRIP).await;
        let began = now();
        free.seen().await.unwrap();
        gate.add_permits(1);
        now() - began
    };
    let (large, waited) = tokio::join!(large, small);
    large.unwrap();
    assert!(waited <= 2 * ROUND_TRIP, "{waited:?}");
    assert_eq!(stuck.seen().await.unwrap(), Vec::from_iter(0..32));
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_delivers_the_large_messages_that_fill_a_long_link() {
    let (_network, server, client) = filled_long_link().await;
    let (local, remote) = worker(&server, &client).await;
    let ballast = Bytes::from(vec![7; MEGABYTE]);
    for number in 0..32 {
        remote.note(number, ballast.clone()).cast().await.unwrap();
    }
    client.shutdown().await;
    assert_eq!(local.seen().await.unwrap(), Vec::from_iter(0..32));
}

#[tokio::test]
async fn frames_over_loopback_have_a_checksum_only_behind_a_proxy() {
    let server = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
    server.register("worker", &server.spawn(Worker::default())).unwrap();
    let proxy = TcpProxy::start(server.address()).await.unwrap();
    let mut sent = Vec::new();
    for address in [server.address(), proxy.address()] {
        let client = Node::builder().start().await.unwrap();
        let remote: ActorRef<Worker> = client.lookup(address, "worker").await.unwrap();
        remote.note(0, vec![7; 2 * MEGABYTE].into()).await.unwrap();
        sent.push(client.peers()[0].session.unwrap().bytes_out);
    }
    // The checksums of 128 chunks take 512 bytes. The numbers of pings may differ.
    assert!(sent[1] >= sent[0] + 400, "{sent:?}");
}
