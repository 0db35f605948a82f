//! No error, log line, span, snapshot or reference shows the query or the password of a URL.

use std::{fmt::Debug, time::Duration};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, MemoryStore, Node, Streaming, distributed_actor,
    intercept::Intercepted,
    snapshot::SnapshotRequest,
    transport::{Connection, Listener, Transport, TransportError, WebSocketTransport},
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};
use tracing::Level;

use crate::{log::Log, support::Worker};

const SECRET: &str = "sesame";

/// A user's transport, which quotes the address in its errors.
struct Quoting;

#[async_trait]
impl Transport for Quoting {
    fn scheme(&self) -> &str {
        "quoting"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        Err(TransportError::Other(format!("{address} is taken")))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        Err(TransportError::Other(format!("{address} is down")))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

#[track_caller]
fn assert_hidden(shown: impl Debug) {
    let text = format!("{shown:?}");
    assert!(!text.contains(SECRET), "{text}");
}

/// Checks the errors of each way to use a URL that leads to no node.
async fn assert_hidden_in_errors(url: &str) {
    let client = Node::builder().transport(Quoting).start().await.unwrap();
    assert_hidden(url.parse::<Address>());
    assert_hidden(client.connect(url).await.unwrap_err());
    assert_hidden(client.lookup::<Worker>(url, "worker").await.unwrap_err());
    for worker in [client.service::<Worker>(url, "worker"), client.replicas(url, "worker")] {
        assert_hidden(&worker);
        let Ok(worker) = worker else { continue };
        assert_hidden(worker.halve(2).timeout(Duration::from_millis(100)).await.unwrap_err());
    }
    assert_hidden((client.snapshot(&SnapshotRequest::new()), client.health(), &client));
}

#[tokio::test(start_paused = true)]
async fn a_url_that_cannot_be_used_is_reported_without_its_secrets() {
    let (log, _guard) = Log::begin(Level::TRACE);
    let too_long = format!("ws://127.0.0.1:1/?token={}", SECRET.repeat(50));
    for url in [
        "quoting://host:1/path?token=sesame",
        "quoting://anna:sesame@host/path",
        "unknown://host:1/?token=sesame",
        "tcp://anna:sesame@host?token=sesame",
        "ws://host:port?token=sesame",
        "WS://host:1/?token=sesame",
        "host:1/?token=sesame",
        "nats://anna:sesame@host:1",
        "nats://host:1?token=sesame",
        &too_long,
    ] {
        assert_hidden_in_errors(url).await;
        let builder = Node::builder().transport(Quoting).listen(url);
        assert_hidden(&builder);
        assert_hidden(builder.start().await.unwrap_err());
        assert_hidden(Node::builder().advertise(url).start().await.unwrap_err());
    }
    assert_hidden_in_errors("mem://nobody?token=sesame").await;
    assert_hidden(log.text());
}

#[tokio::test]
async fn a_websocket_that_is_refused_or_redirected_is_reported_without_its_token() {
    let (log, _guard) = Log::begin(Level::TRACE);
    for status in ["401 Unauthorized", "302 Found\r\nlocation: /login?token=sesame", "500 Oops"] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ws://{}/actors?token=sesame", listener.local_addr().unwrap());
        let serve = async {
            loop {
                let (mut socket, _) = listener.accept().await.unwrap();
                drop(socket.read(&mut [0; 2048]).await);
                drop(socket.write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes()).await);
            }
        };
        tokio::select! {
            () = serve => {}
            () = assert_hidden_in_errors(&url) => {}
        }
    }
    assert_hidden(log.text());
}

#[tokio::test]
async fn a_connection_and_its_loss_are_shown_without_the_token() {
    let (log, _guard) = Log::begin(Level::TRACE);
    let server = Node::builder().transport(WebSocketTransport::new()).listen("ws://127.0.0.1:0/actors?token=sesame");
    let server = server.start().await.unwrap();
    server.register("worker", &server.spawn(Worker::default())).unwrap();
    assert!(server.address().to_string().ends_with("/actors?token=sesame"));
    let client = Node::builder().start().await.unwrap();
    let worker: ActorRef<Worker> = client.lookup(server.address(), "worker").await.unwrap();
    assert_eq!(worker.halve(2).await, Ok(1));
    for node in [&server, &client] {
        assert!(format!("{:?}", node.snapshot(&SnapshotRequest::new())).contains("/actors?***"));
        assert_hidden((node.snapshot(&SnapshotRequest::new()), node.health(), node));
    }
    let lost = client.watch_node(server.id());
    server.close();
    assert_hidden(lost.await);
    assert_hidden(worker.halve(2).await.unwrap_err());
    assert!(log.text().contains("server.address"));
    assert_hidden(log.text());
}

#[derive(Default, Serialize, Deserialize)]
struct Keeper(Option<ActorRef<Worker>>);

#[distributed_actor]
impl Keeper {
    #[distributed]
    fn keep(&mut self, worker: ActorRef<Worker>) -> ActorRef<Worker> {
        self.0.insert(worker).clone()
    }

    #[distributed]
    fn kept(&self) -> Option<ActorRef<Worker>> {
        self.0.clone()
    }

    #[distributed]
    fn all_kept(&self) -> Streaming<ActorRef<Worker>> {
        Streaming::from_iter(self.0.clone())
    }
}

/// Returns each kind of reference with a secret address, and the same one without the secrets.
fn backends(node: &Node) -> [(ActorRef<Worker>, ActorRef<Worker>); 2] {
    let secret = "quoting://anna:sesame@host:1/path?token=sesame";
    let public = "quoting://host:1/path";
    [
        (node.service(secret, "worker").unwrap(), node.service(public, "worker").unwrap()),
        (node.replicas(secret, "worker").unwrap(), node.replicas(public, "worker").unwrap()),
    ]
}

#[tokio::test(start_paused = true)]
async fn a_reference_leaves_its_node_without_the_secrets_of_its_addresses() {
    let server = Node::builder().listen("mem://?").trust(|_| true).transport(Quoting);
    let server = server.entities::<Keeper>("Keeper", MemoryStore::new()).start().await.unwrap();
    let client = Node::builder().trust(|_| true).transport(Quoting).start().await.unwrap();
    let keeper = server.spawn(Keeper::default());
    server.register("keeper", &keeper).unwrap();
    let remote: ActorRef<Keeper> = client.lookup(server.address(), "keeper").await.unwrap();
    for (secret, public) in backends(&server) {
        keeper.keep(secret.clone()).await.unwrap();
        assert_eq!(remote.kept().await.unwrap().unwrap().id(), public.id());
        assert_eq!(remote.all_kept().await.unwrap().next().await.unwrap().unwrap().id(), public.id());
        // A stored result is sent to any node that repeats its call.
        let stored = server.entity::<Keeper>("a").keep(secret).exactly_once().await.unwrap();
        assert_eq!(stored.id(), public.id());
    }
    for (secret, public) in backends(&client) {
        remote.keep(secret).await.unwrap();
        assert_eq!(keeper.kept().await.unwrap().unwrap().id(), public.id());
    }
}

#[tokio::test(start_paused = true)]
async fn a_reference_keeps_its_secrets_within_its_node_and_in_a_state() {
    let store = MemoryStore::new();
    let start =
        async || Node::builder().transport(Quoting).entities::<Keeper>("Keeper", store.clone()).start().await.unwrap();
    for kind in 0..2 {
        let node = start().await;
        let secret = backends(&node)[kind].0.clone();
        let id = *secret.id();
        for keeper in [node.spawn(Keeper::default()), node.entity("a")] {
            // An interceptor has the calls encoded.
            let keeper = ActorRef::with_interceptor(&keeper, async |mut call: Intercepted| Ok(call.run().await));
            assert_eq!(keeper.keep(secret.clone()).await.unwrap(), secret);
            assert_eq!(keeper.all_kept().await.unwrap().next().await.unwrap().unwrap(), secret);
        }
        node.shutdown().await;

        let node = start().await;
        let loaded = node.entity::<Keeper>("a").kept().await.unwrap().unwrap();
        assert_eq!(*loaded.id(), id);
        let error = loaded.halve(2).await.unwrap_err().to_string();
        assert!(error.contains("***@host:1/path?***"), "{error}");
        node.shutdown().await;
    }
}
