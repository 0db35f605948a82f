//! Connections that do nothing cost little, and their dead peers are noticed all the same.

use std::time::Duration;

use actor_testkit::{Heap, Network};
use distributed_actor::{ActorRef, Limits, Node, distributed_actor};
use tokio::time::{Instant, sleep};

use crate::isolated::isolated;

const SECOND: Duration = Duration::from_secs(1);

struct Echo;

#[distributed_actor]
impl Echo {
    #[distributed]
    fn echo(&self, text: String) -> String {
        text
    }
}

#[test]
fn an_idle_connection_takes_little_memory_even_after_large_calls() {
    const CLIENTS: usize = 50;
    isolated(async {
        let mut limits = Limits::default();
        limits.ping_interval = Duration::from_millis(100);
        limits.silence_max = 60 * SECOND;
        let start = || Node::builder().limits(limits.clone());
        let server = start().listen("tcp://127.0.0.1:0").start().await.unwrap();
        server.register("echo", &server.spawn(Echo)).unwrap();
        let mut clients = Vec::new();
        for _ in 0..=CLIENTS {
            clients.push(start().start().await.unwrap());
        }
        let call = async |client: &Node| {
            let echo: ActorRef<Echo> = client.lookup(server.address(), "echo").await.unwrap();
            assert_eq!(echo.echo("x".repeat(10_000)).await.unwrap().len(), 10_000);
            echo
        };
        // The first call fills the caches of the process.
        let mut references = vec![call(&clients[CLIENTS]).await];
        let before = Heap::now().bytes;
        let end = Instant::now() + 30 * SECOND;
        for client in &clients[..CLIENTS] {
            references.push(call(client).await);
        }
        // Both ends of each connection are in this process.
        let for_each_end = || Heap::now().bytes.saturating_sub(before) / CLIENTS / 2;
        while for_each_end() > 13 * 1024 {
            assert!(Instant::now() < end, "{} bytes for each end of a connection", for_each_end());
            sleep(SECOND / 20).await;
        }
        assert_eq!(server.peers().iter().filter(|peer| peer.connected).count(), CLIENTS + 1);
    });
}

/// A client whose connection to a server has been idle for so long.
async fn idle_for(time: Duration) -> (Network, [Node; 2], ActorRef<Echo>) {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    server.register("echo", &server.spawn(Echo)).unwrap();
    let echo = client.lookup(server.address(), "echo").await.unwrap();
    sleep(time).await;
    (network, [server, client], echo)
}

fn is_connected(node: &Node) -> bool {
    node.peers().iter().any(|peer| peer.connected)
}

async fn bytes_in_a_minute(node: &Node) -> u64 {
    let sent = || node.peers()[0].session.unwrap().bytes_out;
    let before = sent();
    sleep(60 * SECOND).await;
    sent() - before
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_is_pinged_a_third_as_often_as_one_that_is_watched() {
    // After a minute, the server asks once whether the client still has its reference.
    let (_network, [server, client], _echo) = idle_for(120 * SECOND).await;
    let idle = bytes_in_a_minute(&server).await;
    let _lost = client.watch_node(server.id());
    let watched = bytes_in_a_minute(&server).await;
    assert!(idle > 0 && idle * 28 <= watched * 10, "{idle} and {watched} bytes");
}

#[tokio::test(start_paused = true)]
async fn both_ends_of_an_idle_connection_notice_silence_within_five_seconds() {
    for tenths in (200..230).step_by(3) {
        let (network, [server, client], _echo) = idle_for(SECOND * tenths / 10).await;
        network.partition(&server, &client);
        sleep(5 * SECOND + SECOND / 20).await;
        assert!(!is_connected(&server) && !is_connected(&client), "after {tenths} tenths of a second");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_over_an_idle_connection_waits_for_a_silent_peer_as_long_as_any_other() {
    for tenths in (200..230).step_by(3) {
        let (network, [server, client], echo) = idle_for(SECOND * tenths / 10).await;
        network.partition(&server, &client);
        let begun = Instant::now();
        echo.echo("x".into()).await.unwrap_err();
        let waited = begun.elapsed().as_secs_f64();
        assert!((3.9..5.1).contains(&waited), "{waited} s after {tenths} tenths of a second");
    }
}
