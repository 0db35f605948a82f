//! Rows that others have locked, and locks that must not wait for a client.

use std::{sync::atomic::Ordering, time::Duration};

use actor_entity::{Change, Claim, Claimed, EntityId, Epoch, PostgresStore, Record, StateStore};
use distributed_actor::{ActorRef, CallError, Node, NodeId, Outcome, entities::Entities};
use futures::future::join_all;

use crate::{
    Counter,
    proxy::Proxy,
    server::{Server, ask, client, until},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn a_machine_that_dies_while_it_loads_entities_keeps_none_of_them_locked() {
    let server = Server::shared();
    let database = server.create_database().await;
    let proxy = Proxy::start(server.port).await;
    let store = PostgresStore::connect(&server.address(&database)).await.unwrap();
    let address = format!("{}?user=either&password=se%2Fcr%40t%20w'ord", proxy.address(&database));
    let dying = PostgresStore::connect(&address).await.unwrap();
    let ids: Vec<_> = (0..300).map(|key| EntityId::new("page", &key.to_string())).collect();
    let claims = |replaces| ids.iter().map(|id| Claim { id: id.clone(), replaces: Epoch::new(replaces) }).collect();
    let record = Record { bytes: vec![7; 100_000].into(), version: 1, remind_at: None };
    store.claim(NodeId::from_bits(1), claims(0)).await.unwrap();
    let changes = ids.iter().map(|id| Change { id: id.clone(), epoch: Epoch::MIN, record: record.clone() });
    store.save(changes.collect()).await.unwrap();

    proxy.room.store(1 << 20, Ordering::Relaxed);
    // It is not dropped, which would cancel its statement.
    let mut loading = dying.claim(NodeId::from_bits(2), claims(1));
    tokio::select! {
        loaded = &mut loading => panic!("{:?}", loaded.map(|loaded| loaded.len())),
        () = proxy.went_dead.notified() => {}
    }
    let claimed = store.claim(NodeId::from_bits(3), claims(2)).await.unwrap();
    assert!(claimed == vec![Claimed::Won { epoch: Epoch::new(3).unwrap(), record: Some(record) }; 300]);
}

async fn counters(address: &str, timeout: Duration) -> (Node, Vec<ActorRef<Counter>>) {
    let entities = Entities::new(PostgresStore::connect(address).await.unwrap()).store_timeout(timeout);
    let node = Node::builder().entities::<Counter>("Counter", entities).start().await.unwrap();
    let counters = (0..50).map(|key| node.entity(key.to_string())).collect();
    (node, counters)
}

async fn add(counters: &[ActorRef<Counter>], number: u64) -> Vec<Result<u64, CallError>> {
    join_all(counters.iter().map(|counter| counter.add(number).timeout(Duration::from_mins(2)))).await
}

fn lock_below(key: usize) -> String {
    format!(
        "BEGIN; SELECT 1 FROM distributed_actor_entities WHERE CASE kind WHEN 'Counter' THEN key::int < {key} END FOR UPDATE"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn locked_rows_wait_by_themselves_while_other_entities_go_on() {
    let address = Server::shared().database().await;
    let administrator = client(&address).await;
    let (_node, counters) = counters(&address, Duration::from_secs(100)).await;
    assert_eq!(add(&counters, 1).await, vec![Ok(1); 50]);
    let (locked, free) = counters.split_at(20);
    ask(&administrator, &lock_below(20)).await;
    // The second change of a locked entity must not overtake the first.
    let (first, second, ()) = tokio::join!(add(locked, 1), add(locked, 10), async {
        for count in 2..10 {
            assert_eq!(add(free, 1).await, vec![Ok(count); 30]);
        }
        ask(&administrator, "COMMIT").await;
    });
    assert!(first.iter().chain(&second).all(Result::is_ok), "{first:?}, {second:?}");
    let (_later, counters) = self::counters(&address, Duration::from_secs(100)).await;
    assert_eq!(add(&counters, 0).await, [vec![Ok(12); 20], vec![Ok(9); 30]].concat());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn rows_that_stay_locked_fail_alone_and_their_node_stays_ready() {
    let address = Server::shared().database().await;
    let administrator = client(&address).await;
    let (first, all) = counters(&address, Duration::from_secs(3)).await;
    assert_eq!(add(&all, 1).await, vec![Ok(1); 50]);
    ask(&administrator, &lock_below(1)).await;
    let results = add(&all, 1).await;
    let Err(CallError::System(error)) = &results[0] else { panic!("{results:?}") };
    assert!(error.outcome() == Outcome::NotExecuted && error.to_string().contains("locked"), "{error}");
    assert_eq!((&results[1..], first.is_ready()), (&vec![Ok(2); 49][..], true));
    ask(&administrator, "COMMIT").await;
    first.shutdown().await;

    let (second, all) = counters(&address, Duration::from_secs(3)).await;
    ask(&administrator, &lock_below(49)).await;
    assert!(add(&all[..49], 1).await.iter().all(Result::is_err));
    assert!(second.is_ready(), "{:?}", second.health());
    assert_eq!((all[49].add(0).await, second.is_ready()), (Ok(2), true));
    ask(&administrator, "COMMIT").await;
    assert_eq!(all[0].add(0).await, Ok(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn a_method_that_changes_nothing_waits_for_its_locked_row_by_itself() {
    let address = Server::shared().database().await;
    // If it held up the others, that would be for longer than their calls may take.
    let administrator = client(&address).await;
    let (_node, all) = counters(&address, Duration::from_secs(1000)).await;
    assert_eq!(add(&all, 1).await, vec![Ok(1); 50]);
    ask(&administrator, &lock_below(1)).await;
    let (unchanged, ()) = tokio::join!(add(&all[..1], 0), async {
        for count in 2..10 {
            assert_eq!(add(&all[1..], 1).await, vec![Ok(count); 49]);
        }
        ask(&administrator, "COMMIT").await;
    });
    assert_eq!(unchanged, [Ok(1)]);
}

/// The store cannot see such a row, so it cannot name it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn an_insert_that_is_not_committed_holds_up_only_its_own_key() {
    let address = Server::shared().database().await;
    let administrator = client(&address).await;
    let (_node, all) = counters(&address, Duration::from_secs(100)).await;
    ask(&administrator, "BEGIN; INSERT INTO distributed_actor_entities (kind, key, epoch) VALUES ('Counter', '7', 1)")
        .await;
    let observer = client(&address).await;
    let (results, ()) = tokio::join!(add(&all, 1), async {
        until(&observer, "SELECT count(state) FROM distributed_actor_entities WHERE kind <> 'distributed-actor'", "49")
            .await;
        ask(&administrator, "ROLLBACK").await;
    });
    assert_eq!(results, vec![Ok(1); 50]);
}
