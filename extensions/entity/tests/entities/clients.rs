//! Clients that are no members: their idempotency keys, and how they find the hosts.

use std::{assert_matches, time::Duration};

use distributed_actor::{
    ActorRef, CallError, MemoryStore, Node, NodeBuilder, Outcome, SystemError,
    entities::Entities,
    intercept::{Ended, Intercepted, Rejection},
};
use tokio::time::sleep;

use crate::{bank::Account, journal::all_see};

const SECOND: Duration = Duration::from_secs(1);

fn accounts(store: &MemoryStore) -> Entities<Account> {
    Entities::new(store.clone()).open_to_guests().guest_methods(["deposit", "balance"])
}

async fn server(builder: NodeBuilder, store: &MemoryStore) -> Node {
    builder.listen("mem://?").entities::<Account>("Account", accounts(store)).start().await.unwrap()
}

async fn client_of(servers: &[&Node]) -> Node {
    let client = Node::builder().start().await.unwrap();
    for server in servers {
        client.connect(server.address()).await.unwrap();
    }
    client
}

async fn log_in(mut call: Intercepted) -> Result<Ended, Rejection> {
    sleep(SECOND / 100).await;
    if let Some(user) = call.credential().map(str::to_owned) {
        call.set_user(user);
    }
    Ok(call.run().await)
}

#[tokio::test(start_paused = true)]
async fn a_guest_needs_a_user_for_a_key_of_its_choice() {
    let by_hook = Node::builder().admit(|call| match call.credential() {
        Some(user) => Ok::<_, &str>(call.user(user)),
        None => Ok(call),
    });
    for (builder, has_users) in [(Node::builder(), false), (by_hook, true), (Node::builder().intercept(log_in), true)] {
        let server = server(builder, &MemoryStore::new()).await;
        let shop = client_of(&[&server]).await;
        let account = shop.entity::<Account>("anna");
        for call in [account.deposit(500), account.deposit(500).metadata("user", "north")] {
            let Err(CallError::System(error)) = call.exactly_once().key("order-1001").await else {
                panic!("it has run")
            };
            assert!(error.outcome() == Outcome::NotExecuted && error.to_string().contains("needs a user"), "{error}");
        }
        assert_eq!(account.deposit(1).exactly_once().await, Ok(1));
        if has_users {
            for (user, balance) in [("north", 501), ("south", 1001), ("north", 501)] {
                let account = ActorRef::with_credential(&client_of(&[&server]).await.entity::<Account>("anna"), user);
                assert_eq!(account.deposit(500).exactly_once().key("order-1001").await, Ok(balance));
            }
        }
    }
}

/// Starts a member with a listener for guests, and another one for the members.
async fn member(cluster: &str, place: usize, store: &MemoryStore) -> Node {
    let contacts = (0..3).map(|place| format!("mem://{cluster}-member-{place}"));
    let builder = Node::builder().listen(format!("mem://{cluster}-{place}")).guests();
    let builder = builder.listen(format!("mem://{cluster}-member-{place}")).trust(|_| true).join(contacts);
    builder.entities::<Account>("Account", accounts(store)).start().await.unwrap()
}

async fn cluster(name: &str, store: &MemoryStore) -> [Node; 3] {
    let members = [member(name, 0, store).await, member(name, 1, store).await, member(name, 2, store).await];
    all_see(&members, 3).await;
    members
}

#[tokio::test(start_paused = true)]
async fn a_guest_finds_all_entities_after_a_rolling_restart() {
    let store = MemoryStore::new();
    let mut members = cluster("rolling", &store).await;
    let guest = client_of(&members.each_ref()).await;
    for round in 1..=3 {
        for key in 0..60 {
            assert_eq!(guest.entity::<Account>(key.to_string()).deposit(1).await, Ok(round), "entity {key}");
        }
        for place in 0..3 {
            members[place].shutdown().await;
            members[place] = member("rolling", place, &store).await;
            all_see(&members, 3).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_a_guest_cannot_reach_is_no_unauthorized() {
    let members = cluster("apart", &MemoryStore::new()).await;
    let guest = client_of(&[&members[0]]).await;
    let mut errors = Vec::new();
    for key in 0..20 {
        errors.extend(guest.entity::<Account>(key.to_string()).deposit(1).await.err().map(SystemError::from));
    }
    assert!((1..20).contains(&errors.len()));
    for error in errors {
        assert_matches!(error, SystemError::BadAddress { why, .. } if why.contains("connect to each host"));
    }
}

struct Mailer;

#[distributed_actor::distributed_actor]
impl Mailer {
    #[distributed]
    fn deliver(&self) {}
}

/// Starts a server with accounts of its own, which this client knows only for its mailer.
async fn unrelated_server(client: &Node, builder: NodeBuilder) -> (Node, ActorRef<Mailer>) {
    let server = server(builder, &MemoryStore::new()).await;
    server.register("mailer", &server.spawn(Mailer)).unwrap();
    let mailer = client.lookup(server.address(), "mailer").await.unwrap();
    (server, mailer)
}

#[tokio::test(start_paused = true)]
async fn a_client_asks_the_server_that_it_has_named_also_while_that_restarts() {
    for round in 0..20 {
        let store = MemoryStore::new();
        let start = || server(Node::builder().listen(format!("mem://named-{round}")).trust(|_| true), &store);
        let bank = start().await;
        let client = client_of(&[&bank]).await;
        let (other, _mailer) = unrelated_server(&client, Node::builder().trust(|_| true)).await;
        let anna = client.entity::<Account>("anna");
        if round % 2 == 0 {
            anna.deposit(0).await.unwrap();
        }
        other.entity::<Account>("bob").deposit(1).await.unwrap();
        bank.shutdown().await;
        let restart = async { (sleep(2 * SECOND).await, start().await).1 };
        let (deposited, deleted, bank) = tokio::join!(anna.deposit(5), client.delete_entity::<Account>("bob"), restart);
        assert_eq!((deposited, deleted), (Ok(5), Ok(false)));
        assert_eq!(client.entity::<Account>("carl").deposit(5).await, Ok(5));
        for key in ["anna", "carl"] {
            let balances = (bank.entity::<Account>(key).balance().await, other.entity::<Account>(key).balance().await);
            assert_eq!(balances, (Ok(5), Ok(0)));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_asks_other_servers_once_the_named_ones_all_lack_the_type() {
    let named = |trusts| Node::builder().listen("mem://?").trust(move |_| trusts).start();
    let named = [named(true).await.unwrap(), named(false).await.unwrap()];
    let client = client_of(&named.each_ref()).await;
    let (other, _mailer) = unrelated_server(&client, Node::builder()).await;
    assert_eq!(client.entity::<Account>("anna").deposit(5).await, Ok(5));
    assert_eq!(other.entity::<Account>("anna").balance().await, Ok(5));
}

#[tokio::test(start_paused = true)]
async fn a_named_server_comes_first_also_after_the_type_was_found_on_another() {
    let client = client_of(&[]).await;
    let (other, _mailer) = unrelated_server(&client, Node::builder()).await;
    assert_eq!(client.entity::<Account>("anna").balance().await, Ok(0));
    let named = server(Node::builder(), &MemoryStore::new()).await;
    client.connect(named.address()).await.unwrap();
    assert_eq!(client.entity::<Account>("bert").deposit(5).await, Ok(5));
    assert_eq!(named.entity::<Account>("bert").balance().await, Ok(5));
    assert_eq!(other.entity::<Account>("bert").balance().await, Ok(0));
}
