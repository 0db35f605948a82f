//! A call that was polled runs at most once, whatever its caller does with it next.

use std::{
    sync::{Arc, atomic::Ordering::SeqCst},
    time::Duration,
};

use actor_testkit::Network;
use distributed_actor::{ActorRef, Delegated, Outcome, SystemError, distributed_actor};
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

use crate::support::{Worker, place, system};

const SECOND: Duration = Duration::from_secs(1);

struct Broker(ActorRef<Worker>);

#[distributed_actor]
impl Broker {
    #[distributed]
    async fn pass_on(&mut self) -> Delegated<u64> {
        let mut call = self.0.wait(1);
        timeout(SECOND, &mut call).await.unwrap_err();
        Delegated::to(call)
    }
}

#[tokio::test(start_paused = true)]
async fn a_polled_call_is_not_sent_again() {
    for (is_remote, is_queued) in [(false, false), (false, true), (true, false), (true, true)] {
        for way in ["send", "cast", "exactly once", "delegate"] {
            let [server, client] = Network::seeded(1).nodes().await;
            let gate = Arc::new(Semaphore::new(0));
            let worker = Worker::gated(&gate);
            let begun = worker.begun.clone();
            let (local, remote) = place(&server, &client, worker).await;
            let actor = if is_remote { &remote } else { &local };
            if is_queued {
                local.sleep(2 * SECOND).send().unwrap();
            }
            let mut call = actor.wait(1);
            if way != "delegate" {
                timeout(SECOND, &mut call).await.unwrap_err();
            }
            let error = match way {
                "send" => call.send().unwrap_err(),
                "cast" => call.cast().await.unwrap_err(),
                "exactly once" => system(call.exactly_once().await),
                _ => system(actor.system().spawn(Broker(actor.clone())).pass_on().await),
            };
            let case = format!("{way}, remote: {is_remote}, queued: {is_queued}");
            assert_eq!((error.outcome(), error), (Outcome::Unknown, SystemError::Cancelled), "{case}");
            gate.add_permits(2);
            sleep(5 * SECOND).await;
            assert_eq!(begun.load(SeqCst), usize::from(!is_queued), "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_has_ended_is_not_sent_again() {
    let [server, client] = Network::seeded(2).nodes().await;
    let (local, remote) = place(&server, &client, Worker::default()).await;
    for (number, actor) in [(1, &local), (2, &remote)] {
        let mut call = actor.wait(number);
        assert_eq!((&mut call).await, Ok(number));
        assert_eq!(call.send(), Err(SystemError::Cancelled));
    }
    assert_eq!(remote.seen().await, Ok(vec![1, 2]));
}

#[tokio::test(start_paused = true)]
async fn a_polled_call_that_gets_options_runs_once() {
    let [server, client] = Network::seeded(3).nodes().await;
    let gate = Arc::new(Semaphore::new(0));
    let (local, remote) = place(&server, &client, Worker::gated(&gate)).await;
    for (number, actor) in [(1, &local), (2, &remote)] {
        let mut call = actor.wait(number);
        timeout(SECOND, &mut call).await.unwrap_err();
        gate.add_permits(1);
        assert_eq!(call.timeout(SECOND).metadata("key", "value").await, Ok(number));
    }
    assert_eq!(remote.seen().await, Ok(vec![1, 2]));
}
