//! When a server is avoided, with callers that are rare, impatient or come in bursts.

use std::sync::atomic::Ordering::SeqCst;

use distributed_actor::ActorRef;
use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::{Clerk, Fleet, MS, SECOND, STUCK, work};

async fn with_stuck(servers: usize, stuck: usize) -> (Fleet, ActorRef<Clerk>) {
    let fleet = Fleet::of(servers).await;
    for gauges in &fleet.gauges[..stuck] {
        gauges.slowness.store(STUCK, SeqCst);
    }
    let clerk = fleet.listed().await;
    (fleet, clerk)
}

#[tokio::test(start_paused = true)]
async fn a_caller_with_a_timer_of_its_own_loses_at_most_two_calls_to_each_stuck_server() {
    let (_fleet, clerk) = with_stuck(3, 2).await;
    let mut late = 0;
    for _ in 0..500 {
        if timeout(200 * MS, clerk.work(1)).await.is_err() {
            late += 1;
        }
    }
    assert!((2..=4).contains(&late), "{late}");
}

#[tokio::test(start_paused = true)]
async fn calls_that_are_given_up_together_cost_no_server_its_share() {
    let (fleet, clerk) = with_stuck(3, 0).await;
    timeout(150 * MS, join_all((0..5).map(|_| clerk.work(300)))).await.unwrap_err();
    work(&clerk, 150).await;
    fleet.assert_even(3);
}

#[tokio::test(start_paused = true)]
async fn a_timeout_at_the_healthy_server_does_not_lead_back_to_the_stuck_one() {
    let (fleet, clerk) = with_stuck(2, 1).await;
    for _ in 0..15 {
        clerk.work(200).timeout(100 * MS).await.unwrap_err();
        for _ in 0..10 {
            drop(clerk.work(1).await);
        }
    }
    assert!(fleet.take_counts()[0] <= 3);
}

#[tokio::test(start_paused = true)]
async fn a_rare_caller_loses_few_calls_to_a_stuck_server_and_none_to_an_overloaded_one() {
    let (fleet, clerk) = with_stuck(3, 1).await;
    fleet.clog(1).await;
    let mut failed = 0;
    for _ in 0..100 {
        if clerk.work(1).await.is_err() {
            failed += 1;
        }
        sleep(30 * SECOND).await;
    }
    assert!(failed <= 6 && failed == fleet.take_counts()[0], "{failed}");
}

#[tokio::test(start_paused = true)]
async fn a_rare_caller_goes_around_a_slow_or_broken_server() {
    for (servers, pause) in [(2, 1), (3, 4), (3, 10)] {
        for (slowness, error_percentage, percentage_max) in [(99, 0, 5), (0, 100, 10)] {
            let (fleet, clerk) = with_stuck(servers, 0).await;
            fleet.gauges[0].slowness.store(slowness, SeqCst);
            fleet.gauges[0].error_percentage.store(error_percentage, SeqCst);
            for _ in 0..100 {
                drop(clerk.order(20).await);
                sleep(pause * SECOND).await;
            }
            let counts = fleet.take_counts();
            assert!(counts[0] <= percentage_max, "{counts:?}: every {pause} s, slowness {slowness}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_rare_caller_gives_healthy_servers_even_shares() {
    for (servers, ms) in [(2, 2000), (3, 20), (4, 300)] {
        let (fleet, clerk) = with_stuck(servers, 0).await;
        for _ in 0..60 {
            clerk.work(ms).await.unwrap();
            sleep(5 * SECOND).await;
        }
        fleet.assert_even(servers);
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_recovers_during_a_pause_has_its_share_of_the_next_batch() {
    let fleet = Fleet::cloned(3).await;
    let clerk = fleet.listed().await;
    fleet.gauges[0].slowness.store(STUCK, SeqCst);
    for _ in 0..2 {
        join_all((0..30).map(|_| clerk.work(1))).await;
    }
    fleet.gauges[0].slowness.store(0, SeqCst);
    sleep(90 * SECOND).await;
    fleet.take_counts();
    join_all((0..90).map(|_| clerk.work(1))).await;
    fleet.assert_even(3);
}

#[tokio::test(start_paused = true)]
async fn calls_go_around_several_stuck_servers_before_the_first_timeout() {
    let (_fleet, clerk) = with_stuck(3, 2).await;
    let call = async |number: u32| {
        sleep(number * 20 * MS).await;
        clerk.work(1).await
    };
    let failed = join_all((0..500).map(call)).await.iter().filter(|result| result.is_err()).count();
    // At most the calls of the first half second.
    assert!((2..=25).contains(&failed), "{failed}");
}

#[tokio::test(start_paused = true)]
async fn a_server_that_keeps_panicking_gets_few_calls() {
    let fleet = Fleet::cloned(2).await;
    let clerk = fleet.listed().await;
    fleet.gauges[0].panics.store(true, SeqCst);
    let mut failed = 0;
    for _ in 0..200 {
        failed += usize::from(clerk.order(1).await.is_err());
    }
    assert!((3..=4).contains(&failed), "{failed}");
}

#[tokio::test(start_paused = true)]
async fn messages_go_around_a_server_without_room() {
    for is_awaited in [true, false] {
        let (fleet, clerk) = with_stuck(3, 1).await;
        let begun = Instant::now();
        for _ in 0..9000 {
            if is_awaited { clerk.work(1).cast().await } else { clerk.work(1).send() }.unwrap();
        }
        assert!(begun.elapsed() < 15 * SECOND, "{:?}", begun.elapsed());
        sleep(60 * SECOND).await;
        // The stuck server has taken as many as a connection carries.
        let [_, second, third, _] = fleet.take_counts();
        assert_eq!(second + third, 9000 - 1024);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reset_of_the_healthy_connection_sends_no_call_to_the_stuck_server() {
    let (fleet, clerk) = with_stuck(2, 1).await;
    while clerk.work(1).await.is_ok() {}
    fleet.switch.reset_at(super::ADDRESSES[1]);
    sleep(5 * MS).await;
    work(&clerk, 100).await;
}
