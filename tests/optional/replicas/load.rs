//! How the calls of 1 or 30 clients spread over three servers, each of which serves one call at a time.

use std::{sync::atomic::Ordering::SeqCst, time::Duration};

use distributed_actor::{ActorRef, Outcome, SpawnOptions};
use futures::future::join_all;
use tokio::time::sleep;

use super::{ADDRESSES, Clerk, Fleet, SECOND, STUCK, work};
use crate::overload::traffic::{CAPACITY, Record, goodput, offer, outcome};

const CLIENTS: [usize; 2] = [1, 30];

struct Scene {
    fleet: Fleet,
    clerks: Vec<ActorRef<Clerk>>,
}

impl Scene {
    async fn new(clients: usize) -> Self {
        let fleet = Fleet::of(3).await;
        let clerks = join_all((0..clients).map(|_| fleet.named())).await;
        Self { fleet, clerks }
    }

    /// Offers a share of what three servers can do. The calls with odd numbers are idempotent.
    async fn offer(&self, load: f64, seconds: u32, time: Duration) -> Vec<Record> {
        let call = |number: usize, ms| {
            let clerk = self.clerks[(number.wrapping_mul(2_654_435_761) >> 7) % self.clerks.len()].clone();
            async move {
                let result = if number % 2 == 1 {
                    clerk.read(ms).timeout(time).await
                } else {
                    clerk.work(ms).timeout(time).await
                };
                result.map_err(outcome)
            }
        };
        offer(7, &[(seconds * SECOND, load * 3.0 * CAPACITY)], call).await
    }
}

fn failures(records: &[Record]) -> usize {
    records.iter().filter(|call| call.result.is_err()).count()
}

#[tokio::test(start_paused = true)]
async fn calls_spread_evenly_and_a_new_server_under_the_host_name_gets_its_share() {
    for clients in CLIENTS {
        let scene = Scene::new(clients).await;
        assert_eq!(failures(&scene.offer(0.6, 10, SECOND).await), 0);
        scene.fleet.assert_even(3);

        scene.fleet.start(3).await;
        scene.fleet.switch.wiring().host.push(ADDRESSES[3]);
        assert_eq!(failures(&scene.offer(0.6, 6, SECOND).await), 0);
        scene.fleet.take_counts();
        assert_eq!(failures(&scene.offer(0.6, 5, SECOND).await), 0);
        scene.fleet.assert_even(4);

        scene.fleet.switch.wiring().host.pop();
        assert_eq!(failures(&scene.offer(0.6, 6, SECOND).await), 0);
        scene.fleet.take_counts();
        scene.offer(0.6, 1, SECOND).await;
        assert_eq!(scene.fleet.take_counts()[3], 0);
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_calls_spread_although_one_server_answers_first() {
    let fleet = Fleet::of(3).await;
    fleet.switch.wiring().latencies.insert(ADDRESSES[0].into(), Duration::ZERO);
    let clerk = fleet.listed().await;
    assert!(join_all((0..300).map(|_| clerk.work(1).timeout(SECOND / 4))).await.iter().all(Result::is_ok));
    fleet.assert_even(3);

    let client = fleet.switch.client().await;
    for _ in 0..900 {
        work(&client.replicas(ADDRESSES[..3].to_vec(), "clerk").unwrap(), 1).await;
    }
    fleet.assert_even(3);
}

#[tokio::test(start_paused = true)]
async fn a_rolling_restart_loses_nothing_and_the_calls_spread_again() {
    for (clients, down) in [(1, 2), (1, 5), (30, 2)] {
        let scene = Scene::new(clients).await;
        let restarts = async {
            sleep(SECOND).await;
            for place in 0..3 {
                scene.fleet.server(place).shutdown().await;
                sleep(down * SECOND).await;
                scene.fleet.start(place).await;
            }
        };
        let (records, ()) = tokio::join!(scene.offer(0.6, 3 * down + 3, SECOND), restarts);
        assert_eq!(failures(&records), 0);
        assert_eq!(scene.fleet.take_runs(), records.len());
        scene.offer(0.6, 5, SECOND).await;
        scene.fleet.assert_even(3);
    }
}

#[tokio::test(start_paused = true)]
async fn calls_go_around_a_slow_or_stuck_server_until_it_recovers() {
    for clients in CLIENTS {
        for slowness in [9, STUCK] {
            let scene = Scene::new(clients).await;
            scene.fleet.gauges[0].slowness.store(slowness, SeqCst);
            let records = scene.offer(0.6, 60, SECOND).await;
            let failed = failures(&records);
            assert!(failed * 100 <= records.len(), "{failed} of {}: {clients} clients, {slowness}", records.len());

            scene.fleet.gauges[0].slowness.store(0, SeqCst);
            scene.offer(0.05, 80, SECOND).await;
            scene.fleet.take_counts();
            scene.offer(0.6, 5, SECOND).await;
            scene.fleet.assert_even(3);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_burst_after_a_pause_goes_to_the_servers_that_there_are_now() {
    let fleet = Fleet::of(2).await;
    let clerk = fleet.named().await;
    work(&clerk, 1).await;
    sleep(60 * SECOND).await;
    fleet.crash(0);
    fleet.start(0).await;
    fleet.start(2).await;
    fleet.switch.wiring().host.push(ADDRESSES[2]);
    sleep(SECOND).await;
    assert!(join_all((0..300).map(|_| clerk.work(1))).await.iter().all(Result::is_ok));
    fleet.assert_even(3);
}

#[tokio::test(start_paused = true)]
async fn calls_that_some_servers_refuse_go_to_an_idle_one() {
    for clients in CLIENTS {
        let scene = Scene::new(clients).await;
        for place in 0..2 {
            scene.fleet.clog(place).await;
            assert_eq!(failures(&scene.offer(0.2, 20, SECOND).await), 0);
        }
        for place in 0..2 {
            scene.fleet.register(place, SpawnOptions::new());
        }
        scene.offer(0.3, 10, SECOND).await;
        scene.fleet.take_counts();
        scene.offer(0.6, 5, SECOND).await;
        scene.fleet.assert_even(3);
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_fails_only_calls_in_flight_that_are_not_idempotent() {
    for clients in CLIENTS {
        let scene = Scene::new(clients).await;
        let crash = async {
            sleep(2 * SECOND).await;
            scene.fleet.gauges[1].slowness.store(STUCK, SeqCst);
            sleep(SECOND).await;
            scene.fleet.crash(1);
        };
        let (records, ()) = tokio::join!(scene.offer(0.6, 5, 5 * SECOND), crash);
        for (number, call) in records.iter().enumerate().filter(|(_, call)| call.result.is_err()) {
            assert_eq!((number % 2, call.result), (0, Err(Outcome::Unknown)));
            assert!(call.made <= 3 * SECOND && call.made + call.took >= 3 * SECOND);
        }
        assert!(clients == 1 || failures(&records) > 0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_fleet_keeps_its_goodput_and_gets_few_more_requests() {
    for clients in CLIENTS {
        let scene = Scene::new(clients).await;
        // A calm time must not save up repetitions.
        scene.offer(0.6, 30, SECOND).await;
        scene.fleet.take_arrivals();
        let records = scene.offer(2.0, 20, SECOND).await;
        let goodput = goodput(&records, 5 * SECOND..20 * SECOND, 3);
        let requests = scene.fleet.take_arrivals() as f64 / records.len() as f64;
        assert!(goodput >= 0.9 && (1.0..=1.2).contains(&requests), "{clients} clients: {goodput}, {requests}");
    }
}
