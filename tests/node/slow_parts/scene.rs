//! A server with a method that has proved short, and a client that checks whether the server goes on.

use std::{fmt::Debug, pin::pin, time::Duration};

use distributed_actor::{Limits, Node, NodeBuilder};
use futures::FutureExt;
use tokio::{
    runtime::{Builder, Runtime},
    time::sleep,
};

use super::part::{Latch, Placed, TCP, eventually, place};

const SILENCE: Duration = Duration::from_millis(1500);

/// A server with a runtime of its own, which nothing but its client wakes.
pub(super) struct Scene {
    pub(super) server: Node,
    pub(super) client: Node,
    pub(super) slow: Placed,
    pub(super) other: Placed,
    pub(super) runtime: Option<Runtime>,
}

impl Scene {
    pub(super) async fn new(configure: fn(NodeBuilder) -> NodeBuilder) -> Self {
        let mut limits = Limits::default();
        limits.ping_interval = SILENCE / 10;
        limits.silence_max = SILENCE;
        let runtime = Builder::new_multi_thread().worker_threads(4).enable_all().build().unwrap();
        let builder = Node::builder().listen(TCP).limits(limits.clone());
        let server = runtime.spawn(configure(builder).start()).await.unwrap().unwrap();
        let client = Node::builder().limits(limits).start().await.unwrap();
        let slow = place(&server, &client);
        let other = place(&server, &client);
        slow.remote.work(false).await.unwrap();
        prove_short(&slow.shared.latch, || slow.local.work(false)).await;
        Self { server, client, slow, other, runtime: Some(runtime) }
    }

    /// Checks that another actor answers while the latch blocks, and that the connection outlasts the limit for silence.
    pub(super) async fn others_go_on(&self, latch: &Latch) {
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

impl Drop for Scene {
    fn drop(&mut self) {
        self.runtime.take().unwrap().shutdown_background();
    }
}

/// Calls a method until it runs on the task that has the call. On a machine where it never does, it is simply queued.
///
/// Local calls do this best: without optimization, sending the reply takes longer than a short method may.
pub(super) async fn prove_short<F: Future<Output = Result<T, E>>, T, E: Debug>(latch: &Latch, call: impl Fn() -> F) {
    for round in 0..2000 {
        call().await.unwrap();
        if round > 50 && latch.is_passed_inline() {
            break;
        }
    }
}
