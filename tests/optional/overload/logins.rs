//! A login does not defeat the protection against overload.

use std::{future::pending, sync::Arc, time::Duration};

use actor_testkit::{Network, seeds};
use axum::{body::Body, http::Request};
use distributed_actor::{
    ActorRef, Node, Outcome, SpawnOptions, distributed_actor,
    gateway::Gateway,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
};
use futures::future::{BoxFuture, join_all};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};
use tower::ServiceExt as _;

use super::{
    MS, SECOND,
    traffic::{Record, offer, outcome},
    with_queue_time,
};

const CONNECTIONS: u32 = 4;

/// A database with a pool of connections.
#[derive(Clone)]
struct Database(Arc<Semaphore>);

impl Database {
    fn new() -> Self {
        Self(Arc::new(Semaphore::new(CONNECTIONS as usize)))
    }

    async fn query(&self, time: Duration) {
        let _connection = self.0.acquire().await.unwrap();
        sleep(time).await;
    }
}

/// Takes as many milliseconds as the token says.
struct Login(Database);

impl Interceptor for Login {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        match call.credential().unwrap() {
            "hangs" => pending().await,
            "cached" => {}
            "far" => sleep(900 * MS).await,
            ms => self.0.query(ms.parse::<u32>().unwrap() * MS).await,
        }
        Ok(call.run().await)
    }
}

#[derive(Clone)]
struct Api(Database);

#[distributed_actor]
impl Api {
    #[distributed]
    async fn read(&self, ms: u32) {
        if ms > 0 {
            self.0.query(ms * MS).await;
        }
    }

    #[distributed(urgent)]
    fn ping(&self) {}
}

type Caller = Box<dyn Fn(String, u32, Duration) -> BoxFuture<'static, Result<(), Outcome>>>;

struct Scene {
    server: Node,
    api: ActorRef<Api>,
    call: Caller,
    _client: Node,
    _network: Network,
}

/// The lowest bits of `seed` choose the settings of production, the gateway, and a concurrency.
async fn scene(seed: u64) -> Scene {
    let network = Network::seeded(seed);
    network.latency(MS);
    let database = Database::new();
    let login = Login(database.clone());
    let server = network
        .node_with(|node| if seed & 1 == 0 { node } else { with_queue_time(node, 500 * MS) }.intercept(login))
        .await;
    let options =
        if seed & 4 == 0 { SpawnOptions::new() } else { SpawnOptions::new().concurrency(CONNECTIONS as usize) };
    server.register("api", &server.spawn_cloned_with(Api(database), options)).unwrap();
    let client = network.node_with(|node| node).await;
    let api: ActorRef<Api> = client.lookup(server.address(), "api").await.unwrap();
    let call: Caller = if seed & 2 == 0 {
        let api = api.clone();
        Box::new(move |token, ms, timeout| {
            let api = ActorRef::with_credential(&api, &token);
            Box::pin(async move { api.read(ms).timeout(timeout).await.map_err(outcome) })
        })
    } else {
        let gateway = Gateway::new(&server).expose("api").into_service().unwrap();
        Box::new(move |token, ms, timeout| {
            let request = Request::post("/api/read")
                .header("authorization", format!("Bearer {token}"))
                .header("content-type", "application/json")
                .header("grpc-timeout", format!("{}m", timeout.as_millis()));
            let response = gateway.clone().oneshot(request.body(Body::from(format!(r#"{{"ms":{ms}}}"#))).unwrap());
            Box::pin(async { if response.await.unwrap().status() == 200 { Ok(()) } else { Err(Outcome::Unknown) } })
        })
    };
    Scene { server, api, call, _client: client, _network: network }
}

/// Returns the replies in each second from `from` on.
fn rate<'a>(records: impl Iterator<Item = &'a Record>, from: Duration, until: Duration) -> f64 {
    let good = records.filter(|call| call.result.is_ok() && (from..until).contains(&(call.made + call.took)));
    good.count() as f64 / (until - from).as_secs_f64()
}

#[tokio::test(start_paused = true)]
async fn the_goodput_stays_if_a_login_uses_the_database_that_is_the_bottleneck() {
    let mut failures = Vec::new();
    for seed in seeds(40) {
        // How much of each call's 80 ms the login takes, in quarters; the load; the timeout.
        let shapes = [(4, 2.0, 1), (2, 3.0, 1), (1, 3.0, 1), (4, 10.0, 1), (2, 1.5, 3), (4, 2.0, 10), (3, 6.0, 10)];
        let (quarters, load, timeout) = shapes[seed as usize % 7];
        let timeout = timeout * SECOND;
        let scene = scene(seed).await;
        let capacity = f64::from(CONNECTIONS) / 0.08;
        let from = timeout.mul_f64(load / (load - 1.0) + 1.0);
        let until = from + 20 * SECOND + 4 * timeout;
        let call = |_, ms: u32| (scene.call)((2 * quarters * ms).to_string(), 2 * (4 - quarters) * ms, timeout);
        let is_reported = async {
            for _ in 0..(until - from).as_secs() {
                sleep(SECOND).await;
                if !scene.server.health().is_empty() {
                    return true;
                }
            }
            false
        };
        let phases = [(until, load * capacity)];
        let (records, is_reported) = tokio::join!(offer(seed, &phases, call), is_reported);
        let goodput = rate(records.iter(), from, until) / capacity;
        let report =
            format!("seed {seed} ({:03b}), {quarters} quarters, load {load}, {timeout:?}: {goodput:.3}", seed % 8);
        println!("{report}");
        if goodput < 0.85 || !is_reported {
            failures.push(report);
        }
        sleep(20 * SECOND).await;
        assert_eq!(scene.server.health(), [], "seed {seed}");
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn cached_logins_do_not_hide_the_queue_of_the_others() {
    let scene = scene(0).await;
    let capacity = f64::from(CONNECTIONS) / 0.08;
    let call =
        |number, ms: u32| (scene.call)(if number % 4 == 0 { (8 * ms).to_string() } else { "cached".into() }, 0, SECOND);
    let records = offer(1, &[(30 * SECOND, 8.0 * capacity)], call).await;
    let goodput = rate(records.iter().step_by(4), 4 * SECOND, 30 * SECOND) / capacity;
    assert!(goodput >= 0.85, "{goodput}");
}

#[tokio::test(start_paused = true)]
async fn logins_that_hang_get_no_call_of_others_refused() {
    for seed in seeds(16) {
        let scene = scene(seed).await;
        let hanging_rate = if seed % 16 < 8 { 0.5 } else { 100.0 };
        let phases = [[(60 * SECOND, hanging_rate)], [(60 * SECOND, 0.3 + seed as f64 % 3.0 * 10.0)]];
        let hanging =
            offer(seed, &phases[0], |number, _| (scene.call)("hangs".into(), 0, [20 * MS, SECOND][number % 2]));
        let others = offer(seed + 1, &phases[1], |_, ms| (scene.call)(ms.to_string(), ms, SECOND));
        let (_, records) = tokio::join!(hanging, others);
        let failed: Vec<_> =
            records.iter().filter(|call| call.result.is_err()).map(|call| (call.made, call.took)).collect();
        assert_eq!(failed, [], "seed {seed}");
        assert_eq!(scene.server.health(), [], "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn one_impatient_or_hanging_login_among_slow_ones_gets_no_call_refused() {
    for (token, timeout, rate) in [("far", 200 * MS, 50.0), ("hangs", 200 * MS, 50.0), ("hangs", SECOND, 2.0)] {
        let scene = scene(0).await;
        let phases = [(20 * SECOND, rate)];
        let odd = async {
            for _ in 0..5 {
                sleep(3 * SECOND).await;
                (scene.call)(token.into(), 0, timeout).await.unwrap_err();
            }
        };
        let (records, ()) = tokio::join!(offer(1, &phases, |_, _| (scene.call)("far".into(), 0, SECOND)), odd);
        assert!(records.iter().all(|call| call.result.is_ok()), "{token}, {timeout:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn urgent_calls_and_messages_pass_an_actor_that_refuses_calls_before_their_login() {
    let scene = scene(0).await;
    let phases = [(10 * SECOND, 200.0)];
    let load = offer(1, &phases, |_, ms| (scene.call)((8 * ms).to_string(), 0, SECOND));
    let spared = async {
        let api = ActorRef::with_credential(&scene.api, "cached");
        let mut refused = 0;
        for _ in 0..100 {
            sleep(90 * MS).await;
            api.ping().timeout(SECOND).await.unwrap();
            api.read(0).timeout(SECOND).cast().await.unwrap();
            refused += u32::from(api.read(0).timeout(SECOND).await.is_err());
        }
        refused
    };
    let (_, refused) = tokio::join!(load, spared);
    assert!(refused > 0 && scene.server.dead_letters() == 0, "{refused} refused");
}

#[tokio::test(start_paused = true)]
async fn a_job_that_keeps_the_login_busy_gets_no_more_refusals_some_time_after_an_overload() {
    for (seed, in_flight) in [(0, 20), (0, 38), (2, 38), (4, 38), (1, 18)] {
        let scene = scene(seed).await;
        let start = Instant::now();
        let phases = [(4 * SECOND, 150.0)];
        let spike = offer(seed, &phases, |_, _| (scene.call)("80".into(), 0, SECOND));
        // Each of its calls takes 20 ms for each one in flight.
        let job = join_all((0..in_flight).map(async |_| {
            let mut last_failure = Duration::ZERO;
            while start.elapsed() < 60 * SECOND {
                if (scene.call)("80".into(), 0, SECOND).await.is_err() {
                    last_failure = start.elapsed();
                    sleep(20 * MS).await;
                }
            }
            last_failure
        }));
        let last_failure = tokio::join!(spike, job).1.into_iter().max().unwrap();
        assert!((SECOND..30 * SECOND).contains(&last_failure), "seed {seed}, {in_flight}: {last_failure:?}");
    }
}
