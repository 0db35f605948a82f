//! `ActorRef::is_alive`, and the warning of a refused `send`.

use std::time::Duration;

use actor_testkit::{CapturedLog, Network, alone_in_virtual_time, in_own_process};
use bytes::Bytes;
use distributed_actor::{ActorRef, Limits, SpawnOptions, distributed_actor};
use tokio::time::sleep;

use crate::support::{Worker, pair_with, worker};

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn a_local_actor_is_alive_until_it_panics_or_is_asked_to_stop() {
    let node = Network::seeded(1).node().await;
    let actors = [(); 4].map(|()| node.spawn(Worker::default()));
    actors.iter().for_each(|actor| actor.sleep(SECOND).send().unwrap());
    drop(actors[0].stop());
    actors[1].panic("now".into()).await.unwrap_err();
    ActorRef::kill(&actors[2]).await.unwrap();
    assert_eq!(actors.each_ref().map(ActorRef::is_alive), [false, false, false, true]);
    assert!(ActorRef::is_alive(&node.reserve::<Worker>().0));
    node.shutdown().await;
    assert!(!ActorRef::is_alive(&actors[3]));
}

#[tokio::test(start_paused = true)]
async fn a_remote_actor_is_alive_until_it_ends_or_its_node_is_lost_and_a_service_always() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let first = worker(&server, &client).await;
    let second = worker(&server, &client).await;
    server.register("worker", &first.0).unwrap();
    let all = [first.1, second.1, client.service(server.address(), "worker").unwrap()];
    let alive = async || {
        all.iter().for_each(|actor| _ = ActorRef::is_alive(actor));
        sleep(10 * SECOND).await;
        all.each_ref().map(ActorRef::is_alive)
    };
    assert_eq!(alive().await, [true, true, true]);
    first.0.stop().await;
    assert_eq!(alive().await, [false, true, true]);
    network.crash(&server);
    assert_eq!(alive().await, [false, false, true]);
}

#[tokio::test(start_paused = true)]
async fn a_remote_actor_is_alive_again_after_a_reconnect_also_through_a_weak_reference() {
    let network = Network::seeded(1);
    let [server, client] = network.nodes().await;
    let (local, remote) = worker(&server, &client).await;
    let weak = remote.downgrade();
    let is_alive = || ActorRef::is_alive(&weak.upgrade().unwrap());
    for _ in 0..2 {
        remote.seen().await.unwrap();
        assert!(is_alive());
        network.reset(&server, &client);
        sleep(SECOND).await;
        assert!(!is_alive());
    }
    remote.seen().await.unwrap();
    assert!(is_alive());
    local.stop().await;
    sleep(SECOND).await;
    assert!(!is_alive());
}

#[tokio::test(start_paused = true)]
async fn the_first_answer_uses_what_the_node_has_learned_of_an_end() {
    let [server, client] = Network::seeded(1).nodes().await;
    let (_kept, parent) = worker(&server, &client).await;
    for is_from_id in [true, false] {
        let mut actors = Vec::new();
        for _ in 0..4 {
            let (local, remote) = worker(&server, &client).await;
            let remote = if is_from_id { remote } else { parent.same(remote).await.unwrap() };
            actors.push((local, remote));
        }
        actors[0].1.stop().await;
        ActorRef::kill(&actors[1].1).await.unwrap();
        actors[2].0.stop().await;
        actors[2].1.seen().await.unwrap_err();
        let is_alive = |(_, remote): &(_, ActorRef<Worker>)| {
            [remote, &client.resolve(remote.id()).unwrap()].map(ActorRef::is_alive)
        };
        assert_eq!(Vec::from_iter(actors.iter().map(is_alive)), [[false; 2], [false; 2], [false; 2], [true; 2]]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_answer_uses_what_the_node_has_learned_of_a_peer() {
    for was_connected in [true, false] {
        let network = Network::seeded(1);
        let [server, client] = network.nodes().await;
        let (_local, remote) = worker(&server, &client).await;
        if was_connected {
            remote.seen().await.unwrap();
        }
        network.crash(&server);
        remote.seen().await.unwrap_err();
        sleep(60 * SECOND).await;
        assert!(!ActorRef::is_alive(&remote));
    }
}

#[tokio::test(start_paused = true)]
async fn an_actor_may_have_a_method_named_is_alive() {
    struct Cat;

    #[distributed_actor]
    impl Cat {
        #[distributed]
        fn is_alive(&self) -> String {
            "perhaps".into()
        }
    }

    let node = Network::seeded(1).node().await;
    assert_eq!(node.spawn(Cat).is_alive().await.unwrap(), "perhaps");
}

#[test]
fn the_first_refused_send_of_each_actor_is_logged() {
    in_own_process(|| {
        let log = CapturedLog::start();
        let mut limits = Limits::default();
        limits.calls_waiting_max = 4;
        limits.casts_in_flight_max = 4;
        alone_in_virtual_time(async {
            let (server, client) = pair_with("mem://?", limits).await;
            let small = || server.spawn_with(Worker::default(), SpawnOptions::new().mailbox(2));
            let (_kept, remote) = worker(&server, &client).await;
            for (actor, count) in
                [(small(), 10), (small(), 10), (server.spawn_pool(1, Worker::default), 1100), (remote, 100)]
            {
                let refused = (0..count).filter(|_| actor.note(1, Bytes::new()).send().is_err()).count();
                assert!(refused > 1, "{refused}");
                assert_eq!(
                    log.lines(&["WARN", "`send`", "Worker", &format!("({actor})"), "Limits::"]).len(),
                    1,
                    "{log:?}"
                );
            }
        });
    });
}
