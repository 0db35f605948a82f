//! A subscription is checked as its subscriber's call would be, and still shares its reads.

use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, MemoryStore, Node, NodeBuilder, SystemError,
    entities::Entities,
    intercept::{Intercepted, Interceptor, Rejection},
};
use futures::StreamExt as _;
use hyper::Request;
use tokio::time::{Instant, sleep};
use tracing::Level;

use super::{
    clients::{Client, Way},
    site::{Account, Guard, Login, Place, Site, gateway, only_owner},
};
use crate::{log::Log, web::Web};

#[tokio::test]
async fn each_subscriber_calls_once_and_then_shares_the_reads() {
    let site = Site::start(Place::Front, Guard::None).await;
    let account = site.host.entity::<Account>("anna");
    let mut subscribers = Vec::new();
    for user in ["anna", "ben", "anna"] {
        subscribers.push(Client::Http.open(&site, Way::Subscription, user).await.unwrap());
    }
    assert_eq!(account.reads().await, Ok(3 + 1));
    account.deposit().await.unwrap();
    for subscriber in &mut subscribers {
        assert_eq!(subscriber.next().await, Some(Ok(())));
    }
    assert_eq!(account.reads().await, Ok(3 + 2));
}

#[tokio::test]
async fn the_login_of_the_readme_works_for_the_entities_of_all_members_and_is_quiet() {
    let (log, _guard) = Log::begin(Level::WARN);
    let store = MemoryStore::new();
    let mut members = Vec::<Node>::new();
    for _ in 0..2 {
        let builder = Node::builder().listen("tcp://127.0.0.1:0").trust(|_| true).intercept(Login::new());
        let builder = builder.join(members.first().map(Node::address)).entities::<Account>("Account", store.clone());
        members.push(builder.start().await.unwrap());
    }
    for node in &members {
        node.cluster().wait_until(|view| view.alive() == 2, Duration::from_mins(1)).await.unwrap();
    }
    let webs = [Web::of(gateway(&members[0])).await, Web::of(gateway(&members[1])).await];
    let ask = async |web: Web, method: &str, accepted: &str, token: &str| {
        let request = Request::get(format!("/accounts/anna/{method}")).header("accept", accepted);
        web.begin(request.header("authorization", format!("Bearer {token}")), "").await.status()
    };
    let events = "text/event-stream";
    for (token, status) in [("anna", 200), ("forged", 401)] {
        assert_eq!(log.lines(&["refused"]), [""; 0]);
        for web in webs {
            for (method, accepted) in [("cents", "*/*"), ("cents", events), ("statement", events), ("history", events)]
            {
                assert_eq!(ask(web, method, accepted, token).await, status, "{method} as {accepted}");
            }
        }
    }
}

fn is_refused<T>(next: Option<Result<T, CallError>>) -> bool {
    matches!(next, Some(Err(CallError::System(SystemError::Unauthorized { .. }))))
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_meets_the_guards_of_each_node_to_which_its_entity_moves() {
    let guards: [fn(NodeBuilder) -> NodeBuilder; 2] =
        [|node| node.intercept(only_owner), |node| node.intercept(Login::new()).intercept(only_owner)];
    for guard in guards {
        let network = Network::seeded(1);
        let store = MemoryStore::new();
        let [first] = network.cluster(|node| node.entities::<Account>("Account", store.clone())).await;
        let mut subscribed = Vec::new();
        for number in 0..12 {
            let account = first.entity::<Account>(format!("anna {number}"));
            let annas = account.cents().metadata("user", "anna").live().await.unwrap();
            let bens = account.cents().metadata("user", "ben").live().await.unwrap();
            let history = account.history(None).metadata("user", "anna").await.unwrap();
            subscribed.push((account, annas.skip(1), bens.skip(1), history));
        }
        let join = |node| guard(node).join([first.address()]).entities::<Account>("Account", store.clone());
        let _second = network.node_with(join).await;
        sleep(Duration::from_secs(30)).await;

        let mut moved = 0;
        for (account, mut annas, mut bens, mut history) in subscribed {
            account.deposit().metadata("user", "anna").await.unwrap();
            assert_eq!(annas.next().await, Some(Ok(1)));
            assert_eq!(history.next().await.unwrap().unwrap().1, 1);
            let is_call_refused = account.cents().metadata("user", "ben").await.is_err();
            assert_eq!(is_refused(bens.next().await), is_call_refused);
            moved += usize::from(is_call_refused);
            let statement = account.statement().metadata("user", "anna").await.unwrap();
            assert!(statement.contains(r#"["anna""#), "{statement}");
        }
        assert!((1..12).contains(&moved), "{moved}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_credential_names_its_subscriber_and_is_checked_for_each_subscription() {
    let is_valid = Arc::new(AtomicBool::new(true));
    let accepts = is_valid.clone();
    let optional_login = move |mut call: Intercepted| {
        let token = call.credential().map(str::to_owned);
        let is_valid = accepts.load(Ordering::Relaxed);
        async move {
            match token {
                Some(_) if !is_valid => return Err(Rejection::unauthorized("expired")),
                Some(user) => call.set_user(user),
                None => {}
            }
            Ok(call.run().await)
        }
    };
    let accounts = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["statement"]);
    let server = Node::builder().listen("mem://?").intercept(optional_login).entities::<Account>("Account", accounts);
    let server = server.start().await.unwrap();
    let client = Node::builder().start().await.unwrap();
    client.connect(server.address()).await.unwrap();
    let account = client.entity::<Account>("shared");

    let mut strangers = account.statement().live().await.unwrap();
    assert_eq!(strangers.next().await, Some(Ok("0 for a stranger beside []".into())));
    let annas = ActorRef::with_credential(&account, "anna");
    let mut statements = annas.statement().live().await.unwrap();
    assert_eq!(statements.next().await, Some(Ok(r#"0 for anna beside ["anna"]"#.into())));

    is_valid.store(false, Ordering::Relaxed);
    assert_matches!(annas.statement().live().await, Err(SystemError::Unauthorized { .. }));
    is_valid.store(true, Ordering::Relaxed);

    // Her token is still valid, so only the logout can end the subscription.
    assert_eq!(server.dismiss_user("anna"), 1);
    assert!(is_refused(statements.next().await));
    server.entity::<Account>("shared").deposit().await.unwrap();
    sleep(Duration::from_secs(1)).await;
    assert_eq!(strangers.next().await, Some(Ok("1 for a stranger beside []".into())));
}

/// Starts a host with an interceptor, and returns Anna's account as a node that it trusts refers to it.
async fn account_behind(guard: impl Interceptor) -> (ActorRef<Account>, [Node; 2]) {
    let host = Node::builder().listen("mem://?").trust(|_| true).intercept(guard);
    let host = host.entities::<Account>("Account", MemoryStore::new()).start().await.unwrap();
    let front = Node::builder().start().await.unwrap();
    front.connect(host.address()).await.unwrap();
    (front.entity("anna"), [host, front])
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_without_a_name_meets_the_guards_although_its_value_is_known() {
    let is_open = Arc::new(AtomicBool::new(true));
    let accepts = is_open.clone();
    let (account, _nodes) = account_behind(move |mut call: Intercepted| {
        let is_open = accepts.load(Ordering::Relaxed);
        async move { if is_open { Ok(call.run().await) } else { Err(Rejection::forbidden("closed")) } }
    })
    .await;
    let _first = account.cents().live().await.unwrap();
    is_open.store(false, Ordering::Relaxed);
    assert_matches!(account.cents().live().await, Err(SystemError::Unauthorized { .. }));
}

#[tokio::test(start_paused = true)]
async fn the_refusal_of_one_method_ends_no_subscription_to_another() {
    let (account, _nodes) = account_behind(async |mut call: Intercepted| {
        sleep(Duration::from_millis(100)).await;
        if call.method().method() == "statement" { Err(Rejection::forbidden("closed")) } else { Ok(call.run().await) }
    })
    .await;
    account.cents().await.unwrap();
    for account in [ActorRef::with_credential(&account, "anna"), account] {
        let (refused, (value, log)) = tokio::join!(account.statement().live(), async {
            sleep(Duration::from_millis(30)).await;
            tokio::join!(account.cents().live(), account.history(None))
        });
        assert_matches!(refused, Err(SystemError::Unauthorized { .. }));
        assert_eq!(value.unwrap().next().await, Some(Ok(0)));
        drop(log.unwrap());
        // Lets the watch end, so that the next round begins without one.
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_user_does_not_wait_for_the_rate_of_strangers() {
    const PAUSE: Duration = Duration::from_secs(5);
    for is_limited_at_first in [true, false] {
        let is_limited = Arc::new(AtomicBool::new(is_limited_at_first));
        let limits = is_limited.clone();
        let (account, _nodes) = account_behind(move |mut call: Intercepted| {
            let is_over_rate = call.user().is_none() && limits.load(Ordering::Relaxed);
            async move { if is_over_rate { Err(Rejection::too_many(PAUSE)) } else { Ok(call.run().await) } }
        })
        .await;
        let begun = Instant::now();
        let mut annas = account.cents().metadata("user", "anna").live().await.unwrap().skip(1);
        let mut history = account.history(None).metadata("user", "anna").await.unwrap();
        let strangers = if is_limited_at_first { None } else { Some(account.cents().live().await.unwrap().skip(1)) };
        is_limited.store(true, Ordering::Relaxed);
        account.deposit().metadata("user", "anna").await.unwrap();
        assert_eq!(annas.next().await, Some(Ok(1)));
        assert_eq!(history.next().await.unwrap().unwrap().1, 1);
        assert!(begun.elapsed() < PAUSE);

        is_limited.store(false, Ordering::Relaxed);
        if let Some(mut strangers) = strangers {
            assert_eq!(strangers.next().await, Some(Ok(1)));
        }
    }
}
