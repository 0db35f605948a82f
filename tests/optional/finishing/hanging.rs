//! Calls that hang after their callers have left do not pile up.

use std::{
    future::pending,
    mem::DropGuard,
    sync::{Arc, Mutex},
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Delegated, SpawnOptions, distributed_actor,
    health::ProblemKind,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use tokio::time::{Instant, sleep, timeout};
use tracing::Level;

use super::{MS, SECOND};
use crate::log::Log;

/// Notes after how many seconds its methods are dropped, and its stop hook runs.
#[derive(Clone)]
struct Stuck {
    start: Instant,
    events: Arc<Mutex<Vec<(&'static str, u64)>>>,
}

impl Stuck {
    fn new() -> Self {
        Self { start: Instant::now(), events: Arc::default() }
    }

    fn note(&self, event: &'static str) {
        self.events.lock().unwrap().push((event, self.start.elapsed().as_secs()));
    }

    async fn hang(self) {
        let _end = DropGuard::new((), |()| self.note("dropped"));
        pending().await
    }

    fn events(&self) -> Vec<(&'static str, u64)> {
        self.events.lock().unwrap().clone()
    }
}

#[distributed_actor]
impl Stuck {
    #[distributed]
    async fn shared(&self) {
        self.clone().hang().await;
    }

    #[distributed]
    async fn exclusive(&mut self) {
        self.clone().hang().await;
    }

    #[distributed(complete)]
    async fn complete(&self) {
        self.clone().hang().await;
    }

    #[distributed(timeout = std::time::Duration::from_secs(200))]
    async fn long(&self) {
        self.clone().hang().await;
    }

    #[distributed]
    fn later(&mut self) -> Delegated<()> {
        Delegated::new(self.clone().hang())
    }

    #[distributed(complete)]
    fn complete_later(&self) -> Delegated<()> {
        Delegated::new(self.clone().hang())
    }

    #[distributed]
    async fn import(&self, rows: u32) {
        let end = DropGuard::new((), |()| self.note("dropped"));
        for _ in 0..rows {
            sleep(SECOND).await;
        }
        DropGuard::dismiss(end);
        self.note("imported");
    }

    #[distributed(complete)]
    async fn wait_for(&self, other: ActorRef<Stuck>) {
        let _ = other.shared().timeout(100 * SECOND).await;
    }

    #[on_stop]
    fn leave(&mut self) {
        self.note("stopped");
    }
}

/// Can be a cloned server.
#[derive(Clone)]
struct Server(Stuck);

#[distributed_actor]
impl Server {
    #[distributed]
    async fn serve(&self) {
        self.0.clone().hang().await;
    }
}

async fn call(stuck: &ActorRef<Stuck>, method: &str) {
    let result = match method {
        "shared" => timeout(SECOND, stuck.shared()).await,
        "exclusive" => timeout(SECOND, stuck.exclusive()).await,
        "complete" => timeout(SECOND, stuck.complete()).await,
        "later" => timeout(SECOND, stuck.later()).await,
        _ => timeout(SECOND, stuck.complete_later()).await,
    };
    assert!(result.is_err(), "{method}: {result:?}");
}

#[tokio::test(start_paused = true)]
async fn a_method_that_hangs_is_dropped_or_reported_for_local_and_remote_callers() {
    let cases = [
        ("shared", true, 1),
        ("later", true, 1),
        ("exclusive", false, 1),
        ("complete", false, 0),
        ("complete_later", false, 0),
    ];
    for (method, is_dropped, warnings) in cases {
        // The caller leaves after 1 s, and has a timeout of 10 s.
        for (is_remote, dropped_at) in [(true, 31), (false, 40)] {
            let (log, _guard) = Log::begin(Level::WARN);
            let [server, client] = Network::seeded(1).nodes().await;
            let stuck = Stuck::new();
            let near = server.spawn(stuck.clone());
            call(&if is_remote { client.resolve(near.id()).unwrap() } else { near.clone() }, method).await;
            sleep(300 * SECOND).await;
            let expected = if is_dropped { vec![("dropped", dropped_at)] } else { vec![] };
            assert_eq!(stuck.events(), expected, "{method}, remote: {is_remote}");
            let lines = log.lines(&[&format!("Stuck::{method}`"), " 30s"]);
            assert_eq!(lines.len(), warnings, "{method}: {}", log.text());
            assert_eq!(server.health(), [], "nothing waits");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_makes_progress_has_its_callers_whole_timeout_after_a_reset() {
    for (rows, event) in [(120, ("imported", 120)), (1000, ("dropped", 630))] {
        let network = Network::seeded(1);
        let [server, client] = network.nodes().await;
        let stuck = Stuck::new();
        let near = server.spawn(stuck.clone());
        let far: ActorRef<Stuck> = client.resolve(near.id()).unwrap();
        let reset = async {
            sleep(4 * SECOND).await;
            network.reset(&server, &client);
        };
        tokio::join!(far.import(rows).timeout(600 * SECOND), reset).0.unwrap_err();
        sleep(2000 * SECOND).await;
        assert_eq!(stuck.events()[0], event);
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_hangs_is_never_dropped_but_named_and_reported_if_others_wait() {
    for case in ["actor", "cloned", "pool", "remote"] {
        let (log, _guard) = Log::begin(Level::WARN);
        let [server, client] = Network::seeded(1).nodes().await;
        let stuck = Stuck::new();
        let worker = Server(stuck.clone());
        let (near, messages) = match case {
            "actor" => (server.spawn(worker), 2),
            "cloned" => (server.spawn_cloned_with(worker, SpawnOptions::new().concurrency(4)), 5),
            "pool" => (server.spawn_pool_with(2, move || worker.clone(), SpawnOptions::new().never_blocks()), 3),
            _ => (server.spawn_cloned(worker), 2000),
        };
        let reference = if case == "remote" { client.resolve(near.id()).unwrap() } else { near.clone() };
        for _ in 0..messages {
            reference.serve().send().unwrap();
        }
        sleep(20 * SECOND).await;
        assert_eq!((server.health(), log.text()), (vec![], String::new()), "{case}");
        sleep(3600 * SECOND).await;
        assert_eq!(log.lines(&["Server::serve`", "may hang"]).len(), 1, "{case}: {}", log.text());
        let [problem] = &server.health()[..] else { panic!("{case}: {:?}", server.health()) };
        assert!(problem.kind == ProblemKind::HangingMethod && problem.message.contains("Server::serve"), "{problem}");
        assert!(stuck.events().is_empty() && server.is_ready(), "{case}");
        ActorRef::kill(&near).await.unwrap();
        assert_eq!(server.health(), [], "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_is_reported_while_calls_time_out_behind_it_even_if_it_is_woken_or_has_time_left() {
    for is_message in [true, false] {
        let (log, _guard) = Log::begin(Level::WARN);
        let node = Network::seeded(1).node().await;
        let actor = node.spawn(Stuck::new());
        if is_message {
            actor.import(1000).send().unwrap();
        } else {
            timeout(SECOND, actor.shared().timeout(1000 * SECOND)).await.unwrap_err();
        }
        for _ in 0..5 {
            actor.import(0).await.unwrap_err();
        }
        assert!(node.health().iter().any(|problem| problem.kind == ProblemKind::HangingMethod), "{is_message}");
        assert_eq!(log.lines(&["Stuck::import`", "time out"]).len(), usize::from(is_message), "{}", log.text());
        sleep(1000 * SECOND).await;
        assert_eq!((actor.import(0).await, node.health()), (Ok(()), vec![]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_message_that_makes_progress_is_not_reported() {
    let (log, _guard) = Log::begin(Level::WARN);
    let node = Network::seeded(1).node().await;
    let stuck = Stuck::new();
    let actor = node.spawn(stuck.clone());
    for _ in 0..2 {
        actor.import(1000).send().unwrap();
    }
    sleep(900 * SECOND).await;
    assert_eq!((node.health(), log.text(), stuck.events()), (vec![], String::new(), vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_method_is_not_dropped_within_the_timeout_that_it_has_declared() {
    let [server, client] = Network::seeded(1).nodes().await;
    let stuck = Stuck::new();
    let near = server.spawn(stuck.clone());
    client.resolve::<Stuck>(near.id()).unwrap().long().timeout(SECOND).await.unwrap_err();
    sleep(300 * SECOND).await;
    assert_eq!(stuck.events(), [("dropped", 201)]);
}

#[tokio::test(start_paused = true)]
async fn a_nested_call_is_dropped_after_its_own_timeout_and_not_after_the_deadline_that_it_inherits() {
    let [server, client] = Network::seeded(1).nodes().await;
    for home in [&server, &client] {
        let stuck = Stuck::new();
        let near = server.spawn(stuck.clone());
        let front = home.spawn(Stuck::new());
        front.wait_for(home.resolve(near.id()).unwrap()).timeout(SECOND).await.unwrap_err();
        sleep(300 * SECOND).await;
        assert_eq!(stuck.events(), [("dropped", 130)]);
    }
}

struct Pause;

impl Interceptor for Pause {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        sleep(MS).await;
        Ok(call.run().await)
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_cancels_the_calls_of_peers_after_its_drain_time_even_if_they_have_left() {
    for case in 0..8 {
        let network = Network::seeded(case);
        let server = network.node_with(|node| if case & 1 == 0 { node } else { node.intercept(Pause) }).await;
        let client = network.node_with(|node| node).await;
        let stuck = Stuck::new();
        let near = server.spawn(stuck.clone());
        call(&client.resolve(near.id()).unwrap(), if case & 2 == 0 { "shared" } else { "exclusive" }).await;
        if case & 4 != 0 {
            client.shutdown().await;
        }
        server.shutdown().await;
        assert_eq!(stuck.events(), [("dropped", 11), ("stopped", 11)], "case {case}");
    }
}
