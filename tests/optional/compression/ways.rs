//! Compressed messages on their ways: through relays, forwarders and gateways, to guests, and to nodes without the feature.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use actor_node::protocol::feature;
use actor_testkit::Network;
use axum::{body::Body, http::Request};
use distributed_actor::{
    ActorRef, Bytes, Context, Gateway, MemoryStore, Node, NodeBuilder, Streaming, distributed_actor,
    entities::Entities,
    intercept::{Ended, Intercepted, Rejection},
    security::DevelopmentCa,
    transport::QuicTransport,
};
use futures::TryStreamExt as _;
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    time::{Duration, sleep},
};
use tower::ServiceExt as _;

use super::{Archive, Scene, Traffic, log, lz4};

const LENGTH: usize = 60_000;

#[derive(Default)]
struct Board(Option<ActorRef<Archive>>);

#[distributed_actor]
impl Board {
    #[distributed]
    fn swap(&mut self, archive: Option<ActorRef<Archive>>) -> Option<ActorRef<Archive>> {
        std::mem::replace(&mut self.0, archive)
    }

    #[distributed]
    fn get(&self) -> Option<ActorRef<Archive>> {
        self.0.clone()
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Journal(Vec<String>);

#[distributed_actor]
impl Journal {
    #[distributed]
    fn append(&mut self, text: String) -> Vec<String> {
        self.0.push(text);
        self.0.clone()
    }

    #[distributed]
    fn copy_to(&mut self, #[ctx] ctx: &Context<Self>, other: String, text: String) {
        ctx.post(ctx.entity::<Journal>(other).append(text));
    }

    #[distributed]
    fn texts(&self) -> Vec<String> {
        self.0.clone()
    }
}

async fn start_server(builder: NodeBuilder) -> Node {
    let server = builder.start().await.unwrap();
    server.register("archive", &server.spawn(Archive::default())).unwrap();
    server
}

async fn assert_echo(archive: &ActorRef<Archive>) {
    let text = log(LENGTH);
    assert_eq!(archive.text(text.clone()).await.unwrap(), text);
}

#[tokio::test(start_paused = true)]
async fn a_relay_passes_on_what_its_ends_compress_and_compresses_nothing_itself() {
    let trusting = || Node::builder().trust(|_| true);
    for ends_compress in [true, false] {
        let end = || if ends_compress { lz4(trusting()) } else { trusting() };
        let hub = lz4(trusting()).listen("mem://?").start().await.unwrap();
        hub.register("board", &hub.spawn(Board::default())).unwrap();
        let host = end().start().await.unwrap();
        let client = end().start().await.unwrap();
        let board: ActorRef<Board> = host.lookup(hub.address(), "board").await.unwrap();
        board.swap(Some(host.spawn(Archive::default()))).await.unwrap();
        let board: ActorRef<Board> = client.lookup(hub.address(), "board").await.unwrap();
        assert_echo(&board.get().await.unwrap().unwrap()).await;
        // The hub has the call and the reply.
        if ends_compress { Traffic::of(&hub).assert_below(LENGTH) } else { Traffic::of(&hub).assert_above(2 * LENGTH) }
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_calls_a_service_and_replicas() {
    let server = start_server(lz4(Node::builder()).listen("mem://?")).await;
    let client = lz4(Node::builder()).start().await.unwrap();
    let service = client.service(server.address(), "archive").unwrap();
    let replicas = client.replicas(server.address(), "archive").unwrap();
    assert_echo(&service).await;
    assert_echo(&replicas).await;
    Traffic::of(&client).assert_below(LENGTH);
}

#[tokio::test(start_paused = true)]
async fn a_gateway_passes_on_compressed_json() {
    let scene = Scene::start().await;
    let gateway = Gateway::new(&scene.client).expose_actor("archive", &scene.archive).bearer_token("secret");
    let text = log(LENGTH);
    let request = Request::post("/archive/text").header("authorization", "Bearer secret");
    let body = Body::from(serde_json::json!({ "text": text }).to_string());
    let request = request.header("content-type", "application/json").body(body).unwrap();
    let response = gateway.into_service().unwrap().oneshot(request).await.unwrap();
    let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
    assert_eq!(serde_json::from_slice::<String>(&body).unwrap(), text);
    Traffic::of(&scene.client).assert_below(LENGTH / 2);
}

#[tokio::test(start_paused = true)]
async fn a_stored_result_is_plain_and_is_compressed_for_each_caller_anew() {
    let store = MemoryStore::new();
    let text = log(LENGTH);
    for compresses in [true, false, true] {
        let builder = || if compresses { lz4(Node::builder()) } else { Node::builder() };
        let journals = Entities::new(store.clone()).open_to_guests().guest_methods(["append", "copy_to", "texts"]);
        let server = builder().listen("mem://?").admit(|call| Ok::<_, &str>(call.user("anna")));
        let server = server.entities::<Journal>("Journal", journals).start().await.unwrap();
        let client = builder().start().await.unwrap();
        client.connect(server.address()).await.unwrap();
        let journal: ActorRef<Journal> = client.entity("main");
        assert_eq!(journal.append(text.clone()).exactly_once().key("first").await.unwrap(), vec![text.clone()]);
        if compresses {
            Traffic::of(&client).assert_below(LENGTH / 2)
        } else {
            Traffic::of(&client).assert_above(LENGTH)
        }
        server.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn posts_arrive_once_between_members_that_compress() {
    let network = Network::seeded(7);
    let store = MemoryStore::new();
    let [node, _other] = network.cluster(|builder| lz4(builder).entities::<Journal>("Journal", store.clone())).await;
    let text = log(5000);
    let keys: Vec<_> = (0..8).map(|number| format!("copy {number}")).collect();
    for key in &keys {
        node.entity::<Journal>("main").copy_to(key.clone(), text.clone()).await.unwrap();
    }
    sleep(Duration::from_secs(5)).await;
    for key in keys {
        assert_eq!(node.entity::<Journal>(key).texts().await.unwrap(), vec![text.clone()]);
    }
}

/// Starts a server that seems to lack the feature, and takes a compressed frame for garbage. Returns it with its address.
async fn start_old_server() -> (Node, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("tcp://{}", listener.local_addr().unwrap());
    let inner = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let inner_address = inner.local_addr().unwrap();
    let server = start_server(lz4(Node::builder()).listen_on(inner).advertise(address.as_str())).await;
    tokio::spawn(async move {
        loop {
            let (from_client, to_client) = listener.accept().await.unwrap().0.into_split();
            let (from_server, to_server) = TcpStream::connect(inner_address).await.unwrap().into_split();
            tokio::spawn(hide_feature(from_client, to_server));
            tokio::spawn(hide_feature(from_server, to_client));
        }
    });
    (server, address)
}

/// Passes on one direction of a connection, without the feature in its hello.
async fn hide_feature(mut from: OwnedReadHalf, mut to: OwnedWriteHalf) -> std::io::Result<u64> {
    let mut head = [0; 10];
    from.read_exact(&mut head).await?;
    let mut body = vec![0; usize::from(u16::from_le_bytes([head[4], head[5]]))];
    from.read_exact(&mut body).await?;
    if body[0] == 1 {
        // The features follow the kind, the versions, the id, the name and the addresses.
        let after_text = |start: usize| start + 1 + usize::from(body[start]);
        let addresses = after_text(21);
        let start = (0..body[addresses]).fold(addresses + 1, |start, _| after_text(start));
        let features: &mut [u8; 8] = body[start..].first_chunk_mut().unwrap();
        assert_ne!(u64::from_le_bytes(*features) & feature::LZ4, 0);
        *features = (u64::from_le_bytes(*features) & !feature::LZ4).to_le_bytes();
        head[6..].copy_from_slice(&crc32fast::hash(&body).to_le_bytes());
    }
    to.write_all(&[&head[..], &body].concat()).await?;
    copy(&mut from, &mut to).await
}

#[tokio::test]
async fn a_node_without_the_feature_gets_plain_messages_also_before_it_is_known() {
    let (server, address) = start_old_server().await;
    let client = lz4(Node::builder()).start().await.unwrap();
    client.introduce(server.id(), &[address.parse().unwrap()]);
    let local = server.spawn(Archive::default());
    server.register("local", &local).unwrap();
    let archive: ActorRef<Archive> = client.resolve(local.id()).unwrap();
    let bytes = Bytes::from(log(LENGTH));
    archive.store(bytes.clone()).send().unwrap();
    assert_echo(&archive).await;
    assert_eq!(archive.take().await.unwrap(), vec![bytes.clone()]);
    let scene = Scene { network: Network::seeded(7), server, client, archive };
    assert_eq!(scene.echo_items(std::slice::from_ref(&bytes)).await, [bytes]);
    Traffic::of(&scene.client).assert_above(3 * LENGTH);
}

#[tokio::test]
async fn a_call_that_is_repeated_at_a_node_without_the_feature_is_plain() {
    let refused = Arc::new(AtomicUsize::new(0));
    let count = refused.clone();
    let refuse = move |_: Intercepted| {
        count.fetch_add(1, SeqCst);
        async { Err::<Ended, _>(Rejection::overloaded("try the other one")) }
    };
    let new = start_server(lz4(Node::builder()).listen("tcp://127.0.0.1:0").intercept(refuse)).await;
    let (old, old_address) = start_old_server().await;
    let client = lz4(Node::builder()).start().await.unwrap();
    let archive: ActorRef<Archive> = client.replicas([new.address().to_string(), old_address], "archive").unwrap();
    // Until a call has gone to the old server, there may be no other one for a refused call.
    while archive.zeros(0).await.is_err() {}
    refused.store(0, SeqCst);
    let mut calls = 0;
    while refused.load(SeqCst) == 0 {
        assert_echo(&archive).await;
        calls += 1;
    }
    Traffic::of(&old).assert_above(calls * LENGTH);
    assert!(Traffic::of(&new).received < LENGTH / 2);
}

#[derive(Serialize, Deserialize)]
struct Parcel {
    archive: ActorRef<Archive>,
    /// Makes the value need the encoding with names.
    #[serde(flatten)]
    labels: std::collections::BTreeMap<String, String>,
}

struct Office;

#[distributed_actor]
impl Office {
    #[distributed]
    fn send(&self, parcel: Parcel, more: Streaming<Parcel>) -> (Parcel, Streaming<Parcel>) {
        (parcel, more)
    }
}

#[tokio::test(start_paused = true)]
async fn values_with_names_and_references_shrink_beside_a_stream() {
    let scene = Scene::start().await;
    let local = scene.server.spawn(Office);
    let office: ActorRef<Office> = scene.client.resolve(local.id()).unwrap();
    let labels = [("log".to_owned(), log(LENGTH))];
    let parcel = || Parcel { archive: scene.client.spawn(Archive::default()), labels: labels.clone().into() };
    let more = Streaming::new(futures::stream::iter([parcel(), parcel()]));
    let (first, more) = office.send(parcel(), more).await.unwrap();
    let mut parcels: Vec<_> = more.try_collect().await.unwrap();
    parcels.push(first);
    Traffic::of(&scene.client).assert_below(LENGTH);
    assert_eq!(parcels.len(), 3);
    for parcel in parcels {
        assert!(parcel.labels == labels.clone().into());
        assert_echo(&parcel.archive).await;
    }
}

#[tokio::test]
async fn long_and_short_messages_keep_their_order_over_quic() {
    let ca = DevelopmentCa::new().unwrap();
    let builder = |name| lz4(Node::builder()).transport(QuicTransport::new(ca.tls(name).unwrap()));
    let server = start_server(builder("server").listen("quic://127.0.0.1:0")).await;
    let client = builder("client").start().await.unwrap();
    let archive: ActorRef<Archive> = client.lookup(server.address(), "archive").await.unwrap();
    // The long ones take the streams for large messages, unless they shrink to one chunk.
    let logs = [200_000, 10, 2000, 30_000, 200_000, 2000].map(|length| Bytes::from(log(length)));
    for log in &logs {
        archive.store(log.clone()).send().unwrap();
    }
    assert!(archive.take().await.unwrap() == logs);
    assert!(archive.echo_all(logs.to_vec()).await.unwrap() == logs);
    let items = archive.echo_items(Streaming::new(futures::stream::iter(logs.clone()))).await.unwrap();
    assert!(items.try_collect::<Vec<_>>().await.unwrap() == logs);
    Traffic::of(&client).assert_below(500_000);
}
