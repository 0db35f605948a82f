//! A method that sends faster than its receiver works is reported.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{ActorRef, distributed_actor, health::ProblemKind};
use tokio::time::sleep;
use tracing::Level;

use super::{MS, SECOND};
use crate::log::Log;

struct Pipe;

#[distributed_actor]
impl Pipe {
    #[distributed]
    async fn pour(&self, to: ActorRef<Pipe>, count: u32, time: Duration) -> u32 {
        let mut refused = 0;
        for _ in 0..count {
            refused += u32::from(to.drip(time).cast().await.is_err());
        }
        refused
    }

    #[distributed]
    async fn drip(&mut self, time: Duration) {
        if !time.is_zero() {
            sleep(time).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_mailbox_far_beyond_its_limit_is_reported_with_the_sending_method_until_it_has_drained() {
    for (count, time, is_reported) in [(20_000, MS, true), (3000, MS, false), (20_000, Duration::ZERO, false)] {
        let (log, _guard) = Log::begin(Level::WARN);
        let node = Network::seeded(1).node().await;
        let [source, sink] = [Pipe, Pipe].map(|pipe| node.spawn(pipe));
        assert_eq!(source.pour(sink.clone(), count, time).await, Ok(0));
        sleep(2 * SECOND).await;
        let words = ["Pipe::pour", "Pipe::drip", "await a call"];
        assert_eq!(log.lines(&words).len(), usize::from(is_reported), "{}", log.text());
        let problems = node.health();
        assert_eq!(problems.len(), usize::from(is_reported), "{problems:?}");
        for problem in problems {
            assert!(problem.kind == ProblemKind::Overloaded && words.iter().all(|word| problem.message.contains(word)));
        }
        sleep(60 * SECOND).await;
        assert_eq!((node.health(), node.dead_letters()), (vec![], 0));
    }
}

#[tokio::test(start_paused = true)]
async fn the_refusal_of_a_methods_message_to_another_node_advises_a_call() {
    let (log, _guard) = Log::begin(Level::WARN);
    let [node, other] = Network::seeded(1).nodes().await;
    let sink = other.spawn(Pipe);
    let refused = node.spawn(Pipe).pour(node.resolve(sink.id()).unwrap(), 80_000, SECOND).await.unwrap();
    assert!(refused > 0);
    assert_eq!(log.lines(&["was refused", "await a call"]).len(), 1, "{}", log.text());
    assert_eq!(log.lines(&["`cast().await`"]), [""; 0]);
}
