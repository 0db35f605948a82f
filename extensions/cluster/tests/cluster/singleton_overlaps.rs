//! Singletons that would run twice: with long methods, with trees, and with wrong settings.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use actor_testkit::{Network, ShakyStore, StoreLine};
use distributed_actor::{
    Context, MemoryStore, Node,
    cluster::{Registry, Singleton},
    distributed_actor,
    health::ProblemKind,
    supervision::{Child, StartError, Strategy, Supervisor},
};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

/// Counts the states of one type of actor.
#[derive(Default)]
struct Count {
    living: AtomicUsize,
    living_max: AtomicUsize,
    /// The jobs that have run to their end.
    finished: AtomicUsize,
}

/// Works for this time as soon as it has started, and has more such jobs in its queue.
struct Worker(Arc<Count>, Duration);

impl Worker {
    fn new(count: &Arc<Count>, time: Duration) -> Self {
        count.living_max.fetch_max(count.living.fetch_add(1, SeqCst) + 1, SeqCst);
        Self(count.clone(), time)
    }
}

#[distributed_actor]
impl Worker {
    #[on_start]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        (0..100).for_each(|_| ctx.actor_ref().work().send().unwrap());
    }

    #[distributed]
    async fn work(&mut self) {
        sleep(self.1).await;
        self.0.finished.fetch_add(1, SeqCst);
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.0.living.fetch_sub(1, SeqCst);
    }
}

/// Has a worker in a tree.
struct Office {
    count: Arc<Count>,
    passes_node: bool,
}

#[distributed_actor]
impl Office {
    #[on_start]
    async fn open(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), StartError> {
        let count = self.count.clone();
        let worker = Child::new("worker", move || Worker::new(&count, 600 * SECOND));
        let supervisor = Supervisor::builder(Strategy::OneForOne).child(worker);
        if self.passes_node { supervisor.start(ctx.system()).await } else { supervisor.start(ctx).await }.map(drop)
    }

    #[distributed]
    async fn start_free_tree(&self, #[ctx] ctx: &Context<Self>) -> bool {
        Supervisor::builder(Strategy::OneForOne).start(ctx.system()).await.is_ok()
    }
}

/// Has a worker as its child, or with a `depth` as the child of its child.
struct Parent {
    count: Arc<Count>,
    depth: u32,
}

#[distributed_actor]
impl Parent {
    #[on_start]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        match self.depth {
            0 => drop(ctx.spawn(Worker::new(&self.count, 600 * SECOND))),
            depth => drop(ctx.spawn(Self { count: self.count.clone(), depth: depth - 1 })),
        }
    }
}

fn host<'a>(nodes: &'a [Node], name: &str) -> &'a Node {
    let actor = nodes.iter().find_map(|node| Registry::of(node).ok()?.find::<Worker>(name)).unwrap();
    nodes.iter().find(|node| node.id() == actor.id().node()).unwrap()
}

/// Leaves out the long jobs of workers, which look as if they hung.
fn problems(nodes: &[Node]) -> Vec<String> {
    let problems = nodes.iter().flat_map(Node::health);
    problems.filter(|problem| problem.kind != ProblemKind::HangingMethod).map(|problem| problem.message).collect()
}

fn split(network: &Network, one: &[Node], other: &[Node]) {
    for (one, other) in one.iter().flat_map(|one| other.iter().map(move |other| (one, other))) {
        network.partition(one, other);
    }
}

/// How the host of a singleton loses it.
#[derive(Debug, Clone, Copy)]
enum Loss {
    Partition,
    Shutdown,
    Leave,
}

#[tokio::test(start_paused = true)]
async fn a_long_method_or_a_tree_never_goes_on_beside_the_next_singleton() {
    for loss in [Loss::Partition, Loss::Shutdown, Loss::Leave] {
        for (seed, (is_in_store, has_tree)) in (0..).zip([(false, false), (false, true), (true, false), (true, true)]) {
            let network = Network::seeded(seed);
            let nodes: [Node; 3] = network.cluster(|builder| builder).await;
            let store = ShakyStore::steady();
            let lines = nodes.each_ref().map(|_| store.other_line());
            let count = Arc::<Count>::default();
            let offer = |(node, line): (&Node, &ShakyStore)| {
                let registry = Registry::of(node).unwrap();
                let [of_worker, of_office] = [count.clone(), count.clone()];
                let worker = move || Worker::new(&of_worker, 600 * SECOND);
                let office = move || Office { count: of_office.clone(), passes_node: false };
                match (is_in_store, has_tree) {
                    (false, false) => registry.singleton("only", 3, worker),
                    (false, true) => registry.singleton("only", 3, office),
                    (true, false) => registry.singleton_in(line.clone(), "only", worker),
                    (true, true) => registry.singleton_in(line.clone(), "only", office),
                }
            };
            let _offers: Vec<Singleton> = nodes.iter().zip(&lines).map(offer).collect();
            sleep(10 * SECOND).await;
            let place = nodes.iter().position(|node| node.actor_count() > 0).unwrap();
            match loss {
                Loss::Partition => {
                    split(&network, &nodes[place..=place], &[&nodes[..place], &nodes[place + 1..]].concat());
                    lines[place].set_line(StoreLine::Silent);
                }
                Loss::Shutdown => nodes[place].shutdown().await,
                Loss::Leave => {
                    nodes[place].cluster().leave().await;
                    lines[place].set_line(StoreLine::Silent);
                }
            }
            sleep(20 * SECOND).await;
            let case = format!("{loss:?}, in a store: {is_in_store}, with a tree: {has_tree}");
            assert_eq!((count.living.load(SeqCst), count.living_max.load(SeqCst)), (1, 1), "{case}");
            assert!(nodes.iter().enumerate().any(|(other, node)| other != place && node.actor_count() > 0), "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_children_of_a_singleton_are_killed_with_it() {
    for depth in 0..3 {
        let network = Network::seeded(depth.into());
        let nodes: [Node; 3] = network.cluster(|builder| builder).await;
        let count = Arc::<Count>::default();
        let _offers = nodes.each_ref().map(|node| {
            let count = count.clone();
            Registry::of(node).unwrap().singleton("only", 3, move || Parent { count: count.clone(), depth })
        });
        sleep(10 * SECOND).await;
        let place = nodes.iter().position(|node| node.actor_count() > 0).unwrap();
        split(&network, &nodes[place..=place], &[&nodes[..place], &nodes[place + 1..]].concat());
        sleep(20 * SECOND).await;
        assert_eq!((count.living.load(SeqCst), count.living_max.load(SeqCst)), (1, 1), "depth {depth}");
        assert_eq!(nodes[place].actor_count(), 0, "depth {depth}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_keeps_its_votes_waits_for_a_long_method() {
    let nodes: [Node; 3] = Network::seeded(1).cluster(|builder| builder).await;
    let count = Arc::<Count>::default();
    let offer = |node: &Node| {
        let count = count.clone();
        (node.id(), Registry::of(node).unwrap().singleton("only", 3, move || Worker::new(&count, 60 * SECOND)))
    };
    let mut offers = Vec::from(nodes.each_ref().map(offer));
    sleep(10 * SECOND).await;
    let first = host(&nodes, "only").id();
    offers.retain(|(node, _)| *node != first);
    sleep(70 * SECOND).await;
    assert_eq!((count.finished.load(SeqCst), count.living_max.load(SeqCst)), (1, 1));
    assert_ne!(host(&nodes, "only").id(), first);
}

#[tokio::test(start_paused = true)]
async fn only_the_start_hook_of_a_singleton_cannot_start_a_free_tree() {
    let nodes: [Node; 1] = Network::seeded(1).cluster(|builder| builder).await;
    let registry = Registry::of(&nodes[0]).unwrap();
    let count = Arc::<Count>::default();
    let office = |passes_node| {
        let count = count.clone();
        move || Office { count: count.clone(), passes_node }
    };
    let offers =
        [registry.singleton("a", 1, office(true)), registry.singleton_in(MemoryStore::new(), "b", office(true))];
    sleep(20 * SECOND).await;
    let found = problems(&nodes);
    assert!(found.len() == 2 && found.iter().all(|problem| problem.contains("`.start(ctx)`")), "{found:?}");
    assert_eq!(count.living_max.load(SeqCst), 0);
    drop(offers);

    let _offer = registry.singleton_in(MemoryStore::new(), "c", office(false));
    let singleton = registry.find_within::<Office>("c", SECOND).await.unwrap();
    assert_eq!(singleton.start_free_tree().await, Ok(true));
    assert_eq!(nodes[0].spawn(office(true)()).start_free_tree().await, Ok(true));
    assert_eq!(count.living.load(SeqCst), 2);
}

#[tokio::test(start_paused = true)]
async fn of_two_singletons_with_too_small_a_size_one_stays_and_the_health_names_the_cause() {
    for seed in actor_testkit::seeds(5) {
        let network = Network::seeded(seed);
        let nodes: [Node; 4] = network.cluster(|builder| builder).await;
        let count = Arc::<Count>::default();
        let _offers = nodes.each_ref().map(|node| {
            let count = count.clone();
            Registry::of(node).unwrap().singleton("only", 3, move || Worker::new(&count, 600 * SECOND))
        });
        split(&network, &nodes[..2], &nodes[2..]);
        sleep(20 * SECOND).await;
        assert_eq!(count.living.load(SeqCst), 2, "seed {seed}");
        network.heal();
        sleep(15 * SECOND).await;
        let stayed = host(&nodes, "only").id();
        for _ in 0..60 {
            assert_eq!((count.living.load(SeqCst), host(&nodes, "only").id()), (1, stayed), "seed {seed}");
            sleep(SECOND).await;
        }
        let found = problems(&nodes);
        assert!(found.len() == 1 && found[0].contains("`size` is 3, but the cluster has 4"), "seed {seed}: {found:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn of_two_singletons_with_different_stores_one_stays_and_the_health_names_the_cause() {
    let network = Network::seeded(1);
    network.latency(SECOND / 100);
    let nodes: [Node; 2] = network.cluster(|builder| builder).await;
    let count = Arc::<Count>::default();
    let _offers = nodes.each_ref().map(|node| {
        let count = count.clone();
        Registry::of(node).unwrap().singleton_in(MemoryStore::new(), "only", move || Worker::new(&count, 600 * SECOND))
    });
    sleep(10 * SECOND).await;
    for _ in 0..60 {
        assert_eq!(count.living.load(SeqCst), 1);
        sleep(SECOND).await;
    }
    let found = problems(&nodes);
    assert!(found.len() == 1 && found[0].contains("the same store"), "{found:?}");
}
