//! An error shows a client no more than it shows a guest.

use std::{io, time::Duration};

use actor_testkit::{CapturedLog, in_own_process};
use distributed_actor::{
    ActorRef, CallError, Context, Delegated, Gateway, MemoryStore, Node, Streaming, SystemError, TextError,
    distributed_actor, gateway::ErrorStatus,
};
use futures::stream;
use hyper::Request;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::net::TcpListener;

use super::{Events, anyone, ask, socket::Socket};
use crate::{grpc::wire::unary, web::Web};

fn unreachable() -> SystemError {
    SystemError::Connect { address: "tcp://secret:1".into(), why: "no route to secret".into() }
}

#[derive(Debug, thiserror::Error)]
#[error("the order cannot be loaded")]
struct LoadError(#[source] io::Error);

#[derive(Serialize, Deserialize)]
enum OrderError {
    Backend(SystemError),
}

#[derive(Default, Serialize, Deserialize)]
struct Front;

#[distributed_actor]
impl Front {
    #[distributed]
    fn delegated(&self, #[ctx] ctx: &Context<Self>) -> Delegated<SystemError> {
        let backend: ActorRef<Self> = ctx.system().service("mem://secret", "front").unwrap();
        Delegated::to(backend.value().timeout(Duration::from_millis(100)))
    }

    #[distributed]
    fn nested(&self) -> Result<(), CallError> {
        Err(unreachable().into())
    }

    #[distributed]
    fn wrapped(&self) -> Result<(), OrderError> {
        Err(OrderError::Backend(unreachable()))
    }

    #[distributed]
    fn value(&self) -> SystemError {
        unreachable()
    }

    #[distributed]
    fn items(&self) -> Streaming<SystemError> {
        [unreachable()].into_iter().collect()
    }

    #[distributed]
    fn streamed(&self) -> Streaming<u32> {
        Streaming::from_results(stream::iter([Err::<u32, _>(unreachable())]))
    }

    #[distributed]
    fn quoted(&self) -> Result<(), io::Error> {
        Err(io::Error::other(unreachable().to_string()))
    }

    #[distributed]
    fn load(&mut self) -> Result<(), LoadError> {
        Err(LoadError(io::Error::other("no route to secret")))
    }
}

const METHODS: [&str; 8] = ["delegated", "nested", "wrapped", "value", "items", "streamed", "quoted", "load"];

/// Returns the node of the actors, and another one that it trusts.
async fn nodes() -> [Node; 2] {
    let there =
        Node::builder().listen("tcp://127.0.0.1:0").trust(|_| true).entities::<Front>("Front", MemoryStore::new());
    let there = there.start().await.unwrap();
    there.register("front", &there.spawn(Front)).unwrap();
    let here = Node::builder().trust(|_| true).start().await.unwrap();
    here.connect(there.address()).await.unwrap();
    [there, here]
}

async fn expose(node: &Node, there: &Node) -> Gateway {
    let gateway = Gateway::new(node).expose_entities::<Front>("fronts").expose_methods("fronts", METHODS).admit(anyone);
    if node.id() == there.id() {
        return gateway.expose("front");
    }
    gateway.expose_actor("front", &node.lookup::<Front>(there.address(), "front").await.unwrap())
}

#[track_caller]
fn assert_concealed(text: &str) {
    let is_the_error = ["cannot connect to", "a backend", "cannot be loaded"].iter().any(|part| text.contains(part));
    assert!(is_the_error && !text.contains("secret"), "{text}");
}

#[tokio::test]
async fn no_protocol_shows_an_address_or_a_cause_wherever_the_actor_lives() {
    let nodes = nodes().await;
    for node in &nodes {
        let web = Web::of(expose(node, &nodes[0]).await).await;
        let mut socket = Socket::open(web, "/socket", &[]).await.unwrap();
        for method in METHODS {
            for name in ["front", "fronts/a"] {
                assert_concealed(&web.post(&format!("/{name}/{method}"), "").await.1);
            }
            let path = format!("front.Front/{}{}", method[..1].to_uppercase(), &method[1..]);
            assert_concealed(&match unary(web.0, &path, &[]).await {
                Ok(message) => String::from_utf8_lossy(&message).into_owned(),
                Err(status) => format!("{} {}", status.message(), String::from_utf8_lossy(status.details())),
            });
        }
        for method in ["delegated", "nested", "wrapped", "value", "quoted", "load"] {
            assert_concealed(&socket.call(&format!("/front/{method}"), json!({}), "").await.1);
        }
        assert_concealed(&Events::open(web, Request::get("/fronts/a/value")).await.data().await);
        let live = Request::get("/fronts/a/wrapped").header("accept", "text/event-stream");
        assert_concealed(&ask(web, live, "").await.1);
        for _ in 0..2 {
            let keyed =
                Request::post("/fronts/a/load").header("idempotency-key", "0198c0de-5b1e-7c3a-9f00-000000000001");
            assert_concealed(&ask(web, keyed, "").await.1);
        }
    }
}

#[tokio::test]
async fn the_program_chooses_a_status_by_the_whole_error() {
    let nodes = nodes().await;
    for node in &nodes {
        let by_cause = |error: &TextError| format!("{error:#}").contains("secret").then_some(ErrorStatus::DATA_LOSS);
        let web = Web::of(expose(node, &nodes[0]).await.error_status(by_cause)).await;
        let (status, text) = web.post("/front/load", "").await;
        assert_eq!(status, 500);
        assert_concealed(&text);
    }
}

#[test]
fn the_log_has_the_causes_and_the_addresses_that_a_client_is_not_shown() {
    in_own_process(|| {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let log = CapturedLog::start();
            let nodes = nodes().await;
            for node in &nodes {
                Web::of(expose(node, &nodes[0]).await).await.post("/front/load", "").await;
            }
            assert_eq!(log.lines(&["WARN", "load", "the order cannot be loaded: no route to secret"]).len(), 1);

            // A backend that closes each connection.
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap().to_string();
            tokio::spawn(async move { while listener.accept().await.is_ok() {} });
            let backend: ActorRef<Front> = nodes[1].service(format!("tcp://{address}"), "front").unwrap();
            let web = Web::of(Gateway::new(&nodes[1]).expose_actor("down", &backend)).await;
            let (status, text) = ask(web, Request::post("/down/value").header("grpc-timeout", "2S"), "").await;
            assert!(status == 503 && !text.contains(&address), "{status} {text}");
            assert_eq!(log.lines(&["WARN", "no server", &address]).len(), 1);
        });
    });
}
