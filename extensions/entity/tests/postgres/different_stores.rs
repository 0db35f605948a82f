//! Hosts with different databases.

use std::sync::{Arc, Mutex, atomic::Ordering};

use actor_entity::PostgresStore;
use tokio::sync::oneshot;

use crate::{
    failing_over::FailingOver,
    proxy::Proxy,
    server::{Server, ask, client, until},
    two_hosts::{add_to_all, host, is_refused},
};

const BEACONS: &str = "SELECT count(*) FROM distributed_actor_entities WHERE key LIKE 'beacon/%'";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn a_host_with_another_database_or_a_clone_fails_to_start() {
    let primary = Server::start();
    let database = primary.create_database().await;
    let store = PostgresStore::connect(&primary.address(&database)).await.unwrap();
    let first = host(store.clone(), None).await.unwrap();
    add_to_all(&first, 5, 5).await;
    let clone = primary.standby();
    assert_eq!(ask(&client(&clone.address(&database)).await, "SELECT pg_promote()").await, "t");

    is_refused(primary.store().await, &first).await;
    is_refused(PostgresStore::connect(&clone.address(&database)).await.unwrap(), &first).await;
    add_to_all(&first, 1, 6).await;
    let second = host(store, Some(&first)).await.unwrap();
    add_to_all(&second, 1, 7).await;
    for server in [&primary, &clone] {
        until(&client(&server.address(&database)).await, BEACONS, "0").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a PostgreSQL server: see .ci/servers"]
async fn a_failover_that_loses_the_beacon_fails_no_start() {
    let primary = Server::start();
    let database = primary.create_database().await;
    let proxy = Arc::new(Proxy::start(primary.port).await);
    let of_primary = client(&primary.address(&database)).await;
    let first = host(PostgresStore::connect(&proxy.address(&database)).await.unwrap(), None).await.unwrap();
    add_to_all(&first, 5, 5).await;
    // The standby has all counters, and will lack the beacon.
    let standby = primary.standby();
    assert_eq!(ask(&client(&standby.address(&database)).await, "SELECT pg_promote()").await, "t");

    let (report, has_failed_over) = oneshot::channel();
    let store = PostgresStore::connect(&proxy.address(&database)).await.unwrap();
    let port = standby.port;
    let turned = proxy.clone();
    let failover = Box::pin(async move {
        turned.target.store(port, Ordering::Relaxed);
        let others = "FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()";
        until(&of_primary, &format!("SELECT count(pg_terminate_backend(pid)) {others}"), "0").await;
        report.send(()).unwrap();
    });
    let second = host(FailingOver { store, failover: Mutex::new(Some(failover)) }, Some(&first)).await.unwrap();
    has_failed_over.await.unwrap();
    add_to_all(&second, 1, 6).await;
    add_to_all(&first, 1, 7).await;
    for node in [&first, &second] {
        assert!(node.health().iter().all(|problem| !problem.message.contains("different stores")));
    }
}
