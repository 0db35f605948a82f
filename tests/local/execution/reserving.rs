//! References that are older than their actors.

use std::assert_matches;

use actor_testkit::Network;
use distributed_actor::{ActorRef, CallError, Exit, ExitReason, Outcome, SystemError, Terminated};
use tokio::time::{Instant, sleep};

use super::{
    probe::{Log, Probe},
    rig::{Rig, SECOND, never_began, node, stopped},
};

#[tokio::test(start_paused = true)]
async fn calls_wait_for_the_actor_and_run_in_order_after_its_hook() {
    let [node, client] = Network::seeded(70).nodes().await;
    let log = Log::default();
    let (near, reserved) = node.reserve::<Rig>();
    node.register("rig", &near).unwrap();
    let far: ActorRef<Rig> = client.lookup(node.address(), "rig").await.unwrap();
    near.takes(1, 1).send().unwrap();
    assert_eq!(near.takes(9, 0).timeout(SECOND).await, never_began());
    let spawn = async {
        sleep(SECOND).await;
        let started = log.clone();
        reserved.spawn(Rig::starting(&log, move |_| started.note("start")));
    };
    let (called, ()) = tokio::join!(far.takes(2, 0), spawn);
    assert_eq!(called, Ok(*near.id()));
    assert_eq!(log.entries(), ["start", "1", "2"]);
}

#[tokio::test(start_paused = true)]
async fn a_dropped_reservation_fails_waiting_and_later_calls_with_the_cause() {
    let [node, client] = Network::seeded(70).nodes().await;
    let log = Log::default();
    let (near, reserved) = node.reserve::<Probe>();
    let far: ActorRef<Probe> = client.resolve(near.id()).unwrap();
    let call = async |probe: &ActorRef<Probe>| probe.plain(log.noting("ran")).await.unwrap_err();
    near.plain(log.noting("ran")).send().unwrap();
    let give_up = async {
        sleep(SECOND).await;
        drop(reserved);
    };
    let (here, there, ()) = tokio::join!(call(&near), call(&far), give_up);
    for error in [here, there, call(&near).await, call(&far).await] {
        assert_matches!(error, CallError::System(SystemError::UnknownActor { .. }) if error.to_string().contains("reservation was dropped"));
    }
    assert_eq!(ExitReason::from(&near.terminated().await).exit(), Exit::StartFailed);
    assert_eq!((node.dead_letters(), node.actor_count(), log.entries().len()), (1, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_kill_a_shutdown_and_a_stop_without_work_end_a_reservation_at_once() {
    for end in ["stop", "kill", "shutdown"] {
        let node = node().await;
        let log = Log::default();
        let began = Instant::now();
        let (rig, reserved) = node.reserve::<Rig>();
        let ending = async {
            match end {
                "stop" => assert_eq!(rig.stop().await, Terminated::Stopped),
                "kill" => ActorRef::kill(&rig).await.unwrap(),
                _ => node.shutdown().await,
            }
        };
        let called = match end {
            "stop" => tokio::join!(biased; ending, rig.takes(1, 0)).1,
            _ => tokio::join!(biased; rig.takes(1, 0), ending).0,
        };
        assert_eq!(called, stopped(Outcome::NotExecuted), "{end}");
        assert!(began.elapsed() < SECOND, "{end}");
        reserved.spawn(Rig::new(&log));
        sleep(10 * SECOND).await;
        assert_eq!((log.entries().len(), node.actor_count()), (0, 0), "{end}");
    }
}
