//! Entities that are ending. A shutdown does not load them again, but the call of a child does.

use std::{cell::RefCell, time::Duration};

use distributed_actor::{ActorRef, Context, MemoryStore, Node, distributed_actor};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

thread_local! {
    static LOG: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
}

fn note(line: &'static str) {
    LOG.with_borrow_mut(|log| log.push(line));
}

#[derive(Default, Serialize, Deserialize)]
struct Diary(u64);

#[distributed_actor]
impl Diary {
    #[on_start]
    fn start(&mut self) {
        note("start");
    }

    #[on_stop(always)]
    async fn flush(&self) {
        sleep(2 * SECOND).await;
        note("stop");
    }

    #[distributed]
    fn write(&mut self) {
        self.0 += 1;
        note("write");
    }

    #[distributed]
    async fn end(&mut self, #[ctx] ctx: &Context<Self>, way: String, pause: Duration) {
        sleep(pause).await;
        match &*way {
            "stop" => ctx.stop(),
            "fail" => ctx.fail("enough"),
            "delete" => ctx.delete(),
            _ => panic!("on purpose"),
        }
    }
}

async fn diary() -> (Node, ActorRef<Diary>) {
    let node = Node::builder().entities::<Diary>("Diary", MemoryStore::new()).start().await.unwrap();
    let diary = node.entity::<Diary>("anna");
    diary.write().await.unwrap();
    (node, diary)
}

#[tokio::test(start_paused = true)]
async fn an_entity_that_ends_during_a_shutdown_is_not_loaded_again() {
    for way in ["stop", "fail", "delete", "panic"] {
        // The shutdown begins during the hook, or during the method before it.
        for pause in [Duration::ZERO, 2 * SECOND] {
            let (node, diary) = diary().await;
            diary.end(way.into(), pause).send().unwrap();
            sleep(SECOND).await;
            node.shutdown().await;
            assert_eq!(LOG.take(), ["start", "write", "stop"], "{way}, {pause:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_waits_behind_the_hook_still_runs_in_a_shutdown() {
    let (node, diary) = diary().await;
    diary.end("panic".into(), Duration::ZERO).await.unwrap_err();
    diary.write().send().unwrap();
    node.shutdown().await;
    assert_eq!(LOG.take(), ["start", "write", "stop", "start", "write", "stop"]);
}

#[derive(Default, Serialize, Deserialize)]
struct Employer(u64);

#[distributed_actor]
impl Employer {
    #[distributed]
    fn begin_job_and_rest(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.spawn(Job).run(ctx.actor_ref()).send().unwrap();
        ctx.stop();
    }

    #[distributed]
    fn done(&mut self) {
        self.0 += 1;
    }

    #[distributed]
    fn jobs(&self) -> u64 {
        self.0
    }
}

struct Job;

#[distributed_actor]
impl Job {
    #[distributed]
    async fn run(&mut self, employer: ActorRef<Employer>) {
        sleep(5 * SECOND).await;
        employer.done().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_child_reports_to_an_entity_whose_state_ends_meanwhile() {
    let node = Node::builder().entities::<Employer>("Employer", MemoryStore::new()).start().await.unwrap();
    let employer = node.entity::<Employer>("a");
    employer.begin_job_and_rest().await.unwrap();
    sleep(6 * SECOND).await;
    assert_eq!(employer.jobs().await.unwrap(), 1);
}
