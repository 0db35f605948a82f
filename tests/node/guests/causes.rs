//! A guest gets only the outermost text of an error, on every path. A trusted peer gets its causes.

use std::{fmt::Debug, time::Duration};

use anyhow::anyhow;
use distributed_actor::{ActorRef, CallError, Context, Node, Streaming, distributed_actor};
use futures::stream;
use tokio::time::sleep;

const OUTERMOST: &str = "cannot open the shop";
const CAUSE: &str = "password authentication failed for user shop at db-7.internal";

fn failure() -> anyhow::Error {
    anyhow!(CAUSE).context(OUTERMOST)
}

#[derive(Default)]
struct Shop {
    fails_to_start: bool,
}

#[distributed_actor]
impl Shop {
    #[on_start]
    async fn start(&mut self) -> anyhow::Result<()> {
        if self.fails_to_start {
            sleep(Duration::from_secs(1)).await;
            return Err(failure());
        }
        Ok(())
    }

    #[distributed]
    fn query(&self) -> anyhow::Result<()> {
        Err(failure())
    }

    #[distributed]
    fn fail(&self, #[ctx] ctx: &Context<Self>) {
        ctx.fail(failure());
    }

    /// The text of a nested call's error has the causes of that error.
    #[distributed]
    async fn ask(&self, other: ActorRef<Shop>) -> anyhow::Result<()> {
        Ok(other.query().await?)
    }

    #[distributed]
    async fn ask_with_type(&self, other: ActorRef<Shop>) -> Result<(), CallError<anyhow::Error>> {
        other.query().await
    }

    #[distributed]
    async fn fail_after(&self, #[ctx] ctx: &Context<Self>, other: ActorRef<Shop>) {
        ctx.fail(other.query().await.unwrap_err());
    }

    #[distributed]
    async fn stream(&self, other: ActorRef<Shop>) -> Streaming<()> {
        Streaming::from_results(stream::iter([other.query().await]))
    }
}

/// Passes on what a trusted backend has failed with.
struct Front([ActorRef<Shop>; 2]);

#[distributed_actor]
impl Front {
    #[distributed]
    async fn ask(&self) -> anyhow::Result<()> {
        let [shop, other] = &self.0;
        Ok(shop.ask(other.clone()).await?)
    }
}

#[tokio::test(start_paused = true)]
async fn no_end_start_call_or_stream_shows_a_guest_a_cause() {
    for is_trusted in [false, true] {
        let check = |path: &str, seen: &dyn Debug| {
            let seen = format!("{seen:?}");
            assert!(seen.contains(OUTERMOST), "{path}: {seen}");
            assert_eq!(seen.contains("password"), is_trusted && path != "stream", "{path}: {seen}");
        };
        let server = Node::builder().listen("mem://?").trust(move |_| is_trusted).start().await.unwrap();
        let client = Node::builder().start().await.unwrap();
        let open = async |name: &str, shop: Shop| {
            server.register(name, &server.spawn(shop)).unwrap();
            client.lookup::<Shop>(server.address(), name).await.unwrap()
        };
        let shop = open("shop", Shop::default()).await;
        let other = open("other", Shop::default()).await;
        check("call", &shop.query().await);
        check("nested call", &shop.ask(other.clone()).await);
        check("stream", &shop.stream(other.clone()).await.unwrap().next().await);

        let starting = open("starting", Shop { fails_to_start: true }).await;
        let ended = starting.terminated();
        let (queued, nested, typed) =
            tokio::join!(starting.query(), shop.ask(starting.clone()), other.ask_with_type(starting.clone()));
        check("queued call", &queued);
        check("nested queued call", &nested);
        check("nested queued call with its type", &typed);
        check("failed start", &ended.await);

        let ended = shop.terminated();
        shop.fail_after(other.clone()).await.unwrap();
        check("end after a nested call", &ended.await);
        let ended = other.terminated();
        other.fail().await.unwrap();
        check("end", &ended.await);
    }
}

#[tokio::test(start_paused = true)]
async fn a_front_shows_a_guest_no_cause_that_the_error_of_its_backend_quotes() {
    let backend = Node::builder().listen("mem://?").trust(|_| true).start().await.unwrap();
    let front = Node::builder().listen("mem://?").start().await.unwrap();
    let mut shops = Vec::new();
    for name in ["shop", "other"] {
        backend.register(name, &backend.spawn(Shop::default())).unwrap();
        shops.push(front.lookup(backend.address(), name).await.unwrap());
    }
    let local = front.spawn(Front(shops.try_into().unwrap()));
    assert!(local.ask().await.unwrap_err().to_string().contains(CAUSE));
    front.register("front", &local).unwrap();
    let guest = Node::builder().start().await.unwrap();
    let remote: ActorRef<Front> = guest.service(front.address(), "front").unwrap();
    assert_eq!(remote.ask().await.unwrap_err().to_string(), OUTERMOST);
}
