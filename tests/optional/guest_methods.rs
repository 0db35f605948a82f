//! Guests reach only the methods of an entity that the program lists.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, Context, MemoryStore, Node, Outcome, SystemError, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

#[derive(Default, Serialize, Deserialize)]
struct Account(u64);

#[distributed_actor]
impl Account {
    #[distributed]
    fn balance(&self) -> u64 {
        self.0
    }

    #[distributed]
    fn give(&mut self, #[ctx] ctx: &Context<Self>, to: String) {
        ctx.post(ctx.entity::<Account>(to).deposit(1));
    }

    #[distributed]
    fn deposit(&mut self, cents: u64) {
        self.0 += cents;
    }

    #[distributed]
    fn secret(&self) -> u64 {
        self.0
    }

    #[distributed]
    fn neighbour(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Account> {
        ctx.entity("neighbour")
    }

    #[distributed]
    fn audit(&self) -> u64 {
        self.0
    }
}

#[distributed_actor]
trait Admin {
    fn audit(&mut self);
    fn ping(&self);
}

#[distributed_actor]
impl Admin for Account {
    fn audit(&mut self) {
        self.0 += 100;
    }

    fn ping(&self) {}
}

#[derive(Default, Serialize, Deserialize)]
struct Mirror;

#[distributed_actor]
impl Mirror {}

#[distributed_actor]
trait Echo<T> {
    fn echo(&self, value: T) -> T;
    fn other(&self, value: T) -> T;
}

#[distributed_actor]
impl<T: Send + 'static> Echo<T> for Mirror {
    fn echo(&self, value: T) -> T {
        value
    }

    fn other(&self, value: T) -> T {
        value
    }
}

const LISTED: [&str; 5] = ["balance", "give", "neighbour", "Account::audit", "ping"];

fn open<A>() -> Entities<A> {
    Entities::new(MemoryStore::new()).open_to_guests()
}

#[track_caller]
fn check_refused<T: std::fmt::Debug>(result: Result<T, impl Into<SystemError>>) {
    let error: SystemError = result.map_err(Into::into).unwrap_err();
    let SystemError::Unauthorized { why } = &error else { panic!("{error}") };
    assert!(why.contains("`Entities::guest_methods`") && why.contains("`NodeBuilder::trust`"), "{why}");
    assert_eq!(error.outcome(), Outcome::NotExecuted);
}

#[tokio::test(start_paused = true)]
async fn a_guest_reaches_an_unlisted_method_in_no_way() {
    let network = Network::seeded(1);
    let server =
        network.node_with(|node| node.guests().entities::<Account>("Account", open().guest_methods(LISTED))).await;
    let guest = network.node().await;
    let anna = guest.entity::<Account>("anna");
    let lent = anna.neighbour().await.unwrap();
    for account in [&anna, &lent] {
        assert_eq!(account.balance().await, Ok(0));
        check_refused(account.deposit(1).await);
        account.deposit(1).send().unwrap();
        check_refused(account.deposit(1).exactly_once().await);
        let admin: ActorRef<dyn Admin> = account.clone().into();
        assert_eq!(admin.ping().await, Ok(()));
        check_refused(admin.audit().await);
        assert_eq!(account.audit().await, Ok(0));
    }
    check_refused(anna.deposit(1).exactly_once().key("order").await);

    // The second subscription shares the watch of the listed one.
    check_refused(anna.secret().live().await);
    let mut balances = anna.balance().live().await.unwrap();
    assert_eq!(balances.next().await.unwrap().unwrap(), 0);
    check_refused(anna.secret().live().await);

    // Neither posts nor the node's own calls need the list.
    lent.give("anna".into()).await.unwrap();
    assert_eq!(balances.next().await.unwrap().unwrap(), 1);
    server.entity::<Account>("anna").deposit(10).await.unwrap();
    sleep(Duration::from_secs(1)).await;
    assert_eq!(anna.balance().await, Ok(11));
}

#[tokio::test(start_paused = true)]
async fn a_trusted_peer_calls_unlisted_methods() {
    let network = Network::seeded(1);
    let _server = network.node_with(|node| node.entities::<Account>("Account", open().guest_methods(LISTED))).await;
    let account = network.node().await.entity::<Account>("anna");
    assert_eq!(account.deposit(1).await, Ok(()));
    assert_eq!(account.secret().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_method_of_a_generic_protocol_is_listed_with_its_trait() {
    let network = Network::seeded(1);
    let mirrors = open().guest_methods(["Echo::echo"]);
    let server = network.node_with(|node| node.guests().entities::<Mirror>("Mirror", mirrors)).await;
    let _served: ActorRef<dyn Echo<u8>> = server.entity::<Mirror>("a").into();
    let guest = network.node().await;
    let mirror: ActorRef<dyn Echo<u8>> = guest.entity::<Mirror>("a").into();
    assert_eq!(mirror.echo(1).await, Ok::<_, CallError>(1));
    check_refused(mirror.other(1).await);
}

#[tokio::test(start_paused = true)]
async fn a_list_that_is_missing_or_wrong_fails_the_start() {
    let cases = [
        (open(), "add `.guest_methods("),
        (
            open().guest_methods(["balance", "balanse"]),
            "unknown method `balanse`; name each method as one of [`audit`, `balance`,",
        ),
        (open().guest_methods(["Echo::echo"]), "unknown method `Echo::echo`"),
        (open().guest_methods(["audit"]), "write `Account::audit` or `Admin::audit`"),
        (Entities::new(MemoryStore::new()).guest_methods(["balance"]), "without `open_to_guests()`"),
    ];
    for (accounts, cure) in cases {
        let error = Node::builder().entities::<Account>("Account", accounts).start().await.unwrap_err().to_string();
        assert!(error.contains("entities `Account`") && error.contains(cure), "{error}");
    }
}
