//! An import refuses what would silently lose a value.

use distributed_actor::{Log, MemoryStore, Node, Table, distributed_actor, entities::Entities};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Order {
    #[serde(alias = "amount")]
    total: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    comment: Option<String>,
    lines: Vec<Line>,
    by_name: Table<String, Line>,
    history: Log<Line>,
    payment: Option<Payment>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Line {
    item: u32,
    count: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type")]
enum Payment {
    Card { number: Option<u32> },
}

#[derive(Deserialize)]
struct OldOrder {
    dollars: Option<u32>,
}

#[distributed_actor]
impl Order {
    #[distributed]
    fn total(&self) -> u32 {
        self.total
    }
}

/// Returns a node whose order `a` has the total 7.
async fn node() -> Node {
    let convert = |old: OldOrder| Order { total: old.dollars.unwrap_or_default(), ..Order::default() };
    let orders = Entities::new(MemoryStore::new()).version(2).migrate(1, convert).remove_field("counts");
    let node = Node::builder().entities::<Order>("Order", orders).start().await.unwrap();
    import(&node, "a", json!({"version": 2, "state": {"total": 7}})).await.unwrap();
    node
}

async fn import(node: &Node, key: &str, export: Value) -> Result<(), String> {
    node.import_entity::<Order>(key, &export.to_string()).await.map_err(|error| error.to_string())
}

#[tokio::test(start_paused = true)]
async fn a_misspelt_field_is_refused_wherever_it_stands() {
    let node = node().await;
    let line = json!({"item": 1, "cuont": 2});
    for (version, state, words) in [
        (2, json!({"totl": 1, "lines": []}), "`totl`: there is no such field; did you mean `total`?"),
        (2, json!({"total": 1, "Comment": "a"}), "the field is spelled `comment`"),
        (2, json!({"sum": 1}), "`sum`: there is no such field; expected one of"),
        (2, json!({"lines": [{"item": 1}, line]}), "`lines.1.cuont`"),
        (2, json!({"by_name": {"$table": [["a", line]]}}), "`cuont`"),
        (2, json!({"history": {"$log": [line]}}), "`cuont`"),
        (2, json!({"payment": {"type": "Card", "nubmer": 1}}), "did you mean `number`?"),
        (1, json!({"dollar": 1}), "did you mean `dollars`?"),
    ] {
        let error = import(&node, "a", json!({"version": version, "state": state})).await.unwrap_err();
        assert!(error.contains(words), "{state}: {error}");
        assert_eq!(node.entity::<Order>("a").total().await, Ok(7));
    }
}

#[tokio::test(start_paused = true)]
async fn aliases_removed_fields_and_those_of_a_newer_program_are_imported() {
    let node = node().await;
    let line = json!({"item": 1, "counts": 2});
    let state = json!({"amount": 9, "currency": "EUR", "lines": [line, {"counts": 1}], "history": {"$log": [line]}});
    import(&node, "a", json!({"version": 2, "state": state})).await.unwrap();
    assert_eq!(node.entity::<Order>("a").total().await, Ok(9));
    assert!(node.export_entity::<Order>("a").await.unwrap().unwrap().contains("EUR"));
}

#[tokio::test(start_paused = true)]
async fn an_expired_export_does_not_delete_a_living_entity() {
    let node = node().await;
    let expired = json!({"version": 2, "state": {"total": 1}, "expires_at": 1_500_000_000_000_u64});
    assert!(import(&node, "a", expired.clone()).await.unwrap_err().contains("`expires_at`"));
    assert_eq!(node.entity::<Order>("a").total().await, Ok(7));
    // A restore of all exports goes on, and leaves this entity as it would be by now.
    import(&node, "b", expired).await.unwrap();
    assert_eq!(node.entity::<Order>("b").total().await, Ok(0));
}
