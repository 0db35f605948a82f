//! `stop` first runs what the actor has accepted.

use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    task::Poll,
};

use actor_testkit::{LoopbackSystem, Network};
use distributed_actor::{
    ActorRef, Context, Node, Terminated, distributed_actor,
    supervision::{Child, Strategy, Supervisor},
};
use tokio::time::{sleep, timeout};

use super::{MS, SECOND};

macro_rules! worker {
    ($name:ident, $system:ty) => {
        /// Counts the work that it has done.
        #[derive(Clone, Default)]
        struct $name(Arc<AtomicUsize>);

        #[distributed_actor(system = $system)]
        impl $name {
            #[distributed]
            async fn work(&self) {
                sleep(10 * MS).await;
                self.0.fetch_add(1, SeqCst);
            }

            #[distributed]
            async fn wait_for_stop(&self, #[ctx] ctx: &Context<Self>) {
                poll_fn(|_| if ctx.is_stopping() { Poll::Ready(()) } else { Poll::Pending }).await;
            }

            #[distributed]
            async fn wait_for_stop_of(&self, other: ActorRef<$name>) {
                other.wait_for_stop().await.unwrap();
            }

            #[distributed]
            fn depend_on(&self, #[ctx] ctx: &Context<Self>, server: ActorRef<$name>) {
                ctx.depend_on(&server);
            }

            #[distributed]
            fn crash(&self) {
                panic!("on purpose");
            }

            #[distributed(urgent)]
            fn drop_queue(&self, #[ctx] ctx: &Context<Self>) {
                ctx.stop();
            }
        }
    };
}

worker!(Worker, Node);
worker!(Looped, LoopbackSystem);

#[tokio::test(start_paused = true)]
async fn each_kind_of_actor_learns_of_a_stop_at_once_and_then_runs_its_queue() {
    for kind in ["plain", "pool", "cloned"] {
        for is_remote in [false, true] {
            let [server, client] = Network::seeded(1).nodes().await;
            let state = Worker::default();
            let done = state.0.clone();
            let local = match kind {
                "plain" => server.spawn(state),
                "pool" => server.spawn_pool(2, move || state.clone()),
                _ => server.spawn_cloned(state),
            };
            let worker = if is_remote { client.resolve(local.id()).unwrap() } else { local.clone() };
            for _ in 0..2 {
                worker.wait_for_stop().cast().await.unwrap();
            }
            sleep(SECOND).await;
            for _ in 0..100 {
                worker.work().cast().await.unwrap();
            }
            assert_eq!(timeout(2 * SECOND, worker.stop()).await, Ok(Terminated::Stopped), "{kind}");
            assert_eq!((done.load(SeqCst), server.dead_letters()), (100, 0), "{kind}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_actor_of_another_system_runs_its_queue() {
    let system = LoopbackSystem::new();
    let state = Looped::default();
    let done = state.0.clone();
    let worker = system.spawn(state);
    worker.wait_for_stop().cast().await.unwrap();
    for _ in 0..100 {
        worker.work().cast().await.unwrap();
    }
    assert_eq!(timeout(2 * SECOND, worker.stop()).await, Ok(Terminated::Stopped));
    assert_eq!(done.load(SeqCst), 100);
}

#[tokio::test(start_paused = true)]
async fn a_server_and_its_clients_run_their_queues() {
    let [node, other] = Network::seeded(1).nodes().await;
    let state = Worker::default();
    let server = node.spawn(state.clone());
    let clients = [node.spawn(state.clone()), other.spawn(state.clone())];
    for client in &clients {
        client.depend_on(server.clone()).await.unwrap();
    }
    sleep(SECOND).await;
    for worker in clients.iter().chain([&server]) {
        worker.wait_for_stop().send().unwrap();
        (0..100).for_each(|_| worker.work().send().unwrap());
    }
    assert_eq!(timeout(3 * SECOND, server.stop()).await, Ok(Terminated::Stopped));
    assert_eq!(state.0.load(SeqCst), 300);
}

#[tokio::test(start_paused = true)]
async fn a_server_learns_of_a_stop_while_a_client_still_waits_for_it() {
    for kind in ["plain", "pool", "cloned", "supervised"] {
        let node = Network::seeded(1).node().await;
        let child = Child::new("server", Worker::default);
        let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(&node).await.unwrap();
        let server = match kind {
            "plain" => node.spawn(Worker::default()),
            "pool" => node.spawn_pool(2, Worker::default),
            "cloned" => node.spawn_cloned(Worker::default()),
            _ => tree.child("server").unwrap(),
        };
        let client = node.spawn(Worker::default());
        client.depend_on(server.clone()).await.unwrap();
        client.wait_for_stop_of(server.clone()).send().unwrap();
        sleep(SECOND).await;
        let stopped = async { if kind == "supervised" { drop(tree.stop().await) } else { drop(server.stop().await) } };
        assert!(timeout(SECOND, stopped).await.is_ok(), "{kind}");
        assert_eq!(node.dead_letters(), 0, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stop_in_an_urgent_method_drops_the_queue() {
    let node = Network::seeded(1).node().await;
    let state = Worker::default();
    let worker = node.spawn(state.clone());
    (0..100).for_each(|_| worker.work().send().unwrap());
    sleep(MS).await;
    worker.drop_queue().await.unwrap();
    worker.terminated().await;
    assert_eq!((state.0.load(SeqCst), node.dead_letters()), (1, 99));
}

#[tokio::test(start_paused = true)]
async fn a_stop_ends_only_the_state_for_which_it_was_made() {
    for crashes in [false, true] {
        let node = Network::seeded(1).node().await;
        let starts = Arc::new(AtomicUsize::new(0));
        let counted = starts.clone();
        let child = Child::new("worker", move || {
            counted.fetch_add(1, SeqCst);
            Worker::default()
        });
        let tree = Supervisor::builder(Strategy::OneForOne).child(child).start(&node).await.unwrap();
        let worker: ActorRef<Worker> = tree.child("worker").unwrap();
        worker.work().send().unwrap();
        if crashes {
            worker.crash().send().unwrap();
        }
        drop((worker.stop(), worker.stop()));
        sleep(10 * SECOND).await;
        assert_eq!((worker.work().await, starts.load(SeqCst)), (Ok(()), 2));
    }
}
