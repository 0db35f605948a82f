//! Messages that cross the goodbye of a server whose drain time is used up.

use std::time::Duration;

use distributed_actor::{ActorRef, Bytes, Limits};
use tokio::time::{Instant, sleep};

use super::plan::MS;
use crate::{support::Worker, switch::Switch};

#[tokio::test(start_paused = true)]
async fn messages_that_cross_a_goodbye_after_the_drain_time_are_reported() {
    for drain_time in [Duration::ZERO, 100 * MS, 3000 * MS] {
        for latency in [MS, 70 * MS, 400 * MS] {
            let switch = Switch::default();
            switch.wiring().latency = latency;
            let mut limits = Limits::default();
            limits.drain_time_max = drain_time;
            let server = switch.builder().limits(limits).listen("switch://a").start().await.unwrap();
            let worker = server.spawn(Worker::default());
            server.register("worker", &worker).unwrap();
            let client = switch.client().await;
            client.connect("switch://a").await.unwrap();
            let remote: ActorRef<Worker> = client.resolve(worker.id()).unwrap();
            remote.seen().await.unwrap();
            // This uses up the drain time, and no later message runs.
            worker.hang().send().unwrap();
            sleep(MS).await;
            let send = async {
                let mut accepted = 0;
                while remote.note(0, Bytes::new()).cast().await.is_ok() {
                    accepted += 1;
                    sleep(10 * MS).await;
                }
                accepted
            };
            let (accepted, ()) = tokio::join!(biased; send, server.shutdown());
            // The interrupted `hang` is a dead letter, too.
            assert_eq!(server.dead_letters() + client.dead_letters(), accepted + 1, "{drain_time:?}, {latency:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_whose_receipt_is_overdue_gets_no_round_trip_after_the_drain_time() {
    let switch = Switch::default();
    let (_server, worker) = switch.server("switch://a").await;
    let mut limits = Limits::default();
    limits.drain_time_max = 1000 * MS;
    let client = switch.builder().limits(limits).start().await.unwrap();
    client.connect("switch://a").await.unwrap();
    let remote: ActorRef<Worker> = client.resolve(worker.id()).unwrap();
    switch.wiring().stalled.insert("switch://a".into());
    remote.note(0, Bytes::new()).cast().await.unwrap();
    let begun = Instant::now();
    client.shutdown().await;
    assert!(begun.elapsed() <= 1250 * MS, "{:?}", begun.elapsed());
    assert_eq!(client.dead_letters(), 1);
}
