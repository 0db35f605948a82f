//! A primary and its standby.

use std::time::Duration;

use actor_entity::{PostgresStore, StateStore};
use distributed_actor::{ActorRef, Node};
use tokio::time::Instant;

use crate::{
    Counter,
    server::{Server, ask, client, until},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn writes_resume_when_a_standby_replaces_a_silent_primary() {
    let primary = Server::start();
    let database = primary.create_database().await;
    let standby = primary.standby();
    let of_standby = client(&standby.address(&database)).await;
    let address = |first: &Server, second: &Server| {
        format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}/{database}", first.port, second.port)
    };
    let error = PostgresStore::connect(&standby.address(&database)).await.unwrap_err();
    assert!(error.to_string().contains("standby"), "{error}");
    let error = PostgresStore::connect(&format!("{}?sslmode=require", address(&primary, &standby))).await.unwrap_err();
    assert!(error.to_string().contains("does not support TLS"), "{error}");

    let store = PostgresStore::connect(&address(&standby, &primary)).await.unwrap();
    let node = Node::builder().entities::<Counter>(store.clone()).start().await.unwrap();
    let counter: ActorRef<Counter> = node.entity("a");
    assert_eq!(counter.add(1).await, Ok(1));
    let written = ask(&client(&primary.address(&database)).await, "SELECT pg_current_wal_flush_lsn()").await;
    until(&of_standby, &format!("SELECT pg_last_wal_replay_lsn() >= '{written}'"), "t").await;

    primary.freeze();
    assert_eq!(ask(&of_standby, "SELECT pg_promote()").await, "t");
    let promoted = Instant::now();
    assert_eq!(counter.add(1).exactly_once().await, Ok(2));
    println!("writes have resumed after {:?}", promoted.elapsed());
    assert!(promoted.elapsed() < Duration::from_secs(10), "{:?}", promoted.elapsed());
    // A node starts while its first host is silent.
    PostgresStore::connect(&address(&primary, &standby)).await.unwrap();

    // The former primary takes writes, but lacks a change.
    primary.thaw();
    standby.freeze();
    assert!(tokio::time::timeout(Duration::from_millis(100), store.due(0, 1)).await.is_err());
    let error = store.due(0, 1).await.unwrap_err();
    assert!(error.to_string().contains("former primary"), "{error}");
    standby.thaw();
    assert_eq!(counter.add(1).exactly_once().await, Ok(3));
}
