//! Interceptors with entities: idempotency keys, live values and logs.

use std::{
    assert_matches,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering::SeqCst},
    },
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, Context, Cursor, Log, MemoryStore, Node, NodeBuilder, Streaming, SystemError,
    distributed_actor,
    entities::Entities,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Default, Serialize, Deserialize)]
struct Wallet {
    total: u32,
    payments: Log<u32>,
}

#[distributed_actor]
impl Wallet {
    #[distributed]
    fn pay(&mut self, amount: u32) -> u32 {
        self.total += amount;
        self.payments.push(amount);
        self.total
    }

    #[distributed]
    fn neighbour(&mut self, #[ctx] ctx: &Context<Self>) -> ActorRef<Wallet> {
        ctx.entity("neighbour")
    }

    #[distributed]
    fn total(&self) -> u32 {
        self.total
    }

    #[distributed]
    fn statement(&self, #[ctx] ctx: &Context<Self>) -> String {
        format!("{} for {:?} beside {:?}", self.total, ctx.user(), ctx.present())
    }

    #[distributed]
    fn payments(&self, cursor: Cursor) -> Streaming<(Cursor, u32)> {
        self.payments.follow(cursor)
    }
}

/// Takes a token of the form `user.anything`.
async fn log_in(mut call: Intercepted) -> Result<Ended, Rejection> {
    sleep(Duration::from_millis(20)).await;
    let user = call.credential().and_then(|token| token.split_once('.')).map(|(user, _)| user.to_owned());
    call.set_user(user.ok_or(Rejection::unauthorized("unknown token"))?);
    Ok(call.run().await)
}

fn token(token: &'static str) -> impl Interceptor {
    move |mut call: Intercepted| {
        call.set_credential(token);
        async move { Ok(call.run().await) }
    }
}

/// Starts a server for guests, and returns it with a client's reference to one of its wallets.
async fn start(build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> (Node, ActorRef<Wallet>) {
    let wallets = Entities::new(MemoryStore::new()).open_to_guests().guest_methods([
        "pay",
        "neighbour",
        "total",
        "statement",
        "payments",
    ]);
    let server = build(Node::builder().listen("mem://?").entities::<Wallet>("Wallet", wallets)).start().await.unwrap();
    let client = Node::builder().start().await.unwrap();
    client.connect(server.address()).await.unwrap();
    (server, client.entity("shared"))
}

fn loaded(node: &Node) -> u64 {
    node.snapshot(&Default::default()).entities.iter().map(|kind| kind.loaded).sum()
}

fn is_unauthorized<T, E>(result: Result<T, CallError<E>>) -> bool {
    matches!(result, Err(CallError::System(SystemError::Unauthorized { .. })))
}

#[tokio::test(start_paused = true)]
async fn no_way_into_an_entity_goes_around_a_login() {
    let (server, wallet) = start(|builder| builder.intercept(log_in)).await;
    assert!(is_unauthorized(wallet.pay(1).await));
    assert!(is_unauthorized(wallet.pay(1).exactly_once().key("a").await));
    assert!(is_unauthorized(wallet.payments(Cursor::default()).await));
    assert!(is_unauthorized(wallet.total().live().await.map_err(CallError::<()>::System)));
    wallet.pay(1).send().unwrap();
    sleep(SECOND).await;
    assert_eq!((loaded(&server), server.dead_letters()), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn an_idempotency_key_belongs_to_the_user_who_is_named_last() {
    let store = MemoryStore::new();
    let mut totals = Vec::new();
    // The hook of the first server, and the interceptor of the second, name the same users.
    for has_interceptor in [false, true] {
        let wallets = Entities::new(store.clone()).open_to_guests().guest_methods([
            "pay",
            "neighbour",
            "total",
            "statement",
            "payments",
        ]);
        let builder = Node::builder().listen("mem://?").entities::<Wallet>("Wallet", wallets).admit(move |call| {
            let (user, _) = call.credential().and_then(|token| token.split_once('.')).ok_or("log in")?;
            Ok::<_, &str>(call.user(if has_interceptor { "anybody" } else { user }))
        });
        let server = if has_interceptor { builder.intercept(log_in) } else { builder }.start().await.unwrap();
        let client = Node::builder().start().await.unwrap();
        client.connect(server.address()).await.unwrap();
        for token in ["anna.1", "ben.1", "anna.2"] {
            let wallet = ActorRef::with_credential(&client.entity::<Wallet>("shared"), token);
            totals.push(wallet.pay(1).exactly_once().key("order").await.unwrap());
        }
        server.shutdown().await;
    }
    assert_eq!(totals, [1, 2, 1, 1, 2, 1]);
}

#[tokio::test(start_paused = true)]
async fn exactly_once_keeps_the_pause_of_a_rate_limit() {
    let calls = Arc::new(AtomicU32::new(0));
    let (_server, wallet) = start(|builder| {
        builder.intercept(move |mut call: Intercepted| {
            let is_first = calls.fetch_add(1, SeqCst) == 0;
            async move { if is_first { Err(Rejection::too_many(3 * SECOND)) } else { Ok(call.run().await) } }
        })
    })
    .await;
    let begun = Instant::now();
    assert_eq!(wallet.pay(1).exactly_once().await, Ok(1));
    assert!(begun.elapsed() >= 3 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn live_values_and_logs_carry_the_token_of_their_reference() {
    let with_hook = |builder: NodeBuilder| {
        builder.admit(|call| match call.credential().and_then(|token| token.split_once('.')) {
            Some((user, _)) => Ok(call.user(user)),
            None => Err("log in first"),
        })
    };
    for (_server, wallet) in [start(|builder| builder.intercept(log_in)).await, start(with_hook).await] {
        let annas = ActorRef::with_interceptor(&wallet, token("anna.1"));
        let mut statements = annas.statement().live().await.unwrap();
        assert_eq!(statements.next().await, Some(Ok(r#"0 for Some("anna") beside ["anna"]"#.into())));
        let mut payments =
            ActorRef::with_interceptor(&wallet, token("ben.1")).payments(Cursor::default()).await.unwrap();
        annas.pay(5).await.unwrap();
        assert_eq!(payments.next().await.unwrap().unwrap().1, 5);
        sleep(SECOND).await;
        assert_eq!(statements.next().await, Some(Ok(r#"5 for Some("anna") beside ["anna", "ben"]"#.into())));

        // These must not get the value that another reference of their node has subscribed to.
        let _totals = annas.total().live().await.unwrap();
        let forged = ActorRef::with_interceptor(&wallet, token("forged"));
        for stranger in [wallet.clone(), ActorRef::with_credential(&wallet, "forged"), forged] {
            assert_matches!(stranger.total().live().await, Err(SystemError::Unauthorized { .. }));
        }
        let mut totals = ActorRef::with_credential(&wallet, "anna.1").total().live().await.unwrap();
        assert_eq!(totals.next().await, Some(Ok(5)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_live_value_goes_on_with_a_renewed_token_and_ends_without_one() {
    let valid = Arc::new(AtomicU32::new(1));
    let accepted = valid.clone();
    let (server, wallet) = start(|builder| {
        builder.intercept(move |mut call: Intercepted| {
            let is_valid = call.credential() == Some(&accepted.load(SeqCst).to_string());
            async move { if is_valid { Ok(call.run().await) } else { Err(Rejection::unauthorized("expired")) } }
        })
    })
    .await;
    let own = Arc::new(AtomicU32::new(0));
    let wallet = ActorRef::with_interceptor(&wallet, move |mut call: Intercepted| {
        let own = own.clone();
        async move {
            call.set_credential(own.load(SeqCst).to_string());
            if call.run().await.failure().is_some() {
                call.set_credential((own.fetch_add(1, SeqCst) + 1).to_string());
            }
            Ok(call.run().await)
        }
    });
    let mut totals = wallet.total().live().await.unwrap();
    assert_eq!(totals.next().await, Some(Ok(0)));
    valid.store(2, SeqCst);
    server.entity::<Wallet>("shared").pay(1).await.unwrap();
    assert_eq!(totals.next().await, Some(Ok(1)));
    valid.store(0, SeqCst);
    server.entity::<Wallet>("shared").pay(1).await.unwrap();
    assert!(is_unauthorized(totals.next().await.unwrap()));
}

/// Writes the key and the method of each call to a list.
fn note(calls: &Arc<Mutex<Vec<String>>>) -> impl Interceptor {
    let calls = calls.clone();
    move |mut call: Intercepted| {
        calls.lock().unwrap().push(format!("{} {}", call.key().unwrap_or("-"), call.method().method()));
        async move { Ok(call.run().await) }
    }
}

#[tokio::test(start_paused = true)]
async fn both_sides_see_the_key_of_an_entity() {
    let calls = Arc::default();
    let (_server, wallet) = start(|builder| builder.intercept(note(&calls))).await;
    ActorRef::with_interceptor(&wallet, note(&calls)).pay(1).await.unwrap();
    assert_eq!(*calls.lock().unwrap(), ["shared pay"; 2]);
}

#[tokio::test(start_paused = true)]
async fn the_reference_of_a_local_entity_intercepts_all_kinds_of_calls() {
    let node = Node::builder().entities::<Wallet>("Wallet", MemoryStore::new()).start().await.unwrap();
    let calls = Arc::default();
    let wallet = ActorRef::with_interceptor(&node.entity::<Wallet>("own"), note(&calls));
    wallet.pay(1).send().unwrap();
    assert_eq!(wallet.pay(1).await, Ok(2));
    for _ in 0..2 {
        assert_eq!(wallet.pay(1).exactly_once().key("order").await, Ok(3));
    }
    let neighbour = wallet.neighbour().exactly_once().await.unwrap();
    assert_eq!(neighbour.pay(7).await, Ok(7));
    assert_eq!(wallet.total().live().await.unwrap().next().await, Some(Ok(3)));
    let expected = ["own pay", "own pay", "own pay", "own pay", "own neighbour", "own total", "own total"];
    assert_eq!(*calls.lock().unwrap(), expected);
}

#[tokio::test(start_paused = true)]
async fn the_calls_of_a_reference_with_an_interceptor_follow_entities_that_leave_and_return() {
    let network = Network::seeded(1);
    network.latency(Duration::from_millis(5));
    let store = MemoryStore::new();
    let [first] = network.cluster(|builder| builder.entities::<Wallet>("Wallet", store.clone())).await;
    let refer = |key| ActorRef::with_interceptor(&first.entity::<Wallet>(format!("wallet {key}")), token("none"));
    let wallets: Vec<_> = (0..10).map(refer).collect();
    let calls = futures::future::join_all(wallets.iter().map(|wallet| async move {
        for total in 1..=300 {
            assert_eq!(wallet.pay(1).await, Ok(total));
            sleep(Duration::from_millis(50)).await;
        }
    }));
    let join_and_leave = async {
        sleep(SECOND).await;
        let second = network
            .node_with(|builder| builder.join([first.address()]).entities::<Wallet>("Wallet", store.clone()))
            .await;
        sleep(8 * SECOND).await;
        assert!(loaded(&second) > 0);
        second.shutdown().await;
    };
    tokio::join!(calls, join_and_leave);
}

#[tokio::test(start_paused = true)]
async fn a_live_value_keeps_the_pause_of_a_rate_limit() {
    // The number of further calls that are rejected.
    let rejections = Arc::new(AtomicU32::new(0));
    let left = rejections.clone();
    let limit = move |mut call: Intercepted| {
        let is_rejected = left.try_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok();
        async move { if is_rejected { Err(Rejection::too_many(60 * SECOND)) } else { Ok(call.run().await) } }
    };
    let (server, wallet) = start(|builder| builder.intercept(limit)).await;
    let mut totals = ActorRef::with_interceptor(&wallet, token("anna.1")).total().live().await.unwrap();
    assert_eq!(totals.next().await.unwrap().unwrap(), 0);
    rejections.store(1, SeqCst);
    let begun = Instant::now();
    server.entity::<Wallet>("shared").pay(1).await.unwrap();
    assert_eq!(totals.next().await.unwrap().unwrap(), 1);
    assert!((60 * SECOND..61 * SECOND).contains(&begun.elapsed()), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_guarded_reference_to_an_entity_of_this_node_cannot_be_encoded() {
    let node = Node::builder().entities::<Wallet>("Wallet", MemoryStore::new()).start().await.unwrap();
    let wallet = node.entity::<Wallet>("anna");
    serde_json::to_string(&wallet).unwrap();
    let error = serde_json::to_string(&ActorRef::with_interceptor(&wallet, log_in)).unwrap_err();
    assert!(error.to_string().contains("`NodeBuilder::intercept`"), "{error}");
}
