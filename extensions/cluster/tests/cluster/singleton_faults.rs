//! Singletons that do not start, and singletons that fail with a supervision tree.

use std::{
    assert_matches, io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_testkit::{CapturedLog, Network, ShakyStore, StoreLine, alone_in_virtual_time, in_own_process};
use distributed_actor::{
    ActorRef, Context, MemoryStore, Node,
    cluster::Registry,
    distributed_actor,
    supervision::{Child, StartError, Strategy, Supervisor, Tree},
};
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

struct Scheduler;

#[distributed_actor]
impl Scheduler {
    #[distributed]
    fn ping(&self) {}
}

fn problems(node: &Node) -> Vec<String> {
    node.health().iter().map(ToString::to_string).collect()
}

#[test]
fn a_singleton_without_a_majority_says_so_in_the_health_and_the_log_until_it_starts() {
    in_own_process(|| {
        alone_in_virtual_time(async {
            let log = CapturedLog::start();
            let network = Network::seeded(1);
            let [node, _other] = network.cluster(|builder| builder).await;
            let _offer = Registry::of(&node).unwrap().singleton("scheduler", 5, || Scheduler);
            sleep(SECOND * 30).await;
            let why = "singleton `scheduler` does not start: its `size` is 5, so it needs the votes of 3 nodes, \
                       but this node reaches only 2, counting itself";
            assert_eq!(problems(&node), [why]);
            assert!(node.is_ready());
            assert_eq!(log.lines(&["WARN", why]).len(), 1);

            let _third = network.node_with(|builder| builder.join([node.address()])).await;
            sleep(SECOND * 3).await;
            assert!(problems(&node)[0].contains("too few have voted"), "{:?}", problems(&node));
            sleep(SECOND * 7).await;
            assert_eq!(node.actor_count(), 1);
            assert_eq!(node.health(), []);
        });
    });
}

#[tokio::test(start_paused = true)]
async fn the_first_start_and_the_moves_of_a_singleton_are_no_problem() {
    let network = Network::seeded(1);
    let nodes: [Node; 3] = network.cluster(|builder| builder).await;
    let _offers = nodes.each_ref().map(|node| Registry::of(node).unwrap().singleton("scheduler", 3, || Scheduler));
    for step in 0..300 {
        if step == 150 {
            network.crash(nodes.iter().find(|node| node.actor_count() == 1).unwrap());
        }
        sleep(SECOND / 10).await;
        let all: Vec<_> = nodes.iter().flat_map(problems).collect();
        assert!(!all.iter().any(|problem| problem.contains("singleton")), "{all:?}");
    }
}

#[test]
fn a_rolling_restart_that_waits_until_each_new_node_votes_logs_no_warning() {
    in_own_process(|| {
        alone_in_virtual_time(async {
            let log = CapturedLog::start();
            let network = Network::seeded(1);
            let offer = |node: Node| (Registry::of(&node).unwrap().singleton("scheduler", 3, || Scheduler), node);
            let first: [Node; 3] = network.cluster(|builder| builder).await;
            let mut members = Vec::from(first.map(offer));
            sleep(SECOND * 10).await;
            for _ in 0..3 {
                let contact = members[2].1.address().clone();
                members.push(offer(network.node_with(|builder| builder.join([contact])).await));
                sleep(SECOND * 6).await;
                let (_offer, old) = members.remove(0);
                old.shutdown().await;
            }
            // Longer than a singleton may lack a host without a warning.
            sleep(SECOND * 11).await;
            let hosts = members.iter().filter(|(_, node)| node.actor_count() == 1);
            assert_eq!(hosts.count(), 1);
            assert_eq!([log.lines(&["WARN"]), log.lines(&["ERROR"])].concat(), [""; 0]);
        });
    });
}

#[tokio::test(start_paused = true)]
async fn a_withdrawn_offer_of_a_singleton_is_no_longer_a_problem() {
    let [node] = Network::seeded(1).cluster(|builder| builder).await;
    let offer = Registry::of(&node).unwrap().singleton("scheduler", 3, || Scheduler);
    sleep(SECOND * 11).await;
    assert_eq!(node.health().len(), 1);
    drop(offer);
    sleep(SECOND).await;
    assert_eq!(node.health(), []);
}

#[tokio::test(start_paused = true)]
async fn a_singleton_that_cannot_be_made_says_so_until_it_can() {
    let [node] = Network::seeded(1).cluster(|builder| builder).await;
    let registry = Registry::of(&node).unwrap();
    let is_mended = Arc::new(AtomicBool::new(false));
    let can_make = is_mended.clone();
    let make = move || {
        assert!(can_make.load(Ordering::Relaxed), "as planned");
        Scheduler
    };
    let _elected = registry.singleton("elected", 1, make.clone());
    let _stored = registry.singleton_in(MemoryStore::new(), "stored", make);
    sleep(SECOND * 11).await;
    let why = |name| format!("singleton `{name}` does not start: the function that makes it has panicked");
    assert_eq!(problems(&node), [why("elected"), why("stored")]);
    is_mended.store(true, Ordering::Relaxed);
    sleep(SECOND * 7).await;
    assert_eq!(node.health(), []);
}

#[tokio::test(start_paused = true)]
async fn a_singleton_whose_store_fails_says_so_until_it_works() {
    let [node] = Network::seeded(1).cluster(|builder| builder).await;
    let store = ShakyStore::steady();
    store.set_line(StoreLine::Silent);
    let _offer = Registry::of(&node).unwrap().singleton_in(store.clone(), "scheduler", || Scheduler);
    sleep(SECOND * 13).await;
    let found = problems(&node);
    assert_matches!(&found[..], [why] if why.contains("its store fails") && why.contains("in time"), "{found:?}");
    store.set_line(StoreLine::Works);
    sleep(SECOND * 3).await;
    assert_eq!(node.actor_count(), 1);
    assert_eq!(node.health(), []);
}

/// Its start fails until the flag is set.
struct Importer(Arc<AtomicBool>);

#[distributed_actor]
impl Importer {
    #[on_start]
    async fn open(&mut self) -> Result<(), io::Error> {
        sleep(SECOND / 10).await;
        if self.0.load(Ordering::Relaxed) { Ok(()) } else { Err(io::Error::other("no database")) }
    }

    #[distributed]
    async fn work(&mut self, seconds: u32) {
        sleep(SECOND * seconds).await;
    }

    #[distributed]
    fn ping(&self) {}
}

#[tokio::test(start_paused = true)]
async fn a_singleton_whose_start_keeps_failing_says_so_without_a_break_until_it_starts() {
    let nodes: [Node; 2] = Network::seeded(1).cluster(|builder| builder).await;
    let store = MemoryStore::new();
    let is_mended = Arc::new(AtomicBool::new(false));
    let _offers = nodes.each_ref().map(|node| {
        let registry = Registry::of(node).unwrap();
        let is_mended = is_mended.clone();
        let make = move || Importer(is_mended.clone());
        [registry.singleton("elected", 2, make.clone()), registry.singleton_in(store.clone(), "stored", make)]
    });
    sleep(SECOND * 20).await;
    for _ in 0..200 {
        sleep(SECOND / 10).await;
        let all: Vec<_> = nodes.iter().flat_map(problems).collect();
        assert_eq!(all.iter().filter(|why| why.contains("no database")).count(), 4, "{all:?}");
    }
    is_mended.store(true, Ordering::Relaxed);
    sleep(SECOND * 9).await;
    assert_eq!(nodes.iter().flat_map(problems).count(), 0);
}

#[tokio::test(start_paused = true)]
async fn an_old_panic_is_not_reported_while_a_node_behind_a_partition_runs_the_singleton() {
    let network = Network::seeded(1);
    let [broken, host] = network.cluster(|builder| builder).await;
    let store = MemoryStore::new();
    let fail = || -> Scheduler { panic!("as planned") };
    network.partition(&broken, &host);
    let _broken = Registry::of(&broken).unwrap().singleton_in(store.clone(), "scheduler", fail);
    sleep(SECOND).await;
    let _host = Registry::of(&host).unwrap().singleton_in(store, "scheduler", || Scheduler);
    sleep(SECOND * 30).await;
    assert_eq!(host.actor_count(), 1);
    assert!(!problems(&broken).iter().any(|why| why.contains("singleton")), "{:?}", problems(&broken));
}

#[tokio::test(start_paused = true)]
async fn a_singleton_in_a_store_that_waits_for_its_former_actor_says_so() {
    let [node] = Network::seeded(1).cluster(|builder| builder).await;
    let registry = Registry::of(&node).unwrap();
    let store = MemoryStore::new();
    let make = || Importer(Arc::new(AtomicBool::new(true)));
    let former = registry.singleton_in(store.clone(), "importer", make);
    let importer = registry.find_within::<Importer>("importer", SECOND).await.unwrap();
    importer.work(20).cast().await.unwrap();
    sleep(SECOND).await;
    drop(former);
    let _offer = registry.singleton_in(store, "importer", make);
    sleep(SECOND * 12).await;
    // The new offer has nothing to report, and must not hide the report of the former one.
    for _ in 0..200 {
        sleep(SECOND / 100).await;
        let why = "singleton `importer` does not start: its former actor on this node has not ended yet";
        assert_eq!(problems(&node), [why]);
    }
    sleep(SECOND * 10).await;
    assert_eq!(node.health(), []);
}

/// Counts the mailers that exist, and how many were made.
#[derive(Default)]
struct Mailers {
    living: AtomicUsize,
    living_max: AtomicUsize,
    made: AtomicUsize,
}

struct Mailer(Arc<Mailers>);

impl Mailer {
    fn new(mailers: &Arc<Mailers>) -> Self {
        mailers.made.fetch_add(1, Ordering::Relaxed);
        let living = mailers.living.fetch_add(1, Ordering::Relaxed) + 1;
        mailers.living_max.fetch_max(living, Ordering::Relaxed);
        Self(mailers.clone())
    }
}

#[distributed_actor]
impl Mailer {
    #[distributed]
    fn crash(&self) {
        panic!("as asked");
    }

    /// Takes longer than another member needs to start the singleton.
    #[on_stop]
    async fn flush(&mut self) {
        sleep(SECOND * 3).await;
    }
}

impl Drop for Mailer {
    fn drop(&mut self) {
        self.0.living.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The recipe in the documentation of `Registry::singleton_in`.
struct Office {
    mailers: Arc<Mailers>,
    tree: Option<Tree<Node>>,
}

#[distributed_actor]
impl Office {
    #[on_start]
    async fn open(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), StartError> {
        let mailers = self.mailers.clone();
        let supervisor = Supervisor::builder(Strategy::OneForOne).intensity(0, SECOND);
        let tree = supervisor.child(Child::new("mailer", move || Mailer::new(&mailers))).start(ctx).await?;
        ctx.link(tree.actor());
        self.tree = Some(tree);
        Ok(())
    }

    #[distributed]
    fn mailer(&self) -> ActorRef<Mailer> {
        self.tree.as_ref().unwrap().child("mailer").unwrap()
    }

    #[distributed]
    fn crash(&self) {
        panic!("as asked");
    }
}

#[tokio::test(start_paused = true)]
async fn a_singleton_and_its_linked_tree_end_together_before_the_next_ones_start() {
    let network = Network::seeded(1);
    let nodes: [Node; 3] = network.cluster(|builder| builder).await;
    let mailers = Arc::new(Mailers::default());
    let _offers = nodes.each_ref().map(|node| {
        let mailers = mailers.clone();
        Registry::of(node).unwrap().singleton("office", 3, move || Office { mailers: mailers.clone(), tree: None })
    });
    let registry = Registry::of(&nodes[0]).unwrap();
    let office = async || {
        sleep(SECOND * 10).await;
        let office = registry.find::<Office>("office").unwrap();
        assert_eq!(mailers.living.load(Ordering::Relaxed), 1);
        office
    };

    office().await.crash().await.unwrap_err();
    office().await.mailer().await.unwrap().crash().await.unwrap_err();
    office().await.stop().await;
    office().await;
    assert_eq!(mailers.made.load(Ordering::Relaxed), 4);

    ActorRef::kill(&office().await).await.unwrap();
    office().await;
    assert_eq!(mailers.made.load(Ordering::Relaxed), 5);
    assert_eq!(mailers.living_max.load(Ordering::Relaxed), 1);
}
