//! A scene in which a supervisor restarts several children.

use distributed_actor::{
    ActorRef, CallError, Node, Outcome,
    supervision::{Child, Strategy, Supervisor},
};
use futures::FutureExt;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::{MS, Plan, actors::Puppet};
use crate::{client_simulation::one_of, random::Random};

pub(super) async fn call_crashed_child(plan: Plan, random: &mut Random) {
    let node = Node::builder().start().await.unwrap();
    let strategy = one_of(random, &[Strategy::RestForOne, Strategy::OneForAll]);
    let mut builder = Supervisor::builder(strategy);
    for name in ["store", "cache", "api"] {
        let is_pool = name != "store" && random.below(3) == 0;
        builder = builder.child(if is_pool {
            Child::pool(name, 1, Puppet::default)
        } else {
            Child::new(name, Puppet::default)
        });
    }
    let tree = builder.start(&node).await.unwrap();
    let [store, cache, api]: [ActorRef<Puppet>; 3] = ["store", "cache", "api"].map(|name| tree.child(name).unwrap());
    let stranger = node.spawn_pool(2, Puppet::default);

    // The store crashes behind this gate, so that all later calls are queued behind the crash.
    let (open, gate) = oneshot::channel::<()>();
    store.run(gate.map(drop).boxed()).send().unwrap();
    store.crash().send().unwrap();
    let (report, reported) = oneshot::channel();
    let (begin, begun) = oneshot::channel();
    let callee = store.clone();
    let delay = MS * one_of(random, &[0, 5]);
    let call = Box::pin(async move {
        let _ = begin.send(());
        sleep(delay).await;
        report.send(callee.ping().await).unwrap();
    });
    match random.below(4) {
        0 => {
            // One worker of that pool waits for the store, and has to keep its call.
            let pool = stranger.clone();
            let hook = async move {
                pool.take(25 * MS).send().unwrap();
                pool.ping().await.unwrap();
                call.await;
            };
            api.run_at_stop(hook.boxed()).await.unwrap();
        }
        1 => {
            api.run(call).send().unwrap();
            begun.await.unwrap();
        }
        2 => {
            api.run(Box::pin(async move { cache.run(call).await.unwrap() })).send().unwrap();
            begun.await.unwrap();
        }
        _ => {
            cache.run(call).send().unwrap();
            begun.await.unwrap();
            api.relay(cache).send().unwrap();
        }
    }
    let crash = async {
        sleep(MS * one_of(random, &[1, 30])).await;
        drop(open);
        Instant::now()
    };
    let (of_program, of_stranger, began) = tokio::join!(store.ping(), stranger.relay(store.clone()), crash);
    of_program.unwrap();
    of_stranger.unwrap();
    api.ping().await.unwrap();
    plan.expect_within(began, 50 * MS);
    let Err(CallError::System(error)) = reported.await.unwrap() else { panic!("the call has succeeded") };
    assert_eq!(error.outcome(), Outcome::NotExecuted);
}
