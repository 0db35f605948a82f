//! When an end returns, all that it ends is finished and free, whichever way each part was already ending.

use std::{
    future::pending,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{ActorRef, Context, Dispatcher, Limits, Node, SpawnOptions, Terminated, distributed_actor};
use futures::future::BoxFuture;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

use crate::support::{TRANSPORTS, Worker, now, trusting_pair, until_in_time};

const FLUSH: Duration = Duration::from_millis(20);
const SECOND: Duration = Duration::from_secs(1);

/// The names of the writers that have flushed, in order.
#[derive(Clone, Default)]
struct Disk(Arc<Mutex<Vec<&'static str>>>);

impl Disk {
    fn writer(&self, name: &'static str) -> Writer {
        Writer { name, disk: self.clone(), at_stop: None }
    }

    fn flushed(&self) -> Vec<&'static str> {
        self.0.lock().unwrap().clone()
    }
}

type AtStop = Arc<dyn Fn(&Context<Writer>) -> BoxFuture<'static, ()> + Send + Sync>;

#[derive(Clone)]
struct Writer {
    name: &'static str,
    disk: Disk,
    at_stop: Option<AtStop>,
}

#[distributed_actor]
impl Writer {
    #[distributed]
    fn write(&self) {}

    #[local]
    fn bear(&self, child: Writer, #[ctx] ctx: &Context<Self>) -> ActorRef<Writer> {
        ctx.spawn(child)
    }

    #[distributed]
    async fn wait_for(&self, other: ActorRef<Worker>, time: Duration) {
        other.sleep(time).await.unwrap();
    }

    #[distributed]
    async fn take(&self, time: Duration) {
        sleep(time).await;
    }

    #[distributed]
    async fn stop_other(&self, other: ActorRef<Writer>) {
        other.stop().await;
    }

    /// Nothing but a change of `is_stopping` wakes this.
    #[distributed]
    async fn serve(&self, #[ctx] ctx: &Context<Self>) {
        std::future::poll_fn(|_| if ctx.is_stopping() { ().into() } else { std::task::Poll::Pending }).await;
    }

    #[distributed]
    async fn shut_down(&self, #[ctx] ctx: &Context<Self>) -> bool {
        ctx.system().shutdown().await;
        ctx.is_stopping()
    }

    #[distributed]
    fn link(&self, other: ActorRef<Worker>, #[ctx] ctx: &Context<Self>) {
        ctx.link(&other);
    }

    #[on_stop]
    async fn flush(&mut self, #[ctx] ctx: &Context<Self>) {
        sleep(FLUSH).await;
        if let Some(at_stop) = &self.at_stop {
            at_stop(ctx).await;
        }
        self.disk.0.lock().unwrap().push(self.name);
    }
}

async fn start() -> (Node, Disk) {
    (Node::builder().start().await.unwrap(), Disk::default())
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_the_hook_of_an_actor_without_references() {
    for drain_time in [Duration::ZERO, 10 * SECOND] {
        let mut limits = Limits::default();
        limits.drain_time_max = drain_time;
        let node = Node::builder().limits(limits).start().await.unwrap();
        let disk = Disk::default();
        node.spawn(disk.writer("plain")).write().await.unwrap();
        node.spawn_cloned(disk.writer("cloned")).write().await.unwrap();
        let worker = disk.writer("worker");
        node.spawn_pool(1, move || worker.clone()).write().await.unwrap();
        node.shutdown().await;
        let mut flushed = disk.flushed();
        flushed.sort_unstable();
        assert_eq!(flushed, ["cloned", "plain", "worker"]);
    }
}

#[tokio::test(start_paused = true)]
async fn all_actors_have_ended_only_after_the_hook_of_an_actor_without_references() {
    let (node, disk) = start().await;
    node.spawn(disk.writer("plain")).write().await.unwrap();
    node.all_actors_ended().await;
    assert_eq!(disk.flushed(), ["plain"]);
}

#[tokio::test]
async fn the_thread_of_a_dispatcher_outlives_the_hook_of_its_last_actor() {
    let (node, disk) = start().await;
    let options = SpawnOptions::new().dispatcher(&Dispatcher::thread("writer").unwrap());
    node.spawn_with(disk.writer("plain"), options).write().await.unwrap();
    node.shutdown().await;
    assert_eq!(disk.flushed(), ["plain"]);
}

struct SlowToDrop(Disk);

#[distributed_actor]
impl SlowToDrop {}

impl Drop for SlowToDrop {
    fn drop(&mut self) {
        std::thread::sleep(FLUSH);
        self.0.0.lock().unwrap().push("dropped");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_end_of_a_node_waits_for_the_drop_of_an_actor_without_references() {
    let (node, disk) = start().await;
    drop(node.spawn(SlowToDrop(disk.clone())));
    node.all_actors_ended().await;
    assert_eq!(disk.flushed().len(), 1);
    drop(node.spawn(SlowToDrop(disk.clone())));
    node.shutdown().await;
    assert_eq!(disk.flushed().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_runs_the_hook_of_an_actor_that_a_hook_has_spawned_and_kept() {
    let (node, disk) = start().await;
    let late = disk.writer("late");
    let kept = Arc::new(Mutex::new(None));
    let of_hook = kept.clone();
    let at_stop: AtStop = Arc::new(move |ctx| {
        *of_hook.lock().unwrap() = Some(ctx.system().spawn(late.clone()));
        Box::pin(async {})
    });
    let _first = node.spawn(Writer { at_stop: Some(at_stop), ..disk.writer("first") });
    node.shutdown().await;
    assert_eq!(disk.flushed(), ["first", "late"]);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_an_actor_that_a_hook_has_spawned_and_stopped() {
    type Spawn = fn(&Context<Writer>, Writer) -> ActorRef<Writer>;
    let spawns: [(&str, Spawn); 4] = [
        ("plain", |ctx, writer| ctx.system().spawn(writer)),
        ("child", |ctx, writer| ctx.spawn(writer)),
        ("cloned", |ctx, writer| ctx.system().spawn_cloned(writer)),
        ("pool", |ctx, writer| ctx.system().spawn_pool(1, move || writer.clone())),
    ];
    for (kind, spawn) in spawns {
        for stop in [ActorRef::stop, crate::stopping::stop_after_method] {
            let (node, disk) = start().await;
            let late = disk.writer(kind);
            let at_stop: AtStop = Arc::new(move |ctx| {
                let late = spawn(ctx, late.clone());
                Box::pin(async move {
                    late.write().await.unwrap();
                    drop(stop(&late));
                })
            });
            let _first = node.spawn(Writer { at_stop: Some(at_stop), ..disk.writer("first") });
            node.shutdown().await;
            assert_eq!(disk.flushed(), ["first", kind]);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_only_once_for_an_actor_that_does_not_stop() {
    let mut limits = Limits::default();
    limits.drain_time_max = Duration::ZERO;
    let node = Node::builder().limits(limits).start().await.unwrap();
    let stuck = node.spawn(Disk::default().writer("stuck"));
    stuck.take(3600 * SECOND).send().unwrap();
    sleep(FLUSH).await;
    let began = now();
    node.shutdown().await;
    assert_eq!((now() - began).as_secs(), 10);
}

#[tokio::test(start_paused = true)]
async fn a_hook_without_an_end_delays_a_shutdown_only_by_its_own_time() {
    let (node, disk) = start().await;
    drop(node.spawn(Writer { at_stop: Some(Arc::new(|_| Box::pin(pending()))), ..disk.writer("hangs") }));
    let began = now();
    node.shutdown().await;
    assert_eq!((now() - began).as_secs(), 10);
}

#[tokio::test(start_paused = true)]
async fn a_parent_has_ended_when_its_busy_child_and_its_grandchild_have() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    let child = parent.bear(disk.writer("child")).await.unwrap();
    child.bear(disk.writer("grandchild")).await.unwrap();
    child.take(SECOND).send().unwrap();
    child.wait_for(node.spawn(Worker::default()), SECOND).send().unwrap();
    drop(child);
    parent.stop().await;
    assert_eq!(disk.flushed(), ["parent", "child", "grandchild"]);
}

#[tokio::test(start_paused = true)]
async fn a_parent_does_not_wait_for_a_busy_child_that_others_refer_to() {
    for calls in [false, true] {
        let (node, disk) = start().await;
        let parent = node.spawn(disk.writer("parent"));
        let child = parent.bear(disk.writer("child")).await.unwrap();
        if calls {
            child.wait_for(node.spawn(Worker::default()), SECOND).send().unwrap();
        } else {
            child.take(SECOND).send().unwrap();
        }
        let began = now();
        parent.stop().await;
        assert!(now() - began < 2 * FLUSH, "{:?}", now() - began);
        child.write().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_parent_waits_for_a_child_that_is_stopping_although_others_refer_to_it() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    let child = parent.bear(disk.writer("child")).await.unwrap();
    drop(child.stop());
    ActorRef::kill(&parent).await.unwrap();
    assert_eq!(disk.flushed(), ["child"]);
}

#[tokio::test(start_paused = true)]
async fn a_parent_waits_for_a_child_that_only_its_sibling_refers_to() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    let second = parent.bear(disk.writer("second")).await.unwrap();
    let at_stop: AtStop = Arc::new(move |_| {
        let second = second.clone();
        Box::pin(async move { second.write().await.unwrap() })
    });
    parent.bear(Writer { at_stop: Some(at_stop), ..disk.writer("first") }).await.unwrap();
    parent.stop().await;
    assert_eq!(disk.flushed(), ["parent", "first", "second"]);
}

#[tokio::test(start_paused = true)]
async fn a_child_can_wait_for_the_end_of_its_parent() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    parent.bear(disk.writer("child")).await.unwrap().stop_other(parent.clone()).send().unwrap();
    let began = now();
    node.all_actors_ended().await;
    assert!(now() - began < SECOND, "{:?}", now() - began);
    assert_eq!(disk.flushed(), ["parent", "child"]);
}

#[tokio::test(start_paused = true)]
async fn a_child_can_call_the_actor_that_waits_for_the_end_of_its_parent() {
    let (node, disk) = start().await;
    let manager = node.spawn(disk.writer("manager"));
    let parent = node.spawn(disk.writer("parent"));
    let of_hook = manager.clone();
    let at_stop: AtStop = Arc::new(move |_| {
        let manager = of_hook.clone();
        Box::pin(async move { manager.write().await.unwrap() })
    });
    parent.bear(Writer { at_stop: Some(at_stop), ..disk.writer("child") }).await.unwrap();
    let began = now();
    manager.stop_other(parent).await.unwrap();
    assert!(now() - began < SECOND, "{:?}", now() - began);
    until_in_time(|| disk.flushed() == ["parent", "child"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_hook_that_waits_for_the_parents_end_through_a_channel_is_not_cut_short() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    let ended = Arc::new(Notify::new());
    let of_hook = ended.clone();
    let at_stop: AtStop = Arc::new(move |_| {
        let ended = of_hook.clone();
        Box::pin(async move { ended.notified().await })
    });
    parent.bear(Writer { at_stop: Some(at_stop), ..disk.writer("child") }).await.unwrap();
    parent.stop().await;
    ended.notify_one();
    node.all_actors_ended().await;
    assert_eq!(disk.flushed(), ["parent", "child"]);
}

#[tokio::test(start_paused = true)]
async fn a_kill_neither_waits_for_a_long_method_of_a_child_nor_cuts_it_short() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    parent.bear(disk.writer("child")).await.unwrap().take(60 * SECOND).send().unwrap();
    let began = now();
    ActorRef::kill(&parent).await.unwrap();
    assert!(now() - began < SECOND, "{:?}", now() - began);
    node.all_actors_ended().await;
    assert_eq!((now() - began).as_secs(), 60);
    assert_eq!(disk.flushed(), ["child"]);
}

#[tokio::test(start_paused = true)]
async fn is_stopping_is_true_in_a_child_that_only_its_ended_parent_has_referred_to() {
    let (node, disk) = start().await;
    let parent = node.spawn(disk.writer("parent"));
    parent.bear(disk.writer("abandoned")).await.unwrap().serve().send().unwrap();
    let closed = parent.bear(disk.writer("abandoned")).await.unwrap();
    closed.serve().send().unwrap();
    drop(closed.stop());
    drop(closed);
    let kept = parent.bear(disk.writer("kept")).await.unwrap();
    kept.serve().send().unwrap();
    parent.stop().await;
    assert_eq!(disk.flushed(), ["abandoned", "parent", "abandoned"]);
    assert!(timeout(SECOND, kept.write()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn is_stopping_is_true_from_the_beginning_of_a_shutdown() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let disk = Disk::default();
    let worker = disk.writer("worker");
    let actors = [
        server.spawn(disk.writer("plain")),
        server.spawn_cloned(disk.writer("cloned")),
        server.spawn_pool(1, move || worker.clone()),
    ];
    let calls = actors.each_ref().map(|actor| {
        let remote: ActorRef<Writer> = client.resolve(actor.id()).unwrap();
        tokio::spawn(async move { remote.serve().await })
    });
    until_in_time(|| server.peers().iter().any(|peer| peer.session.as_ref().is_some_and(|it| it.calls_in == 3))).await;
    sleep(FLUSH).await;
    let began = now();
    server.shutdown().await;
    assert!(now() - began < SECOND, "{:?}", now() - began);
    for call in calls {
        call.await.unwrap().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn is_stopping_is_true_in_the_method_that_has_begun_the_shutdown() {
    let (node, disk) = start().await;
    assert!(node.spawn(disk.writer("plain")).shut_down().await.unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn watchers_and_linked_actors_see_an_orderly_shutdown_as_a_stop() {
    for listen in TRANSPORTS.into_iter().cycle().take(20) {
        let (server, client) = trusting_pair(listen).await;
        client.connect(server.address()).await.unwrap();
        let disk = Disk::default();
        let plain = server.spawn(Worker::default());
        let child = plain.child().await.unwrap();
        let pool = server.spawn_pool(2, Worker::default);
        let hooked = server.spawn(disk.writer("hooked"));
        let remotes = [&plain, &child, &pool].map(|actor| client.resolve::<Worker>(actor.id()).unwrap());
        let linked = client.spawn(disk.writer("linked"));
        let mut ends: Vec<_> = remotes.iter().map(ActorRef::terminated).collect();
        ends.push(client.resolve::<Writer>(hooked.id()).unwrap().terminated());
        for remote in &remotes {
            linked.link(remote.clone()).await.unwrap();
            remote.seen().await.unwrap();
        }
        let lost = client.watch_node(server.id());
        server.shutdown().await;
        for end in ends {
            assert_eq!(end.await, Terminated::Stopped);
        }
        lost.await;
        linked.take(FLUSH).await.unwrap();
        assert!(ActorRef::is_alive(&linked));
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_or_link_that_is_under_way_when_the_shutdown_begins_sees_a_stop() {
    for latency in [FLUSH, 5 * FLUSH] {
        for rest in [Duration::ZERO, 10 * SECOND] {
            let network = Network::seeded(1);
            network.latency(latency);
            let [server, client] = network.nodes().await;
            let pool = server.spawn_pool(1, Worker::default);
            let hooked = server.spawn(Disk::default().writer("hooked"));
            let remote: ActorRef<Worker> = client.resolve(pool.id()).unwrap();
            remote.seen().await.unwrap();
            sleep(rest).await;
            let linked = client.spawn(Disk::default().writer("linked"));
            linked.link(remote.clone()).await.unwrap();
            let ends = [remote.terminated(), client.resolve::<Writer>(hooked.id()).unwrap().terminated()];
            server.shutdown().await;
            for end in ends {
                assert_eq!(end.await, Terminated::Stopped, "{latency:?}, {rest:?}");
            }
            sleep(SECOND).await;
            assert!(ActorRef::is_alive(&linked));
        }
    }
}
