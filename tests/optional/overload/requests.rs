//! Requests that call an overloaded backend several times in a row.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_testkit::{Network, RawPeer, seeds};
use actor_transport::protocol::{Frame, HelloConfig};
use actor_wire::OnDrop;
use distributed_actor::{
    ActorId, ActorRef, Limits, Node, NodeBuilder, NodeId, Outcome, distributed_actor,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
    transport::MemoryTransport,
};
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::{
    Kind, MS, SECOND, Service, is_refused,
    traffic::{CAPACITY, offer},
    with_queue_time,
};

pub(super) const TOKEN: &str = "the token of the shop";

pub(super) struct Login;

impl Interceptor for Login {
    async fn around(&self, mut call: Intercepted) -> Result<Ended, Rejection> {
        if call.credential() != Some(TOKEN) {
            return Err(Rejection::unauthorized("unknown token"));
        }
        tokio::task::yield_now().await;
        call.set_user("shop");
        Ok(call.run().await)
    }
}

/// Gives a node the settings of `docs/production.md`.
pub(super) fn for_production(node: NodeBuilder) -> NodeBuilder {
    with_queue_time(node, 500 * MS).guests().intercept(Login)
}

/// Takes orders, and notes how each one has ended that the backend has begun to serve.
#[derive(Clone)]
pub(super) struct Shop {
    backend: ActorRef<dyn Service>,
    steps: u32,
    /// When an order has ended, and whether it is whole.
    orders: Arc<Mutex<Vec<(Instant, bool)>>>,
}

#[distributed_actor]
impl Shop {
    #[distributed]
    pub(super) async fn order(&self, ms: u32) -> Result<(), String> {
        self.backend.work(ms).await.map_err(|error| error.to_string())?;
        let done = Mutex::new(1);
        let _end = OnDrop(|| self.orders.lock().unwrap().push((Instant::now(), *done.lock().unwrap() == self.steps)));
        for _ in 1..self.steps {
            self.backend.work(ms).await.map_err(|error| error.to_string())?;
            *done.lock().unwrap() += 1;
        }
        Ok(())
    }
}

impl Shop {
    pub(super) fn new(backend: &ActorRef<dyn Service>, steps: u32) -> Self {
        Self { backend: ActorRef::with_credential(backend, TOKEN), steps, orders: Arc::default() }
    }

    /// Returns the whole orders in each second between these times, and the share of begun orders that are half done.
    pub(super) fn results(&self, from: Instant, until: Instant) -> (f64, f64) {
        let orders = self.orders.lock().unwrap();
        let begun: Vec<_> = orders.iter().filter(|(at, _)| (from..until).contains(at)).collect();
        let whole = begun.iter().filter(|(_, is_whole)| *is_whole).count() as f64;
        (whole / (until - from).as_secs_f64(), 1.0 - whole / begun.len() as f64)
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Way {
    Local,
    Lookup,
    Service,
    Replicas,
}

#[derive(Debug, Clone, Copy)]
struct Case {
    seed: u64,
    kind: Kind,
    way: Way,
    is_production: bool,
    steps: u32,
    timeout: Duration,
}

struct Scene {
    shop: Shop,
    reference: ActorRef<Shop>,
    /// The orders that the backends can serve in a second.
    capacity: f64,
    /// A call takes 5 to 15 ms for each place of its backend, so that all backends have the same capacity.
    places: u32,
    _nodes: Vec<Node>,
    _network: Network,
}

impl Scene {
    async fn offer(&self, case: Case, load: f64, time: Duration) {
        offer(case.seed, &[(time, load * self.capacity)], |_, ms| {
            let shop = self.reference.clone();
            let ms = ms * self.places;
            async move { shop.order(ms).timeout(case.timeout).await.map_err(|_| Outcome::Unknown) }
        })
        .await;
    }
}

impl Case {
    /// Five kinds, four ways and three lengths have no common factor.
    fn draw(seed: u64, is_production: bool, timeout: Duration) -> Self {
        let kind = Kind::ALL[seed as usize % 5];
        let way = [Way::Local, Way::Lookup, Way::Service, Way::Replicas][seed as usize % 4];
        Self { seed, kind, way, is_production, steps: 2 + (seed % 3) as u32, timeout }
    }

    async fn scene(self, places: u32) -> Scene {
        let network = Network::seeded(self.seed);
        network.latency(MS);
        let places = if self.kind == Kind::Actor { 1 } else { places };
        // A call with less time than its method is no follow-up.
        let for_front = |node: NodeBuilder| node.call_timeout(self.timeout.max(10 * SECOND));
        let for_backend = |node| {
            let node = if self.way == Way::Local { for_front(node) } else { node };
            if self.is_production { for_production(node) } else { node }
        };
        let mut nodes = Vec::new();
        let mut local = None;
        for _ in 0..if self.way == Way::Replicas { 2 } else { 1 } {
            let node = network.node_with(for_backend).await;
            let (backend, _) = self.kind.spawn(&node, places as usize);
            node.register("backend", &backend).unwrap();
            local = Some(backend);
            nodes.push(node);
        }
        let capacity = CAPACITY * nodes.len() as f64 / f64::from(self.steps);
        let front = if self.way == Way::Local { nodes[0].clone() } else { network.node_with(for_front).await };
        let backend = match self.way {
            Way::Local => local.unwrap(),
            Way::Lookup => front.lookup(nodes[0].address(), "backend").await.unwrap(),
            Way::Service => front.service(nodes[0].address(), "backend").unwrap(),
            Way::Replicas => front.replicas(nodes.iter().map(Node::address).collect::<Vec<_>>(), "backend").unwrap(),
        };
        let shop = Shop::new(&backend, self.steps);
        let reference = front.spawn_cloned(shop.clone());
        nodes.push(front);
        Scene { shop, reference, capacity, places, _nodes: nodes, _network: network }
    }

    /// Offers orders at random, at a multiple of the capacity. Returns what is wrong, if the goals are missed.
    async fn offer(self, places: u32, load: f64) -> Option<String> {
        let scene = self.scene(places).await;
        let start = Instant::now();
        let settled = self.timeout.mul_f64(load / (load - 1.0)) + 2 * self.timeout;
        let end = settled + (8 * SECOND).max(4 * self.timeout);
        scene.offer(self, load, end).await;
        self.judge(&scene, start + settled, start + end, &format!("{places} places, load {load}"))
    }

    fn judge(self, scene: &Scene, from: Instant, until: Instant, traffic: &str) -> Option<String> {
        let (rate, half_done) = scene.shop.results(from, until);
        let goodput = rate / scene.capacity;
        let report = format!("{self:?}, {traffic}: {goodput:.3} good, {half_done:.3} half done");
        println!("{report}");
        let loss_max = self.loss_max();
        if goodput >= 1.0 - loss_max && half_done <= loss_max { None } else { Some(report) }
    }

    /// Returns the share of the capacity that may be wasted, and of the begun orders that may be half done.
    ///
    /// The actor stops refusing 30 s after a miss, and many queued orders then miss their deadline. Their share grows with the
    /// number of calls in an order, and with the deadline unless there is a `queue_time_max`.
    fn loss_max(self) -> f64 {
        let has_long_queue = !self.is_production && self.timeout >= 10 * SECOND;
        if has_long_queue && self.steps > 3 { 0.3 } else { 0.15 }
    }
}

#[tokio::test(start_paused = true)]
async fn two_calls_in_a_row_keep_their_goodput_with_the_settings_for_production() {
    let mut failures = Vec::new();
    for seed in seeds(20) {
        failures.extend(Case { steps: 2, ..Case::draw(seed, true, SECOND) }.offer(16, 2.0).await);
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn several_calls_in_a_row_keep_their_goodput_with_other_deadlines_and_loads() {
    let mut failures = Vec::new();
    for seed in seeds(42) {
        let shapes = [
            (300, 1, 2.0),
            (300, 2, 6.0),
            (1000, 4, 1.3),
            (1000, 4, 6.0),
            (1000, 8, 2.0),
            (3000, 16, 2.0),
            (10_000, 4, 2.0),
        ];
        let (timeout, places, load) = shapes[seed as usize % 7];
        failures.extend(Case::draw(seed, seed / 7 % 2 == 0, timeout * MS).offer(places, load).await);
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn long_requests_keep_their_goodput_with_a_longer_call_timeout_and_the_settings_for_production() {
    let mut failures = Vec::new();
    for seed in seeds(12) {
        let case = Case::draw(seed, true, 30 * SECOND);
        let scene = case.scene(4).await;
        let start = Instant::now();
        scene.offer(case, 2.0, 20 * SECOND).await;
        failures.extend(case.judge(&scene, start + 10 * SECOND, start + 20 * SECOND, "for 20 s"));
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn several_calls_in_a_row_keep_their_goodput_if_too_many_clients_order_in_a_loop() {
    let mut failures = Vec::new();
    for seed in seeds(12) {
        let case = Case::draw(seed, seed % 8 < 4, SECOND);
        let scene = case.scene(4).await;
        let start = Instant::now();
        let end = start + 12 * SECOND;
        // Without refusals, each order would take twice its timeout.
        let clients = (0..(2.0 * scene.capacity) as u32).map(async |client| {
            while Instant::now() < end {
                let _ = scene.reference.order((5 + client % 11) * scene.places).timeout(SECOND).await;
                sleep(MS).await;
            }
        });
        join_all(clients).await;
        failures.extend(case.judge(&scene, start + 4 * SECOND, end, "in a loop"));
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_goodput_stays_although_the_overload_runs_out_from_time_to_time() {
    let case = Case { steps: 4, ..Case::draw(0, true, SECOND) };
    let scene = case.scene(1).await;
    let start = Instant::now();
    scene.offer(case, 2.0, 70 * SECOND).await;
    assert_eq!(case.judge(&scene, start + 25 * SECOND, start + 70 * SECOND, "for 70 s"), None);
}

#[tokio::test(start_paused = true)]
async fn requests_of_several_calls_get_no_refusal_while_none_times_out() {
    for seed in seeds(12) {
        let scene = Case::draw(seed, false, SECOND).scene(4).await;
        // The last ones end after nine of their ten seconds.
        let orders = (0..(8.0 * scene.capacity) as u32).map(|_| scene.reference.order(10 * scene.places));
        assert!(join_all(orders).await.iter().all(Result::is_ok), "seed {seed}");
    }
}

/// Makes one call to each of two actors, and returns whether the second one was refused.
#[derive(Clone)]
struct Prober;

#[distributed_actor]
impl Prober {
    #[distributed]
    async fn probe(&self, actors: [ActorRef<dyn Service>; 2], own_timeout: Option<Duration>) -> bool {
        actors[0].hurry(1).await.unwrap();
        let call = actors[1].work(1).metadata("step", "second");
        let call = if let Some(timeout) = own_timeout { call.timeout(timeout) } else { call };
        let result = call.await;
        assert!(result.is_ok() || is_refused(&result), "{result:?}");
        result.is_err()
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_call_with_its_methods_deadline_to_an_actor_that_has_replied_is_a_follow_up() {
    let network = Network::seeded(1);
    let [node, other] = network.nodes().await;
    other.connect(node.address()).await.unwrap();
    for caller in [&node, &other] {
        let (busy, _) = Kind::Actor.spawn(&node, 1);
        let (idle, _) = Kind::Actor.spawn(&node, 1);
        let busy_there: ActorRef<dyn Service> = caller.resolve(busy.id()).unwrap();
        let idle_there = caller.resolve(idle.id()).unwrap();
        // One call begins late and misses. About 900 ms of work remain.
        busy.work(80).send().unwrap();
        let miss = async {
            sleep(MS).await;
            for _ in 0..90 {
                busy.work(10).send().unwrap();
            }
        };
        let (missed, ()) = tokio::join!(busy.finish(40).timeout(100 * MS), miss);
        assert!(missed.is_err());
        let keeps_waiting = busy.work(1).timeout(10 * SECOND);
        let prober = caller.spawn_cloned(Prober);
        let probe = |first: &ActorRef<dyn Service>, own_timeout| {
            prober.probe([first.clone(), busy_there.clone()], own_timeout).timeout(1200 * MS)
        };
        let probes = async {
            sleep(30 * MS).await;
            tokio::join!(probe(&busy_there, None), probe(&idle_there, None), probe(&busy_there, Some(SECOND)))
        };
        let (_, refused) = tokio::join!(keeps_waiting, probes);
        assert_eq!(refused, (Ok(false), Ok(true), Ok(true)));
    }
}

#[tokio::test(start_paused = true)]
async fn the_mark_of_a_follow_up_stands_before_its_credential() {
    let credential = [&[0, TOKEN.len() as u8, 0], TOKEN.as_bytes()].concat();
    // The chain goes on with its one link.
    let front = [&[0x80, 0], &credential[..], &[1]].concat();
    let memory = MemoryTransport::new();
    let node = Node::builder().trust(|_| true).transport(memory.clone()).listen("mem://node").start().await.unwrap();
    let mut peer = RawPeer::connect(&memory, node.address()).await.unwrap();
    peer.dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).await.unwrap();
    let backend = ActorRef::remote(&node, ActorId::new(NodeId::from_bits(7), 1));
    let shop = node.spawn(Shop::new(&backend, 2));
    let mut chains = Vec::new();
    let serve = async {
        while chains.len() < 2 {
            let received = peer.receive().await.unwrap().unwrap();
            if let Frame::Call { id, request } = received.frame().unwrap() {
                chains.push(request.chain.to_vec());
                peer.send(&Frame::Reply { id, thrown: false, total: None, payload: &[] }).await.unwrap();
            }
        }
    };
    let (ordered, ()) = tokio::join!(shop.order(1), serve);
    assert!(ordered.is_ok() && chains[1].starts_with(&front), "{ordered:?}, {chains:?}");
    assert_eq!(chains[0], chains[1][2..]);
}
