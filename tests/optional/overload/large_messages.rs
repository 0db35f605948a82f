//! Many honest clients with large messages wait for room in the node's memory.

use std::{sync::Arc, time::Duration};

use actor_testkit::{Network, RawPeer, seeds};
use actor_transport::protocol::{CallId, Frame, HelloConfig};
use distributed_actor::{
    ActorRef, Bytes, CallError, Limits, Node, NodeId, SpawnOptions, SystemError, distributed_actor, system::MethodInfo,
    transport::MemoryTransport,
};
use futures::future::join_all;
use tokio::{
    sync::Barrier,
    time::{Instant, sleep},
};

use super::{
    MS, SECOND,
    requests::{Login, TOKEN},
};

const KB: usize = 1000;
const MB: usize = 1000 * KB;

static CONTENT: [u8; 4 * MB] = [0; 4 * MB];

#[derive(Clone)]
pub(super) struct Files(Arc<Barrier>);

impl Files {
    /// `meet` waits for this many calls.
    pub(super) fn new(calls: usize) -> Self {
        Self(Barrier::new(calls).into())
    }
}

#[distributed_actor]
impl Files {
    #[distributed]
    pub(super) async fn fetch(&self, length: usize, ms: u32) -> Bytes {
        sleep(ms * MS).await;
        Bytes::from_static(&CONTENT[..length])
    }

    #[distributed]
    pub(super) async fn store(&self, file: Bytes, ms: u32) -> usize {
        sleep(ms * MS).await;
        file.len()
    }

    #[distributed]
    async fn echo(&self, file: Bytes, ms: u32) -> Bytes {
        sleep(ms * MS).await;
        file
    }

    #[distributed]
    async fn meet(&self) -> String {
        self.0.wait().await;
        "all are here".into()
    }
}

#[derive(Debug, Clone, Copy)]
enum Way {
    Fetch,
    Store,
    Echo,
}

#[derive(Debug, Clone, Copy)]
enum Server {
    /// Takes 5 ms for each call.
    Actor,
    /// Takes this many milliseconds for each call, with all calls at once.
    Cloned(u32),
    /// Has guests, a login, and 16 places for calls of 20 ms.
    Production,
}

struct Scene {
    clients: Vec<ActorRef<Files>>,
    ms: u32,
    _nodes: Vec<Node>,
    _network: Network,
}

impl Scene {
    /// The limits on memory and on the length of a message are the defaults, divided by `scale`.
    async fn new(seed: u64, server: Server, clients: usize, scale: u64) -> Self {
        let network = Network::seeded(seed);
        network.latency(MS);
        let mut limits = Limits::default();
        limits.message_length_max /= scale;
        limits.inbound_bytes_per_node_max /= scale;
        limits.outbound_bytes_per_node_max /= scale;
        let node = network
            .node_with(|node| match server {
                Server::Production => node.limits(limits).guests().intercept(Login),
                _ => node.limits(limits),
            })
            .await;
        let files = Files::new(clients);
        let (files, ms) = match server {
            Server::Actor => (node.spawn(files), 5),
            Server::Cloned(ms) => (node.spawn_cloned(files), ms),
            Server::Production => (node.spawn_cloned_with(files, SpawnOptions::new().concurrency(16)), 20),
        };
        node.register("files", &files).unwrap();
        let mut references = Vec::new();
        let mut nodes = Vec::new();
        for _ in 0..clients {
            let client = network.node().await;
            let files: ActorRef<Files> = client.lookup(node.address(), "files").await.unwrap();
            references.push(ActorRef::with_credential(&files, TOKEN));
            nodes.push(client);
        }
        nodes.push(node);
        Self { clients: references, ms, _nodes: nodes, _network: network }
    }

    /// Lets each client make two calls in a row, in each of `in_flight` tasks. Returns the errors.
    async fn run(&self, way: Way, length: usize, in_flight: usize) -> Vec<String> {
        let mut tasks = Vec::new();
        for files in self.clients.iter().cycle().take(in_flight * self.clients.len()) {
            let files = files.clone();
            let ms = self.ms;
            tasks.push(tokio::spawn(async move {
                for _ in 0..2 {
                    let file = Bytes::from_static(&CONTENT[..length]);
                    let moved = match way {
                        Way::Fetch => files.fetch(length, ms).await?.len(),
                        Way::Store => files.store(file, ms).await?,
                        Way::Echo => files.echo(file, ms).await?.len(),
                    };
                    assert_eq!(moved, length);
                }
                Ok::<_, CallError>(())
            }));
        }
        join_all(tasks).await.into_iter().filter_map(|task| Some(task.unwrap().err()?.to_string())).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn two_hundred_clients_fetch_and_upload_a_megabyte_each() {
    let scene = Scene::new(1, Server::Production, 200, 1).await;
    for way in [Way::Fetch, Way::Store] {
        assert_eq!(scene.run(way, MB, 1).await, [""; 0], "{way:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn clients_wait_for_room_whatever_their_number_their_messages_and_their_server() {
    let mut failures = Vec::new();
    for seed in seeds(60) {
        let way = [Way::Fetch, Way::Store, Way::Echo][seed as usize % 3];
        let server = [Server::Actor, Server::Cloned(50), Server::Production, Server::Cloned(700)][seed as usize % 4];
        let shapes = [(60, 500 * KB, 1), (100, 250 * KB, 1), (20, 250 * KB, 4), (80, 500 * KB, 1), (150, 130 * KB, 1)];
        let (clients, length, in_flight) = shapes[seed as usize % 5];
        let scene = Scene::new(seed, server, clients, 8).await;
        if matches!(server, Server::Cloned(700)) {
            // The node does not wait this long to learn the length of a method's replies.
            scene.clients[0].fetch(length, 0).await.unwrap();
            scene.clients[0].echo(Bytes::from_static(&CONTENT[..length]), 0).await.unwrap();
        }
        let start = Instant::now();
        let errors = scene.run(way, length, in_flight).await;
        let case = format!("seed {seed}, {way:?}, {server:?}, {clients} x {in_flight} x {length}");
        println!("{case}: {} errors in {:?}, {:?}", errors.len(), start.elapsed(), errors.first());
        if !errors.is_empty() {
            failures.push(case);
        }
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn first_calls_that_wait_for_each_other_are_not_held_up_by_the_room_for_their_replies() {
    for clients in [20, 300] {
        let scene = Scene::new(1, Server::Cloned(0), clients, 1).await;
        for time_max in [110 * MS, 10 * MS] {
            let start = Instant::now();
            let results = join_all(scene.clients.iter().map(|files| files.meet().into_future())).await;
            assert!(results.iter().all(Result::is_ok), "{results:?}");
            assert!(start.elapsed() <= time_max, "{clients} clients: {:?}", start.elapsed());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn first_calls_of_a_slow_method_with_short_replies_keep_their_deadlines() {
    for ms in [50, 300, 2000] {
        let scene = Scene::new(1, Server::Cloned(0), 100, 1).await;
        let calls = scene.clients.iter().map(|files| files.fetch(10, ms).timeout(ms * MS * 13 / 10));
        assert_eq!(join_all(calls).await.iter().filter(|result| result.is_err()).count(), 0, "{ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn long_polls_begin_within_a_second_although_their_method_has_had_a_long_reply() {
    let scene = Scene::new(1, Server::Cloned(0), 200, 1).await;
    scene.clients[0].fetch(4 * MB, 0).await.unwrap();
    let calls = scene.clients.iter().map(|files| files.fetch(10, 9000).timeout(10 * SECOND));
    assert_eq!(join_all(calls).await.iter().filter(|result| result.is_err()).count(), 0);
}

#[tokio::test(start_paused = true)]
async fn slow_calls_whose_long_replies_come_one_after_another_do_not_wait() {
    let scene = Scene::new(1, Server::Cloned(0), 100, 8).await;
    scene.clients[0].fetch(250 * KB, 0).await.unwrap();
    let times = scene.clients.iter().zip(0..).map(async |(files, number)| {
        sleep(number * 20 * MS).await;
        let start = Instant::now();
        for _ in 0..2 {
            files.fetch(250 * KB, 2000).await.unwrap();
        }
        start.elapsed()
    });
    let longest = join_all(times).await.into_iter().max().unwrap();
    assert!(longest < 4050 * MS, "{longest:?}");
}

#[tokio::test(start_paused = true)]
async fn a_short_call_does_not_wait_behind_a_batch_with_long_replies_while_memory_is_plentiful() {
    let scene = Scene::new(1, Server::Cloned(0), 1, 8).await;
    let files = &scene.clients[0];
    files.fetch(250 * KB, 0).await.unwrap();
    let batch = join_all((0..100).map(|number| files.fetch(250 * KB, 200 + number * 10).into_future()));
    let short = async {
        sleep(10 * MS).await;
        files.store(Bytes::new(), 0).timeout(20 * MS).await
    };
    let (batch, short) = tokio::join!(batch, short);
    assert_eq!(short, Ok(0));
    assert!(batch.iter().all(Result::is_ok));
}

#[tokio::test(start_paused = true)]
async fn clients_take_turns_in_the_room_that_a_peer_which_does_not_read_leaves_them() {
    let memory = MemoryTransport::new();
    let mut limits = Limits::default();
    limits.outbound_bytes_per_node_max /= 8;
    let server = Node::builder().transport(memory.clone()).limits(limits).listen("mem://server");
    let server = server.start().await.unwrap();
    let files = server.spawn_cloned(Files::new(0));
    server.register("files", &files).unwrap();
    let mut hoarder = RawPeer::connect(&memory, server.address()).await.unwrap();
    hoarder.dial(HelloConfig::new(NodeId::from_bits(1), Limits::default())).await.unwrap();
    hoarder.define(0, MethodInfo::find(concat!(module_path!(), "::Files::fetch")).unwrap()).await.unwrap();
    for slot in 0..40 {
        // 250 KB as a varint, and no pause.
        let request = RawPeer::request(files.id(), 0, &[0x90, 0xa1, 0x0f, 0]);
        hoarder.send(&Frame::Call { id: CallId { slot, generation: 0 }, request }).await.unwrap();
    }
    sleep(2 * SECOND).await;
    let start = Instant::now();
    join_all((0..16).map(async |_| {
        let client = Node::builder().transport(memory.clone()).start().await.unwrap();
        let files: ActorRef<Files> = client.lookup(server.address(), "files").await.unwrap();
        for _ in 0..3 {
            files.fetch(250 * KB, 50).await.unwrap();
        }
    }))
    .await;
    assert!(start.elapsed() < 500 * MS, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_reply_that_finds_no_room_names_the_setting() {
    let scene = Scene::new(1, Server::Cloned(50), 40, 8).await;
    // The node expects short replies of this method from now on.
    assert_eq!(scene.run(Way::Fetch, 1, 1).await, [""; 0]);
    let errors = scene.run(Way::Fetch, 500 * KB, 1).await;
    // Seven eighths of 16 MiB hold 29 of the first replies, and the second calls wait.
    assert_eq!(errors.len(), 11, "{errors:?}");
    assert!(errors[0].contains("(raise its `Limits::outbound_bytes_per_node_max`"), "{}", errors[0]);
}

#[tokio::test(start_paused = true)]
async fn an_upload_for_which_no_room_comes_is_refused_in_time_and_its_connection_lives_on() {
    let scene = Scene::new(1, Server::Cloned(0), 40, 8).await;
    let start = Instant::now();
    let uploads = scene.clients.iter().zip(0..).map(async |(files, number)| {
        sleep(number * 10 * MS).await;
        let error = files.store(Bytes::from_static(&CONTENT[..500 * KB]), 7000).timeout(8 * SECOND).await.err()?;
        assert_eq!(files.store(Bytes::new(), 0).await, Ok(0));
        Some((SystemError::from(error), start.elapsed()))
    });
    let refusals: Vec<(SystemError, Duration)> = join_all(uploads).await.into_iter().flatten().collect();
    assert!((1..10).contains(&refusals.len()), "{refusals:?}");
    for (error, time) in refusals {
        assert!(matches!(error, SystemError::Overloaded { .. }) && time > 6 * SECOND, "{error} after {time:?}");
        assert!(error.to_string().contains("inbound_bytes_per_node_max"), "{error}");
    }
}
