//! Messages for an `async fn` that has proved short begin in a cheaper way. They keep all promises when the method then
//! waits, panics or calls its own actor.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use distributed_actor::{ActorRef, CallError, Context, Node, SystemError, Terminated, distributed_actor};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

type Log = Arc<Mutex<Vec<String>>>;

#[derive(Clone, Serialize, Deserialize)]
enum Step {
    Nothing,
    Note(u32),
    Sleep,
    Panic,
    CallBackThrough(ActorRef<Runner>),
    Flood(ActorRef<Runner>, u32),
}

struct Runner {
    log: Log,
}

/// Writes to the log when it is dropped.
struct Local(Log);

impl Drop for Local {
    fn drop(&mut self) {
        self.0.lock().unwrap().push("local dropped".into());
    }
}

#[distributed_actor]
impl Runner {
    #[distributed]
    async fn run(&mut self, #[ctx] ctx: &Context<Self>, step: Step) {
        match step {
            Step::Nothing => {}
            Step::Note(number) => self.note(number),
            Step::Sleep => {
                let _local = Local(self.log.clone());
                sleep(SECOND).await;
                self.note("slept");
            }
            Step::Panic => panic!("expected"),
            Step::CallBackThrough(other) => self.note(other.finds_deadlock(ctx.actor_ref()).await.unwrap()),
            Step::Flood(other, count) => {
                for number in 0..count {
                    other.run(Step::Note(number)).cast().await.unwrap();
                }
                self.note("flooded");
            }
        }
    }

    #[distributed]
    async fn finds_deadlock(&mut self, caller: ActorRef<Runner>) -> bool {
        matches!(caller.run(Step::Nothing).await, Err(CallError::System(SystemError::Deadlock { .. })))
    }

    #[distributed]
    async fn add(&mut self, numbers: [u64; 32]) {
        self.note(numbers.iter().sum::<u64>());
    }

    fn note(&self, entry: impl ToString) {
        self.log.lock().unwrap().push(entry.to_string());
    }
}

/// Spawns actors with one log, whose method `run` has proved short.
async fn runners<const N: usize>() -> (Node, [ActorRef<Runner>; N], Log) {
    let node = Node::builder().start().await.unwrap();
    let log = Log::default();
    let runners = [(); N].map(|()| node.spawn(Runner { log: log.clone() }));
    for runner in &runners {
        runner.run(Step::Nothing).await.unwrap();
    }
    (node, runners, log)
}

#[tokio::test(start_paused = true)]
async fn messages_behind_one_that_waits_keep_their_order() {
    let (_node, [runner], log) = runners().await;
    let steps = (0..3).map(Step::Note).chain([Step::Sleep]).chain((3..30).map(Step::Note));
    steps.for_each(|step| runner.run(step).send().unwrap());
    runner.run(Step::Nothing).await.unwrap();
    let mut expected: Vec<_> = (0..30).map(|number| number.to_string()).collect();
    expected.splice(3..3, ["slept".into(), "local dropped".into()]);
    assert_eq!(*log.lock().unwrap(), expected);
}

#[tokio::test(start_paused = true)]
async fn a_panic_ends_the_actor_and_makes_dead_letters_of_the_message_and_those_behind_it() {
    let (node, [runner], log) = runners().await;
    let steps = [Step::Note(0), Step::Note(1), Step::Panic].into_iter().chain((2..10).map(Step::Note));
    steps.for_each(|step| runner.run(step).send().unwrap());
    assert_eq!(runner.terminated().await, Terminated::Panicked);
    assert_eq!(*log.lock().unwrap(), ["0", "1"]);
    assert_eq!(node.dead_letters(), 9);
}

#[tokio::test(start_paused = true)]
async fn a_method_that_waits_is_dropped_when_its_actor_has_to_stop_at_once() {
    let (node, [runner], log) = runners().await;
    runner.run(Step::Sleep).send().unwrap();
    sleep(SECOND / 2).await;
    ActorRef::local(&runner).unwrap().erase().stop_now();
    assert_eq!(runner.terminated().await, Terminated::Stopped);
    assert_eq!(*log.lock().unwrap(), ["local dropped"]);
    assert_eq!(node.dead_letters(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_call_back_to_the_actor_of_a_message_is_a_deadlock() {
    let (_node, [runner, other], log) = runners().await;
    // The other actor's method is scheduled the first time, and runs at once the second time.
    for _ in 0..2 {
        runner.run(Step::CallBackThrough(other.clone())).send().unwrap();
        sleep(SECOND).await;
    }
    assert_eq!(*log.lock().unwrap(), ["true", "true"]);
}

#[tokio::test(start_paused = true)]
async fn a_method_that_sends_many_messages_takes_turns_with_their_receiver() {
    let (_node, [sender, receiver], log) = runners().await;
    sender.run(Step::Flood(receiver.clone(), 10_000)).await.unwrap();
    receiver.run(Step::Nothing).await.unwrap();
    let mut log = log.lock().unwrap();
    let flooded = log.iter().position(|entry| entry == "flooded").unwrap();
    assert!(flooded > 9000, "only {flooded} messages were handled while the sender ran");
    log.remove(flooded);
    assert!(log.iter().map(|entry| entry.parse::<u32>().unwrap()).eq(0..10_000));
}

#[tokio::test(start_paused = true)]
async fn long_arguments_arrive_and_do_not_enlarge_the_mailbox() {
    let (_node, [runner], log) = runners().await;
    for number in 1..=2 {
        runner.add([number; 32]).send().unwrap();
    }
    runner.run(Step::Nothing).await.unwrap();
    assert_eq!(*log.lock().unwrap(), ["32", "64"]);
    assert!(size_of::<<Runner as distributed_actor::system::Callable>::Message>() <= 48);
}
