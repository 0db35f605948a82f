//! The log has a warning when an overload begins, and a line when it is over.

use std::{
    io,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{ActorRef, MemoryStore, Node, Overflow, SpawnOptions};
use futures::future::join_all;
use tokio::time::sleep;
use tracing::{
    Dispatch,
    subscriber::{DefaultGuard, NoSubscriber},
};

use super::{
    Hot, Kind, MS, Plain, SECOND, Service, is_refused,
    traffic::{offer, outcome},
    with_queue_time,
};

const WARNING: &str = "is overloaded";
const OVER: &str = "is no longer overloaded";

/// The lines about overloads that this thread logs.
#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<String>>>);

impl Log {
    fn capture() -> (Self, DefaultGuard) {
        // With a single subscriber in the process, a thread without one could turn a line off for all threads.
        static SECOND_SUBSCRIBER: OnceLock<Dispatch> = OnceLock::new();
        SECOND_SUBSCRIBER.get_or_init(|| Dispatch::new(NoSubscriber::new()));
        let log = Self::default();
        let writer = log.clone();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
        (log, tracing::subscriber::set_default(subscriber))
    }

    fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap())
    }

    #[track_caller]
    fn take_one(&self, words: &[&str]) {
        let lines = self.take();
        assert!(lines.len() == 1 && words.iter().all(|word| lines[0].contains(word)), "{words:?}: {lines:?}");
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let line = String::from_utf8_lossy(bytes);
        if line.contains(WARNING) || line.contains(OVER) {
            self.0.lock().unwrap().push(line.into());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Has one call refused, by `queue_time_max` or by a full mailbox.
async fn burst(server: &ActorRef<dyn Service>) {
    assert!(join_all((0..3).map(|_| server.work(100))).await.iter().any(is_refused));
}

#[tokio::test(start_paused = true)]
async fn an_overload_is_logged_once_with_its_cause_and_so_is_its_end_without_a_further_call() {
    let (log, _guard) = Log::capture();
    for kind in Kind::ALL {
        for (queue_time_max, cause) in [(Duration::MAX, "deadlines"), (50 * MS, "`Limits::queue_time_max`")] {
            let node = with_queue_time(Node::builder(), queue_time_max).start().await.unwrap();
            let (server, _) = kind.spawn(&node, 1);
            offer(1, &[(5 * SECOND, 200.0)], |_, ms| {
                let server = server.clone();
                async move { server.work(ms).timeout(SECOND).await.map_err(outcome) }
            })
            .await;
            let id = server.id().to_string();
            log.take_one(&["WARN", WARNING, &id, "of type `", cause]);
            sleep(3 * SECOND).await;
            log.take_one(&["INFO", OVER, &id]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_is_logged_and_an_actor_that_has_ended_is_no_longer_overloaded() {
    let (log, _guard) = Log::capture();
    let node = Node::builder().start().await.unwrap();
    let options = SpawnOptions::new().mailbox(1).overflow(Overflow::Reject);
    burst(&node.spawn_with(Plain::default(), options).into()).await;
    log.take_one(&[WARNING, "Plain", "mailbox is full"]);
    sleep(2 * SECOND).await;
    log.take_one(&[OVER, "has ended"]);
}

#[tokio::test(start_paused = true)]
async fn an_overload_that_comes_and_goes_has_four_lines_and_the_last_one_is_always_true() {
    let (log, _guard) = Log::capture();
    let node = with_queue_time(Node::builder(), 50 * MS).start().await.unwrap();
    let (server, _) = Kind::Actor.spawn(&node, 1);
    burst(&server).await;
    log.take_one(&[WARNING]);
    sleep(5 * SECOND).await;
    log.take_one(&[OVER]);
    burst(&server).await;
    log.take_one(&[WARNING, "comes and goes"]);
    for _ in 0..50 {
        sleep(5 * SECOND).await;
        burst(&server).await;
    }
    assert_eq!(log.take(), [""; 0]);
    sleep(63 * SECOND).await;
    log.take_one(&[OVER]);
}

#[tokio::test(start_paused = true)]
async fn a_thousand_overloaded_entities_get_five_warnings_and_do_not_hide_a_server() {
    let (log, _guard) = Log::capture();
    let node =
        with_queue_time(Node::builder(), 50 * MS).entities::<Hot>("Hot", MemoryStore::new()).start().await.unwrap();
    let entities: Vec<_> = (0..1000).map(|number| node.entity::<Hot>(format!("hot\n{number}"))).collect();
    join_all(entities.iter().flat_map(|entity| [entity.work(100), entity.work(100)])).await;
    let warnings = log.take();
    assert!(warnings.len() == 5 && warnings.iter().all(|line| line.contains(r#"entity "hot\n"#)), "{warnings:?}");
    let (server, _) = Kind::Actor.spawn(&node, 1);
    burst(&server).await;
    log.take_one(&[WARNING, "Plain"]);
    sleep(3 * SECOND).await;
    let ends = log.take();
    assert!(ends.len() == 6 && ends.iter().all(|line| line.contains(OVER)), "{ends:?}");
}

#[tokio::test(start_paused = true)]
async fn both_nodes_log_many_calls_that_go_on_without_their_callers() {
    let (log, _guard) = Log::capture();
    let network = Network::seeded(1);
    let [node, client] = network.nodes().await;
    node.register("server", &node.spawn_cloned(Plain::default())).unwrap();
    let server: ActorRef<dyn Service> = client.lookup(node.address(), "server").await.unwrap();
    join_all((0..300).map(|_| server.look(10_000).timeout(SECOND))).await;
    sleep(3 * SECOND).await;
    assert_eq!(log.take(), [""; 0], "these calls end with their callers");
    join_all((0..300).map(|_| server.work(10_000).timeout(SECOND))).await;
    for words in [WARNING, OVER] {
        sleep(6 * SECOND).await;
        let lines = log.take();
        assert_eq!(lines.len(), 2, "{lines:?}");
        for peer in [&node, &client] {
            assert!(lines.iter().any(|line| line.contains(&format!("node {} {words}", peer.id()))), "{lines:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_warning_names_the_cures_for_methods_that_wait_for_a_backend_beyond_their_deadlines() {
    for hangs in [true, false] {
        let (log, _guard) = Log::capture();
        let node = Node::builder().start().await.unwrap();
        let backend: ActorRef<dyn Service> = node.spawn_cloned(Plain::default()).into();
        let (front, _) = Kind::Cloned.spawn(&node, 4);
        offer(1, &[(30 * SECOND, if hangs { 50.0 } else { 1000.0 })], |number, ms| {
            let front = front.clone();
            let way = if hangs { vec![backend.clone()] } else { Vec::new() };
            let ms = if hangs && number % 5 == 0 { 60_000 } else { ms };
            async move { front.pass(way, ms).timeout(SECOND).await.map_err(|_| distributed_actor::Outcome::Unknown) }
        })
        .await;
        let lines = log.take();
        let hints = lines.iter().filter(|line| line.contains("`cancellable`") && line.contains("`idempotent`"));
        assert!(!lines.is_empty() && (hints.count() > 0) == hangs, "{lines:?}");
    }
}
