//! The final stop of a tree, a failed tree, and the stop of actors that others wait for.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, Context, Node, Terminated, distributed_actor,
    health::ProblemKind,
    supervision::{Child, Strategy, Supervisor, SupervisorBuilder, Tree},
};
use tokio::time::{Instant, sleep, timeout};
use tracing::Level;

use super::{MS, SECOND};
use crate::log::Log;

#[derive(Clone, Default)]
struct Worker {
    hook_time: Duration,
    done: Arc<Mutex<Vec<&'static str>>>,
}

impl Worker {
    fn count(&self, event: &str) -> usize {
        self.done.lock().unwrap().iter().filter(|done| **done == event).count()
    }

    fn supervisor(&self) -> SupervisorBuilder<Node> {
        let worker = self.clone();
        Supervisor::builder(Strategy::OneForOne).child(Child::new("worker", move || worker.clone()))
    }
}

#[distributed_actor]
impl Worker {
    #[distributed]
    async fn work(&mut self, time: Duration) {
        sleep(time).await;
        self.done.lock().unwrap().push("job");
    }

    #[distributed]
    async fn report(&self, boss: ActorRef<Boss>) {
        let _ = boss.note().await;
    }

    #[distributed(urgent)]
    async fn hurry(&mut self) {
        sleep(200 * MS).await;
    }

    #[distributed]
    fn crash(&self) {
        panic!("as intended");
    }

    #[on_stop]
    async fn flush(&mut self) {
        sleep(self.hook_time).await;
        self.done.lock().unwrap().push("hook");
    }
}

#[derive(Default)]
struct Boss(Option<Tree<Node>>);

#[distributed_actor]
impl Boss {
    #[distributed]
    fn note(&self) {}

    #[distributed]
    async fn dismiss(&self, worker: ActorRef<Worker>) {
        worker.stop().await;
    }

    #[distributed]
    async fn hire(&mut self, is_tied: bool, #[ctx] ctx: &Context<Self>) -> ActorRef<Worker> {
        let supervisor = Worker::default().supervisor();
        let tree = if is_tied { supervisor.start(ctx).await } else { supervisor.start(ctx.system()).await };
        self.0.insert(tree.unwrap()).child("worker").unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn a_final_stop_begins_no_message_after_half_of_the_time_and_leaves_the_whole_time_for_the_rest() {
    for is_nested in [false, true] {
        for (time, jobs) in [(10 * MS, 100), (SECOND, 3), (2 * SECOND, 2)] {
            let node = Network::seeded(1).node().await;
            let worker = Worker { hook_time: 3 * SECOND, ..Worker::default() };
            let mut supervisor = worker.supervisor();
            if is_nested {
                supervisor = Supervisor::builder(Strategy::OneForOne).child(Child::new("below", supervisor));
            }
            let tree = supervisor.start(&node).await.unwrap();
            let parent = if is_nested { tree.supervisor("below").unwrap() } else { tree.clone() };
            let child: ActorRef<Worker> = parent.child("worker").unwrap();
            for _ in 0..100 {
                child.work(time).send().unwrap();
            }
            tree.stop().await;
            let counts = (worker.count("job"), worker.count("hook"), node.dead_letters());
            assert_eq!(counts, (jobs, 1, 100 - jobs as u64), "{time:?}, nested: {is_nested}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_final_stop_runs_a_single_message_that_has_not_begun() {
    let node = Network::seeded(1).node().await;
    let worker = Worker::default();
    let tree = worker.supervisor().start(&node).await.unwrap();
    tree.child::<Worker>("worker").unwrap().work(4 * SECOND).send().unwrap();
    tree.stop().await;
    assert_eq!((worker.count("job"), worker.count("hook")), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn calls_that_overtake_the_queue_do_not_cost_a_child_its_hook() {
    let node = Network::seeded(1).node().await;
    let worker = Worker { hook_time: 3 * SECOND, ..Worker::default() };
    let tree = worker.supervisor().start(&node).await.unwrap();
    let child: ActorRef<Worker> = tree.child("worker").unwrap();
    let hurry = async || while child.hurry().await.is_ok() {};
    tokio::join!(biased; hurry(), hurry(), tree.stop());
    assert_eq!(worker.count("hook"), 1);
}

#[tokio::test(start_paused = true)]
async fn a_queue_that_has_outlasted_the_drain_time_takes_no_time_from_the_hooks() {
    let node = Network::seeded(1).node().await;
    let worker = Worker { hook_time: 4 * SECOND, ..Worker::default() };
    let other = worker.clone();
    let tree = worker.supervisor().child(Child::new("other", move || other.clone())).start(&node).await.unwrap();
    let child: ActorRef<Worker> = tree.child("worker").unwrap();
    let other: ActorRef<Worker> = tree.child("other").unwrap();
    for _ in 0..1000 {
        child.work(100 * MS).send().unwrap();
        other.work(100 * MS).send().unwrap();
    }
    node.shutdown().await;
    assert_eq!(worker.count("hook"), 2);
}

#[tokio::test(start_paused = true)]
async fn the_tree_of_a_child_runs_its_queues_in_a_final_stop_but_not_in_a_restart() {
    for (is_restart, lost) in [(false, 0), (true, 99)] {
        let node = Network::seeded(1).node().await;
        let supervisor = Supervisor::builder(Strategy::OneForOne).child(Child::new("boss", Boss::default));
        let tree = supervisor.start(&node).await.unwrap();
        let worker = tree.child::<Boss>("boss").unwrap().hire(true).await.unwrap();
        for _ in 0..100 {
            worker.work(10 * MS).send().unwrap();
        }
        if is_restart {
            tree.restart_child("boss").await.unwrap();
        } else {
            tree.stop().await;
        }
        assert_eq!(node.dead_letters(), lost);
    }
}

#[tokio::test(start_paused = true)]
async fn an_escalation_does_not_run_the_queues() {
    let node = Network::seeded(1).node().await;
    let worker = Worker::default();
    let tree = worker.supervisor().child(Child::new("faulty", Worker::default)).start(&node).await.unwrap();
    let child: ActorRef<Worker> = tree.child("worker").unwrap();
    for _ in 0..100 {
        child.work(10 * MS).send().unwrap();
    }
    crash_twice(&tree.child("faulty").unwrap()).await;
    tree.ended().await;
    assert_eq!((worker.count("job"), node.dead_letters()), (1, 99));
}

async fn crash_twice(worker: &ActorRef<Worker>) {
    for _ in 0..2 {
        worker.crash().await.unwrap_err();
    }
    worker.terminated().await;
    sleep(SECOND).await;
}

#[tokio::test(start_paused = true)]
async fn a_node_is_not_ready_after_its_topmost_supervisor_has_failed_unnoticed() {
    let node = Network::seeded(1).node().await;
    let tree = Worker::default().supervisor().start(&node).await.unwrap();
    // A wait that has been given up watches nothing.
    timeout(MS, tree.ended()).await.unwrap_err();
    crash_twice(&tree.child("worker").unwrap()).await;
    let [problem] = &node.health()[..] else { panic!("{:?}", node.health()) };
    assert!(problem.kind == ProblemKind::SupervisorFailed && problem.message.contains("worker"), "{problem}");
    assert!(!node.is_ready());
    tree.ended().await;
    assert!(node.is_ready() && node.health().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_tree_that_is_watched_or_stopped_or_belongs_to_an_actor_leaves_its_node_ready() {
    let node = Network::seeded(1).node().await;
    let watched = Worker::default().supervisor().start(&node).await.unwrap();
    let _watch = tokio::spawn(watched.ended());
    crash_twice(&watched.child("worker").unwrap()).await;
    Worker::default().supervisor().start(&node).await.unwrap().stop().await;
    let boss = node.spawn(Boss::default());
    for is_tied in [true, false] {
        crash_twice(&boss.hire(is_tied).await.unwrap()).await;
    }
    assert_eq!(node.health(), []);
}

#[tokio::test(start_paused = true)]
async fn the_stop_of_a_reserved_actor_waits_for_the_spawn_and_runs_its_messages() {
    let [node, other] = Network::seeded(1).nodes().await;
    for sender in [&node, &other] {
        let (near, reserved) = node.reserve::<Worker>();
        let reference: ActorRef<Worker> = sender.resolve(near.id()).unwrap();
        for _ in 0..10 {
            reference.work(MS).send().unwrap();
        }
        let mut stopped = reference.stop();
        timeout(SECOND, &mut stopped).await.unwrap_err();
        let worker = Worker::default();
        reserved.spawn(worker.clone());
        assert_eq!(stopped.await, Terminated::Stopped);
        assert_eq!((worker.count("job"), worker.count("hook"), node.dead_letters()), (10, 1, 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_awaits_the_stop_of_a_worker_that_calls_it_back_is_logged_at_the_first_failure() {
    let [node, other] = Network::seeded(1).nodes().await;
    for home in [&node, &other] {
        let (log, _guard) = Log::begin(Level::WARN);
        let boss = node.spawn(Boss::default());
        let worker = home.spawn(Worker::default());
        worker.work(SECOND).send().unwrap();
        for _ in 0..3 {
            worker.report(home.resolve(boss.id()).unwrap()).send().unwrap();
        }
        let start = Instant::now();
        boss.dismiss(node.resolve(worker.id()).unwrap()).send().unwrap();
        sleep(12 * SECOND).await;
        assert_eq!(log.lines(&["Boss::note", "`ctx.pipe`"]).len(), 1, "{}", log.text());
        worker.terminated().await;
        assert_eq!((start.elapsed().as_secs(), log.lines(&["`ctx.pipe`"]).len()), (31, 1));
        // The next line about this method is due after a minute.
        sleep(60 * SECOND).await;
    }
}
