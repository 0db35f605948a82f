//! Values that callers add to their calls.

use distributed_actor::{ActorRef, CallError, Context, Node, Outcome, distributed_actor};

use crate::support::pair;

/// Tells with which tenant it was called.
#[derive(Default)]
struct Station {
    noted: Option<String>,
}

#[distributed_actor]
impl Station {
    #[distributed]
    fn tenant(&self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        ctx.metadata("tenant").map(Into::into)
    }

    #[distributed]
    async fn ask(&self, other: ActorRef<Station>) -> Option<String> {
        other.tenant().await.unwrap()
    }

    #[distributed]
    async fn ask_as(&self, other: ActorRef<Station>, tenant: String) -> Option<String> {
        other.tenant().metadata("tenant", &tenant).await.unwrap()
    }

    /// Has no context, and calls nothing that replies.
    #[distributed]
    fn pass(&mut self, other: ActorRef<Station>) {
        other.note().send().unwrap();
    }

    #[distributed]
    fn note(&mut self, #[ctx] ctx: &Context<Self>) {
        self.noted = ctx.metadata("tenant").map(Into::into);
    }

    #[distributed]
    fn noted(&mut self) -> Option<String> {
        self.noted.take()
    }
}

/// Checks all ways from `station` to `other` and back.
async fn metadata_travels(station: &ActorRef<Station>, other: &ActorRef<Station>) {
    let acme = Some("acme".to_owned());
    // Several times: methods that have proved short run on another way.
    for _ in 0..3 {
        assert_eq!(station.tenant().metadata("tenant", "acme").await.unwrap(), acme);
        assert_eq!(station.ask(other.clone()).metadata("tenant", "acme").await.unwrap(), acme);
        let replaced = station.ask_as(other.clone(), "zeta".into()).metadata("tenant", "acme").await.unwrap();
        assert_eq!(replaced.as_deref(), Some("zeta"));
        station.pass(other.clone()).metadata("tenant", "acme").await.unwrap();
        assert_eq!(noted(other).await, acme);
        station.pass(other.clone()).metadata("tenant", "acme").send().unwrap();
        assert_eq!(noted(other).await, acme);
        // It belongs to that call alone.
        assert_eq!(station.tenant().await.unwrap(), None);
        assert_eq!(station.ask(other.clone()).await.unwrap(), None);
    }
}

async fn noted(station: &ActorRef<Station>) -> Option<String> {
    tokio::time::timeout(std::time::Duration::from_secs(20), async {
        loop {
            if let Some(tenant) = station.noted().await.unwrap() {
                return Some(tenant);
            }
            tokio::task::yield_now().await;
        }
    })
    .await
    .unwrap()
}

#[tokio::test]
async fn metadata_reaches_all_that_follows_from_a_call() {
    let node = Node::builder().start().await.unwrap();
    metadata_travels(&node.spawn(Station::default()), &node.spawn(Station::default())).await;
}

#[tokio::test]
async fn metadata_travels_to_a_server_and_back_to_a_trusted_client() {
    let server = Node::builder().listen("tcp://127.0.0.1:0").trust(|_| true).start().await.unwrap();
    let client = Node::builder().start().await.unwrap();
    client.introduce(server.id(), server.addresses());
    let there = server.spawn(Station::default());
    crate::support::expose(&there);
    let here = client.spawn(Station::default());
    let remote: ActorRef<Station> = client.resolve(there.id()).unwrap();
    metadata_travels(&remote, &here).await;
    metadata_travels(&here, &remote).await;
}

#[tokio::test]
async fn a_call_with_too_much_metadata_does_not_run() {
    let (server, client) = pair("tcp://127.0.0.1:0").await;
    client.introduce(server.id(), server.addresses());
    let there = server.spawn(Station::default());
    crate::support::expose(&there);
    for station in [there.clone(), client.resolve(there.id()).unwrap()] {
        let long = "x".repeat(5_000);
        let Err(CallError::System(error)) = station.tenant().metadata("tenant", &long).await else {
            panic!("the call ran");
        };
        assert_eq!(error.outcome(), Outcome::NotExecuted);
        assert!(error.to_string().contains("metadata") && error.to_string().contains("4096"), "{error}");
        assert!(station.note().metadata("tenant", &long).send().is_err());
    }
}
