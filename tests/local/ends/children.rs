//! A child whose last reference is in a task that its parent's state aborts.

use std::{
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

use distributed_actor::{ActorRef, Context, Node, distributed_actor};
use tokio::task::JoinSet;

/// For how long a parent waits for references that other threads drop.
const RELEASE_TIME: Duration = Duration::from_millis(10);

struct Journal {
    is_flushed: Arc<AtomicBool>,
}

#[distributed_actor]
impl Journal {
    #[on_stop]
    fn flush(&mut self) {
        self.is_flushed.store(true, SeqCst);
    }
}

#[derive(Default)]
struct Parent {
    tasks: JoinSet<()>,
}

#[distributed_actor]
impl Parent {
    #[local]
    fn adopt(&mut self, #[ctx] ctx: &Context<Self>, journal: Journal) {
        let journal = ctx.spawn(journal);
        // With many tasks, other threads take some of them over.
        for _ in 0..50 {
            let journal = journal.clone();
            self.tasks.spawn(async move {
                let _journal = journal;
                pending().await
            });
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_end_waits_for_a_child_that_only_a_join_set_of_the_state_refers_to() {
    let node = Node::builder().start().await.unwrap();
    for run in 0..400 {
        let is_flushed = Arc::new(AtomicBool::new(false));
        let parent = node.spawn(Parent::default());
        parent.adopt(Journal { is_flushed: is_flushed.clone() }).await.unwrap();
        let ended = ActorRef::terminated(&parent);
        let begun = Instant::now();
        if run % 2 == 0 {
            ActorRef::stop(&parent).await;
        } else {
            drop(parent);
        }
        ended.await;
        // On a busy machine, the thread that drops the tasks may not run in time.
        assert!(is_flushed.load(SeqCst) || begun.elapsed() >= RELEASE_TIME, "run {run}");
    }
}
