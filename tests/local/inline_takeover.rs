//! Methods that their callers go on polling after an await, and the ways in which the scheduler takes them over.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
        mpsc,
    },
    thread,
    time::Duration,
};

use distributed_actor::{ActorRef, CallError, Node, Outcome, SystemError, distributed_actor, error::Never};
use futures::{FutureExt, future::join_all, poll};
use tokio::{
    runtime::{Builder, Handle},
    sync::oneshot,
    task::{self, yield_now},
    time::{Instant, sleep, timeout},
};

use crate::block_on::block_on;

const MS: Duration = Duration::from_millis(1);
/// The longest time for which a method waits for a caller that does not poll.
const TICK: Duration = Duration::from_millis(20);
const LONG: Duration = Duration::from_secs(20);

#[derive(Default)]
struct Clerk {
    /// Counts the methods that have reached their end.
    ended: Arc<AtomicU64>,
}

#[distributed_actor]
impl Clerk {
    /// Waits for the gate, if there is one. Returns the task that has run the rest.
    #[local]
    async fn pass(&mut self, gate: Option<oneshot::Receiver<()>>) -> Option<task::Id> {
        match gate {
            Some(gate) => drop(gate.await),
            None => yield_now().await,
        }
        // This needs the timers of a runtime.
        drop(sleep(MS));
        self.ended.fetch_add(1, SeqCst);
        task::try_id()
    }

    /// Like `pass`, but it ends when its caller gives up.
    #[local(cancellable)]
    async fn try_pass(&mut self, gate: Option<oneshot::Receiver<()>>) {
        self.pass(gate).await;
    }

    #[local]
    async fn count(&mut self, yields: u64) -> u64 {
        for _ in 0..yields {
            yield_now().await;
        }
        self.ended.fetch_add(1, SeqCst) + 1
    }

    /// Blocks its thread after an await, until the sender is dropped. Then it stays long enough not to count as short.
    #[local]
    async fn block(&mut self, until: Option<mpsc::Receiver<()>>) {
        yield_now().await;
        if let Some(until) = until {
            task::block_in_place(|| until.recv_timeout(LONG).unwrap_err());
            thread::sleep(MS);
        }
    }

    #[local]
    fn ended(&self) -> u64 {
        self.ended.load(SeqCst)
    }
}

/// Returns a clerk whose methods have proved short, and its counter.
async fn clerk(node: &Node) -> (ActorRef<Clerk>, Arc<AtomicU64>) {
    let ended = Arc::<AtomicU64>::default();
    let clerk = node.spawn(Clerk { ended: ended.clone() });
    clerk.pass(None).await.unwrap();
    clerk.try_pass(None).await.unwrap();
    clerk.count(1).await.unwrap();
    ended.store(0, SeqCst);
    (clerk, ended)
}

async fn node() -> Node {
    Node::builder().start().await.unwrap()
}

fn gate() -> (oneshot::Sender<()>, Option<oneshot::Receiver<()>>) {
    let (open, gate) = oneshot::channel();
    (open, Some(gate))
}

/// Otherwise the other tests would pass without ever taking this path.
#[tokio::test(start_paused = true)]
async fn a_method_goes_on_in_the_task_of_its_caller_unless_that_is_turned_off() {
    for is_allowed in [true, false] {
        let node = Node::builder().run_on_callers(is_allowed).start().await.unwrap();
        let (clerk, _) = clerk(&node).await;
        let is_here = tokio::spawn(async move { clerk.pass(None).await.unwrap() == Some(task::id()) });
        assert_eq!(is_here.await.unwrap(), is_allowed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_stops_polling_holds_up_no_other_call_message_or_stop() {
    let node = node().await;
    for other in 0..5 {
        let (clerk, ended) = clerk(&node).await;
        let (open, gate) = gate();
        let began = Instant::now();
        let mut call = clerk.pass(gate);
        assert!(poll!(&mut call).is_pending());
        open.send(()).unwrap();
        match other {
            0 => assert_eq!(clerk.ended().await, Ok(1)),
            1 => {
                let (_open, gate) = self::gate();
                clerk.pass(gate).send().unwrap();
                sleep(MS).await;
            }
            2 => drop(crate::stopping::stop_after_method(&clerk).await),
            3 => drop(clerk.stop().await),
            _ => assert_eq!(clerk.when_local(|_| ()).await, Some(())),
        }
        assert_eq!((ended.load(SeqCst), began.elapsed() <= MS), (1, true), "{other}");
        call.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_goes_on_at_the_next_tick_if_its_caller_stops_polling_or_leaks_the_call() {
    let node = node().await;
    for leaks in [false, true] {
        let (clerk, ended) = clerk(&node).await;
        let (open, gate) = gate();
        let mut call = clerk.pass(gate);
        assert!(poll!(&mut call).is_pending());
        open.send(()).unwrap();
        let call = if leaks { (std::mem::forget(call), None).1 } else { Some(call) };
        sleep(TICK + MS).await;
        assert_eq!(ended.load(SeqCst), 1);
        assert!(call.is_none_or(|call| call.now_or_never().unwrap().is_ok()));
    }
}

#[tokio::test(start_paused = true)]
async fn each_call_that_was_taken_over_gets_its_own_result() {
    let node = node().await;
    let (clerk, _) = clerk(&node).await;
    let mut calls = Vec::new();
    for _ in 0..50 {
        let mut call = clerk.count(1);
        assert!(poll!(&mut call).is_pending());
        calls.push(call);
        clerk.ended().await.unwrap();
    }
    calls.reverse();
    assert_eq!(join_all(calls).await, Vec::from_iter((1..=50).rev().map(Ok)));
}

#[tokio::test(start_paused = true)]
async fn a_kill_ends_the_method_at_once_whether_or_not_its_caller_polls() {
    let node = node().await;
    for polls in [false, true] {
        let (clerk, ended) = clerk(&node).await;
        let (open, gate) = gate();
        let began = Instant::now();
        let mut call = clerk.pass(gate);
        assert!(poll!(&mut call).is_pending());
        open.send(()).unwrap();
        let killed = ActorRef::kill(&clerk);
        assert!(!polls || poll!(&mut call).is_pending());
        killed.await.unwrap();
        assert_eq!(call.await, Err(CallError::System(SystemError::ActorStopped { outcome: Outcome::Unknown })));
        assert_eq!((ended.load(SeqCst), began.elapsed()), (0, Duration::ZERO));
    }
}

#[tokio::test(start_paused = true)]
async fn a_dropped_call_cancels_only_a_cancellable_method() {
    let node = node().await;
    let (clerk, _) = clerk(&node).await;
    let [(open, whole), (mut closed, loose)] = [gate(), gate()];
    assert!(poll!(clerk.try_pass(loose)).is_pending());
    timeout(MS, closed.closed()).await.unwrap();
    assert!(poll!(clerk.pass(whole)).is_pending());
    open.send(()).unwrap();
    assert_eq!(clerk.ended().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn deadlines_are_exact_on_both_sides_of_a_tick() {
    let node = node().await;
    for (after, phase) in [1, 19, 20, 21, 22, 39, 40, 41, 3000].into_iter().flat_map(|ms| [(ms * MS, 0), (ms * MS, 13)])
    {
        let (clerk, _) = clerk(&node).await;
        let (_open, gate) = gate();
        sleep(phase * MS).await;
        let began = Instant::now();
        let called = clerk.pass(gate).timeout(after).await;
        assert_eq!(called, Err(CallError::System(SystemError::Deadline { after, outcome: Outcome::Unknown })));
        assert_eq!(began.elapsed(), after);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_method_that_only_yields_does_not_hold_its_caller_beyond_the_deadline() {
    let node = node().await;
    let called = tokio::spawn(async move {
        let (clerk, _) = clerk(&node).await;
        for _ in 0..200 {
            clerk.count(1).await.unwrap();
        }
        clerk.count(u64::MAX).timeout(50 * MS).await
    });
    assert!(is_deadline(timeout(LONG, called).await.unwrap().unwrap()));
}

fn is_deadline<T>(called: Result<T, CallError<Never>>) -> bool {
    matches!(called, Err(CallError::System(SystemError::Deadline { .. })))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_caller_that_blocks_after_its_first_poll_does_not_stop_the_deadlines_of_others() {
    let node = node().await;
    let warm = |node: Node| async move {
        let (clerk, _) = clerk(&node).await;
        for _ in 0..200 {
            clerk.pass(None).await.unwrap();
        }
        clerk
    };
    let [first, second] = [(); 2].map(|()| tokio::spawn(warm(node.clone())));
    let first = first.await.unwrap();
    let second = second.await.unwrap();
    // The next call starts the tick's task.
    sleep(2 * TICK).await;
    let (tell, has_polled) = oneshot::channel();
    let (release, released) = mpsc::channel();
    let blocker = tokio::spawn(async move {
        let (_open, gate) = gate();
        let mut call = first.pass(gate);
        tell.send(poll!(&mut call).is_pending()).unwrap();
        released.recv_timeout(LONG)
    });
    assert!(has_polled.await.unwrap());
    let (_open, gate) = gate();
    assert!(is_deadline(tokio::spawn(async move { second.pass(gate).timeout(50 * MS).await }).await.unwrap()));
    release.send(()).unwrap();
    assert_eq!(blocker.await.unwrap(), Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_method_that_blocks_after_an_await_stays_off_its_caller_although_it_is_short_in_other_actors() {
    let node = node().await;
    let calls = tokio::spawn(async move {
        let quick = node.spawn(Clerk::default());
        let slow = node.spawn(Clerk::default());
        for _ in 0..8 {
            for _ in 0..20 {
                quick.block(None).await.unwrap();
            }
            let (release, until) = mpsc::channel();
            assert!(is_deadline(slow.block(Some(until)).timeout(2 * TICK).await));
            drop(release);
            slow.ended().await.unwrap();
        }
    });
    calls.await.unwrap();
}

#[test]
fn a_call_keeps_its_deadline_if_nothing_drives_the_runtime() {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let node = runtime.block_on(node());
    let (tell, told) = mpsc::channel();
    thread::spawn(move || {
        let (clerk, _) = runtime.block_on(clerk(&node));
        for _ in 0..200 {
            runtime.block_on(clerk.pass(None)).unwrap();
        }
        let _entered = runtime.enter();
        let (_open, gate) = gate();
        tell.send(is_deadline(block_on(clerk.pass(gate).timeout(100 * MS))))
    });
    assert_eq!(told.recv_timeout(LONG), Ok(true));
}

#[test]
fn a_call_that_moves_out_of_the_runtime_leaves_its_method_there() {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let node = runtime.block_on(node());
    let (clerk, _) = runtime.block_on(clerk(&node));
    let (open, gate) = gate();
    let mut call = clerk.pass(gate);
    assert!(runtime.block_on(async { poll!(&mut call).is_pending() }));
    open.send(()).unwrap();
    let (done, is_done) = oneshot::channel();
    thread::scope(|scope| {
        scope.spawn(|| done.send((Handle::try_current().is_err(), block_on(call).is_ok())));
        assert_eq!(runtime.block_on(is_done), Ok((true, true)));
    });
}

#[tokio::test(start_paused = true)]
async fn a_method_that_its_caller_polls_shows_in_a_snapshot() {
    let node = node().await;
    let (clerk, _) = clerk(&node).await;
    let (open, gate) = gate();
    let mut call = clerk.pass(gate);
    assert!(poll!(&mut call).is_pending());
    sleep(5 * MS).await;
    let details = node.inspect(clerk.id()).await.unwrap();
    assert_eq!(details.summary.running.unwrap().method, "pass");
    open.send(()).unwrap();
    call.await.unwrap();
}

/// Callers poll, pause, give up and send at random. Each method runs once, alone, and in its caller's order.
async fn random_callers(seed: u64) {
    let node = node().await;
    let (clerk, ended) = clerk(&node).await;
    let callers = (0..1 + seed % 3).map(|caller| {
        let clerk = clerk.clone();
        let mut state = seed * 3 + caller;
        let mut below = move |end: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % end
        };
        tokio::spawn(async move {
            let mut counts = Vec::new();
            let mut unsure = 0;
            for _ in 0..300 {
                let mut call = clerk.count(below(3));
                match (below(8), poll!(&mut call)) {
                    (_, std::task::Poll::Ready(count)) => counts.push(count.unwrap()),
                    (0, _) => unsure += 1,
                    (1, _) => counts.push((clerk.ended().await, call.await).1.unwrap()),
                    (2, _) => counts.push((yield_now().await, call.await).1.unwrap()),
                    _ => counts.push(call.await.unwrap()),
                }
            }
            assert!(counts.is_sorted_by(|earlier, later| earlier < later), "seed {seed}");
            (counts, unsure)
        })
    });
    let (counts, unsure): (Vec<_>, Vec<u64>) =
        timeout(LONG, join_all(callers)).await.unwrap().into_iter().map(Result::unwrap).unzip();
    let mut counts = counts.concat();
    let runs = clerk.ended().await.unwrap();
    counts.sort_unstable();
    assert!(counts.is_sorted_by(|earlier, later| earlier < later), "seed {seed}: two calls have one result");
    assert!((0..=unsure.iter().sum()).contains(&(runs - counts.len() as u64)), "seed {seed}: {runs} runs");
    let end = clerk.terminated();
    drop(clerk);
    timeout(LONG, end).await.unwrap();
    assert_eq!(Arc::strong_count(&ended), 1, "seed {seed}: the state is left");
}

#[tokio::test(start_paused = true)]
async fn random_callers_on_one_thread_never_need_a_tick() {
    let began = Instant::now();
    for seed in actor_testkit::seeds(300) {
        random_callers(seed).await;
    }
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn random_callers_on_four_threads() {
    for seed in actor_testkit::seeds(300) {
        random_callers(seed).await;
    }
}
