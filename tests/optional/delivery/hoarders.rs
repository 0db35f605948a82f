//! At the node's limit for unsent data, the connections go that hold much and read little.

use actor_node::protocol::{CallId, Frame, HelloConfig};
use actor_testkit::{Network, RawPeer};
use distributed_actor::{
    ActorRef, Limits, Node, NodeId, Outcome, SystemError, system::MethodInfo, transport::MemoryTransport,
};
use futures::future::join_all;
use tokio::time::sleep;
use tracing::Level;

use super::{
    MS,
    replies::{Files, MB},
};
use crate::log::Log;

const LIMIT: u64 = 32 * MB as u64;

fn limits() -> Limits {
    let mut limits = Limits::default();
    limits.outbound_bytes_per_node_max = LIMIT;
    limits
}

#[tokio::test(start_paused = true)]
async fn peers_that_do_not_read_lose_their_connections_and_a_reader_of_longer_replies_does_not() {
    for (hoarders, calls) in [(100, 1), (10, 20), (2, 500)] {
        let (log, _guard) = Log::begin(Level::WARN);
        let memory = MemoryTransport::new();
        let server = Node::builder().transport(memory.clone()).limits(limits()).listen("mem://server");
        let server = server.start().await.unwrap();
        let actor = server.spawn_cloned(Files::default());
        server.register("files", &actor).unwrap();
        let client = Node::builder().transport(memory.clone()).start().await.unwrap();
        let files: ActorRef<Files> = client.lookup(server.address(), "files").await.unwrap();
        let mut peers = Vec::new();
        for number in 1..=hoarders {
            let mut peer = RawPeer::connect(&memory, server.address()).await.unwrap();
            peer.dial(HelloConfig::new(NodeId::from_bits(number), Limits::default())).await.unwrap();
            peer.define(0, MethodInfo::find("delivery::Files::fetch").unwrap()).await.unwrap();
            for slot in 0..calls {
                // A megabyte as a varint, and a pause of 10 ms.
                let request = RawPeer::request(actor.id(), 0, &[0xc0, 0x84, 0x3d, 10]);
                peer.send(&Frame::Call { id: CallId { slot, generation: 0 }, request }).await.unwrap();
            }
            peers.push(peer);
            sleep(20 * MS).await;
            assert_eq!(files.fetch(4 * MB, 0).await.map(|file| file.len()), Ok(4 * MB), "{hoarders} x {calls}");
        }
        let open = crate::support::sessions(&server) - 1;
        assert!(open * usize::from(calls) * MB <= LIMIT as usize, "{open} connections are left");
        assert_eq!(log.lines(&["outbound_bytes_per_node_max", "remote"]).len(), 1, "{}", log.text());
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_whose_replies_exceed_the_limit_learns_why_and_slow_readers_stay() {
    let network = Network::seeded(1);
    let server = network.node_with(|node| node.limits(limits())).await;
    server.register("files", &server.spawn_cloned(Files::default())).unwrap();
    let mut clients = Vec::new();
    for _ in 0..11 {
        let client = network.node().await;
        network.bandwidth(&server, &client, Some(250_000));
        let files: ActorRef<Files> = client.lookup(server.address(), "files").await.unwrap();
        clients.push((client, files));
    }
    let (_greedy, files) = clients.pop().unwrap();
    let modest = join_all(clients.iter().map(|(_, files)| files.fetch(MB, 0).into_future()));
    let greedy = join_all((0..40).map(|_| files.fetch(MB, 3000).into_future()));
    let (modest, greedy) = tokio::join!(modest, greedy);
    assert!(modest.iter().all(Result::is_ok));
    for result in greedy {
        let error = SystemError::from(result.unwrap_err());
        assert_eq!(error.outcome(), Outcome::Unknown);
        assert!(error.to_string().contains("outbound_bytes_per_node_max"), "{error}");
    }
    assert_eq!(files.ping().await, Ok(1));
}
