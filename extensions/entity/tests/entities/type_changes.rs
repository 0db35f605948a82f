//! A node compares the names in its type with those of the programs before it.

use std::{collections::BTreeMap, time::Duration};

use actor_testkit::{Network, ShakyStore, StoreLine};
use distributed_actor::{
    Bytes, Log, MemoryStore, Node, NodeBuilder, NodeId, Table, distributed_actor,
    entities::{Change, Claim, Claimed, Entities, EntityId, Epoch, Record, Saved, StateStore, StoreError, copy_store},
    system::BoxFuture,
};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::{journal::all_see, tripwire::until};

/// Declares versions of one entity, each in a module of its own.
macro_rules! versions {
    ($($version:ident $fields:tt $(with { $($item:item)* })?,)*) => {$(
        mod $version {
            use super::*;

            #[derive(Default, Serialize, Deserialize)]
            #[serde(default)]
            pub(super) struct Account $fields

            $($(#[derive(Serialize, Deserialize)] $item)*)?

            #[distributed_actor(name = "Account")]
            impl Account {
                #[distributed]
                pub(super) fn json(&self) -> String {
                    serde_json::to_string(self).unwrap()
                }

                #[distributed]
                pub(super) fn set(&mut self, json: String) {
                    *self = serde_json::from_str(&json).unwrap();
                }
            }
        }
    )*};
}

versions! {
    cents { cents: u64 },
    balance { balance: u64 },
    with_rename { #[serde(rename = "cents")] balance: u64 },
    with_alias { #[serde(alias = "cents")] balance: u64 },
    with_swapped_alias { #[serde(alias = "balance")] cents: u64 },
    with_fax { cents: u64, fax: String },
    with_fax2 { cents: u64, fax2: String },
    with_mail { cents: u64, mail: String },
    with_card { cents: u64, card: Option<Card> } with { struct Card { number: u64 } },
    fax_on_card { cents: u64, card: Option<Card> } with { struct Card { number: u64, fax: Option<String> } },
    fax_and_card { cents: u64, fax: String, card: Option<Card> } with { struct Card { number: u64 } },
    mail_on_card { cents: u64, card: Option<Card> } with { struct Card { number: u64, mail: Option<String> } },
    flattened { #[serde(flatten)] rest: BTreeMap<String, u64> },
}

/// Starts a node with each program in turn. Returns the error of the last start.
macro_rules! history {
    ($($earlier:ident $(.$option:ident $arguments:tt)*),* => $last:ident $(.$last_option:ident $last_arguments:tt)*) => {{
        let store = MemoryStore::new();
        $(start!(store, $earlier $(.$option $arguments)*).unwrap().shutdown().await;)*
        start!(store, $last $(.$last_option $last_arguments)*).map(drop)
    }};
}

macro_rules! start {
    ($store:expr, $version:ident $(.$option:ident $arguments:tt)*) => {{
        let accounts = Entities::<$version::Account>::new($store.clone())$(.$option $arguments)*;
        let started = Node::builder().entities::<$version::Account>("Account", accounts).start().await;
        started.map_err(|error| error.to_string())
    }};
}

#[track_caller]
fn assert_refused(started: Result<(), String>, field: &str) {
    let error = started.unwrap_err();
    let words = [&format!("`{field}`"), "`Account`", "serde(rename", "remove_field", "migration"];
    assert!(words.iter().all(|word| error.contains(word)), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_renamed_field_fails_the_start_and_keeps_its_value_with_the_cure() {
    let store = MemoryStore::new();
    let node = start!(store, cents).unwrap();
    node.entity::<cents::Account>("anna").set(r#"{"cents": 500}"#.into()).await.unwrap();
    node.shutdown().await;
    // A refused program records nothing, so it is no rollback the next time.
    for _ in 0..2 {
        assert_refused(start!(store, balance).map(drop), "cents");
        assert_refused(start!(store, with_alias).map(drop), "cents");
    }
    let node = start!(store, with_rename).unwrap();
    assert_eq!(node.entity::<with_rename::Account>("anna").json().await.unwrap(), r#"{"cents":500}"#);
}

#[tokio::test(start_paused = true)]
async fn an_alias_stays_until_it_is_removed() {
    assert_refused(history!(with_alias => balance), "cents");
    assert_refused(history!(with_alias => cents), "balance");
    assert_refused(history!(with_swapped_alias => cents), "balance");
    assert_eq!(history!(with_alias => balance.remove_field("cents")), Ok(()));
    assert_eq!(history!(cents, with_swapped_alias => cents), Ok(()));
    // A field may be written under its alias only if all programs read that.
    assert_eq!(history!(with_alias => with_swapped_alias), Ok(()));
    assert_refused(history!(cents, with_swapped_alias => with_alias), "cents");
}

#[tokio::test(start_paused = true)]
async fn fields_come_and_go_in_separate_starts_and_a_rollback_always_starts() {
    assert_eq!(history!(with_fax, cents => with_mail), Ok(()));
    assert_eq!(history!(with_fax, cents, with_mail, with_fax, with_mail => cents), Ok(()));
    assert_eq!(history!(with_fax, with_mail.remove_field("fax"), with_mail => with_fax), Ok(()));
    assert_eq!(history!(fax_and_card => mail_on_card), Ok(()));
    assert_refused(history!(with_fax => with_mail), "fax");
    assert_refused(history!(with_fax, cents, with_fax => with_mail), "fax");
    assert_refused(history!(fax_and_card => fax_on_card), "fax");
    assert_refused(history!(fax_on_card, cents => mail_on_card), "card.fax");
}

#[tokio::test(start_paused = true)]
async fn names_that_tracing_cannot_see_count_as_unchanged() {
    assert_eq!(history!(cents, flattened => with_fax), Ok(()));
    assert_refused(history!(cents, flattened => balance), "cents");
}

versions! {
    nested {
        list: Vec<A>, table: Table<String, B>, log: Log<C>, pair: Option<(u8, Wrapper)>, map: BTreeMap<u8, Box<Tree>>,
        step: Option<Step>, open: Option<Open>, value: serde_json::Value
    } with { struct A { a: u8 } struct B { b: u8 } struct C { c: u8 } struct Wrapper(D); struct D { d: u8 }
        struct Tree { e: u8, children: Vec<Tree> } enum Step { Begun, Paid { f: u8 } }
        enum Open { Gold, #[serde(other)] Other } },
    nested_renamed {
        list: Vec<A>, table: Table<String, B>, log: Log<C>, pair: Option<(u8, Wrapper)>, map: BTreeMap<u8, Box<Tree>>,
        step: Option<Step>, open: Option<Open>, json: serde_json::Value
    } with { struct A { x: u8 } struct B { x: u8 } struct C { x: u8 } struct Wrapper(D); struct D { x: u8 }
        struct Tree { x: u8, children: Vec<Tree> } enum Step { Started, Paid { x: u8 } }
        enum Open { Premium, #[serde(other)] Other } },
    two_types { billing: Option<Old>, shipping: Option<New> } with { struct Old { street: u8 } struct New { road: u8 } },
    one_type { billing: Option<Address>, shipping: Option<Address> } with { struct Address { road: u8 } },
}

#[tokio::test(start_paused = true)]
async fn names_are_compared_at_any_depth_by_their_places() {
    let store = MemoryStore::new();
    start!(store, nested).unwrap().shutdown().await;
    let paths = ["list.a", "table.b", "log.c", "pair.d", "map.e", "step.Paid.f", "open.Gold", "value"];
    let all_but = |kept: &str| {
        let others = paths.iter().filter(|path| **path != kept).filter_map(|path| path.rsplit('.').next());
        let accounts = others.fold(Entities::new(store.clone()), Entities::remove_field);
        Node::builder().entities::<nested_renamed::Account>("Account", accounts).start()
    };
    for path in paths {
        assert_refused(all_but(path).await.map(drop).map_err(|error| error.to_string()), path);
    }
    // A variant that a closed enum lacks fails its load, and so needs no refusal.
    all_but("").await.unwrap();
    assert_refused(history!(two_types => one_type), "billing.street");
}

/// Takes only text, which it is not told to expect, as a decimal number does.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "serde_json::Value", into = "serde_json::Value")]
struct Decimal(u64);

impl TryFrom<serde_json::Value> for Decimal {
    type Error = &'static str;

    fn try_from(value: serde_json::Value) -> Result<Self, Self::Error> {
        value.as_str().and_then(|text| text.parse().ok()).map(Self).ok_or("expected digits")
    }
}

impl From<Decimal> for serde_json::Value {
    fn from(number: Decimal) -> Self {
        number.0.to_string().into()
    }
}

#[derive(Default, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    #[default]
    Nothing,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(from = "String")]
struct Picky;

impl From<String> for Picky {
    fn from(_: String) -> Self {
        std::panic::resume_unwind(Box::new("expected by the test"))
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Line {
    event: Tagged,
    price: Decimal,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Lenient {
    event: Tagged,
    count: u8,
}

/// Declares a test that the names of a field of this type are seen, between fields that accept no sample value.
macro_rules! seen_with {
    ($($module:ident: $ty:ty,)*) => {$(
        mod $module {
            use super::*;

            versions! {
                old { before: Tagged, picky: Picky, price: $ty, after: Tagged },
                aliased { before: Tagged, picky: Picky, #[serde(alias = "price")] sum: $ty, after: Tagged },
                sorted_first { count: u8, #[serde(alias = "price", alias = "sum")] amount: $ty, other: $ty },
                without_sum { count: u8, #[serde(alias = "price")] amount: $ty, other: $ty },
                without_count { #[serde(alias = "price", alias = "sum")] amount: $ty, other: $ty },
                tidied { before: Tagged, picky: Picky, sum: $ty, after: Tagged },
            }

            #[tokio::test(start_paused = true)]
            async fn an_alias_is_seen_in_a_field_of_this_type() {
                assert_refused(history!(old => aliased), "price");
                assert_refused(history!(aliased => tidied), "price");
                assert_refused(history!(old => tidied), "price");
                assert_refused(history!(sorted_first => without_sum), "sum");
                assert_eq!(history!(sorted_first => without_count), Ok(()));
            }
        }
    )*};
}

seen_with! {
    decimal: Decimal,
    json: serde_json::Value,
    optional_enum: Option<Tagged>,
    lines: Vec<Line>,
    table_of_lines: Table<Decimal, Line>,
    lenient: Lenient,
}

versions! {
    aliased_text { #[serde(alias = "state")] step: String },
    aliased_enum { #[serde(alias = "state")] step: Tagged },
    by_price { lines: BTreeMap<Decimal, A>, pairs: Vec<(Decimal, B)> } with { struct A { a: u8 } struct B { b: u8 } },
    by_price_renamed { lines: BTreeMap<Decimal, A>, pairs: Vec<(Decimal, B)> } with { struct A { x: u8 } struct B { x: u8 } },
}

#[tokio::test(start_paused = true)]
async fn a_type_that_takes_any_value_hides_no_other_names_and_causes_no_refusal() {
    assert_eq!(history!(aliased_text => aliased_enum), Ok(()));
    assert_eq!(history!(aliased_enum => aliased_text), Ok(()));
    assert_refused(history!(by_price => by_price_renamed.remove_field("b")), "lines.a");
    assert_refused(history!(by_price => by_price_renamed.remove_field("a")), "pairs.b");
}

#[tokio::test(start_paused = true)]
async fn an_export_with_the_fields_of_other_programs_can_be_imported() {
    let store = MemoryStore::new();
    let node = start!(store, with_fax).unwrap();
    node.entity::<with_fax::Account>("anna").set(r#"{"fax": "1"}"#.into()).await.unwrap();
    node.shutdown().await;
    start!(store, cents).unwrap().shutdown().await;
    let node = start!(store, with_fax2).unwrap();
    let export = node.export_entity::<with_fax2::Account>("anna").await.unwrap().unwrap();
    assert_eq!(node.import_entity::<with_fax2::Account>("anna", &export).await, Ok(()));
    node.import_entity::<with_fax2::Account>("anna", &export.replace("fax", "faxz")).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn a_hundred_nodes_that_start_at_once_are_all_compared() {
    let store = ShakyStore::steady();
    let begun = Instant::now();
    assert!(join_all((0..100).map(async |_| start!(store, cents))).await.iter().all(Result::is_ok));
    for started in join_all((0..100).map(async |_| start!(store, balance))).await {
        assert_refused(started.map(drop), "cents");
    }
    assert!(begun.elapsed() < Duration::from_secs(2), "{:?}", begun.elapsed());
}

#[derive(Deserialize)]
struct Misspelt {
    #[serde(default, rename = "cent")]
    _cents: u64,
}

#[derive(Deserialize)]
struct Cents {
    #[serde(rename = "cents")]
    _cents: u64,
}

fn new<Old, A: Default>(_: Old) -> A {
    A::default()
}

#[tokio::test(start_paused = true)]
async fn a_migration_has_to_run_and_to_read_each_name() {
    assert_eq!(history!(cents => balance.version(2).migrate(1, new::<Cents, _>)), Ok(()));
    assert_refused(history!(cents => balance.version(2).migrate(1, new::<Misspelt, _>)), "cents");
    assert_refused(history!(with_fax => balance.version(2).migrate(1, new::<Cents, _>)), "fax");
    assert_refused(history!(with_alias => cents.version(2).migrate(1, new::<balance::Account, _>)), "cents");
    assert_refused(history!(fax_on_card => cents.version(2).migrate(1, new::<with_card::Account, _>)), "card.fax");
    // States that are not migrated yet also meet the later programs.
    assert_refused(
        history!(cents, balance.version(2).migrate(1, new::<Cents, _>) => balance.version(2).migrate(1, new::<Misspelt, _>)),
        "cents",
    );
    let tidied = history!(
        with_fax, balance.version(2).migrate(1, new::<Cents, _>).remove_field("fax")
            => balance.version(2).migrate(1, new::<Cents, _>)
    );
    assert_eq!(tidied, Ok(()));
    assert_eq!(history!(cents, with_fax.version(2) => cents.migrate(2, new::<Cents, _>)), Ok(()));

    let error = history!(=> balance.migrate(1, new::<Cents, _>)).unwrap_err();
    assert!(error.contains("`.version(2)`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_program_that_is_refused_for_one_type_records_none() {
    use crate::purses::Purse;
    let store = MemoryStore::new();
    start!(store, with_fax).unwrap().shutdown().await;
    let purses = Entities::<Purse>::new(store.clone()).migrate(1, new::<Cents, _>);
    let builder = Node::builder().entities::<cents::Account>("Account", store.clone());
    builder.entities::<Purse>("Purse", purses).start().await.unwrap_err();
    assert_refused(start!(store, with_mail).map(drop), "fax");
}

#[tokio::test(start_paused = true)]
async fn of_two_programs_that_start_at_once_on_many_nodes_only_one_starts() {
    for seed in actor_testkit::seeds(40) {
        let store = ShakyStore::new(seed);
        let start = async |number: u64| {
            sleep(Duration::from_millis(actor_wire::split_mix(seed * 16 + number) % 8)).await;
            let node = if number.is_multiple_of(2) { start!(store, cents) } else { start!(store, balance) }?;
            // A node that the store has failed at its start compares later.
            sleep(Duration::from_secs(30)).await;
            let is_refused = node.health().iter().any(|problem| problem.message.contains("remove_field"));
            if is_refused { Err(String::new()) } else { Ok(number % 2) }
        };
        let mut started: Vec<_> = join_all((0..12).map(start)).await.into_iter().flatten().collect();
        assert!(started.len() >= 6, "seed {seed}: {started:?}");
        started.dedup();
        assert_eq!(started.len(), 1, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_starts_without_its_store_and_compares_when_that_is_back() {
    for line in [StoreLine::Refused, StoreLine::Silent] {
        let network = Network::seeded(1);
        let store = ShakyStore::steady();
        let member = |builder: NodeBuilder| builder.join(["sim://node0"]);
        let old = network.node_with(|it| member(it).entities::<cents::Account>("Account", store.entities())).await;
        let keys = ["a", "b", "c", "d", "e", "f", "g", "h"];
        for key in keys {
            old.entity::<cents::Account>(key).set(r#"{"cents": 7}"#.into()).await.unwrap();
        }
        let own_line = store.other_line();
        own_line.set_line(line);
        let begun = Instant::now();
        let new = network.node_with(|it| member(it).entities::<balance::Account>("Account", own_line.entities())).await;
        assert!(begun.elapsed() < Duration::from_millis(1500), "{:?}", begun.elapsed());
        all_see([&old, &new], 2).await;
        own_line.set_line(StoreLine::Works);
        let is_refused = async || new.health().iter().any(|problem| problem.message.contains("`cents` is gone"));
        until("the new node is refused", is_refused).await;
        sleep(Duration::from_secs(30)).await;
        assert!(!new.is_ready() && old.is_ready());
        for key in keys {
            assert_eq!(old.entity::<cents::Account>(key).json().await.unwrap(), r#"{"cents":7}"#);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_right_after_the_store_is_back_waits_for_the_comparison() {
    let store = ShakyStore::steady();
    start!(store, cents).unwrap().shutdown().await;
    store.set_line(StoreLine::Refused);
    let renamed = start!(store, balance).unwrap();
    let grown = start!(store, with_fax).unwrap();
    store.set_line(StoreLine::Works);
    let error = renamed.entity::<balance::Account>("anna").json().await.unwrap_err().to_string();
    assert!(error.contains("`cents` is gone"), "{error}");
    grown.entity::<with_fax::Account>("anna").json().await.unwrap();
    assert_refused(start!(store, with_mail).map(drop), "fax");
}

/// A store that can be read but not written, while its flag is set.
#[derive(Clone, Default)]
struct Disk(MemoryStore, std::sync::Arc<std::sync::atomic::AtomicBool>);

impl Disk {
    fn set_full(&self, is_full: bool) {
        self.1.store(is_full, std::sync::atomic::Ordering::Relaxed);
    }
}

impl StateStore for Disk {
    fn claim(&self, owner: NodeId, claims: Vec<Claim>) -> BoxFuture<'_, Result<Vec<Claimed>, StoreError>> {
        self.0.claim(owner, claims)
    }

    fn save(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<Vec<Saved>, StoreError>> {
        if self.1.load(std::sync::atomic::Ordering::Relaxed) {
            return Box::pin(async { Err(StoreError::new("the disk is full")) });
        }
        self.0.save(changes)
    }

    fn release(&self, held: Vec<(EntityId, Epoch)>) -> BoxFuture<'_, Result<(), StoreError>> {
        self.0.release(held)
    }

    fn due(&self, now: u64, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, StoreError>> {
        self.0.due(now, limit)
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_stops_no_start_and_the_program_is_recorded_before_its_first_change() {
    let store = Disk::default();
    start!(store, cents).unwrap().shutdown().await;
    store.set_full(true);
    assert_refused(start!(store, balance).map(drop), "cents");
    let node = start!(store, with_fax).unwrap();
    let anna = node.entity::<with_fax::Account>("anna");
    anna.json().await.unwrap();
    store.set_full(false);
    anna.set(r#"{"fax": "1"}"#.into()).await.unwrap();
    node.close();
    assert_refused(start!(store, with_mail).map(drop), "fax");
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_store_has_the_names_also_if_a_program_has_started_on_the_target() {
    let store = MemoryStore::new();
    start!(store, with_fax).unwrap().shutdown().await;
    let used = MemoryStore::new();
    start!(used, with_mail).unwrap().shutdown().await;
    for target in [MemoryStore::new(), used] {
        for _ in 0..2 {
            assert_eq!(copy_store(&store, &target).await, Ok(0));
        }
        assert_refused(start!(target, with_mail).map(drop), "fax");
    }
}

/// Replaces the row of names, and leaves it with an owner, as a crash would.
async fn overwrite(store: &MemoryStore, bytes: &'static str) {
    let id = EntityId::new("distributed-actor", "names/Account");
    let claimed = store.claim(NodeId::from_bits(7), vec![Claim { id: id.clone(), replaces: None }]).await.unwrap();
    let [Claimed::Won { epoch, .. }] = claimed[..] else { panic!("{claimed:?}") };
    let record = Record { bytes: Bytes::from_static(bytes.as_bytes()), version: 0, remind_at: None };
    store.save(vec![Change { id, epoch, record }]).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_row_of_names_keeps_its_format_and_a_damaged_one_is_replaced() {
    let store = MemoryStore::new();
    let row = r#"{"programs": [{"version": 1, "removed": [], "names": [
        {"kind": "Struct", "parts": [{"name": "balance", "aliases": ["cents"]}, {"name": "card", "group": 1}]},
        {"kind": "Positions", "parts": []}
    ]}]}"#;
    overwrite(&store, row).await;
    assert_refused(start!(store, balance).map(drop), "cents");
    overwrite(&store, "{").await;
    start!(store, balance).unwrap().shutdown().await;
    assert_refused(start!(store, cents).map(drop), "balance");
}
