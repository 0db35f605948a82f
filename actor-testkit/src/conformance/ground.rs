//! The environment of each test in the suite, and the checks after it.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorRef, BoxFuture, Terminated};
use actor_node::{Limits, Node, NodeBuilder};
use actor_transport::{Address, Transport};
use tokio::{
    runtime::{Builder, Handle},
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{TransportUnderTest, Worker};
use crate::{Faults, Faulty, Ledger, patience::Patience};

/// A test counts as hanging after this many times the subject's patience. Tests normally take milliseconds.
const HUNG_AFTER: u32 = 30;
/// After a test that may have abandoned a handshake, tasks have this many times the subject's patience to end.
const LINGERS_FOR: u32 = 10;
/// Time that nodes have to reach a state that a test waits for.
const PATIENCE: Duration = Duration::from_secs(20);
/// Time that a test keeps trying to listen at an address that was in use a moment ago.
const FREE_AFTER: Duration = Duration::from_secs(10);

/// The nodes of a test. Each wraps the transport under test in a [`Faulty`] one, so that the test can break its
/// connections.
pub struct Ground {
    subject: Box<dyn TransportUnderTest>,
    faults: Mutex<Vec<Faults>>,
    ledger: Ledger,
    patience: Patience,
    /// `true` if the test may have abandoned a handshake, which a transport may give up only after a timeout.
    may_linger: AtomicBool,
}

/// The configuration of a node that has not been started yet.
pub(super) struct NodePlan<'a> {
    ground: &'a Ground,
    name: &'a str,
    address: Option<Address>,
    limits: Limits,
}

impl Ground {
    /// Returns the plain transport of the node with this name.
    pub(super) fn transport(&self, node: &str) -> Arc<dyn Transport> {
        self.subject.transport(node)
    }

    pub(super) fn address(&self, node: &str) -> Address {
        self.subject.address(node).parse().unwrap()
    }

    pub(super) fn patience(&self) -> &Patience {
        &self.patience
    }

    /// Gives the transport's tasks more time to end after the test.
    pub(super) fn allow_lingering(&self) {
        self.may_linger.store(true, Ordering::Relaxed);
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Starts a listening node with the usual limits.
    pub(super) async fn node(&self, name: &str) -> Node {
        self.plan(name).start().await.0
    }

    /// Starts two listening nodes, a server and a client.
    pub(super) async fn pair(&self) -> (Node, Node) {
        (self.node("server").await, self.node("client").await)
    }

    /// Returns the configuration of a node with this name, which a test can change before it starts the node.
    pub(super) fn plan<'a>(&'a self, name: &'a str) -> NodePlan<'a> {
        // Otherwise nodes that hold references would reconnect by themselves after a test ends their connection.
        let mut limits = Limits::default();
        limits.reconnect_time_max = Duration::ZERO;
        NodePlan { ground: self, name, address: None, limits }
    }

    /// Starts a worker on `server`. Returns the local reference and the client's reference.
    pub(super) fn worker(&self, server: &Node, client: &Node) -> (ActorRef<Worker>, ActorRef<Worker>) {
        place(server, client, Worker::new(&self.ledger))
    }

    /// Returns the number of open connections of all nodes.
    fn open(&self) -> usize {
        self.faults.lock().unwrap().iter().map(Faults::open).sum()
    }
}

impl NodePlan<'_> {
    /// Listens at an address that was used before.
    pub(super) fn at(mut self, address: &Address) -> Self {
        self.address = Some(address.clone());
        self
    }

    pub(super) fn limits(mut self, change: impl FnOnce(&mut Limits)) -> Self {
        change(&mut self.limits);
        self
    }

    /// Sets short timeouts, for tests in which peers do not answer.
    pub(super) fn impatient(self) -> Self {
        self.limits(|limits| {
            limits.handshake_time_max = Duration::from_secs(1);
            limits.dial_time_max = Duration::from_secs(1);
            limits.backoff_min = Duration::from_millis(5);
            limits.backoff_max = Duration::from_millis(20);
            limits.ping_interval = Duration::from_millis(100);
            limits.silence_max = Duration::from_millis(600);
            limits.write_stall_max = Duration::from_millis(600);
            limits.drain_time_max = Duration::from_millis(500);
        })
    }

    /// Starts the node. Returns it with the control for its faults.
    pub(super) async fn start(self) -> (Node, Faults) {
        self.start_with(|builder| builder).await
    }

    /// Starts the node with a builder that `build` has changed. Retries for a while if the address was set by `at`.
    pub(super) async fn start_with(self, build: impl Fn(NodeBuilder) -> NodeBuilder) -> (Node, Faults) {
        let was_in_use = self.address.is_some();
        let address = match self.address {
            Some(address) => address,
            None => self.ground.address(self.name),
        };
        let began = Instant::now();
        self.ground.allow_lingering();
        loop {
            let faulty = Faulty::over(self.ground.transport(self.name));
            let faults = faulty.faults();
            let builder = Node::builder().name(self.name).limits(self.limits.clone()).trust(|_| true);
            match build(builder.transport(faulty).listen(&address)).start().await {
                Ok(node) => {
                    self.ground.faults.lock().unwrap().push(faults.clone());
                    return (node, faults);
                }
                // It can take a moment until an address is free again.
                Err(_) if was_in_use && began.elapsed() < FREE_AFTER => sleep(Duration::from_millis(10)).await,
                Err(error) => panic!("a node cannot listen at {address}: {error}"),
            }
        }
    }
}

/// Starts a worker on `server`. Returns the local reference and the client's reference.
pub(super) fn place(server: &Node, client: &Node, worker: Worker) -> (ActorRef<Worker>, ActorRef<Worker>) {
    let local = server.spawn(worker);
    client.introduce(server.id(), server.addresses());
    let remote = client.resolve(local.id()).unwrap();
    (local, remote)
}

/// Starts to watch an actor. Later calls arrive after the watch.
pub(super) async fn watch(remote: &ActorRef<Worker>) -> BoxFuture<'static, Terminated> {
    let remote = remote.clone();
    let mut watching: BoxFuture<'static, _> = Box::pin(async move { remote.terminated().await });
    assert_eq!(crate::poll_then_drop(1, &mut watching).await, None, "it has ended already");
    watching
}

/// Waits until `done` returns `true`.
pub(super) async fn until(mut done: impl FnMut() -> bool) {
    let patience = Patience::new(PATIENCE);
    let waited = patience.limit(async {
        while !done() {
            sleep(Duration::from_millis(1)).await;
        }
    });
    assert!(waited.await.is_some(), "it did not come to pass");
}

/// Returns the number of sessions of a node.
pub(super) fn sessions(node: &Node) -> usize {
    node.peers().iter().filter(|peer| peer.connected).count()
}

/// Measures the longest delay of timers. On a busy machine, everything that waits for a timer is this late.
async fn watch_timers(late: Arc<Mutex<Duration>>) {
    loop {
        let due = Instant::now() + Duration::from_millis(5);
        sleep_until(due).await;
        let by = due.elapsed();
        let mut late = late.lock().unwrap();
        *late = by.max(*late);
    }
}

/// Runs a test on its own runtime. Afterwards, checks that no connection and no task is left, and that callers were
/// told the truth.
pub fn run(subject: impl TransportUnderTest, test: Test) {
    run_case(Box::new(subject), test, Health::Unknown);
}

/// The number of open files that the suite asks the operating system for.
const OPEN_FILES: u64 = 8192;

/// A running test.
pub type Case<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

/// A test of the suite.
pub type Test = fn(&Ground) -> Case<'_>;

/// What earlier tests have shown about the transport.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Health {
    Unknown,
    /// One of the tests in `streams` has failed.
    Faulty,
}

/// Runs a test. If the transport is known to be faulty, a test that hangs is given up early.
pub(super) fn run_case(subject: Box<dyn TransportUnderTest>, test: Test, health: Health) {
    let is_faulty = health == Health::Faulty;
    // Many tests run at once, each with several nodes. macOS lets a process open only 256 files, unless it asks for more.
    let _ = rlimit::increase_nofile_limit(OPEN_FILES);
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        let patience = Patience::new(subject.patience());
        let hung_after = subject.patience().saturating_mul(if is_faulty { 2 } else { HUNG_AFTER });
        let ground = Ground {
            subject,
            faults: Mutex::default(),
            ledger: Ledger::new(),
            patience,
            may_linger: AtomicBool::new(false),
        };
        let late = Arc::new(Mutex::new(Duration::ZERO));
        // Measure on two tasks: the test can be delayed by its own work, and its calls by the work of others.
        let watching = tokio::spawn(watch_timers(late.clone()));
        {
            let mut test = pin!(timeout(hung_after, test(&ground)));
            let mut here = pin!(watch_timers(late.clone()));
            let tested = poll_fn(|cx| {
                let polled = test.as_mut().poll(cx);
                let _ = here.as_mut().poll(cx);
                polled
            });
            assert!(tested.await.is_ok(), "the test did not end within {hung_after:?}");
        }
        watching.abort();
        let tasks = || Handle::current().metrics().num_alive_tasks();
        // A transport may have to wait until its last data is delivered.
        let patience = if ground.may_linger.load(Ordering::Relaxed) && !is_faulty {
            Patience::new(ground.subject.patience().saturating_mul(LINGERS_FOR))
        } else {
            ground.patience.long()
        };
        let at_rest = patience.limit(async {
            while ground.open() > 0 || tasks() > 0 {
                sleep(Duration::from_millis(1)).await;
            }
        });
        assert!(
            at_rest.await.is_some(),
            "{} connections and {} tasks were left {patience} after the test had dropped everything.\n\
             Each task that `Transport::listen` or `Transport::connect` has spawned must end when its `Listener`, or the \
             `Sender` and the `Receiver` of its connection, are dropped.",
            ground.open(),
            tasks()
        );
        let late = *late.lock().unwrap();
        if let Err(violations) = ground.ledger.check_with_timers_late_by(late) {
            panic!("{violations:#?}");
        }
    });
    // Do not wait for the nodes that a failed test leaves behind.
    runtime.shutdown_background();
}
