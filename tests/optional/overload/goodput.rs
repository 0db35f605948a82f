//! The replies that arrive in time under overload, for each kind of server and each way to reach it.

use std::{sync::Arc, time::Duration};

use actor_testkit::{Network, seeds};
use axum::{body::Body, http::Request};
use distributed_actor::{ActorRef, Gateway, MemoryStore, Node, Outcome, gateway::GatewayService, system::BoxFuture};
use tower::ServiceExt as _;

use super::{
    Hot, Kind, MS, SECOND, Service,
    traffic::{CAPACITY, goodput, not_executed, offer, outcome},
    with_queue_time,
};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Server {
    Of(Kind),
    PoolThatCompletes,
    Entity,
}

#[derive(Debug, Clone, Copy)]
enum Way {
    Local,
    Clients(usize),
    Gateway,
}

const SERVERS: [Server; 7] = [
    Server::Of(Kind::Actor),
    Server::Of(Kind::Pool),
    Server::Of(Kind::Cloned),
    Server::Of(Kind::Reentrant),
    Server::Of(Kind::ReentrantPool),
    Server::PoolThatCompletes,
    Server::Entity,
];
const WAYS: [Way; 4] = [Way::Local, Way::Clients(1), Way::Clients(30), Way::Gateway];

type Caller = Box<dyn Fn(u32, Duration) -> BoxFuture<'static, Result<(), Outcome>> + Send + Sync>;

struct Scene {
    callers: Vec<Caller>,
    places: usize,
    _nodes: Vec<Node>,
    _network: Network,
}

impl Scene {
    async fn new(seed: u64, server: Server, way: Way, queue_time_max: Duration) -> Self {
        let network = Network::seeded(seed);
        network.latency(MS);
        let node = network
            .node_with(|node| with_queue_time(node, queue_time_max).entities::<Hot>("Hot", MemoryStore::new()))
            .await;
        let places = if matches!(server, Server::Of(Kind::Actor) | Server::Entity) { 1 } else { 4 };
        let kind = if let Server::Of(kind) = server { kind } else { Kind::Pool };
        let (service, _) = kind.spawn(&node, places);
        node.register("service", &service).unwrap();
        let mut callers = Vec::new();
        let mut nodes = vec![node.clone()];
        match way {
            Way::Local => callers.push(caller(server, service, node.entity("hot"))),
            Way::Clients(count) => {
                for _ in 0..count {
                    let client = network.node().await;
                    client.connect(node.address()).await.unwrap();
                    callers.push(caller(
                        server,
                        client.service(node.address(), "service").unwrap(),
                        client.entity("hot"),
                    ));
                    nodes.push(client);
                }
            }
            Way::Gateway => {
                let gateway = Gateway::new(&node)
                    .expose("service")
                    .expose_actor("hot", &node.entity::<Hot>("hot"))
                    .expose_methods("hot", ["work"])
                    .bearer_token("secret");
                let gateway = gateway.into_service().unwrap();
                callers.push(Box::new(move |ms, timeout| Box::pin(post(gateway.clone(), server, ms, timeout))));
            }
        }
        Self { callers, places, _nodes: nodes, _network: network }
    }

    fn rate(&self, load: f64) -> f64 {
        load * CAPACITY * self.places as f64
    }

    fn call(&self, number: usize, ms: u32, timeout: Duration) -> BoxFuture<'static, Result<(), Outcome>> {
        self.callers[number % self.callers.len()](ms, timeout)
    }
}

fn caller(server: Server, service: ActorRef<dyn Service>, entity: ActorRef<Hot>) -> Caller {
    Box::new(move |ms, timeout| {
        let service = service.clone();
        let entity = entity.clone();
        Box::pin(async move {
            let result = match server {
                Server::Of(_) => service.work(ms).timeout(timeout).await,
                Server::PoolThatCompletes => service.finish(ms).timeout(timeout).await,
                Server::Entity => entity.work(ms).timeout(timeout).await,
            };
            result.map_err(outcome)
        })
    })
}

async fn post(gateway: GatewayService, server: Server, ms: u32, timeout: Duration) -> Result<(), Outcome> {
    let path = match server {
        Server::Of(_) => "/service/work",
        Server::PoolThatCompletes => "/service/finish",
        Server::Entity => "/hot/work",
    };
    let request = Request::post(path)
        .header("authorization", "Bearer secret")
        .header("content-type", "application/json")
        .header("grpc-timeout", format!("{}m", timeout.as_millis()));
    let response = gateway.oneshot(request.body(Body::from(format!(r#"{{"ms":{ms}}}"#))).unwrap()).await.unwrap();
    let (head, body) = response.into_parts();
    let body = String::from_utf8(axum::body::to_bytes(body, 1000).await.unwrap().into()).unwrap();
    match head.status.as_u16() {
        200 => return Ok(()),
        503 => assert_eq!(head.headers.get("retry-after").expect(&body), "1"),
        status => assert_eq!(status, 504, "{body}"),
    }
    Err(if body.contains("not-executed") { Outcome::NotExecuted } else { Outcome::Unknown })
}

/// Seven servers, four ways and three loads have no common factor, so 84 seeds in a row try each combination.
fn draw(seed: u64) -> (Server, Way, f64) {
    let seed = (seed % 84) as usize;
    (SERVERS[seed % 7], WAYS[seed % 4], [10.0, 2.0, 1.2][seed % 3])
}

async fn check_goodput(seed: u64, timeout: Duration) {
    let (server, way, load) = draw(seed);
    let scene = Scene::new(seed, server, way, Duration::MAX).await;
    // By then the wait has grown to the timeout. A slight overload has few failures, and so needs more time to count them.
    let saturated = timeout.mul_f64(load / (load - 1.0));
    let end = saturated + (30 * SECOND).div_f64((load - 1.0) * scene.places as f64).max(3 * SECOND);
    let records = offer(seed, &[(end, scene.rate(load))], |number, ms| scene.call(number, ms, timeout)).await;
    let goodput = goodput(&records, saturated..end, scene.places);
    let not_executed = not_executed(&records);
    let case = format!(
        "seed {seed}, {server:?}, {way:?}, load {load}, {timeout:?}: {goodput:.3} good, {not_executed:.3} not executed"
    );
    println!("{case}");
    assert!(goodput >= 0.9 && not_executed >= 0.9, "{case}");
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_server_keeps_its_goodput_with_deadlines_of_100_ms() {
    for seed in seeds(84) {
        check_goodput(seed, 100 * MS).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_server_keeps_its_goodput_with_deadlines_of_1_s() {
    for seed in seeds(84) {
        check_goodput(seed + 9, SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_server_keeps_its_goodput_with_deadlines_of_10_s() {
    for seed in seeds(28) {
        check_goodput(seed, 10 * SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_limit_on_the_queue_time_keeps_the_replies_fast() {
    for seed in seeds(70) {
        let (server, way, load) = draw(seed);
        let scene = Scene::new(seed, server, way, 50 * MS).await;
        let end = (48 * SECOND).div_f64(load * scene.places as f64);
        let records = offer(seed, &[(end, scene.rate(load))], |number, ms| scene.call(number, ms, SECOND)).await;
        let mut times: Vec<_> = records.iter().filter(|call| call.result.is_ok()).map(|call| call.took).collect();
        times.sort();
        let p99 = times[times.len() * 99 / 100];
        let goodput = goodput(&records, Duration::ZERO..end, scene.places);
        let case = format!("seed {seed}, {server:?}, {way:?}, load {load}: {goodput:.3} good, p99 {p99:?}");
        println!("{case}");
        assert!(goodput >= 0.9 && p99 < 100 * MS && not_executed(&records) == 1.0, "{case}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_recovers_from_a_spike_although_its_callers_try_three_times() {
    for seed in seeds(28) {
        let (server, way, _) = draw(seed);
        let scene = Arc::new(Scene::new(seed, server, way, Duration::MAX).await);
        let phases = [(SECOND, scene.rate(0.7)), (3 * SECOND, scene.rate(5.0)), (35 * SECOND, scene.rate(0.7))];
        let records = offer(seed, &phases, |number, ms| {
            let scene = scene.clone();
            async move {
                let first = scene.call(number, ms, SECOND).await;
                if first.is_err() && scene.call(number, ms, SECOND).await.is_err() {
                    let _ = scene.call(number, ms, SECOND).await;
                }
                first
            }
        })
        .await;
        let last_failure = records.iter().rfind(|call| call.result.is_err()).unwrap().made;
        let recovery = last_failure.saturating_sub(4 * SECOND);
        let case =
            format!("seed {seed}, {server:?}, {way:?}: the last first attempt fails {recovery:?} after the spike");
        println!("{case}");
        assert!(recovery < 30 * SECOND, "{case}");
    }
}
