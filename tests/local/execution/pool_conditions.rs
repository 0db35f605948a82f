//! A call of a pool waits until its condition holds for one of the workers.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use actor_core::WorkerFactory;
use distributed_actor::{ActorRef, Context, Node, SpawnOptions, distributed_actor, system::RestartableActor};
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::rig::{SECOND, node};

#[derive(Default)]
struct Hall {
    is_open: AtomicBool,
    entered: AtomicUsize,
    made: AtomicUsize,
    checks: AtomicUsize,
}

struct Usher {
    hall: Arc<Hall>,
    has_key: bool,
}

#[distributed_actor]
impl Usher {
    fn may_enter(&self) -> bool {
        self.hall.checks.fetch_add(1, SeqCst);
        self.has_key && self.hall.is_open.load(SeqCst)
    }

    #[distributed(when = may_enter)]
    async fn enter(&mut self, seconds: u32) {
        if seconds > 0 {
            sleep(SECOND * seconds).await;
        }
        self.hall.entered.fetch_add(1, SeqCst);
    }

    #[distributed]
    fn open(&mut self) {
        self.hall.is_open.store(true, SeqCst);
    }

    #[distributed]
    fn open_later(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.after(SECOND, |usher, _| usher.open());
    }

    #[distributed]
    fn keep_ticking(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.every(Duration::from_millis(1), |_, _| ());
    }

    #[distributed]
    async fn nap(&mut self, seconds: u32) {
        sleep(SECOND * seconds).await;
    }

    #[distributed]
    fn rest_later(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.call_after(SECOND, |me| me.rest());
    }

    #[distributed]
    async fn rest(&mut self, #[ctx] ctx: &Context<Self>) {
        while !ctx.is_stopping() {
            sleep(SECOND).await;
        }
    }

    #[on_start]
    async fn start(&mut self) {
        if self.hall.made.load(SeqCst) > 4 {
            sleep(8 * SECOND).await;
        }
    }

    #[distributed]
    fn open_and_end(&mut self, panics: bool, #[ctx] ctx: &Context<Self>) {
        self.open();
        if panics { self.crash() } else { ctx.stop() }
    }

    #[distributed]
    fn crash(&mut self) {
        std::panic::resume_unwind(Box::new(()));
    }
}

/// Returns a function that makes ushers. Those from `first_key` on have a key.
fn ushers(hall: &Arc<Hall>, first_key: usize) -> impl Fn() -> Usher + use<> {
    let hall = hall.clone();
    move || Usher { hall: hall.clone(), has_key: hall.made.fetch_add(1, SeqCst) >= first_key }
}

async fn pool(node: &Node, first_key: usize) -> (ActorRef<Usher>, Arc<Hall>) {
    let hall = Arc::default();
    let pool = node.spawn_pool(4, ushers(&hall, first_key));
    while hall.made.load(SeqCst) < 4 {
        tokio::task::yield_now().await;
    }
    (pool, hall)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn no_wake_is_lost_whichever_workers_take_the_calls() {
    let node = node().await;
    for round in 0..500 {
        let (pool, _) = pool(&node, [0, 3][round % 2]).await;
        let (entered, opened) = tokio::join!(join_all((0..3).map(|_| pool.enter(0))), pool.open());
        assert!(entered.iter().all(Result::is_ok) && opened.is_ok(), "{entered:?}");
        for others in 0..4 {
            tokio::join!(pool.enter(0), join_all((0..others).map(|_| pool.open()))).0.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_stop_after_the_queue_runs_the_messages_that_are_ready() {
    let node = node().await;
    for round in 0..500 {
        let (pool, hall) = pool(&node, 0).await;
        (0..6).for_each(|_| pool.enter(0).send().unwrap());
        pool.open().send().unwrap();
        (0..round % 4).for_each(|_| pool.enter(0).send().unwrap());
        pool.stop().await;
        assert_eq!((hall.entered.load(SeqCst), node.dead_letters()), (6 + round % 4, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn calls_that_a_timer_makes_ready_run_on_all_workers_that_may_run_them() {
    for (first_key, seconds, end) in [(0, 3, "queue"), (3, 9, "queue"), (0, 3, "drop"), (2, 5, "shutdown")] {
        let node = node().await;
        let began = Instant::now();
        let (pool, hall) = pool(&node, first_key).await;
        (0..8).for_each(|_| pool.enter(1).send().unwrap());
        pool.open_later().await.unwrap();
        sleep(SECOND * 3 / 2).await;
        let ended = pool.terminated();
        match end {
            "queue" => drop(pool.stop()),
            "drop" => drop(pool),
            _ => node.shutdown().await,
        }
        ended.await;
        assert_eq!(
            (hall.entered.load(SeqCst), node.dead_letters(), began.elapsed().as_secs()),
            (8, 0, seconds),
            "{end}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_waiting_call_survives_the_restarts_of_its_worker_and_of_the_pool() {
    let node = node().await;
    let hall = Arc::default();
    let factory = WorkerFactory::new(2, ushers(&hall, 0));
    let mut supervised = RestartableActor::start_pool(&node, &factory, SpawnOptions::new()).await.unwrap();
    let pool = supervised.actor_ref();
    let restarts = async {
        pool.crash().await.unwrap_err();
        ActorRef::kill(&pool).await.unwrap();
        hall.is_open.store(true, SeqCst);
        supervised.restart_pool(&factory).await.unwrap();
    };
    assert_eq!(tokio::join!(biased; pool.enter(0), restarts).0, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn messages_that_still_wait_are_reported_when_the_last_reference_is_dropped() {
    let node = node().await;
    let hall = Arc::default();
    for actor in [node.spawn_pool(2, ushers(&hall, 0)), node.spawn(ushers(&hall, 0)())] {
        actor.enter(0).send().unwrap();
        let ended = actor.terminated();
        drop(actor);
        ended.await;
    }
    assert_eq!(node.dead_letters(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_method_that_ends_its_worker_wakes_the_calls_that_it_has_made_ready() {
    let node = node().await;
    for panics in [false, true] {
        let (pool, _) = pool(&node, 0).await;
        let opens = async {
            sleep(SECOND).await;
            pool.open_and_end(panics).await
        };
        assert_eq!(tokio::join!(pool.enter(0).timeout(2 * SECOND), opens).0, Ok(()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_has_timed_out_is_not_checked_again() {
    let node = node().await;
    let (pool, hall) = pool(&node, 0).await;
    pool.enter(0).timeout(SECOND).await.unwrap_err();
    let checks = hall.checks.load(SeqCst);
    pool.nap(1).await.unwrap();
    assert_eq!(hall.checks.load(SeqCst), checks);
}

#[tokio::test(start_paused = true)]
async fn the_own_work_of_workers_does_not_hold_up_the_end_of_a_pool() {
    let node = node().await;
    for is_dropped in [false, true] {
        let (pool, _) = pool(&node, 0).await;
        pool.keep_ticking().await.unwrap();
        pool.rest_later().await.unwrap();
        pool.enter(0).send().unwrap();
        sleep(2 * SECOND).await;
        // One of these finds all workers busy.
        join_all((0..4).map(|_| pool.nap(1))).await;
        let ended = pool.terminated();
        if is_dropped {
            drop(pool)
        } else {
            drop(pool.stop())
        }
        timeout(2 * SECOND, ended).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_kill_reports_the_messages_that_a_worker_is_checking() {
    let node = node().await;
    for round in 1..=300 {
        let (pool, _) = pool(&node, 0).await;
        (0..50).for_each(|_| pool.enter(0).send().unwrap());
        pool.keep_ticking().await.unwrap();
        ActorRef::kill(&pool).await.unwrap();
        assert_eq!(node.dead_letters(), 50 * round);
    }
}
