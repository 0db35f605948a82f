//! Requests that call an overloaded backend several times in a row.

use std::{
    mem::DropGuard,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_node::protocol::{Frame, HelloConfig};
use actor_testkit::{Network, RawPeer, seeds};
use distributed_actor::{
    ActorId, ActorRef, CallError, Context, Limits, MemoryStore, Node, NodeBuilder, NodeId, Outcome, SpawnOptions,
    distributed_actor,
    intercept::{Ended, Intercepted, Interceptor, Rejection},
    transport::MemoryTransport,
};
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::{
    Hot, Kind, MS, Plain, SECOND, Service, is_refused,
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
    /// The further services that each call passes. The last one does the work.
    way: Vec<ActorRef<dyn Service>>,
    /// An idle actor that each order calls first.
    first: Option<ActorRef<dyn Service>>,
    steps: u32,
    /// When an order has ended, whether it is whole, and whether it is in time.
    orders: Arc<Mutex<Vec<(Instant, bool, bool)>>>,
}

#[distributed_actor]
impl Shop {
    #[distributed]
    pub(super) async fn order(&self, #[ctx] ctx: &Context<Self>, ms: u32) -> Result<(), String> {
        if let Some(first) = &self.first {
            first.work(0).await.map_err(|error| error.to_string())?;
        }
        self.step(ms).await?;
        let done = Mutex::new(1);
        let deadline = ctx.deadline().unwrap();
        let _end = DropGuard::new((), |()| {
            let now = Instant::now();
            self.orders.lock().unwrap().push((now, *done.lock().unwrap() == self.steps, now.into_std() <= deadline));
        });
        for _ in 1..self.steps {
            self.step(ms).await?;
            *done.lock().unwrap() += 1;
        }
        Ok(())
    }
}

impl Shop {
    pub(super) fn new(backend: &ActorRef<dyn Service>, steps: u32) -> Self {
        Self {
            backend: ActorRef::with_credential(backend, TOKEN),
            way: Vec::new(),
            first: None,
            steps,
            orders: Arc::default(),
        }
    }

    async fn step(&self, ms: u32) -> Result<(), String> {
        if self.way.is_empty() {
            return self.backend.work(ms).await.map_err(|error| error.to_string());
        }
        self.backend.pass(self.way.clone(), ms).await.map_err(|error| error.to_string())
    }

    /// Returns the orders that are whole and in time in each second between these times, and the share of begun orders that are half done.
    pub(super) fn results(&self, from: Instant, until: Instant) -> (f64, f64) {
        let orders = self.orders.lock().unwrap();
        let begun: Vec<_> = orders.iter().filter(|(at, ..)| (from..until).contains(at)).collect();
        let whole = begun.iter().filter(|(_, is_whole, _)| *is_whole).count() as f64;
        let good = begun.iter().filter(|(_, is_whole, is_in_time)| *is_whole && *is_in_time).count() as f64;
        (good / (until - from).as_secs_f64(), 1.0 - whole / begun.len() as f64)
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
    /// `true` if the front has a concurrency.
    is_limited: bool,
    /// The number of services between the front and the backend.
    hops: usize,
    /// `true` if the front first calls an idle actor, and so has work to finish in all its calls of the backend.
    calls_idle_actor: bool,
}

struct Scene {
    shop: Shop,
    reference: ActorRef<Shop>,
    /// The orders that the backends can serve in a second.
    capacity: f64,
    /// A call takes 5 to 15 ms for each place of its backend, so that all backends have the same capacity.
    places: u32,
    nodes: Vec<Node>,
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
        Self {
            seed,
            kind,
            way,
            is_production,
            steps: 2 + (seed % 3) as u32,
            timeout,
            is_limited: false,
            hops: 0,
            calls_idle_actor: false,
        }
    }

    async fn scene(self, places: u32) -> Scene {
        let network = Network::seeded(self.seed);
        network.latency(MS);
        let places = if self.kind == Kind::Actor { 1 } else { places };
        let for_backend = |node| if self.is_production { for_production(node) } else { node };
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
        let front = if self.way == Way::Local { nodes[0].clone() } else { network.node_with(|node| node).await };
        let backend = match self.way {
            Way::Local => local.unwrap(),
            Way::Lookup => front.lookup(nodes[0].address(), "backend").await.unwrap(),
            Way::Service => front.service(nodes[0].address(), "backend").unwrap(),
            Way::Replicas => front.replicas(nodes.iter().map(Node::address).collect::<Vec<_>>(), "backend").unwrap(),
        };
        let mut shop = Shop::new(&backend, self.steps);
        if self.calls_idle_actor {
            shop.first = Some(front.spawn_cloned(Plain::default()).into());
        }
        for _ in 0..self.hops {
            let next = std::mem::replace(&mut shop.backend, front.spawn_cloned(Plain::default()).into());
            shop.way.insert(0, next);
        }
        let options = SpawnOptions::new();
        let options = if self.is_limited { options.concurrency((places as usize + 1) * nodes.len()) } else { options };
        let reference = front.spawn_cloned_with(shop.clone(), options);
        nodes.push(front);
        Scene { shop, reference, capacity, places, nodes, _network: network }
    }

    /// Offers orders at random, at a multiple of the capacity. Returns what is wrong, if the goals are missed.
    async fn offer(self, places: u32, load: f64) -> Option<String> {
        let scene = self.scene(places).await;
        let start = Instant::now();
        let settled = self.timeout.mul_f64(load / (load - 1.0)) + 2 * self.timeout;
        // At least 200 orders count. Among 100, chance alone moves the goodput by a tenth.
        let time_for_orders = SECOND.mul_f64(200.0 / scene.capacity);
        let end = settled + time_for_orders.max(8 * SECOND).max(4 * self.timeout);
        scene.offer(self, load, end).await;
        self.judge(&scene, start + settled, start + end, &format!("{places} places, load {load}"))
    }

    fn judge(self, scene: &Scene, from: Instant, until: Instant, traffic: &str) -> Option<String> {
        let (rate, half_done) = scene.shop.results(from, until);
        let goodput = rate / scene.capacity;
        let report = format!("{self:?}, {traffic}: {goodput:.3} good, {half_done:.3} half done");
        println!("{report}");
        if goodput >= self.goodput_min() && half_done <= 0.05 { None } else { Some(report) }
    }

    /// Without a concurrency on the front, requests of many calls end late instead of being left half done.
    fn goodput_min(self) -> f64 {
        match self.steps {
            _ if self.is_limited => 0.9,
            1 => 0.9,
            2 => 0.7,
            _ => 0.0,
        }
    }
}

/// Returns a case and a load, from the whole range of calls, loads and deadlines.
fn draw_shape(seed: u64) -> (Case, f64) {
    let timeout = [1, 3, 1, 1, 10, 30, 10][seed as usize % 7] * SECOND;
    let steps = [2, 4, 8, 2, 3, 8, 2, 6, 2, 4, 1][seed as usize % 11];
    let load = [1.5, 3.0, 10.0][seed as usize % 3];
    (Case { steps, ..Case::draw(seed, (seed / 4).is_multiple_of(2), timeout) }, load)
}

#[tokio::test(start_paused = true)]
async fn few_requests_are_left_half_done_with_any_length_load_and_deadline() {
    let mut failures = Vec::new();
    for seed in seeds(40) {
        let (case, load) = draw_shape(seed);
        failures.extend(case.offer(4, load).await);
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_concurrency_on_the_front_keeps_the_goodput_of_each_shape() {
    let mut failures = Vec::new();
    for seed in seeds(30) {
        let (case, load) = draw_shape(seed);
        // With more places, each call is longer, and eight of them take more than half of the shortest deadline.
        failures.extend(Case { is_limited: true, hops: seed as usize / 3 % 3, ..case }.offer(2, load).await);
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_goals_hold_if_a_request_first_calls_an_idle_actor() {
    let mut failures = Vec::new();
    for seed in seeds(30) {
        let (case, load) = draw_shape(seed);
        let case = Case { calls_idle_actor: true, hops: seed as usize / 3 % 3, ..case };
        failures.extend(Case { is_limited: true, ..case }.offer(2, load).await);
        failures.extend(Case { hops: 0, ..case }.offer(4, load).await);
    }
    assert_eq!(failures, [""; 0]);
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
async fn requests_stay_whole_with_short_deadlines_and_other_numbers_of_places() {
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
async fn requests_stay_whole_if_too_many_clients_order_in_a_loop() {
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
                sleep(10 * MS).await;
            }
        });
        join_all(clients).await;
        failures.extend(case.judge(&scene, start + 4 * SECOND, end, "in a loop"));
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn the_goodput_stays_although_the_overload_runs_out_from_time_to_time() {
    let case = Case { steps: 2, ..Case::draw(0, true, SECOND) };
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

#[tokio::test(start_paused = true)]
async fn a_job_of_such_requests_gets_no_more_refusals_some_time_after_an_overload() {
    let case = Case { steps: 3, ..Case::draw(0, false, SECOND) };
    let scene = case.scene(1).await;
    let start = Instant::now();
    // Each order takes 840 ms, and the queue never runs empty.
    let job = join_all((0..28).map(async |_| {
        let mut last_failure = Duration::ZERO;
        while start.elapsed() < 60 * SECOND {
            if scene.reference.order(10).timeout(SECOND).await.is_err() {
                last_failure = start.elapsed();
                sleep(20 * MS).await;
            }
        }
        last_failure
    }));
    let last_failure = tokio::join!(scene.offer(case, 3.0, 3 * SECOND), job).1.into_iter().max().unwrap();
    assert!((3 * SECOND..40 * SECOND).contains(&last_failure), "{last_failure:?}");
    assert_eq!(scene.nodes[0].health(), []);
}

/// Changes an entity four times, and counts the requests that have begun and those that are whole.
#[derive(Clone)]
struct Clerk(ActorRef<Hot>, Arc<Mutex<(u32, u32)>>);

#[distributed_actor]
impl Clerk {
    #[distributed]
    async fn book(&self) -> Result<(), CallError> {
        self.0.work(5).exactly_once().await?;
        self.1.lock().unwrap().0 += 1;
        for _ in 1..4 {
            self.0.work(5).exactly_once().await?;
        }
        self.1.lock().unwrap().1 += 1;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn an_overloaded_entity_refuses_only_the_first_of_the_calls_that_take_effect_once() {
    for is_remote in [false, true] {
        let network = Network::seeded(1);
        let host = network.node_with(|node| node.entities::<Hot>("Hot", MemoryStore::new())).await;
        let front = if is_remote { network.node().await } else { host.clone() };
        let counts = Arc::<Mutex<(u32, u32)>>::default();
        let clerk = front.spawn_cloned(Clerk(front.entity("hot"), counts.clone()));
        let phases = [(20 * SECOND, 150.0)];
        let load = offer(1, &phases, |_, _| {
            let clerk = clerk.clone();
            async move { clerk.book().timeout(SECOND).await.map_err(|_| Outcome::Unknown) }
        });
        let settle = async {
            sleep(5 * SECOND).await;
            *counts.lock().unwrap()
        };
        let (_, before) = tokio::join!(load, settle);
        let (begun, whole) = *counts.lock().unwrap();
        let (begun, whole) = (f64::from(begun - before.0), f64::from(whole - before.1));
        println!("remote: {is_remote}, {whole} of {begun} are whole");
        assert!(whole >= 0.95 * begun && whole >= 0.7 * 15.0 * 50.0, "remote: {is_remote}, {whole} of {begun}");
    }
}

/// Makes some calls to the first of two actors, and returns whether its call to the second one was refused.
#[derive(Clone)]
struct Prober;

#[distributed_actor]
impl Prober {
    #[distributed]
    async fn probe(&self, actors: [ActorRef<dyn Service>; 2], own_timeout: Option<Duration>, before: u32) -> bool {
        join_all((0..before).map(|_| actors[0].hurry(0))).await;
        let call = actors[1].work(1).metadata("step", "second");
        let call = if let Some(timeout) = own_timeout { call.timeout(timeout) } else { call };
        let result = call.await;
        assert!(result.is_ok() || is_refused(&result), "{result:?}");
        result.is_err()
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_of_an_actor_that_has_replied_is_a_follow_up_unless_it_belongs_to_an_import() {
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
        let probe = |first: &ActorRef<dyn Service>, own_timeout, before| {
            prober.probe([first.clone(), busy_there.clone()], own_timeout, before).timeout(1200 * MS)
        };
        let probes = async {
            sleep(30 * MS).await;
            let shapes = [(None, 1), (Some(SECOND), 63), (Some(SECOND), 64), (None, 64)];
            tokio::join!(
                probe(&idle_there, None, 1),
                join_all(shapes.map(|(own, before)| probe(&busy_there, own, before)))
            )
        };
        let (_, refused) = tokio::join!(keeps_waiting, probes);
        assert_eq!(refused, (Ok(true), vec![Ok(false), Ok(false), Ok(true), Ok(false)]));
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
