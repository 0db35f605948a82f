//! Entities of a single node.

use std::{assert_matches, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, MemoryStore, Node, Outcome, SystemError, entities::Entities, snapshot::SnapshotRequest,
};
use futures::future::join_all;

use crate::bank::{Account, anna, node};

#[tokio::test(start_paused = true)]
async fn an_entity_is_there_without_being_created_and_keeps_its_state() {
    let store = MemoryStore::new();
    let first = node(store.clone()).await;
    assert_eq!(anna(&first).balance().await, Ok(0));
    assert_eq!(anna(&first).deposit(500).await, Ok(500));
    assert_eq!(first.entity::<Account>("ben").deposit(1).await, Ok(1));
    drop(first);
    let second = node(store).await;
    assert_eq!(anna(&second).balance().await, Ok(500));
    assert_eq!(anna(&second).deposit(1).await, Ok(501));
}

#[tokio::test(start_paused = true)]
async fn references_to_one_key_are_equal_and_survive_everything() {
    let node = node(MemoryStore::new()).await;
    let anna = anna(&node);
    assert_eq!(anna, node.entity("anna"));
    assert_ne!(anna, node.entity("ben"));
    assert!(anna.is_local());
    assert_eq!(anna.own_reference().await, Ok(true));
    anna.deposit(5).await.unwrap();
    anna.stop_yourself().await.unwrap();
    assert_eq!(anna.balance().await, Ok(5));
    drop(anna.stop());
    assert_eq!(anna.deposit(1).await, Ok(6));
    let error = anna.break_down().await.unwrap_err();
    assert_matches!(error, CallError::System(SystemError::Panicked { .. }));
    assert_eq!(anna.balance().await, Ok(6), "the change of a method that panicked is not kept");
}

#[tokio::test(start_paused = true)]
async fn calls_that_wait_behind_a_panic_run_on_the_saved_state() {
    let node = node(MemoryStore::new()).await;
    let anna = anna(&node);
    anna.deposit(5).await.unwrap();
    let (slow, panicked, after) = tokio::join!(anna.deposit_slowly(1), anna.break_down(), anna.deposit(1));
    assert_eq!(slow, Ok(7));
    assert!(panicked.is_err());
    assert_eq!(after, Ok(8));
}

#[tokio::test(start_paused = true)]
async fn a_key_that_some_stores_cannot_keep_is_refused_by_all() {
    let node = node(MemoryStore::new()).await;
    for (key, is_good) in [("a".repeat(1024), true), ("a".repeat(1025), false), ("a\0".into(), false)] {
        let result = node.entity::<Account>(&key).deposit(1).exactly_once().await;
        assert_eq!(result.is_ok(), is_good, "{} bytes: {result:?}", key.len());
        if let Err(error) = result {
            assert!(error.to_string().contains("at most 1024 bytes"), "{error}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_way_messages_are_saved_too() {
    let store = MemoryStore::new();
    let first = node(store.clone()).await;
    let anna = anna(&first);
    anna.deposit(1).cast().await.unwrap();
    anna.deposit(2).send().unwrap();
    assert_eq!(anna.balance().await, Ok(3));
    anna.deposit(4).send().unwrap();
    first.shutdown().await;
    assert_eq!(crate::bank::anna(&node(store).await).balance().await, Ok(7));
}

#[tokio::test(start_paused = true)]
async fn an_idle_entity_is_unloaded_and_comes_back_with_the_next_call() {
    let store = MemoryStore::new();
    let node = node(Entities::new(store.clone()).idle(Duration::from_secs(10))).await;
    let anna = anna(&node);
    anna.deposit(5).await.unwrap();
    assert!(is_held(&store).await);
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_secs(4)).await;
        assert_eq!(anna.balance().await, Ok(5));
        assert!(is_held(&store).await, "it is in use");
    }
    tokio::time::sleep(Duration::from_secs(16)).await;
    assert!(!is_held(&store).await);
    assert_eq!(anna.deposit(1).await, Ok(6));
}

#[tokio::test(start_paused = true)]
async fn an_entity_that_only_other_nodes_call_stays_loaded() {
    let network = Network::seeded(1);
    let store = MemoryStore::new();
    let entities = Entities::<Account>::new(store.clone()).idle(Duration::from_secs(10));
    let _host = network.node_with(|builder| builder.join(["sim://node0"]).entities("Account", entities)).await;
    let client = network.node().await;
    let anna = anna(&client);
    for round in 1..=10 {
        assert_eq!(anna.deposit(1).await, Ok(round));
        tokio::time::sleep(Duration::from_secs(4)).await;
        assert_eq!(anna.balance().await, Ok(round));
        tokio::time::sleep(Duration::from_secs(4)).await;
    }
    assert_eq!(epoch(&store, "anna").await, 1, "it was loaded only once");
}

#[tokio::test(start_paused = true)]
async fn above_the_limit_one_entity_is_unloaded_for_each_that_is_loaded() {
    let store = MemoryStore::new();
    let node = node(Entities::new(store.clone()).loaded_max(3)).await;
    for round in 1..=3 {
        for key in 0..20 {
            assert_eq!(node.entity::<Account>(key.to_string()).deposit(1).await, Ok(round));
        }
    }
    tokio::time::sleep(Duration::from_millis(10)).await;
    let mut held = 0;
    for key in 0..20 {
        held += usize::from(is_owned(&store, &key.to_string()).await);
    }
    assert_eq!(held, 3);
}

#[tokio::test(start_paused = true)]
async fn many_callers_of_an_unloaded_entity_share_one_activation() {
    let store = MemoryStore::new();
    let node = node(store.clone()).await;
    let keys: Vec<_> = (0..10).map(|key| key.to_string()).collect();
    let accounts: Vec<ActorRef<Account>> = (0..10_000).map(|n| node.entity(&keys[n % 10])).collect();
    let replies = join_all(accounts.iter().map(|account| async move { account.deposit(1).await })).await;
    assert!(replies.iter().all(Result::is_ok));
    for key in keys {
        assert_eq!(node.entity::<Account>(&key).balance().await, Ok(1000));
        assert_eq!(epoch(&store, &key).await, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_changes_nothing_writes_nothing() {
    let store = crate::trouble::Troubled::new();
    let node = node(store.clone()).await;
    let anna = anna(&node);
    let at_start = store.saves();
    anna.deposit(5).await.unwrap();
    assert_eq!(store.saves(), at_start + 1);
    assert_eq!(anna.withdraw(10).await, Err(CallError::Actor("not enough".into())));
    assert_eq!(anna.balance().await, Ok(5));
    assert_eq!(anna.deposit(0).await, Ok(5));
    assert_eq!(store.saves(), at_start + 1);
}

#[tokio::test(start_paused = true)]
async fn after_a_shutdown_everything_is_saved_and_released() {
    let store = MemoryStore::new();
    let node = node(store.clone()).await;
    let anna = anna(&node);
    let deposits = async { join_all((0..10).map(|_| anna.deposit(1))).await };
    let (replies, ()) = tokio::join!(deposits, async {
        tokio::task::yield_now().await;
        node.shutdown().await;
    });
    let acknowledged = replies.iter().filter(|reply| reply.is_ok()).count() as u64;
    assert!(!is_held(&store).await);
    let error = anna.balance().await.unwrap_err();
    assert_matches!(error, CallError::System(error) if error.outcome() == Outcome::NotExecuted);
    assert!(crate::bank::anna(&crate::bank::node(store).await).balance().await.unwrap() >= acknowledged);
}

#[tokio::test(start_paused = true)]
async fn two_types_of_one_name_are_refused() {
    let twice = Node::builder()
        .entities::<Account>("Account", MemoryStore::new())
        .entities::<Account>("Account", MemoryStore::new());
    let error = twice.start().await.unwrap_err();
    assert!(error.to_string().contains("two types have this name"), "{error}");
}

async fn is_held(store: &MemoryStore) -> bool {
    is_owned(store, "anna").await
}

async fn is_owned(store: &MemoryStore, key: &str) -> bool {
    use distributed_actor::{
        NodeId,
        entities::{Claim, Claimed, EntityId, StateStore},
    };
    let claim = Claim { id: EntityId::new("Account", key), replaces: None };
    match store.claim(NodeId::from_bits(1), vec![claim.clone()]).await.unwrap().remove(0) {
        Claimed::Held { .. } => true,
        Claimed::Won { epoch, .. } => {
            store.release(vec![(claim.id, epoch)]).await.unwrap();
            false
        }
    }
}

async fn epoch(store: &MemoryStore, key: &str) -> u64 {
    use distributed_actor::{
        NodeId,
        entities::{Claim, Claimed, EntityId, StateStore},
    };
    let claim = Claim { id: EntityId::new("Account", key), replaces: None };
    match store.claim(NodeId::from_bits(1), vec![claim]).await.unwrap().remove(0) {
        Claimed::Held { epoch, .. } | Claimed::Won { epoch, .. } => epoch.get(),
    }
}

/// Returns the length of an entity's stored state.
pub(crate) async fn stored_length(store: &MemoryStore, key: &str) -> usize {
    use distributed_actor::{
        NodeId,
        entities::{Claim, Claimed, EntityId, StateStore},
    };
    let claim = Claim { id: EntityId::new("Account", key), replaces: None };
    match store.claim(NodeId::from_bits(1), vec![claim]).await.unwrap().remove(0) {
        Claimed::Won { record: Some(record), .. } => record.bytes.len(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_counts_the_entities_that_are_loaded() {
    let node = node(MemoryStore::new()).await;
    let entities = || node.snapshot(&SnapshotRequest::new()).entities.into_iter().map(|one| (one.name, one.loaded));
    assert_eq!(entities().map(|(_, loaded)| loaded).collect::<Vec<_>>(), [0]);
    anna(&node).deposit(5).await.unwrap();
    node.entity::<Account>("ben").deposit(1).await.unwrap();
    let found: Vec<_> = entities().collect();
    assert_matches!(found.as_slice(), [(name, 2)] if name.ends_with("Account"), "{found:?}");
}
