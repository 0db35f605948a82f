//! What an actor owns ends with it. `end_simulation` draws these cases at random; here are those that need real things.

use std::{
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
        mpsc,
    },
    time::Duration,
};

use distributed_actor::{
    ActorRef, Context, Delegated, Limits, Node, Overflow, SpawnOptions, Terminated, distributed_actor,
    supervision::{Backoff, Child, Strategy, Supervisor},
};
use futures::{StreamExt, future::join_all, stream};
use tokio::{
    net::TcpListener,
    runtime::Builder,
    sync::oneshot,
    time::{Instant, sleep, timeout},
};

const SECOND: Duration = Duration::from_secs(1);
/// The longest wait for what has to happen.
const LONG: Duration = Duration::from_secs(30);

type Start = Box<dyn FnOnce(&Context<Owner>) -> std::io::Result<()> + Send>;

struct Owner {
    at_start: Option<Start>,
    done: Arc<AtomicU32>,
}

fn owner(done: &Arc<AtomicU32>, at_start: impl FnOnce(&Context<Owner>) + Send + 'static) -> Owner {
    let at_start: Start = Box::new(|ctx| {
        at_start(ctx);
        Ok(())
    });
    Owner { at_start: Some(at_start), done: done.clone() }
}

#[distributed_actor]
impl Owner {
    #[on_start]
    fn start(&mut self, #[ctx] ctx: &Context<Self>) -> std::io::Result<()> {
        self.at_start.take().unwrap()(ctx)
    }

    #[distributed]
    async fn work(&mut self, millis: u64) {
        sleep(Duration::from_millis(millis)).await;
        self.done.fetch_add(1, SeqCst);
    }

    #[distributed]
    async fn step(&mut self, left: u32, #[ctx] ctx: &Context<Self>) {
        self.work(100).await;
        if left > 1 {
            ctx.actor_ref().step(left - 1).send().unwrap();
        }
    }

    #[distributed]
    async fn again(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.call_after(SECOND, |me| me.again());
        self.work(1200).await;
    }

    #[distributed]
    fn flushed(&mut self, #[ctx] ctx: &Context<Self>) -> Delegated<bool> {
        let (flush, flushed) = oneshot::channel();
        ctx.after(SECOND, move |_, _| _ = flush.send(()));
        self.reply_after(flushed)
    }

    #[local]
    fn reply_after(&mut self, flushed: oneshot::Receiver<()>) -> Delegated<bool> {
        Delegated::new(async { flushed.await.is_ok() })
    }

    #[distributed(spawn)]
    async fn create(#[ctx] ctx: &Context<Self>) -> Self {
        ctx.call_every(SECOND, |me| me.work(0));
        sleep(2 * SECOND).await;
        owner(ctx.get(), |_| ())
    }

    #[distributed]
    fn crash(&mut self) {
        std::panic::resume_unwind(Box::new(()));
    }

    #[distributed]
    fn ping(&self) {}
}

async fn node() -> Node {
    Node::builder().start().await.unwrap()
}

/// Returns an actor that binds the port of the last one, and attaches the listener.
fn listening(address: Arc<Mutex<SocketAddr>>, refused: Arc<AtomicU32>) -> Owner {
    let at_start: Start = Box::new(move |ctx| {
        let mut address = address.lock().unwrap();
        let listener = std::net::TcpListener::bind(*address).inspect_err(|_| _ = refused.fetch_add(1, SeqCst))?;
        *address = listener.local_addr()?;
        listener.set_nonblocking(true)?;
        let listener = TcpListener::from_std(listener)?;
        ctx.attach(stream::poll_fn(move |cx| listener.poll_accept(cx).map(Some)), |me, _| me.ping());
        Ok(())
    });
    Owner { at_start: Some(at_start), done: Arc::default() }
}

#[test]
fn the_port_of_an_attached_listener_is_free_at_each_restart() {
    // A child process of another test would have a copy of the listener while it starts.
    actor_testkit::in_own_process(|| {
        Builder::new_multi_thread().worker_threads(4).enable_all().build().unwrap().block_on(restart_listeners());
    });
}

async fn restart_listeners() {
    for is_pool in [false, true] {
        let node = node().await;
        let refused = Arc::new(AtomicU32::new(0));
        let address = Arc::new(Mutex::new(([127, 0, 0, 1], 0).into()));
        let counted = refused.clone();
        let make = move || listening(address.clone(), counted.clone());
        let child = if is_pool { Child::pool("server", 1, make) } else { Child::new("server", make) };
        let supervisor = Supervisor::builder(Strategy::OneForOne).intensity(1000, SECOND);
        let tree = supervisor.child(child.backoff(Backoff::none())).start(&node).await.unwrap();
        let server: ActorRef<Owner> = tree.child("server").unwrap();
        for round in 0..300 {
            if round % 2 == 0 {
                drop(server.crash().await.unwrap_err())
            } else {
                ActorRef::kill(&server).await.unwrap()
            }
            server.ping().await.unwrap();
        }
        assert_eq!(refused.load(SeqCst), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_timer_of_a_slow_constructor_runs_after_a_restart() {
    let done = Arc::new(AtomicU32::new(0));
    let node = Node::builder().provide(done.clone()).start().await.unwrap();
    let tree = Supervisor::builder(Strategy::OneForOne).child(Child::new("it", Owner::spawn_create()));
    let tree = tree.start(&node).await.unwrap();
    tree.child::<Owner>("it").unwrap().crash().await.unwrap_err();
    sleep(10 * SECOND).await;
    assert!(done.load(SeqCst) >= 7);
}

/// Takes a moment to be dropped, so that an end which does not wait for that comes first.
struct SlowDrop(Arc<AtomicBool>);

impl Drop for SlowDrop {
    fn drop(&mut self) {
        std::thread::sleep(Duration::from_millis(20));
        self.0.store(true, SeqCst);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn another_node_hears_of_the_end_when_the_stream_is_gone() {
    let node = Node::builder().trust(|_| true).listen("tcp://127.0.0.1:0").start().await.unwrap();
    let client = self::node().await;
    for (is_pool, is_kill) in [(false, false), (false, true), (true, false), (true, true)] {
        let is_dropped = Arc::new(AtomicBool::new(false));
        let flag = is_dropped.clone();
        let make = move || {
            let held = SlowDrop(flag.clone());
            let items = stream::pending().inspect(move |()| _ = &held);
            owner(&Arc::default(), |ctx| drop(ctx.attach(items, |me, ()| me.ping())))
        };
        let near = if is_pool { node.spawn_pool(1, make) } else { node.spawn(make()) };
        node.register("owner", &near).unwrap();
        let far: ActorRef<Owner> = client.lookup(node.address(), "owner").await.unwrap();
        far.ping().await.unwrap();
        if is_kill {
            ActorRef::kill(&far).await.unwrap();
        } else {
            // The watch arrives while the actor ends.
            drop(near.stop());
            far.terminated().await;
        }
        assert!(is_dropped.load(SeqCst), "{is_pool} {is_kill}");
        near.terminated().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_shutdown_waits_for_the_tasks_of_an_actor_without_references() {
    let node = node().await;
    let is_dropped = Arc::new(AtomicBool::new(false));
    let held = SlowDrop(is_dropped.clone());
    let task = async move {
        let _held = held;
        std::future::pending().await
    };
    node.spawn(owner(&Arc::default(), |ctx| drop(ctx.spawn_task(task)))).ping().await.unwrap();
    node.shutdown().await;
    assert!(is_dropped.load(SeqCst));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_end_waits_for_a_task_without_an_await_only_as_long_as_for_a_hook() {
    let mut limits = Limits::default();
    limits.hook_time_max = SECOND / 5;
    let node = Node::builder().limits(limits).start().await.unwrap();
    let (runs, is_running) = oneshot::channel();
    let (release, released) = mpsc::channel::<()>();
    let actor = node.spawn(owner(&Arc::default(), |ctx| {
        ctx.spawn_task(async move {
            runs.send(()).unwrap();
            let _ = released.recv();
        });
    }));
    is_running.await.unwrap();
    let began = Instant::now();
    timeout(LONG, ActorRef::kill(&actor)).await.unwrap().unwrap();
    assert!(began.elapsed() >= SECOND / 5);
    release.send(()).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_takes_no_further_item_of_a_backlog() {
    let node = node().await;
    let done = Arc::default();
    let _actor = node.spawn(owner(&done, |ctx| drop(ctx.attach(stream::repeat(400), |me, time| me.work(time)))));
    sleep(SECOND).await;
    let began = Instant::now();
    node.shutdown().await;
    assert!(began.elapsed() < Duration::from_millis(400), "{:?}", began.elapsed());
    assert_eq!((done.load(SeqCst), node.dead_letters()), (3, 0));
}

#[tokio::test(start_paused = true)]
async fn timers_that_overlap_run_while_there_is_a_reference_and_no_longer() {
    let node = node().await;
    let done = Arc::default();
    let actor = node.spawn(owner(&done, |ctx| drop([(); 2].map(|()| ctx.call_every(SECOND, |me| me.work(1200))))));
    sleep(SECOND * 27 / 2).await;
    assert_eq!(done.load(SeqCst), 10);
    let ended = actor.terminated();
    drop(actor);
    assert_eq!(timeout(LONG, ended).await, Ok(Terminated::Stopped));
    assert_eq!((done.load(SeqCst), node.dead_letters()), (12, 0));
}

#[tokio::test(start_paused = true)]
async fn the_messages_of_a_timer_do_not_keep_an_actor_alive() {
    let node = node().await;
    let done = Arc::default();
    let sends = |_: &mut Owner, ctx: &Context<Owner>| ctx.actor_ref().work(1200).send().unwrap();
    let actor = node.spawn(owner(&done, move |ctx| drop([(); 2].map(|()| ctx.every(SECOND, sends)))));
    sleep(SECOND * 3 / 2).await;
    let ended = actor.terminated();
    drop(actor);
    timeout(LONG, ended).await.unwrap();
    assert_eq!((done.load(SeqCst), node.dead_letters()), (4, 0));
}

#[tokio::test(start_paused = true)]
async fn inputs_go_on_while_accepted_work_or_a_new_reference_keeps_an_actor_alive() {
    let node = node().await;
    let done = Arc::default();
    let ticks = Arc::new(AtomicU32::new(0));
    let counted = ticks.clone();
    let actor = node.spawn(owner(&done, |ctx| drop(ctx.every(SECOND, move |_, _| _ = counted.fetch_add(1, SeqCst)))));
    actor.step(100).send().unwrap();
    let weak = actor.downgrade();
    drop(actor);
    sleep(SECOND * 17 / 2).await;
    let actor = weak.upgrade().unwrap();
    sleep(12 * SECOND).await;
    actor.ping().await.unwrap();
    assert_eq!((done.load(SeqCst), ticks.load(SeqCst), node.dead_letters()), (100, 20, 0));
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_answers_a_call_that_waits_for_a_timer() {
    let node = node().await;
    let actor = node.spawn(owner(&Arc::default(), |_| ()));
    let began = Instant::now();
    let shutdown = async {
        sleep(SECOND / 2).await;
        node.shutdown().await;
    };
    assert_eq!(tokio::join!(actor.flushed(), shutdown).0, Ok(true));
    assert_eq!(began.elapsed().as_secs(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_timer_that_is_due_during_a_shutdown_runs_when_a_reply_waits_for_it() {
    let node = node().await;
    let (flush, flushed) = oneshot::channel();
    let actor = node.spawn(owner(&Arc::default(), |ctx| drop(ctx.after(SECOND, |_, _| _ = flush.send(())))));
    actor.work(2000).send().unwrap();
    let began = Instant::now();
    let shutdown = async {
        sleep(SECOND / 2).await;
        node.shutdown().await;
    };
    assert_eq!(tokio::join!(actor.reply_after(flushed), shutdown).0, Ok(true));
    assert_eq!(began.elapsed().as_secs(), 2);
}

/// Its timers overlap for long, and one of them waits for a stream.
struct Beater(tokio::sync::Notify);

#[distributed_actor(reentrant)]
impl Beater {
    #[on_start]
    fn start(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.call_every(SECOND, |me| me.beat());
        ctx.call_every(7 * SECOND, |me| me.work());
        ctx.call_every(40 * SECOND, |me| me.work());
        ctx.attach(stream::repeat(()).then(|()| sleep(5 * SECOND)), |me, ()| me.answer());
    }

    #[local]
    async fn beat(&self) {
        self.0.notified().await;
    }

    #[local]
    fn answer(&self) {
        self.0.notify_waiters();
    }

    #[local]
    async fn work(&self) {
        sleep(60 * SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_reentrant_actor_ends_although_its_inputs_wait_for_each_other() {
    let node = node().await;
    let actor = node.spawn(Beater(tokio::sync::Notify::new()));
    sleep(50 * SECOND).await;
    let ended = actor.terminated();
    drop(actor);
    timeout(3600 * SECOND, ended).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn timers_that_start_the_next_one_do_not_prolong_a_shutdown() {
    let node = node().await;
    let _actor =
        node.spawn(owner(&Arc::default(), |ctx| drop([(); 2].map(|()| ctx.call_after(SECOND, |me| me.again())))));
    sleep(5 * SECOND).await;
    timeout(4 * SECOND, node.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn each_item_that_was_taken_has_run_or_was_reported() {
    let node = node().await;
    let taken = Arc::new(AtomicU32::new(0));
    let done = Arc::<AtomicU32>::default();
    for _ in 0..1000 {
        let counted = taken.clone();
        let items = stream::repeat_with(move || counted.fetch_add(1, SeqCst));
        let actor = node.spawn(owner(&done, |ctx| drop(ctx.attach(items, |me, _| me.work(0)))));
        actor.ping().await.unwrap();
        actor.stop().await;
        assert_eq!(u64::from(taken.load(SeqCst)), u64::from(done.load(SeqCst)) + node.dead_letters());
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_evicts_only_messages() {
    let node = node().await;
    let done = Arc::default();
    let ticks = Arc::new(AtomicU32::new(0));
    let [of_every, of_after] = [(); 2].map(|()| ticks.clone());
    let actor = owner(&done, |ctx| {
        ctx.every(SECOND, move |_, _| _ = of_every.fetch_add(1, SeqCst));
        ctx.after(SECOND, move |_, _| _ = of_after.fetch_add(100, SeqCst));
        ctx.call_after(SECOND, |me| me.work(0));
    });
    let actor = node.spawn_with(actor, SpawnOptions::new().mailbox(1).overflow(Overflow::DropOldest));
    actor.work(2500).send().unwrap();
    sleep(2 * SECOND).await;
    (0..5).for_each(|_| actor.ping().send().unwrap());
    sleep(SECOND * 7 / 2).await;
    assert_eq!((ticks.load(SeqCst), done.load(SeqCst), node.dead_letters()), (104, 2, 4));
}

#[tokio::test(start_paused = true)]
async fn a_weak_reference_is_upgraded_across_a_restart_and_not_after_the_end() {
    let node = node().await;
    let child = Child::new("it", || owner(&Arc::default(), |_| ()));
    let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(&node).await.unwrap();
    let actor: ActorRef<Owner> = tree.child("it").unwrap();
    ActorRef::kill(&actor).await.unwrap();
    assert!(actor.downgrade().upgrade().is_some());
    tree.stop().await;
    assert!(actor.downgrade().upgrade().is_none());
}

/// A worker whose methods can block until `released` is unlocked.
struct Computer {
    began: tokio::sync::mpsc::UnboundedSender<()>,
    released: Arc<std::sync::RwLock<()>>,
}

#[distributed_actor]
impl Computer {
    #[distributed]
    fn compute(&self, blocks: bool) {
        if blocks {
            self.began.send(()).unwrap();
            drop(self.released.read());
        }
    }

    #[distributed]
    async fn compute_later(&self, blocks: bool) {
        tokio::task::yield_now().await;
        self.compute(blocks);
    }
}

#[test]
fn a_node_answers_while_the_workers_of_a_pool_take_all_its_threads() {
    for (threads, is_async, is_warm) in
        [(4, false, false), (4, true, false), (4, false, true), (2, false, true), (1, false, false)]
    {
        let of_server = Builder::new_multi_thread().worker_threads(threads).enable_all().build().unwrap();
        let server = of_server.block_on(Node::builder().listen("tcp://127.0.0.1:0").start()).unwrap();
        let (began, mut have_begun) = tokio::sync::mpsc::unbounded_channel();
        let gate = Arc::default();
        let released: Arc<std::sync::RwLock<()>> = Arc::clone(&gate);
        let pool = server.spawn_pool(threads, move || Computer { began: began.clone(), released: released.clone() });
        server.register("pool", &pool).unwrap();
        let closed = gate.write().unwrap();
        Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let pool: ActorRef<Computer> = node().await.lookup(server.address(), "pool").await.unwrap();
            for _ in 0..if is_warm { 500 } else { 0 } {
                join_all((0..threads).map(|_| pool.compute(false))).await;
            }
            let calls =
                join_all((0..threads).map(|_| async {
                    if is_async { pool.compute_later(true).await } else { pool.compute(true).await }
                }));
            let meanwhile = async {
                for _ in 0..threads {
                    have_begun.recv().await;
                }
                // A new connection needs all that pings do.
                let found = node().await.lookup::<Computer>(server.address(), "pool").await;
                drop(closed);
                found.unwrap();
            };
            let (results, ()) = timeout(LONG, async { tokio::join!(calls, meanwhile) }).await.unwrap();
            assert!(results.iter().all(Result::is_ok), "{results:?}");
        });
    }
}
