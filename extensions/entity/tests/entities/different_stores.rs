//! Hosts that have different stores by mistake.

use std::{panic::AssertUnwindSafe, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    CallError, MemoryStore, Node, NodeBuilder, Outcome, SystemError,
    entities::{Entities, Inventory as _},
    health::ProblemKind,
};
use futures::{FutureExt as _, StreamExt as _, future::join_all};
use tokio::time::{Instant, sleep};

use crate::{
    bank::Account,
    journal::{Journal, all_see},
    restorable::Restorable,
    shaky::{Line, Shaky},
};

const SECOND: Duration = Duration::from_secs(1);
const ACCOUNTS: usize = 20;

fn network() -> Network {
    let network = Network::seeded(1);
    network.latency(Duration::from_millis(1));
    network
}

fn hosting(contacts: &[&str], store: impl Into<Entities<Account>>) -> impl FnOnce(NodeBuilder) -> NodeBuilder {
    let contacts: Vec<_> = contacts.iter().map(|name| format!("sim://{name}")).collect();
    move |node| node.join(contacts).entities::<Account>("Account", store)
}

async fn host(network: &Network, store: impl Into<Entities<Account>>) -> Node {
    network.node_with(hosting(&["node0"], store)).await
}

/// Returns the text of a failed start, with which the network panics.
pub(crate) async fn try_start(start: impl Future<Output = Node>) -> Result<Node, String> {
    AssertUnwindSafe(start).catch_unwind().await.map_err(|panic| *panic.downcast().unwrap())
}

/// Starts a host that cannot reach these nodes. With `is_first`, it is one of its own contacts.
async fn cut_off(network: &Network, from: &[&Node], store: impl Into<Entities<Account>>, is_first: bool) -> Node {
    let former = network.node().await;
    from.iter().for_each(|other| network.partition(other, &former));
    former.shutdown().await;
    let contacts = ["node0", if is_first { former.name() } else { "node0" }];
    let node = network.restart_with(&former, hosting(&contacts, store)).await;
    sleep(3 * SECOND).await;
    node
}

async fn deposit(node: &Node) {
    for key in 0..ACCOUNTS {
        node.entity::<Account>(key.to_string()).deposit(5).await.unwrap();
    }
}

async fn filled_store() -> MemoryStore {
    let store = MemoryStore::new();
    let earlier = crate::bank::node(store.clone()).await;
    deposit(&earlier).await;
    earlier.shutdown().await;
    store
}

async fn balances(node: &Node) -> Vec<Result<u64, SystemError>> {
    let balance = async |key: usize| Ok(node.entity::<Account>(key.to_string()).balance().await?);
    join_all((0..ACCOUNTS).map(balance)).await
}

/// Reads all accounts again and again, while `during` runs and for some seconds afterwards.
async fn while_reading<T>(nodes: &[&Node], cents: u64, during: impl Future<Output = T>) -> T {
    let reading = async {
        loop {
            for node in nodes {
                assert_eq!(balances(node).await, vec![Ok(cents); ACCOUNTS], "on {}", node.name());
            }
            sleep(SECOND / 50).await;
        }
    };
    tokio::select! {
        () = reading => unreachable!(),
        result = async { (during.await, sleep(8 * SECOND).await).0 } => result,
    }
}

fn refusal(node: &Node) -> String {
    let problem = node.health().into_iter().find(|problem| problem.kind == ProblemKind::StoreDown);
    assert!(!node.is_ready());
    problem.unwrap().message
}

#[tokio::test(start_paused = true)]
async fn a_host_with_an_empty_store_or_a_clone_fails_to_start_and_no_call_notices() {
    let network = network();
    let store = Restorable::default();
    let first = host(&network, store.clone()).await;
    deposit(&first).await;
    let client = network.node().await;
    for wrong in [MemoryStore::new(), store.backup().to_store()] {
        let started = while_reading(&[&first, &client], 5, try_start(host(&network, wrong.clone()))).await;
        let error = started.unwrap_err();
        assert!(error.contains("different stores") && error.contains("sim://node0"), "{error}");
        assert_eq!(error.matches("sim://node").count(), 2, "{error}");
        assert_eq!(first.health(), []);
        for store in [store.backup().to_store(), wrong] {
            assert!(store.rows(None).await.unwrap().iter().all(|row| !row.key().contains("beacon")));
        }
    }
    let second = while_reading(&[&first, &client], 5, host(&network, store)).await;
    assert_eq!((first.health(), second.health()), (vec![], vec![]));
}

#[tokio::test(start_paused = true)]
async fn of_hosts_that_start_together_only_the_wrong_one_fails() {
    for wrong in 0..3 {
        let network = network();
        let hub = network.node_with(|node| node.join(None::<&str>)).await;
        let store = MemoryStore::new();
        let stores = (0..3).map(|place| if place == wrong { MemoryStore::new() } else { store.clone() });
        let started = join_all(stores.map(|store| try_start(host(&network, store)))).await;
        sleep(5 * SECOND).await;
        let serving: Vec<_> = started.iter().map(|node| node.as_ref().is_ok_and(Node::is_ready)).collect();
        assert_eq!(serving, [0, 1, 2].map(|place| place != wrong));
        deposit(&hub).await;
        assert_eq!(format!("{store:?}"), format!("MemoryStore {{ entities: {ACCOUNTS} }}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_meets_the_others_after_its_start_makes_way_also_when_they_restart() {
    for is_clone in [false, true] {
        let network = network();
        let store = Restorable::default();
        let first = host(&network, store.clone()).await;
        deposit(&first).await;
        let wrong = if is_clone { store.backup().to_store() } else { MemoryStore::new() };
        deposit(&first).await;
        let late = cut_off(&network, &[&first], wrong, true).await;
        while_reading(&[&first], 10, async { network.heal() }).await;
        all_see([&first, &late], 2).await;
        assert!(refusal(&late).contains("sim://node0") && refusal(&late).contains("sim://node1"), "{}", refusal(&late));
        assert_eq!((first.health(), balances(&late).await), (vec![], vec![Ok(10); ACCOUNTS]));

        first.shutdown().await;
        sleep(10 * SECOND).await;
        assert!(balances(&late).await.iter().all(Result::is_err));
        let first = network.restart_with(&first, hosting(&["node1"], store)).await;
        sleep(SECOND).await;
        while_reading(&[&first, &late], 10, async {}).await;
    }
}

#[tokio::test(start_paused = true)]
async fn two_hosts_that_have_both_saved_refuse_until_one_is_gone() {
    let network = network();
    let first = host(&network, MemoryStore::new()).await;
    let other = cut_off(&network, &[&first], MemoryStore::new(), true).await;
    deposit(&first).await;
    deposit(&other).await;
    network.heal();
    all_see([&first, &other], 2).await;
    sleep(2 * SECOND).await;
    for node in [&first, &other] {
        assert!(refusal(node).contains("both have saved"), "{}", refusal(node));
        for balance in balances(node).await {
            assert!(balance.is_err_and(|error| error.to_string().contains("different stores")));
        }
    }
    other.shutdown().await;
    sleep(SECOND).await;
    assert_eq!((first.health(), balances(&first).await), (vec![], vec![Ok(5); ACCOUNTS]));
}

#[tokio::test(start_paused = true)]
async fn one_host_that_has_saved_does_not_stop_several_that_agree() {
    let network = network();
    let store = MemoryStore::new();
    let [first, second] = [host(&network, store.clone()).await, host(&network, store).await];
    deposit(&first).await;
    let late = cut_off(&network, &[&first, &second], MemoryStore::new(), true).await;
    late.entity::<Account>("other").deposit(1).await.unwrap();
    while_reading(&[&first, &second], 5, async { network.heal() }).await;
    assert!(first.is_ready() && second.is_ready() && refusal(&late).contains("different stores"));
}

#[tokio::test(start_paused = true)]
async fn one_host_that_has_saved_does_not_stop_several_that_have_only_read() {
    let network = network();
    let store = filled_store().await;
    let [first, second] = [host(&network, store.clone()).await, host(&network, store).await];
    let late = cut_off(&network, &[&first, &second], MemoryStore::new(), true).await;
    late.entity::<Account>("other").deposit(1).await.unwrap();
    while_reading(&[&first, &second], 5, async { network.heal() }).await;
    assert!(first.is_ready() && second.is_ready() && refusal(&late).contains("different stores"));
    assert_eq!(late.entity_keys::<Account>("").map(Result::unwrap).count().await, ACCOUNTS);
}

#[tokio::test(start_paused = true)]
async fn a_host_that_has_only_read_an_empty_store_makes_way_for_one_with_states() {
    let network = network();
    let wrong = host(&network, MemoryStore::new()).await;
    assert_eq!(balances(&wrong).await, vec![Ok(0); ACCOUNTS]);
    let right = host(&network, filled_store().await).await;
    sleep(5 * SECOND).await;
    while_reading(&[&wrong, &right], 5, async {}).await;
    assert!(right.is_ready() && refusal(&wrong).contains("different stores"));
}

#[tokio::test(start_paused = true)]
async fn a_host_whose_store_is_down_starts_and_compares_before_its_first_load() {
    let network = network();
    let first = host(&network, MemoryStore::new()).await;
    deposit(&first).await;
    let wrong = Shaky::steady();
    wrong.set_line(Line::Refused);
    let second = host(&network, wrong.entities()).await;
    sleep(5 * SECOND).await;
    while_reading(&[&first, &second], 5, async { wrong.set_line(Line::Works) }).await;
    assert!(refusal(&second).contains("different stores"), "{}", refusal(&second));
}

#[tokio::test(start_paused = true)]
async fn a_host_that_has_saved_only_since_it_met_the_other_makes_way() {
    let network = network();
    let store = Shaky::steady();
    let first = host(&network, store.entities()).await;
    deposit(&first).await;
    store.set_line(Line::Refused);
    let wrong = host(&network, MemoryStore::new()).await;
    let deposits =
        join_all((0..ACCOUNTS).map(async |key| wrong.entity::<Account>(format!("new {key}")).deposit(1).await));
    assert!(deposits.await.contains(&Ok(1)));
    store.set_line(Line::Works);
    sleep(10 * SECOND).await;
    while_reading(&[&first, &wrong], 5, async {}).await;
    assert!(first.is_ready() && refusal(&wrong).contains("different stores"));
}

#[tokio::test(start_paused = true)]
async fn a_host_with_a_silent_store_delays_no_other_start() {
    let network = network();
    let store = Shaky::steady();
    // No entity of the second type is ever loaded.
    let start = |accounts: Entities<Account>, line: &Shaky| {
        let journals = line.entities::<Journal>();
        network.node_with(|node| hosting(&["node0"], accounts)(node).entities::<Journal>("Journal", journals))
    };
    let first = start(store.entities(), &store).await;
    let line = store.other_line();
    let _second = start(line.entities(), &line).await;
    deposit(&first).await;
    line.set_line(Line::Silent);

    let began = Instant::now();
    let _third = start(store.entities(), &store).await;
    assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());

    let began = Instant::now();
    let started = try_start(host(&network, MemoryStore::new())).await;
    assert!(started.is_err_and(|error| error.contains("different stores")));
    assert!(began.elapsed() < 3 * SECOND, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn what_a_host_has_saved_of_another_type_does_not_stop_several_that_agree() {
    let network = network();
    let store = filled_store().await;
    let [first, second] = [host(&network, store.clone()).await, host(&network, store).await];
    let line = Shaky::steady();
    line.set_line(Line::Refused);
    let with_journals =
        |node| hosting(&["node0"], line.entities())(node).entities::<Journal>("Journal", MemoryStore::new());
    let wrong = network.node_with(with_journals).await;
    wrong.entity::<Journal>("north").count().await.unwrap();
    sleep(5 * SECOND).await;
    while_reading(&[&first, &second], 5, async { line.set_line(Line::Works) }).await;
    assert!(refusal(&wrong).contains("different stores"));
}

#[tokio::test(start_paused = true)]
async fn a_serving_host_whose_store_is_down_counts_as_having_the_same_one() {
    let network = network();
    let store = Shaky::steady();
    let first = host(&network, store.entities()).await;
    deposit(&first).await;
    store.set_line(Line::Refused);
    let second = host(&network, store.other_line().entities()).await;
    sleep(10 * SECOND).await;
    assert_eq!((second.health(), balances(&second).await), (vec![], vec![Ok(5); ACCOUNTS]));
}

#[tokio::test(start_paused = true)]
async fn a_restore_at_any_moment_of_the_comparison_fails_no_start() {
    for milliseconds in 0..30 {
        let network = network();
        let store = Restorable::default();
        let first = host(&network, store.clone()).await;
        let backup = store.backup();
        let restore = async {
            sleep(Duration::from_millis(milliseconds)).await;
            store.restore(&backup);
        };
        let (second, ()) = tokio::join!(host(&network, store.clone()), restore);
        sleep(2 * SECOND).await;
        deposit(&second).await;
        assert_eq!((first.health(), second.health()), (vec![], vec![]), "after {milliseconds} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_is_alone_loads_nothing_from_an_empty_store() {
    let network = network();
    let alone = network.node_with(hosting(&["node1"], MemoryStore::new())).await;
    let Err(CallError::System(error)) = alone.entity::<Account>("anna").balance().await else {
        panic!("it has loaded")
    };
    assert!(error.outcome() == Outcome::NotExecuted && error.to_string().contains("joined its cluster"), "{error}");
    assert!(alone.entity_keys::<Account>("").next().await.unwrap().is_err());

    // A call waits for a contact that starts later.
    let contact = async {
        sleep(SECOND).await;
        network.node_with(|node| node.join(None::<&str>)).await
    };
    let anna = alone.entity::<Account>("anna");
    assert_eq!(tokio::join!(anna.deposit(5), contact).0, Ok(5));
}

#[tokio::test(start_paused = true)]
async fn a_host_that_is_alone_serves_with_states_without_listings_or_as_the_first() {
    let network = network();
    let filled = filled_store().await;
    let began = Instant::now();
    let nodes = [
        network.node_with(hosting(&["node0", "nowhere"], MemoryStore::new())).await,
        network.node_with(hosting(&["nowhere"], filled)).await,
        network.node_with(hosting(&["nowhere"], Restorable::default())).await,
        network.node_with(hosting(&[], MemoryStore::new())).await,
    ];
    for node in &nodes {
        assert_eq!(node.entity::<Account>("anna").deposit(5).await, Ok(5), "on {}", node.name());
    }
    assert!(began.elapsed() < SECOND / 10, "{:?}", began.elapsed());
}
