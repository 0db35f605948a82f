//! Delayed and periodic work of actors, in virtual time.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

use std::{
    future::poll_fn,
    sync::{Arc, Mutex},
    task::Poll,
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{CancelToken, Context, Timer, distributed_actor};
use tokio::time::{Instant, sleep};

type Log = Arc<Mutex<Vec<(u64, String)>>>;

struct Clock {
    began: Instant,
    log: Log,
    timers: Vec<Timer>,
    task: Option<CancelToken>,
}

/// Notes that a task was dropped.
struct Dropped(Log);

impl Drop for Dropped {
    fn drop(&mut self) {
        self.0.lock().unwrap().push((0, "dropped".into()));
    }
}

impl Clock {
    fn note(&self, what: impl Into<String>) {
        let at = self.began.elapsed().as_millis().try_into().unwrap();
        self.log.lock().unwrap().push((at, what.into()));
    }
}

/// Converts milliseconds. `u64::MAX` stands for the longest possible duration.
fn time(ms: u64) -> Duration {
    if ms == u64::MAX { Duration::MAX } else { Duration::from_millis(ms) }
}

#[distributed_actor]
impl Clock {
    #[distributed]
    fn after(&mut self, #[ctx] ctx: &Context<Self>, ms: u64, what: String) {
        let timer = ctx.after(time(ms), move |clock, ctx| {
            assert!(ctx.actor_ref().is_local());
            clock.note(what);
        });
        self.timers.push(timer);
    }

    #[distributed]
    fn every(&mut self, #[ctx] ctx: &Context<Self>, ms: u64) {
        let mut ticks = 0;
        let timer = ctx.every(time(ms), move |clock, _| {
            ticks += 1;
            clock.note(ticks.to_string());
        });
        self.timers.push(timer);
    }

    /// Notes each whole second on a task of its own.
    #[distributed]
    fn beside(&mut self, #[ctx] ctx: &Context<Self>, seconds: u64) {
        let began = self.began;
        let log = self.log.clone();
        let dropped = Dropped(self.log.clone());
        let token = ctx.spawn_task(async move {
            let _dropped = dropped;
            for second in 1..=seconds {
                tokio::time::sleep_until(began + Duration::from_secs(second)).await;
                log.lock().unwrap().push((second, "beside".into()));
            }
        });
        self.task = Some(token);
    }

    #[distributed]
    fn cancel_task(&mut self) {
        self.task.take().unwrap().cancel();
    }

    #[distributed]
    fn cancel(&mut self) {
        for timer in self.timers.drain(..) {
            timer.cancel();
        }
    }

    #[distributed]
    async fn busy(&mut self, ms: u64) {
        sleep(Duration::from_millis(ms)).await;
    }
}

fn clock() -> (Clock, Log) {
    let log = Log::default();
    (Clock { began: Instant::now(), log: log.clone(), timers: Vec::new(), task: None }, log)
}

fn taken(log: &Log) -> Vec<(u64, String)> {
    std::mem::take(&mut *log.lock().unwrap())
}

#[tokio::test(start_paused = true)]
async fn delayed_and_periodic_work_is_done_at_its_time_and_can_be_cancelled() {
    let [a] = Network::seeded(71).nodes().await;
    let (clock, log) = clock();
    let clock = a.spawn(clock);
    clock.after(300, "late".into()).await.unwrap();
    clock.after(100, "early".into()).await.unwrap();
    clock.every(120).await.unwrap();
    sleep(Duration::from_millis(500)).await;
    let at = |at, what: &str| (at, what.to_owned());
    let expected = [at(100, "early"), at(120, "1"), at(240, "2"), at(300, "late"), at(360, "3"), at(480, "4")];
    assert_eq!(taken(&log), expected);
    // A busy actor skips missed ticks, and keeps the rhythm.
    clock.busy(500).await.unwrap();
    sleep(Duration::from_millis(210)).await;
    assert_eq!(taken(&log), [at(1000, "5"), at(1080, "6"), at(1200, "7")]);
    clock.after(100, "never".into()).await.unwrap();
    clock.cancel().await.unwrap();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(taken(&log), []);
}

/// Timers do not keep their actor alive, and leave nothing behind.
#[tokio::test(start_paused = true)]
async fn timers_end_with_their_actor() {
    let [a] = Network::seeded(72).nodes().await;
    let alive = || tokio::runtime::Handle::current().metrics().num_alive_tasks();
    let before = alive();
    for way in 0..2 {
        let (clock, log) = clock();
        let clock = a.spawn(clock);
        clock.every(10).await.unwrap();
        clock.after(u64::MAX, "never".into()).await.unwrap();
        clock.every(u64::MAX).await.unwrap();
        sleep(Duration::from_millis(35)).await;
        assert_eq!(taken(&log).len(), 3);
        if way == 0 {
            drop(clock.stop());
        }
        drop(clock);
        sleep(Duration::from_millis(100)).await;
        assert_eq!(taken(&log), []);
        assert_eq!((alive(), a.actor_count()), (before, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_runs_beside_its_actor_and_ends_with_it() {
    let [a] = Network::seeded(73).nodes().await;
    let alive = || tokio::runtime::Handle::current().metrics().num_alive_tasks();
    let before = alive();
    let noted =
        |entries: &[(u64, &str)]| entries.iter().map(|(at, what)| (*at, (*what).to_owned())).collect::<Vec<_>>();
    // It goes on while a method runs, and ends by itself.
    let (first, log) = clock();
    let first = a.spawn(first);
    first.beside(2).await.unwrap();
    first.busy(5_000).await.unwrap();
    assert_eq!(taken(&log), noted(&[(1, "beside"), (2, "beside"), (0, "dropped")]));
    // It is cancelled.
    let (second, log) = clock();
    let second = a.spawn(second);
    second.beside(u64::MAX).await.unwrap();
    sleep(Duration::from_millis(1500)).await;
    second.cancel_task().await.unwrap();
    sleep(Duration::from_secs(10)).await;
    assert_eq!(taken(&log), noted(&[(1, "beside"), (0, "dropped")]));
    // Its actor is stopped, or loses its last reference.
    for stops in [true, false] {
        let (third, log) = clock();
        let third = a.spawn(third);
        third.beside(u64::MAX).await.unwrap();
        sleep(Duration::from_millis(1500)).await;
        if stops {
            third.stop().await;
        }
        drop(third);
        sleep(Duration::from_secs(10)).await;
        assert_eq!(taken(&log), noted(&[(1, "beside"), (0, "dropped")]));
    }
    drop((first, second));
    sleep(Duration::from_secs(1)).await;
    assert_eq!((alive(), a.actor_count()), (before, 0));
}

struct Miner {
    digs: u32,
}

#[distributed_actor]
impl Miner {
    /// Digs on a task of its own, as the actor's main work.
    #[distributed]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>, ends: String) {
        let digs = self.digs;
        ctx.spawn_main(move |ctx| async move {
            for _ in 0..digs {
                sleep(Duration::from_secs(1)).await;
            }
            match &*ends {
                "fail" => ctx.fail("no gold"),
                "panic" => std::panic::resume_unwind(Box::new("a cave-in")),
                _ => {}
            }
        });
    }

    /// Waits until the actor is asked to stop.
    #[distributed]
    async fn rest(&mut self, #[ctx] ctx: &Context<Self>) -> u32 {
        poll_fn(|_| if ctx.is_stopping() { Poll::Ready(()) } else { Poll::Pending }).await;
        self.digs
    }
}

#[tokio::test(start_paused = true)]
async fn an_actor_ends_with_its_main_work_and_as_that_does() {
    let [a] = Network::seeded(74).nodes().await;
    for (ends, expected) in [("", "it was stopped"), ("fail", "no gold"), ("panic", "one of its methods panicked")] {
        let began = Instant::now();
        let miner = a.spawn(Miner { digs: 3 });
        miner.begin(ends.into()).await.unwrap();
        let ended = miner.terminated();
        // The work keeps the actor alive.
        drop(miner);
        assert_eq!(ended.await.to_string(), expected);
        assert_eq!(began.elapsed().as_secs(), 3);
    }
    let miner = a.spawn(Miner { digs: 100 });
    miner.begin(String::new()).await.unwrap();
    let began = Instant::now();
    miner.stop().await;
    assert_eq!(began.elapsed().as_secs(), 0);
    a.all_actors_ended().await;
}

#[tokio::test(start_paused = true)]
async fn a_pending_method_notices_that_its_actor_is_asked_to_stop() {
    let [a] = Network::seeded(75).nodes().await;
    let miner = a.spawn(Miner { digs: 7 });
    let resting = tokio::spawn({
        let miner = miner.clone();
        async move { miner.rest().await }
    });
    sleep(Duration::from_secs(1)).await;
    assert!(!resting.is_finished());
    miner.stop().await;
    assert_eq!(resting.await.unwrap(), Ok(7));
}
