//! Faulty hooks cannot harm their node.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

use crate::support;

use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{Limits, Node, Outcome, SystemError, system::MethodInfo};
use support::{Worker, system, until_in_time};

/// Dead letters are also reported from destructors, and after a panic in the method.
#[tokio::test(start_paused = true)]
async fn a_panicking_dead_letter_hook_does_not_affect_the_node() {
    let network = Network::seeded(1);
    let a = network.node_with(|builder| builder.on_dead_letter(|_| panic!("on purpose"))).await;
    let b = network.node().await;
    let [kept, ended, panics] = [(); 3].map(|()| a.spawn(Worker::default()));
    ended.stop().await;
    b.resolve::<Worker>(ended.id()).unwrap().seen().cast().await.unwrap();
    b.resolve::<Worker>(panics.id()).unwrap().panic("on purpose".into()).cast().await.unwrap();
    until_in_time(|| a.dead_letters() == 2).await;
    assert_eq!(b.resolve::<Worker>(kept.id()).unwrap().echo(vec![1]).await.unwrap(), [1]);
}

/// A peer that is refused still learns the reason.
#[tokio::test]
async fn a_panicking_refused_connection_hook_does_not_affect_the_node() {
    let mut limits = Limits::default();
    limits.connections_per_listener_max = 1;
    let asked = Arc::new(AtomicUsize::new(0));
    let count = asked.clone();
    let hook = move |_: &_| {
        count.fetch_add(1, Ordering::SeqCst);
        panic!("on purpose");
    };
    let server = Node::builder().limits(limits).on_refused(hook).listen("tcp://127.0.0.1:0").start().await.unwrap();
    let [first, second] = [Node::builder().start().await.unwrap(), Node::builder().start().await.unwrap()];
    let worker = server.spawn(Worker::default());
    server.register("worker", &worker).unwrap();
    let remote = first.lookup::<Worker>(server.address(), "worker").await.unwrap();
    for refused in 1..=2 {
        let error = second.connect(server.address()).await.unwrap_err();
        assert!(error.to_string().contains("refused by the peer"), "{error}");
        assert_eq!(asked.load(Ordering::SeqCst), refused);
    }
    assert_eq!(remote.echo(vec![1]).await.unwrap(), [1]);
}

/// The panic refuses only its own call, not concurrent or later ones.
#[tokio::test(start_paused = true)]
async fn a_hook_that_panics_where_it_is_asked_allows_nothing() {
    let network = Network::seeded(1);
    let hook = |_: &_, method: &MethodInfo| method.method() != "seen" || panic!("on purpose");
    let a = network.node_with(|builder| builder.authorize(hook)).await;
    let b = network.node().await;
    let worker = a.spawn(Worker::default());
    let other = a.spawn(Worker::default());
    let remote = b.resolve::<Worker>(worker.id()).unwrap();
    let busy = b.resolve::<Worker>(other.id()).unwrap();
    let asks = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let error = system(remote.seen().await);
        assert_matches!(&error, SystemError::Service { why, .. } if why.contains("panicked"));
        assert_eq!(error.outcome(), Outcome::NotExecuted);
        assert_eq!(remote.echo(vec![1]).await.unwrap(), [1]);
    };
    let begun = tokio::time::Instant::now();
    let (slept, ()) = tokio::join!(async { busy.sleep(Duration::from_millis(300)).await }, asks);
    slept.unwrap();
    assert!(begun.elapsed() < Duration::from_secs(1));
}

/// The node remembers the actor and the method of the call before, but not the hook's decision.
#[tokio::test(start_paused = true)]
async fn the_authorize_hook_decides_on_each_of_several_calls_that_arrive_together() {
    let network = Network::seeded(1);
    let asked = AtomicUsize::new(0);
    let every_other = move |_: &_, method: &MethodInfo| {
        method.method() != "echo" || asked.fetch_add(1, Ordering::SeqCst).is_multiple_of(2)
    };
    let a = network.node_with(|builder| builder.authorize(every_other)).await;
    let worker = a.spawn(Worker::default());
    let remote = network.node().await.resolve::<Worker>(worker.id()).unwrap();
    let echo = |number| remote.echo(vec![number]);
    let (first, second, third, fourth) = tokio::join!(biased; echo(1), echo(2), echo(3), echo(4));
    assert_eq!((first.unwrap(), third.unwrap()), (vec![1], vec![3]));
    for refused in [second, fourth] {
        assert_matches!(system(refused), SystemError::Unauthorized { .. });
    }
}
