//! Hosts with different stores in etcd.

use std::sync::{Arc, Mutex};

use actor_entity::copy_store;
use tokio::sync::oneshot;

use crate::{
    failing_over::FailingOver,
    servers::Servers,
    two_hosts::{add_to_all, host, is_refused},
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn a_host_with_another_prefix_or_a_copy_fails_to_start() {
    let servers = Servers::shared();
    let store = servers.store().await;
    let earlier = host(store.clone(), None).await.unwrap();
    add_to_all(&earlier, 5, 5).await;
    earlier.shutdown().await;
    let copy = servers.store().await;
    copy_store(&store, &copy).await.unwrap();

    let first = host(store.clone(), None).await.unwrap();
    is_refused(servers.store().await, &first).await;
    is_refused(copy, &first).await;
    let second = host(store, Some(&first)).await.unwrap();
    add_to_all(&second, 1, 6).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs an etcd server: see .ci/servers"]
async fn the_loss_of_a_server_during_the_comparison_fails_no_start() {
    let servers = Arc::new(Servers::start(3));
    let first = host(servers.store().await, None).await.unwrap();
    add_to_all(&first, 5, 5).await;
    let (report, has_failed_over) = oneshot::channel();
    let store = servers.store().await;
    let killed = servers.clone();
    let failover = Box::pin(async move {
        // Both stores have asked this one until now.
        killed.kill(0);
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
