//! No error, log line, span or snapshot shows the query or the password of a URL.

use std::{fmt::Debug, time::Duration};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, Node,
    snapshot::SnapshotRequest,
    transport::{Connection, Listener, Transport, TransportError, WebSocketTransport},
};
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
    client.log_out(url).await;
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
        "ws://host?token=sesame",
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
