//! One reference for many servers. `client_simulation/` also draws such references.

mod attempts;
mod avoidance;
mod behind;
mod codes;
mod lists;
mod load;
mod maintenance;
mod outages;
mod proxies;
mod readiness;
mod references;
mod reports;
mod shares;
mod transports;
mod users;

use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use distributed_actor::{ActorRef, Node, NodeBuilder, NodeId, SpawnOptions, Streaming, distributed_actor};
use tokio::time::sleep;

use crate::switch::{HOST, Switch};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
const ADDRESSES: [&str; 4] = ["switch://a", "switch://b", "switch://c", "switch://d"];
/// A slowness with which no call ends.
const STUCK: u32 = 100_000_000;

/// What a test sees of one server, through its restarts.
#[derive(Default)]
struct Gauges {
    arrived: AtomicUsize,
    begun: AtomicUsize,
    /// Work takes this many times longer than its caller says, in addition.
    slowness: AtomicU32,
    /// How many of a hundred orders fail at once.
    error_percentage: AtomicU32,
    panics: AtomicBool,
    orders: AtomicUsize,
}

#[derive(Clone, Default)]
struct Clerk(Arc<Gauges>);

#[distributed_actor]
impl Clerk {
    #[distributed]
    async fn work(&self, ms: u32) {
        self.0.begun.fetch_add(1, SeqCst);
        sleep(ms * MS * (1 + self.0.slowness.load(SeqCst))).await;
    }

    #[distributed]
    async fn order(&self, ms: u32) -> Result<(), String> {
        assert!(!self.0.panics.load(SeqCst), "on purpose");
        let mut hasher = DefaultHasher::new();
        (self.0.orders.fetch_add(1, SeqCst), ms).hash(&mut hasher);
        if hasher.finish() % 100 < u64::from(self.0.error_percentage.load(SeqCst)) {
            self.0.begun.fetch_add(1, SeqCst);
            return Err("the database is down".into());
        }
        self.work(ms).await;
        Ok(())
    }

    /// Returns a number each second.
    #[distributed]
    fn subscribe(&self) -> Streaming<u32> {
        self.0.begun.fetch_add(1, SeqCst);
        Streaming::new(futures::stream::unfold(0, async |number| {
            sleep(SECOND).await;
            Some((number, number + 1))
        }))
    }

    #[distributed(idempotent)]
    async fn read(&self, ms: u32) {
        self.work(ms).await;
    }

    #[distributed(idempotent)]
    async fn sum(&self, mut items: Streaming<u32>, ms: u32) -> u32 {
        let mut sum = 0;
        while let Some(Ok(item)) = items.next().await {
            sum += item;
        }
        self.work(ms).await;
        sum
    }

    #[distributed]
    async fn pass(&self, other: ActorRef<Clerk>, calls: usize) -> ActorRef<Clerk> {
        for _ in 0..calls {
            other.work(1).await.unwrap();
        }
        other
    }
}

/// Servers on a [`Switch`], which are also those of its host name. They refuse the credential `wrong`.
struct Fleet {
    switch: Switch,
    gauges: [Arc<Gauges>; 4],
    servers: Mutex<[Option<Node>; 4]>,
    count: usize,
    named_clients: AtomicUsize,
}

impl Fleet {
    async fn of(count: usize) -> Self {
        let fleet = Self {
            switch: Switch::default(),
            gauges: Default::default(),
            servers: Mutex::default(),
            count,
            named_clients: AtomicUsize::new(0),
        };
        fleet.switch.wiring().latency = MS;
        fleet.switch.wiring().host = ADDRESSES[..count].into();
        for place in 0..count {
            fleet.start(place).await;
        }
        fleet
    }

    /// Starts servers to which their clients may pass the references of replicas.
    async fn trusting(count: usize) -> Self {
        let fleet = Self::of(0).await;
        fleet.switch.wiring().host = ADDRESSES[..count].into();
        for (place, address) in ADDRESSES.into_iter().enumerate().take(count) {
            fleet.start_with(place, fleet.switch.builder().trust(|_| true).listen(address)).await;
        }
        Self { count, ..fleet }
    }

    /// Starts servers that take any number of calls at once.
    async fn cloned(count: usize) -> Self {
        let fleet = Self::of(count).await;
        for (place, gauges) in fleet.gauges[..count].iter().enumerate() {
            // Each server has errors of its own.
            gauges.orders.store(place << 20, SeqCst);
            let server = fleet.server(place);
            server.unregister("clerk");
            server.register("clerk", &server.spawn_cloned(Clerk(gauges.clone()))).unwrap();
        }
        fleet
    }

    async fn start(&self, place: usize) {
        self.start_with(place, self.switch.builder().listen(ADDRESSES[place])).await;
    }

    async fn start_with(&self, place: usize, builder: NodeBuilder) {
        let gauges = self.gauges[place].clone();
        let builder = builder.admit(move |call| {
            gauges.arrived.fetch_add(1, SeqCst);
            if call.credential() == Some("wrong") { Err("no") } else { Ok(call) }
        });
        let server = builder.start().await.unwrap();
        self.servers.lock().unwrap()[place] = Some(server);
        self.register(place, SpawnOptions::new());
    }

    fn register(&self, place: usize, options: SpawnOptions<Clerk>) -> ActorRef<Clerk> {
        let server = self.server(place);
        let clerk = server.spawn_with(Clerk(self.gauges[place].clone()), options);
        server.unregister("clerk");
        server.register("clerk", &clerk).unwrap();
        clerk
    }

    /// Makes a server refuse all calls with `Overloaded`.
    async fn clog(&self, place: usize) {
        let clerk = self.register(place, SpawnOptions::new().mailbox(1).overflow(distributed_actor::Overflow::Reject));
        while clerk.work(STUCK).send().is_ok() {
            sleep(MS).await;
        }
        self.gauges[place].begun.store(0, SeqCst);
    }

    fn server(&self, place: usize) -> Node {
        self.servers.lock().unwrap()[place].clone().unwrap()
    }

    fn crash(&self, place: usize) {
        self.switch.reset_at(ADDRESSES[place]);
        self.server(place).close();
    }

    /// Returns the reference of a new client, to the list of the servers.
    async fn listed(&self) -> ActorRef<Clerk> {
        self.seeded_client().await.replicas(ADDRESSES[..self.count].to_vec(), "clerk").unwrap()
    }

    async fn named(&self) -> ActorRef<Clerk> {
        self.seeded_client().await.replicas(HOST, "clerk").unwrap()
    }

    /// A client draws its servers by its id, so a fixed one makes the run repeatable.
    async fn seeded_client(&self) -> Node {
        let half = self.named_clients.fetch_add(1, SeqCst) as u128 + 1;
        let id = NodeId::from_bits(half << 64 | half);
        self.switch.builder().id(id).start().await.unwrap()
    }

    /// Returns how many methods each server has begun since this was last called.
    fn take_counts(&self) -> [usize; 4] {
        self.gauges.each_ref().map(|gauges| gauges.begun.swap(0, SeqCst))
    }

    fn take_runs(&self) -> usize {
        self.take_counts().iter().sum()
    }

    fn take_arrivals(&self) -> usize {
        self.gauges.iter().map(|gauges| gauges.arrived.swap(0, SeqCst)).sum()
    }

    /// Asserts that each of the first `servers` has had its share of the calls, give or take a quarter.
    #[track_caller]
    fn assert_even(&self, servers: usize) {
        let counts = self.take_counts();
        let share = counts.iter().sum::<usize>() as f64 / servers as f64;
        assert!(counts[..servers].iter().all(|count| (0.75..=1.25).contains(&(*count as f64 / share))), "{counts:?}");
    }
}

async fn work(clerk: &ActorRef<Clerk>, calls: usize) {
    for _ in 0..calls {
        clerk.work(1).await.unwrap();
    }
}
