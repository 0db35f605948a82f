//! What remains when a node is idle. This test has a process of its own, because it counts all file descriptors.

use std::{sync::Arc, time::Duration};

use distributed_actor::Node;
use futures::{FutureExt, future::join_all};
use tokio::{
    io::AsyncReadExt,
    net::TcpStream,
    runtime::Handle,
    time::{sleep, timeout},
};

use crate::isolated::isolated;
use crate::support::{Worker, until, worker};

fn sockets() -> usize {
    std::fs::read_dir("/proc/self/fd")
        .unwrap()
        .filter_map(|entry| std::fs::read_link(entry.unwrap().path()).ok())
        .filter(|target| target.to_string_lossy().starts_with("socket:"))
        .count()
}

fn tasks() -> usize {
    Handle::current().metrics().num_alive_tasks()
}

/// Rounds of nodes, connections, half-open connections, calls and failures leave nothing behind.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn sockets_and_tasks_are_back_at_their_baseline_after_the_end() {
    isolated(async {
        let before = sockets();
        let tasks_before = tasks();
        for round in 0..5 {
            let server = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
            let mut clients = Vec::new();
            for _ in 0..8 {
                clients.push(Node::builder().start().await.unwrap());
            }
            let life = Arc::new(());
            let actor = server.spawn(Worker { life: life.clone(), ..Worker::default() });
            server.register("worker", &actor).unwrap();
            drop(actor);
            join_all(clients.iter().map(|client| async {
                let remote = client.lookup::<Worker>(server.address(), "worker").await.unwrap();
                for number in 0..20 {
                    remote.note(number, vec![0; 50_000].into()).await.unwrap();
                    let _ = remote.seen().timeout(Duration::from_nanos(1)).await;
                }
            }))
            .await;
            let (_kept, remote) = worker(&server, &clients[0]).await;
            let _ = remote.hang().timeout(Duration::from_millis(5)).await;
            // A silent connection: the node's end does not wait for it.
            let mut silent = TcpStream::connect(server.address().rest()).await.unwrap();
            if round % 2 == 0 {
                server.shutdown().await;
                join_all(clients.iter().map(Node::shutdown)).await;
            }
            drop((server, clients, remote));
            assert_eq!(timeout(Duration::from_secs(2), silent.read(&mut [0; 8])).await.unwrap().unwrap_or(0), 0);
            drop(silent);
            until(|| tasks() == tasks_before).await;
            until(|| sockets() == before).await;
            until(|| Arc::strong_count(&life) == 1).await;
        }
    });
}

/// Returns how often the watchdog's thread has gone to sleep, or `None` if there is no such thread.
fn sleeps_of_watchdog() -> Option<u64> {
    let threads = std::fs::read_dir("/proc/self/task").unwrap();
    let mut states = threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("status")).ok());
    let status = states.find(|status| status.starts_with("Name:\tnode watchdog"))?;
    status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?.trim().parse().ok()
}

/// Waits until the watchdog has not woken for five of its pauses. Returns how often it has gone to sleep.
async fn watchdog_sleeps() -> u64 {
    let mut before = None;
    for _ in 0..40 {
        sleep(Duration::from_millis(500)).await;
        if let Some(sleeps) = std::mem::replace(&mut before, sleeps_of_watchdog()).filter(|it| Some(*it) == before) {
            return sleeps;
        }
    }
    panic!("the watchdog does not rest");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn the_watchdog_sleeps_while_nothing_runs_and_ends_with_the_last_node() {
    isolated(async {
        for shuts_down in [false, true] {
            let node = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
            let actor = node.spawn(Worker::default());
            let before = watchdog_sleeps().await;
            actor.seen().await.unwrap();
            assert!(watchdog_sleeps().await > before, "a method has not woken it");
            // A caller outside the runtime relies on the watchdog for its deadline, which is far away.
            let mut call = actor.hang().timeout(Duration::MAX);
            assert!(std::thread::scope(|scope| scope.spawn(|| (&mut call).now_or_never()).join().unwrap()).is_none());
            watchdog_sleeps().await;
            drop(call);
            if shuts_down {
                node.shutdown().await;
            } else {
                drop((actor, node));
            }
            // The kernel lists a thread for a moment after its end.
            until(|| sleeps_of_watchdog().is_none()).await;
        }
    });
}
