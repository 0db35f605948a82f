//! Which share of the calls a server gets that is broken, slow or has recovered. All runs are seeded by their clients' ids.

use std::{iter::repeat_n, sync::atomic::Ordering::SeqCst, time::Duration};

use distributed_actor::ActorRef;
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::{Clerk, Fleet, MS, SECOND, STUCK, work};

/// Numbers of clients, the calls that each keeps in flight, and the milliseconds of a call.
const SHAPES: [(usize, usize, u32); 4] = [(1, 1, 200), (4, 1, 500), (1, 12, 2000), (1, 60, 4000)];

/// Servers that take any number of calls at once, and callers that make one call after the other.
struct Scene {
    fleet: Fleet,
    clients: Vec<ActorRef<Clerk>>,
    in_flight: usize,
    ms: u32,
}

impl Scene {
    async fn new((clients, in_flight, ms): (usize, usize, u32)) -> Self {
        let fleet = Fleet::cloned(3).await;
        let clients = join_all((0..clients).map(|_| fleet.named())).await;
        Self { fleet, clients, in_flight, ms }
    }

    /// Calls for some time, and returns the percentage of each server.
    async fn shares(&self, time: Duration) -> [usize; 4] {
        let end = Instant::now() + time;
        let call = async |clerk: &ActorRef<Clerk>| {
            while Instant::now() < end {
                drop(clerk.order(self.ms).await);
            }
        };
        self.fleet.take_counts();
        let callers = self.clients.iter().flat_map(|clerk| repeat_n(clerk, self.in_flight));
        join_all(callers.map(call)).await;
        let counts = self.fleet.take_counts();
        counts.map(|count| (100 * count).div_ceil(counts.iter().sum()))
    }

    /// Lets time pass with few calls, which keeps the tests quick: each client begins one every 2 s.
    async fn trickle(&self, seconds: u32) {
        let call = async |clerk: &ActorRef<Clerk>, second: u32| {
            sleep(second * SECOND).await;
            drop(clerk.order(self.ms).await);
        };
        let calls = self.clients.iter().flat_map(|clerk| (0..seconds).step_by(2).map(|second| call(clerk, second)));
        join_all(calls).await;
    }

    fn set_errors(&self, percentages: [u32; 3]) {
        for (gauges, percentage) in self.fleet.gauges.iter().zip(percentages) {
            gauges.error_percentage.store(percentage, SeqCst);
        }
    }
}

fn is_even(shares: [usize; 4]) -> bool {
    shares[..3].iter().all(|share| (25..=42).contains(share))
}

#[tokio::test(start_paused = true)]
async fn a_server_that_returns_only_errors_gets_few_calls_until_it_has_recovered() {
    for shape in SHAPES {
        let scene = Scene::new(shape).await;
        scene.set_errors([100, 0, 0]);
        let shares = scene.shares(60 * SECOND).await;
        assert!(shares[0] <= 10, "{shape:?}: {shares:?}");
        scene.set_errors([0, 0, 0]);
        scene.trickle(75).await;
        let shares = scene.shares(12 * SECOND).await;
        assert!(is_even(shares), "{shape:?}: {shares:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn errors_of_all_servers_leave_the_shares_even_and_hide_no_broken_server() {
    for (shape, percentage) in [((2, 1, 300), 5), ((1, 12, 2000), 30)] {
        let scene = Scene::new(shape).await;
        scene.set_errors([percentage; 3]);
        let shares = scene.shares(60 * SECOND).await;
        assert!(is_even(shares), "{shape:?}, {percentage} %: {shares:?}");
        scene.set_errors([100, percentage, percentage]);
        let shares = scene.shares(60 * SECOND).await;
        assert!(shares[0] <= 10, "{shape:?}, {percentage} %: {shares:?}");

        let scene = Scene::new(shape).await;
        scene.set_errors([100; 3]);
        let shares = scene.shares(100 * MS).await;
        assert!(is_even(shares), "{shape:?}: {shares:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_or_stuck_server_gets_few_calls_until_it_has_recovered() {
    for (shape, slowness, seconds) in
        [((2, 1, 20), 99, 5), ((1, 1, 100), 9, 30), ((1, 1, 200), STUCK, 60), ((1, 12, 2000), STUCK, 90)]
    {
        let scene = Scene::new(shape).await;
        scene.fleet.gauges[0].slowness.store(slowness, SeqCst);
        let shares = scene.shares(seconds * SECOND).await;
        assert!(shares[0] <= 5, "{shape:?}, {slowness}: {shares:?}");
        scene.fleet.gauges[0].slowness.store(0, SeqCst);
        scene.trickle(80).await;
        let shares = scene.shares((40 * scene.ms * MS).min(8 * SECOND)).await;
        assert!(is_even(shares), "{shape:?}, {slowness}: {shares:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_few_long_calls_leave_the_shares_even() {
    let fleet = Fleet::cloned(3).await;
    let clerk = fleet.named().await;
    let call = async |caller: u32| {
        for number in 0..90 {
            clerk.work(if (number + 7 * caller).is_multiple_of(30) { 2000 } else { 20 }).await.unwrap();
        }
    };
    join_all((0..10).map(call)).await;
    fleet.assert_even(3);
}

#[tokio::test(start_paused = true)]
async fn after_a_batch_has_timed_out_at_all_servers_the_next_one_uses_all() {
    for (ms, successes, pause) in [(2000, 1, 0), (2000, 50, 0), (2000, 1, 5), (50, 1, 0), (50, 50, 3)] {
        let fleet = Fleet::of(3).await;
        let clerk = fleet.named().await;
        work(&clerk, 10).await;
        assert!(join_all((0..90).map(|_| clerk.work(ms).timeout(SECOND))).await.iter().any(Result::is_err));
        sleep(pause * SECOND).await;
        work(&clerk, successes).await;
        fleet.take_counts();
        let results = join_all((0..90).map(|_| clerk.work(25).timeout(SECOND))).await;
        assert!(results.iter().all(Result::is_ok), "{ms}, {successes}, {pause}: {:?}", fleet.take_counts());
    }
}

#[tokio::test(start_paused = true)]
async fn calls_that_follow_a_pattern_spread_as_well() {
    for servers in [2, 3, 4] {
        let fleet = Fleet::of(servers).await;
        let clerk = fleet.named().await;
        let mut subscriptions = [0; 4];
        for _ in 0..120 {
            work(&clerk, servers - 1).await;
            fleet.take_counts();
            clerk.subscribe().await.unwrap();
            subscriptions[fleet.take_counts().iter().position(|count| *count == 1).unwrap()] += 1;
        }
        assert!(subscriptions[..servers].iter().all(|count| *count >= 60 / servers), "{subscriptions:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_fleet_spreads_its_calls_and_goes_around_its_broken_half() {
    let switch = crate::switch::Switch::default();
    switch.wiring().latency = MS;
    // Fixed ids make the run repeatable. The bounds below do not hold for each draw.
    let id_of = |number: u32| distributed_actor::NodeId::from_bits(u128::from(number) << 64 | u128::from(number));
    let mut servers = Vec::new();
    for number in 0..80 {
        let server = switch.builder().id(id_of(number + 2)).listen(format!("switch://{number}")).start().await.unwrap();
        let clerk = Clerk::default();
        clerk.0.error_percentage.store(number % 2 * 100, SeqCst);
        server.register("clerk", &server.spawn(clerk.clone())).unwrap();
        servers.push((server, clerk));
    }
    let list = distributed_actor::Servers::new(Vec::from_iter(servers.iter().map(|(server, _)| server.address())));
    let client = switch.builder().id(id_of(1)).start().await.unwrap();
    let clerk: ActorRef<Clerk> = client.replicas(list.unwrap(), "clerk").unwrap();
    let mut errors = 0;
    for _ in 0..3000 {
        errors += usize::from(clerk.order(1).await.is_err());
    }
    assert!(errors <= 300, "{errors}");
    let counts = Vec::from_iter(servers.iter().step_by(2).map(|(_, clerk)| clerk.0.begun.load(SeqCst)));
    assert!(counts.iter().all(|count| (35..=110).contains(count)), "{counts:?}");
}
