//! A method that has proved short, and then blocks its thread.

use std::{fmt::Debug, pin::pin, time::Duration};

use bytes::Bytes;
use distributed_actor::{Limits, Node, NodeBuilder, SystemError};
use futures::{FutureExt, future::join_all};
use tokio::{
    runtime::{Builder, Runtime},
    time::sleep,
};

use super::part::{CONSTRUCTOR, Latch, Part, Placed, TCP, eventually, place};
use crate::support::{LONG, system};

const SILENCE: Duration = Duration::from_millis(1500);

/// A server with a runtime of its own, which nothing but its client wakes.
struct Scene {
    server: Node,
    client: Node,
    slow: Placed,
    other: Placed,
    runtime: Option<Runtime>,
}

impl Scene {
    async fn new(configure: fn(NodeBuilder) -> NodeBuilder) -> Self {
        let mut limits = Limits::default();
        (limits.ping_interval, limits.silence_max) = (SILENCE / 10, SILENCE);
        let runtime = Builder::new_multi_thread().worker_threads(4).enable_all().build().unwrap();
        let builder = Node::builder().listen(TCP).limits(limits.clone());
        let server = runtime.spawn(configure(builder).start()).await.unwrap().unwrap();
        let client = Node::builder().limits(limits).start().await.unwrap();
        let (slow, other) = (place(&server, &client), place(&server, &client));
        slow.remote.work(false).await.unwrap();
        prove_short(&slow.shared.latch, || slow.local.work(false)).await;
        Self { server, client, slow, other, runtime: Some(runtime) }
    }

    /// Checks that another actor answers while the latch blocks, and that the connection outlasts the limit for silence.
    async fn others_go_on(&self, latch: &Latch) {
        let mut lost = pin!(self.client.watch_node(self.server.id()));
        eventually(|| latch.blocks()).await;
        for pause in [Duration::ZERO, SILENCE + SILENCE / 5] {
            sleep(pause).await;
            self.other.remote.work(false).await.unwrap();
            self.other.remote.nap().await.unwrap();
        }
        assert!(latch.blocks());
        assert_eq!((&mut lost).now_or_never(), None);
        latch.open();
    }
}

/// Calls a method until it runs on the task that has the call. On a machine where it never does, it is simply queued.
///
/// Local calls do this best: without optimization, sending the reply takes longer than a short method may.
async fn prove_short<F: Future<Output = Result<T, E>>, T, E: Debug>(latch: &Latch, call: impl Fn() -> F) {
    for round in 0..2000 {
        call().await.unwrap();
        if round > 50 && latch.is_passed_inline() {
            break;
        }
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        self.runtime.take().unwrap().shutdown_background();
    }
}

#[tokio::test]
async fn a_call_that_blocks_holds_up_only_its_actor_whose_calls_keep_their_order() {
    let scene = Scene::new(|builder| builder).await;
    let Scene { slow, other, .. } = &scene;
    // All of these leave in one write. The first one is queued, and waits for a task of the thread that blocks.
    let (before, blocking) = (other.remote.line(0, Bytes::new()), slow.remote.work(true).timeout(LONG));
    let behind = join_all((0..100).map(|number| slow.remote.line(number, Bytes::new()).timeout(LONG)));
    let others = async {
        other.remote.line(1, Bytes::new()).await.unwrap();
        scene.others_go_on(&slow.shared.latch).await;
    };
    let (before, blocked, behind, ()) = tokio::join!(biased; before, blocking, behind, others);
    assert!(behind.into_iter().chain([before, blocked]).all(|result| result.is_ok()));
    assert_eq!(slow.shared.lines(), Vec::from_iter(0..100));
    assert_eq!(other.shared.lines(), [0, 1]);
}

#[tokio::test]
async fn a_cast_that_blocks_holds_up_no_other_actor() {
    let scene = Scene::new(|builder| builder).await;
    scene.slow.remote.work(true).send().unwrap();
    scene.others_go_on(&scene.slow.shared.latch).await;
    scene.slow.remote.work(false).await.unwrap();
}

#[tokio::test]
async fn a_queued_method_that_blocks_holds_up_no_actor_that_is_ready_on_its_thread() {
    let scene = Scene::new(|builder| builder).await;
    // Calls that are polled together leave in one write. A call of a `fn` with metadata is always queued.
    scene.slow.remote.work(true).metadata("key", "value").send().unwrap();
    scene.other.remote.line(0, Bytes::new()).metadata("key", "value").send().unwrap();
    scene.others_go_on(&scene.slow.shared.latch).await;
}

#[tokio::test]
async fn an_async_fn_that_blocks_holds_up_no_other_actor_and_is_cancelled_afterwards() {
    let scene = Scene::new(|builder| builder).await;
    let (remote, latch) = (&scene.slow.remote, &scene.slow.shared.latch);
    remote.work_and_wait(false).await.unwrap();
    prove_short(latch, || scene.slow.local.work_and_wait(false)).await;
    tokio::select! {
        result = remote.work_and_wait(true).timeout(10 * LONG) => panic!("{result:?}"),
        () = eventually(|| latch.blocks()) => {}
    }
    scene.others_go_on(latch).await;
    // The gate stays shut, so the actor is free only if the rest of the method was cancelled.
    remote.work(false).await.unwrap();
}

#[tokio::test]
async fn a_constructor_that_blocks_holds_up_no_other_actor() {
    let scene = Scene::new(|builder| builder).await;
    let spawn = |blocks| scene.client.spawn_on(scene.server.id(), Part::spawn_create(blocks).timeout(LONG));
    prove_short(&CONSTRUCTOR, || spawn(false)).await;
    let (spawned, ()) = tokio::join!(spawn(true), scene.others_go_on(&CONSTRUCTOR));
    spawned.unwrap().work(false).await.unwrap();
}

#[tokio::test]
async fn a_method_that_blocks_its_callers_task_holds_up_no_connection() {
    let scene = Scene::new(|builder| builder).await;
    let listener = place(&scene.client, &scene.server);
    let (local, remote) = (scene.slow.local.clone(), listener.remote.clone());
    let caller = scene.runtime.as_ref().unwrap().spawn(async move {
        // The thread that was woken by a timer has left the sockets, and it keeps the writer that the cast wakes.
        sleep(Duration::from_millis(20)).await;
        remote.line(7, Bytes::new()).send().unwrap();
        local.work(true).await
    });
    eventually(|| listener.shared.lines() == [7]).await;
    scene.others_go_on(&scene.slow.shared.latch).await;
    caller.await.unwrap().unwrap();
}

#[cfg(feature = "optional")]
#[tokio::test]
async fn a_member_of_a_cluster_loses_only_one_of_its_own_threads_to_methods_that_block() {
    let scene = Scene::new(|builder| builder.join(None::<&str>)).await;
    let second = place(&scene.server, &scene.client);
    prove_short(&second.shared.latch, || second.local.work(false)).await;
    for part in [&scene.slow, &second] {
        part.remote.work(true).send().unwrap();
        eventually(|| part.shared.latch.blocks()).await;
    }
    scene.others_go_on(&scene.slow.shared.latch).await;
    second.shared.latch.open();
}

#[tokio::test]
async fn a_call_that_waits_behind_a_blocked_method_does_not_run_after_its_deadline() {
    let scene = Scene::new(|builder| builder).await;
    let Placed { remote, shared, .. } = &scene.slow;
    remote.work(true).send().unwrap();
    let late = remote.line(1, Bytes::new()).timeout(Duration::from_millis(50)).await;
    assert!(matches!(system(late), SystemError::Deadline { .. }));
    // This answer shows that the cancellation was read.
    scene.other.remote.work(false).await.unwrap();
    shared.latch.open();
    remote.line(2, Bytes::new()).await.unwrap();
    assert_eq!(shared.lines(), [2]);
}
