//! An actor that is as slow as a test wants.

use std::{
    sync::{
        Arc, Condvar, Mutex,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use distributed_actor::{ActorId, ActorRef, Context, Group, Limits, Node, Streaming, Terminated, distributed_actor};
use tokio::{sync::Semaphore, task, time::sleep};

use crate::support::LONG;

pub(super) const TCP: &str = "tcp://127.0.0.1:0";

/// What a part shares with its test.
pub(super) struct Shared {
    pub(super) latch: Latch,
    /// Each call of `wait` takes a permit.
    pub(super) gate: Semaphore,
    /// The number of calls of `wait` and `upload` that have begun.
    pub(super) begun: AtomicUsize,
    pub(super) lines: Mutex<Vec<u64>>,
    pub(super) log: Mutex<Vec<&'static str>>,
}

impl Default for Shared {
    fn default() -> Self {
        let (latch, begun, lines, log) = Default::default();
        Self { latch, gate: Semaphore::new(0), begun, lines, log }
    }
}

impl Shared {
    pub(super) fn lines(&self) -> Vec<u64> {
        self.lines.lock().unwrap().clone()
    }

    pub(super) fn log(&self) -> Vec<&'static str> {
        self.log.lock().unwrap().clone()
    }

    fn note(&self, what: &'static str) {
        self.log.lock().unwrap().push(what);
    }
}

/// Blocks threads until it is opened.
#[derive(Default)]
pub(super) struct Latch {
    is_open: Mutex<bool>,
    opened: Condvar,
    blocked: AtomicUsize,
    /// The task that has come by last, and whether it had also done so the time before.
    task: Mutex<(Option<task::Id>, bool)>,
}

impl Latch {
    pub(super) const fn new() -> Self {
        Self {
            is_open: Mutex::new(false),
            opened: Condvar::new(),
            blocked: AtomicUsize::new(0),
            task: Mutex::new((None, false)),
        }
    }

    fn block_if(&self, blocks: bool) {
        let mut task = self.task.lock().unwrap();
        *task = (task::try_id(), task.0 == task::try_id());
        drop(task);
        if blocks {
            self.block();
        }
    }

    /// Returns `true` if the last two calls ran on one task. Queued calls get a new one each time.
    pub(super) fn is_passed_inline(&self) -> bool {
        self.task.lock().unwrap().1
    }

    fn block(&self) {
        self.blocked.fetch_add(1, SeqCst);
        drop(self.opened.wait_timeout_while(self.is_open.lock().unwrap(), LONG, |is_open| !*is_open).unwrap());
        self.blocked.fetch_sub(1, SeqCst);
    }

    pub(super) fn blocks(&self) -> bool {
        self.blocked.load(SeqCst) > 0
    }

    pub(super) fn open(&self) {
        *self.is_open.lock().unwrap() = true;
        self.opened.notify_all();
    }
}

/// The latch of `Part::create`.
pub(super) static CONSTRUCTOR: Latch = Latch::new();

#[derive(Default)]
pub(super) struct Part {
    pub(super) shared: Arc<Shared>,
    pub(super) group: Group<Part>,
    pub(super) kept: Option<ActorRef<Part>>,
}

#[distributed_actor]
impl Part {
    #[distributed(spawn)]
    pub(super) fn create(blocks: bool) -> Self {
        CONSTRUCTOR.block_if(blocks);
        Self::default()
    }

    #[distributed(spawn)]
    pub(super) async fn create_slowly() -> Self {
        sleep(Duration::from_millis(1)).await;
        Self::default()
    }

    #[distributed]
    pub(super) fn work(&mut self, blocks: bool) {
        self.shared.latch.block_if(blocks);
    }

    /// Blocks before its first await, and then waits at the gate.
    #[distributed(cancellable)]
    pub(super) async fn work_and_wait(&mut self, blocks: bool) {
        self.shared.latch.block_if(blocks);
        if blocks {
            self.shared.gate.acquire().await.unwrap().forget();
        }
    }

    #[distributed]
    pub(super) async fn nap(&mut self) {
        sleep(Duration::from_millis(1)).await;
    }

    #[distributed]
    pub(super) async fn wait(&mut self) {
        self.shared.begun.fetch_add(1, SeqCst);
        self.shared.gate.acquire().await.unwrap().forget();
    }

    #[distributed]
    pub(super) async fn upload(&mut self, mut items: Streaming<u64>) {
        self.shared.begun.fetch_add(1, SeqCst);
        while items.next().await.is_some() {}
    }

    /// Returns numbers, one every 20 ms.
    #[distributed]
    pub(super) fn numbers(&self) -> Streaming<u64> {
        Streaming::new(futures::stream::unfold(0, |number| async move {
            sleep(Duration::from_millis(20)).await;
            Some((number, number + 1))
        }))
    }

    #[distributed]
    pub(super) fn line(&mut self, number: u64, ballast: Bytes) {
        drop(ballast);
        self.shared.lines.lock().unwrap().push(number);
    }

    #[distributed]
    pub(super) fn join(&mut self, member: ActorRef<Part>) {
        self.group.join(&member).unwrap();
    }

    #[distributed]
    pub(super) fn keep(&mut self, other: Option<ActorRef<Part>>) {
        self.kept = other;
    }

    /// Sends a line to all members, and returns how many have accepted it.
    #[distributed]
    pub(super) async fn say(&mut self, number: u64) -> usize {
        self.group.broadcast(|member| async move { member.line(number, Bytes::new()).cast().await }).await
    }

    #[distributed]
    pub(super) fn link(&mut self, #[ctx] ctx: &Context<Self>, other: ActorRef<Part>) {
        ctx.link(&other);
    }

    /// Begins all kinds of work that reports to this state later, and panics when the gate lets it.
    #[distributed]
    pub(super) async fn plan_and_crash(&mut self, #[ctx] ctx: &Context<Self>, other: ActorRef<Part>) {
        ctx.after(Duration::from_millis(1), |part, _| part.shared.note("after"));
        ctx.every(Duration::from_millis(1), |part, _| part.shared.note("every"));
        ctx.monitor(&other);
        ctx.trap();
        ctx.link(&other);
        ctx.spawn_main(|_| async { std::panic::resume_unwind(Box::new("the main work fails")) });
        let shared = self.shared.clone();
        ctx.spawn_task(async move {
            sleep(Duration::from_secs(5)).await;
            shared.note("task");
        });
        self.wait().await;
        std::panic::resume_unwind(Box::new("the method fails"));
    }

    #[on_terminated]
    fn other_has_ended(&mut self, _who: ActorId, _how: Terminated) {
        self.shared.note("terminated");
    }

    #[on_stop]
    async fn stop_slowly(&mut self) {
        sleep(Duration::from_millis(50)).await;
        self.shared.note("stopped");
    }
}

/// A part on one node, and another node's reference to it.
pub(super) struct Placed {
    pub(super) local: ActorRef<Part>,
    pub(super) remote: ActorRef<Part>,
    pub(super) shared: Arc<Shared>,
}

pub(super) fn place(server: &Node, client: &Node) -> Placed {
    let part = Part::default();
    let shared = part.shared.clone();
    let local = server.spawn(part);
    crate::support::expose(&local);
    client.introduce(server.id(), server.addresses());
    Placed { remote: client.resolve(local.id()).unwrap(), local, shared }
}

/// Sleeps until `done`, and so leaves the processors to the nodes.
pub(super) async fn eventually(mut done: impl FnMut() -> bool) {
    let end = Instant::now() + LONG;
    while !done() {
        assert!(Instant::now() < end, "it did not come to pass");
        sleep(Duration::from_millis(2)).await;
    }
}

/// Returns limits with which a shutdown soon stops waiting for calls.
pub(super) fn impatient() -> Limits {
    let mut limits = Limits::default();
    limits.drain_time_max = Duration::from_millis(100);
    limits
}
