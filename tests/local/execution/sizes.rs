//! Many timers, subscribers and watches, and long chains of actors.

use std::time::Instant;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Dispatcher, Node, Publisher, SpawnOptions, Terminated};
use futures::FutureExt;
use tokio::runtime::Builder;

use super::{
    probe::{Begin, Hooked, Probe, Script},
    way::LONG,
};

#[tokio::test(start_paused = true)]
async fn many_timers_and_children_of_one_actor_do_not_take_quadratic_time() {
    let node = Node::builder().start().await.unwrap();
    let actor = node.spawn(Hooked::default());
    let began = Instant::now();
    actor.begin(Begin::TimersAndChildren(50_000)).await.unwrap();
    assert!(began.elapsed() < LONG, "{:?}", began.elapsed());
    assert_eq!(node.actor_count(), 50_001);
}

#[test]
fn many_subscribers_do_not_take_quadratic_time() {
    let publisher = Publisher::<u32>::new();
    let began = Instant::now();
    let _kept = Vec::from_iter((0..200_000).take_while(|_| began.elapsed() < LONG).map(|_| publisher.subscribe()));
    assert_eq!(publisher.publish(0), 200_000);
}

#[tokio::test(start_paused = true)]
async fn many_watches_of_one_remote_actor_do_not_take_quadratic_time() {
    let [node, client] = Network::seeded(55).nodes().await;
    let actor = node.spawn(Probe::default());
    let began = Instant::now();
    let seen: ActorRef<Probe> = client.resolve(actor.id()).unwrap();
    let mut watches = Vec::from_iter((0..100_000).map(|_| seen.terminated()));
    watches.iter_mut().for_each(|watch| assert_eq!(watch.now_or_never(), None));
    let last = watches.pop().unwrap();
    drop(watches);
    assert!(began.elapsed() < LONG, "{:?}", began.elapsed());
    seen.plain(Script::default()).await.unwrap();
    actor.stop().await;
    assert_eq!(last.await, Terminated::Stopped);
}

#[test]
fn a_long_chain_of_actors_ends_after_its_runtime() {
    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let node = runtime.block_on(Node::builder().start()).unwrap();
    let dispatcher = Dispatcher::new();
    let plain = (0..20_000).fold(None, |next, _| Some(node.spawn(Probe { next })));
    let hooked = (0..20_000).fold(None, |_next, _| Some(node.spawn(Hooked { _next, ..Hooked::default() })));
    let options = || SpawnOptions::new().dispatcher(&dispatcher);
    let bound = (0..20_000).fold(None, |next, _| Some(node.spawn_with(Probe { next }, options())));
    runtime.spawn(async move {
        let _kept = plain;
        std::future::pending::<()>().await;
    });
    drop(runtime);
    drop((hooked, bound));
    assert_eq!(node.actor_count(), 0);
}

#[tokio::test(start_paused = true)]
async fn warm_stages_with_large_buffers_do_not_share_one_stack() {
    let node = Node::builder().start().await.unwrap();
    let dispatcher = Dispatcher::new();
    for is_bound in [false, true] {
        let mut first = None;
        for _ in 0..30 {
            let options = if is_bound { SpawnOptions::new().dispatcher(&dispatcher) } else { SpawnOptions::new() };
            let stage = node.spawn_with(Probe { next: first }, options);
            stage.stage(false).await.unwrap();
            first = Some(stage);
        }
        assert_eq!(first.unwrap().stage(true).await, Ok(29));
    }
}
