//! What a server shows of its calls, whatever becomes of them: its counts, its spans and its log.

mod codes;
mod counts;
mod log;
mod spans;

use std::time::Duration;

use distributed_actor::{
    ActorRef, Delegated, Limits, Node, NodeBuilder, SpawnOptions, distributed_actor,
    intercept::{Ended, Intercepted, Rejection},
    snapshot::{Side, SnapshotRequest},
};
use tokio::time::sleep;

use crate::observer::Observer;

const TOKEN: &str = "open sesame";

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[derive(Clone, Default)]
struct Desk {
    next: Option<ActorRef<Desk>>,
}

#[distributed_actor]
impl Desk {
    /// Takes this many milliseconds.
    #[distributed(cancellable)]
    async fn work(&self, time: u64) {
        sleep(ms(time)).await;
    }

    #[distributed(complete)]
    async fn finish(&self, time: u64) {
        sleep(ms(time)).await;
    }

    #[distributed]
    fn decline(&self) -> Result<(), String> {
        Err("sold out".into())
    }

    #[distributed]
    fn crash(&self) {
        panic!("expected");
    }

    #[distributed]
    fn bytes(&self, length: usize) -> Vec<u8> {
        vec![7; length]
    }

    #[distributed]
    async fn pass_on(&self) {
        if let Some(next) = &self.next {
            next.pass_on().await.unwrap();
        }
    }

    /// Replies after 300 ms, in one of three ways.
    #[distributed(cancellable)]
    fn later(&self, end: String) -> Delegated<Result<(), String>> {
        let next = self.next.clone();
        Delegated::new(async move {
            sleep(ms(300)).await;
            tracing::info!("the work goes on");
            if let Some(next) = next {
                next.pass_on().await.unwrap();
            }
            assert!(end != "panic", "expected");
            if end == "error" { Err(end) } else { Ok(()) }
        })
    }

    /// Handles the error of an actor that has no node, and so no propagator.
    #[distributed]
    async fn handle_error(&self) {
        let helper = distributed_actor::standalone::spawn(Desk::default());
        for _ in 0..100 {
            helper.decline().await.unwrap_err();
        }
    }
}

/// Quotes a wrong token, as careless programs do.
async fn login(mut call: Intercepted) -> Result<Ended, Rejection> {
    let _looking_up = tracing::info_span!("look_up");
    match call.credential() {
        Some(TOKEN) => Ok(call.run().await),
        Some("greedy") => Err(Rejection::too_many(ms(1500))),
        Some("slow") => std::future::pending().await,
        other => Err(Rejection::unauthorized(format!("unknown token {other:?}"))),
    }
}

/// A server that runs one call at a time, and a client of it.
struct Office {
    server: Node,
    client: Node,
    local: ActorRef<Desk>,
    /// Has the right token.
    desk: ActorRef<Desk>,
}

impl Office {
    async fn start(observer: &Observer) -> Self {
        Self::start_with(observer, Desk::default(), |builder| builder.intercept(login)).await
    }

    async fn start_with(observer: &Observer, desk: Desk, build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Self {
        let mut limits = Limits::default();
        limits.queue_time_max = ms(500);
        let builder = Node::builder().listen("mem://?").limits(limits).propagate_traces(observer.clone());
        let server = build(builder).start().await.unwrap();
        let next = desk.next.map(|next| server.service(next.system().address(), "desk").unwrap());
        let next = next.map(|next| ActorRef::with_credential(&next, TOKEN));
        let local = server.spawn_cloned_with(Desk { next }, SpawnOptions::new().concurrency(1));
        server.register("desk", &local).unwrap();
        let client = Node::builder().propagate_traces(observer.clone()).start().await.unwrap();
        let desk = client.lookup(server.address(), "desk").await.unwrap();
        let desk = ActorRef::with_credential(&desk, TOKEN);
        Self { server, client, local, desk }
    }

    fn with_token(&self, token: &str) -> ActorRef<Desk> {
        ActorRef::with_credential(&self.desk, token)
    }
}

/// Returns the calls and the failures of a method on a node.
fn counts(node: &Node, side: Side, method: &str) -> (u64, u64) {
    let methods = node.snapshot(&SnapshotRequest::new()).methods;
    let found = methods.iter().find(|calls| calls.side == side && calls.method == method);
    found.map_or((0, 0), |calls| {
        assert_eq!(calls.latency.count(), calls.calls);
        (calls.calls, calls.failures)
    })
}
