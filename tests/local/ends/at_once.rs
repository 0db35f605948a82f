//! A method ends its program without waiting for the queued messages.

use std::time::Duration;

use distributed_actor::{Context, Limits, Node, distributed_actor};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

struct Busy(mpsc::UnboundedSender<&'static str>);

#[distributed_actor]
impl Busy {
    #[local]
    async fn work(&mut self) {
        sleep(Duration::from_secs(1)).await;
    }

    #[local]
    fn close(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.system().close();
    }

    #[local]
    async fn shut_down(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.system().shutdown().await;
    }

    #[on_stop]
    fn stop(&mut self) {
        self.0.send("stopped").unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn closing_the_node_in_a_method_waits_for_no_backlog() {
    let node = Node::builder().start().await.unwrap();
    let (hooks, mut have_run) = mpsc::unbounded_channel();
    let busy = node.spawn(Busy(hooks.clone()));
    let last = node.spawn(Busy(hooks));
    (0..100).for_each(|_| busy.work().send().unwrap());
    let began = Instant::now();
    last.close().send().unwrap();
    node.all_actors_ended().await;
    assert!(began.elapsed() < Duration::from_millis(100), "{:?}", began.elapsed());
    assert_eq!(have_run.recv().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_without_drain_time_runs_the_hooks_and_skips_the_backlog() {
    let mut limits = Limits::default();
    limits.drain_time_max = Duration::ZERO;
    let node = Node::builder().limits(limits).start().await.unwrap();
    let (hooks, mut have_run) = mpsc::unbounded_channel();
    let busy = node.spawn(Busy(hooks.clone()));
    let last = node.spawn(Busy(hooks));
    (0..100).for_each(|_| busy.work().send().unwrap());
    let began = Instant::now();
    last.shut_down().send().unwrap();
    node.all_actors_ended().await;
    assert!(began.elapsed() < Duration::from_millis(1100), "{:?}", began.elapsed());
    assert_eq!([have_run.recv().await, have_run.recv().await], [Some("stopped"); 2]);
}
