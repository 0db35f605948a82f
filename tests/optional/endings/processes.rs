//! A shutdown waits for a process only while that is busy.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{
    Node, Outcome,
    process::{self, Handle, Pid, Process, mailbox},
    supervision::{Child, Strategy, Supervisor},
};
use tokio::time::{Instant, sleep};

use super::{Letters, MS, SECOND};

mailbox! {
    static JOB: Duration;
    static UNREAD: ();
}

/// Spawns a process that passes each job on when it has done it, or counts it.
fn stage(node: &Node, next: Option<Pid>, done: &Arc<AtomicUsize>) -> Pid {
    let done = done.clone();
    process::spawn(node, |mut me| async move {
        loop {
            let time = me.receive().on(JOB, Some).after(100 * SECOND, || None).await;
            let Some(time) = time else { return };
            sleep(time).await;
            match &next {
                Some(next) => JOB.cast(next, time).await.unwrap(),
                None => _ = done.fetch_add(1, SeqCst),
            }
        }
    })
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_lets_a_pipeline_of_processes_finish_and_does_not_wait_for_idle_ones() {
    let node = Network::seeded(1).node().await;
    let done = Arc::default();
    let first = (0..3).fold(None, |next, _| Some(stage(&node, next, &done))).unwrap();
    UNREAD.send(&first, ()).unwrap();
    for _ in 0..100 {
        JOB.send(&first, 10 * MS).unwrap();
    }
    let start = Instant::now();
    node.shutdown().await;
    assert_eq!((done.load(SeqCst), node.dead_letters()), (100, 1));
    assert!(start.elapsed() < 2 * SECOND, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_message_at_which_the_drain_time_ends_is_a_dead_letter_that_may_have_run() {
    let letters = Letters::default();
    let node = Network::seeded(1).node_with(|node| letters.watch(node)).await;
    let done = Arc::default();
    let pid = stage(&node, None, &done);
    for _ in 0..10 {
        JOB.send(&pid, 3 * SECOND).unwrap();
    }
    node.shutdown().await;
    assert_eq!((done.load(SeqCst), letters.count(Outcome::Unknown), letters.count(Outcome::NotExecuted)), (3, 1, 6));
}

#[tokio::test(start_paused = true)]
async fn the_final_stop_of_a_tree_lets_a_process_finish_its_last_message_and_take_no_other() {
    async fn work(mut me: Handle) {
        loop {
            sleep(me.next(JOB).await).await;
        }
    }

    let letters = Letters::default();
    let node = Network::seeded(1).node_with(|node| letters.watch(node)).await;
    let supervisor = Supervisor::builder(Strategy::OneForOne).child(Child::new("worker", || Process::new(work)));
    let tree = supervisor.start(&node).await.unwrap();
    for _ in 0..10 {
        JOB.send(&tree.child("worker").unwrap(), 2 * SECOND).unwrap();
    }
    let start = Instant::now();
    tree.stop().await;
    assert_eq!((start.elapsed().as_secs(), letters.all().len(), letters.count(Outcome::NotExecuted)), (4, 8, 8));
}
