//! A program writes a state that has fields of a newer one. JSON values play the newer program.

use std::{
    assert_matches,
    collections::{BTreeMap, HashSet},
};

use actor_entity::__fuzz::Records;
use distributed_actor::{ActorRef, CallError, MemoryStore, Node, Outcome, distributed_actor, entities::Entities};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    bank::{Account, anna, node},
    format::{read, write},
};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Shop {
    #[serde(skip_serializing_if = "is_default", alias = "hits")]
    visits: u32,
    #[serde(skip_serializing_if = "is_default")]
    open: Vec<Line>,
    #[serde(skip_serializing_if = "is_default")]
    done: Vec<Line>,
    #[serde(skip_serializing_if = "is_default")]
    set: HashSet<Line>,
    #[serde(skip_serializing_if = "is_default")]
    by_user: BTreeMap<String, Line>,
    #[serde(skip_serializing_if = "is_default", alias = "former")]
    last: Option<Line>,
    #[serde(skip_serializing_if = "is_default")]
    payment: Option<Payment>,
    #[serde(skip_serializing_if = "is_default")]
    events: Vec<Event>,
    #[serde(skip_serializing_if = "is_default")]
    flat: Option<Flat>,
    #[serde(skip_serializing_if = "is_default")]
    limit: Option<Option<u8>>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Line {
    id: u32,
    count: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Payment {
    Card {
        number: u32,
    },
    Cash {
        given: u32,
    },
    #[serde(other)]
    Unknown,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Event {
    #[serde(alias = "Begun")]
    Opened {
        #[serde(alias = "who")]
        by: String,
        note: Option<String>,
    },
    Closed {
        at: u32,
    },
    #[serde(other)]
    Unknown,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Flat {
    name: String,
    #[serde(flatten)]
    line: Line,
}

type Change = fn(&mut Shop);

/// Loads `stored` as a `Shop`, and saves it after each change. Returns what is stored then.
fn after(stored: &Value, changes: &[Change]) -> Result<Value, Box<str>> {
    let mut bytes = write(stored).unwrap();
    let (mut shop, mut loaded) = Records::read::<Shop>(&bytes).unwrap();
    for change in changes {
        change(&mut shop);
        bytes = loaded.write(&shop)?;
        assert_eq!(read::<Shop>(&bytes), shop);
    }
    Ok(read(&bytes))
}

fn line(id: u32, count: u32) -> Value {
    json!({"id": id, "count": count, "colour": format!("colour {id}")})
}

#[test]
fn unknown_fields_are_kept_at_any_depth() {
    let mut stored = json!({
        "visits": 1,
        "owner": {"name": "Anna", "tags": [1, 2]},
        "open": [line(1, 1), line(2, 1), {"id": 3, "count": 1}],
        "by_user": {"ben": line(4, 1)},
        "last": line(5, 1),
        "payment": {"Card": {"number": 1, "expires": 2030}},
        "events": [
            {"type": "Opened", "by": "a", "note": "known here"},
            {"type": "Closed", "at": 1, "note": "unknown here"},
            {"type": "Refunded", "cents": 5},
        ],
        "flat": {"name": "a", "id": 6, "count": 1, "colour": "red"},
    });
    let change: Change = |shop| {
        shop.visits += 1;
        shop.open[1].count += 1;
        shop.by_user.get_mut("ben").unwrap().count += 1;
        shop.last.as_mut().unwrap().id += 1;
        shop.flat.as_mut().unwrap().line.count += 1;
        if let Some(Payment::Card { number }) = &mut shop.payment {
            *number += 1;
        }
    };
    let changed = after(&stored, &[change, change]).unwrap();
    for path in ["/visits", "/open/1/count", "/by_user/ben/count", "/last/id", "/flat/count", "/payment/Card/number"] {
        let number = stored.pointer_mut(path).unwrap();
        *number = json!(number.as_u64().unwrap() + 2);
    }
    assert_eq!(changed, stored);
}

#[test]
fn an_unknown_variant_is_kept_until_it_is_replaced() {
    let stored = json!({"payment": "Voucher"});
    assert_eq!(after(&stored, &[|shop| shop.visits = 1]), Ok(json!({"visits": 1, "payment": "Voucher"})));
    let replaced = after(&stored, &[|shop| shop.payment = Some(Payment::Cash { given: 1 })]);
    assert_eq!(replaced, Ok(json!({"payment": {"Cash": {"given": 1}}})));
}

#[test]
fn unknown_fields_follow_their_elements() {
    let stored = json!({"open": [line(1, 1), line(2, 1), line(3, 1)]});
    let new = json!({"id": 9, "count": 1});
    let changes: [Change; 3] = [
        |shop| _ = shop.open.remove(0),
        |shop| shop.open.reverse(),
        |shop| shop.open.insert(0, Line { id: 9, count: 1 }),
    ];
    assert_eq!(after(&stored, &changes), Ok(json!({"open": [new, line(3, 1), line(2, 1)]})));

    let stored = json!({"set": (0..20).map(|id| line(id, 1)).collect::<Vec<_>>()});
    let mut changed = after(&stored, &[|shop| shop.visits = 1]).unwrap();
    changed["set"].as_array_mut().unwrap().sort_by_key(|line| line["id"].as_u64());
    assert_eq!(changed["set"], stored["set"]);
}

#[test]
fn unknown_fields_end_with_the_value_that_has_them() {
    let stored = json!({"by_user": {"ben": line(1, 1)}, "payment": {"Card": {"number": 1, "expires": 2030}}});
    let changes: [Change; 3] = [
        |shop| shop.by_user.clear(),
        |shop| _ = shop.by_user.insert("ben".into(), Line { id: 1, count: 1 }),
        |shop| shop.payment = Some(Payment::Cash { given: 1 }),
    ];
    let expected = json!({"by_user": {"ben": {"id": 1, "count": 1}}, "payment": {"Cash": {"given": 1}}});
    assert_eq!(after(&stored, &changes), Ok(expected));
}

#[test]
fn a_change_that_leaves_the_place_of_an_unknown_field_unclear_is_refused() {
    let twin = json!({"id": 1, "count": 1, "colour": "another"});
    let cases: [(Value, Change); 4] = [
        (json!({"open": [line(1, 1)]}), |shop| shop.open[0].id = 2),
        (json!({"open": [line(1, 1), twin]}), |shop| _ = shop.open.pop()),
        (json!({"open": [line(1, 1), line(2, 1)]}), |shop| shop.done.extend(shop.open.pop())),
        (json!({"former": line(1, 1)}), |shop| shop.visits = 1),
    ];
    for (stored, change) in cases {
        let error = after(&stored, &[change]).unwrap_err();
        assert!(error.contains("`colour`") && error.contains("Shop"), "{stored}: {error}");
    }
}

#[test]
fn aliases_and_skipped_defaults_are_not_unknown() {
    let stored =
        json!({"hits": 1, "open": [], "new": 1, "events": [{"type": "Begun", "who": "a", "note": null, "new": 2}]});
    let expected = json!({"visits": 2, "new": 1, "events": [{"type": "Opened", "by": "a", "note": null, "new": 2}]});
    assert_eq!(after(&stored, &[|shop| shop.visits += 1]), Ok(expected));
}

#[test]
fn fields_that_are_written_and_never_read_are_not_unknown() {
    #[derive(Serialize, Deserialize)]
    struct Labelled {
        id: u8,
        #[serde(skip_deserializing)]
        label: String,
        #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
        rank: Option<u8>,
    }
    let labelled = |id| vec![Labelled { id, label: format!("number {id}"), rank: Some(id) }];
    let (_, mut records) = Records::read::<Vec<Labelled>>(&write(&labelled(1)).unwrap()).unwrap();
    assert_eq!(records.write(&labelled(2)), write(&labelled(2)));
}

#[test]
fn whatever_happens_to_a_list_each_element_keeps_its_own_unknown_field() {
    let mut saved = 0;
    let mut refused = 0;
    for seed in 0..200_u64 {
        let mut state = seed;
        let mut below = |limit: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % limit
        };
        let mut bytes = write(&json!({"open": (0..8).map(|id| line(id, 0)).collect::<Vec<_>>()})).unwrap();
        let (mut shop, mut records) = Records::read::<Shop>(&bytes).unwrap();
        for step in 0..3 {
            for change in 0..=below(2) as u32 {
                let at = below(shop.open.len());
                let other = below(shop.open.len());
                match below(4) {
                    0 => shop.open[at].count += 1,
                    1 => shop.open.swap(at, other),
                    2 => shop.open.insert(at, Line { id: 100 + 2 * step + change, count: 0 }),
                    _ => _ = shop.open.remove(at),
                }
            }
            let Ok(next) = records.write(&shop) else {
                refused += 1;
                (shop, records) = Records::read(&bytes).unwrap();
                continue;
            };
            let expected =
                |&Line { id, count }| if id < 100 { line(id, count) } else { json!({"id": id, "count": count}) };
            assert_eq!(
                read::<Value>(&next),
                json!({"open": shop.open.iter().map(expected).collect::<Vec<_>>()}),
                "seed {seed}"
            );
            bytes = next;
            saved += 1;
        }
    }
    assert!(refused > 0 && saved > 4 * refused, "{saved} were saved, and {refused} refused");
}

#[test]
fn unknown_fields_survive_the_step_to_version_2() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Newer {
        limit: Option<Option<u8>>,
        address: std::net::IpAddr,
    }
    let address = [10, 0, 0, 1].into();
    let (mut shop, mut loaded) = Records::read::<Shop>(&write(&Newer { limit: None, address }).unwrap()).unwrap();
    shop.limit = Some(None);
    assert_eq!(read::<Newer>(&loaded.write(&shop).unwrap()), Newer { limit: Some(None), address });
}

/// The next version of `Account`.
#[derive(Default, Serialize, Deserialize)]
struct NamedAccount {
    cents: u64,
    #[serde(default)]
    owner: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    heir: Option<ActorRef<NamedAccount>>,
}

#[distributed_actor(name = "Account")]
impl NamedAccount {
    #[distributed]
    fn rename(&mut self, owner: String) -> (u64, String) {
        (self.cents, std::mem::replace(&mut self.owner, owner))
    }

    #[distributed]
    fn bequeath(&mut self, heir: Option<ActorRef<NamedAccount>>) -> Option<ActorRef<NamedAccount>> {
        std::mem::replace(&mut self.heir, heir)
    }
}

/// Lets the newer program rename the account. Returns the balance and the former name.
async fn rename(store: &MemoryStore, version: u32, owner: &str) -> Result<(u64, String), CallError> {
    let accounts = Entities::<NamedAccount>::new(store.clone()).version(version);
    let node = Node::builder().entities::<NamedAccount>("Account", accounts).start().await.unwrap();
    let before = node.entity::<NamedAccount>("anna").rename(owner.into()).await;
    node.shutdown().await;
    before
}

async fn deposit(accounts: Entities<Account>) {
    let node = node(accounts).await;
    anna(&node).deposit(1).exactly_once().await.unwrap();
    node.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn an_older_program_keeps_a_new_field_unless_it_was_removed_on_purpose() {
    let store = MemoryStore::new();
    let accounts = || Entities::<Account>::new(store.clone());
    rename(&store, 1, "Anna").await.unwrap();
    deposit(accounts()).await;
    assert_eq!(rename(&store, 1, "Anne").await, Ok((1, "Anna".into())));

    deposit(accounts().remove_field("owner")).await;
    assert_eq!(rename(&store, 1, "Ann").await, Ok((2, String::new())));

    // The migration drops a field that the last program of its version has not had.
    node(accounts()).await.shutdown().await;
    deposit(accounts().version(2).migrate(1, |account: Account| account)).await;
    assert_eq!(rename(&store, 2, "An").await, Ok((3, String::new())));
    let error = rename(&store, 1, "A").await.unwrap_err();
    assert_matches!(error, CallError::System(error) if error.outcome() == Outcome::NotExecuted);
}

#[tokio::test(start_paused = true)]
async fn an_older_program_keeps_the_name_behind_a_reference_in_a_new_field() {
    let store = MemoryStore::new();
    let newer = async || Node::builder().entities::<NamedAccount>("Account", store.clone()).start().await.unwrap();
    let node = newer().await;
    node.entity::<NamedAccount>("anna").bequeath(Some(node.entity("ben"))).await.unwrap();
    node.shutdown().await;
    deposit(Entities::new(store.clone())).await;

    let node = newer().await;
    let heir = node.entity::<NamedAccount>("anna").bequeath(None).await.unwrap().unwrap();
    heir.rename("Ben".into()).await.unwrap();
    assert_eq!(node.entity::<NamedAccount>("ben").rename(String::new()).await, Ok((0, "Ben".into())));
}
