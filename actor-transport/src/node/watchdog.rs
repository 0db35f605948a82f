//! One thread that looks after all nodes of the process while threads of their runtimes do not run their tasks.
//!
//! A method may block its thread, or the program may not drive a runtime at all. No task can notice that: tokio leaves
//! the sockets and timers unattended if the thread that has looked after them last is blocked, and the others sleep.
//!
//! The thread sleeps while no node has a connection, nothing runs, and no deadline is near. It ends with the last node.

use std::{
    mem, process,
    sync::{Arc, Mutex, MutexGuard, Weak},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use actor_core::{
    BoxFuture, RoundsLook, catch_panic, expire_coarse_clock, look_at_rounds, next_tick, park_until_clock_is_read,
    rescue_stranded, run_ready_actors, tick_now,
};
use actor_wire::{FOR_EVER, lock, now};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::{
    Inner, Node,
    link::{reader, takeover, writer},
};

/// Pause between two looks while a thread of a runtime is busy, and while all of them sleep.
const BUSY_PAUSE: Duration = Duration::from_millis(25);
const IDLE_PAUSE: Duration = Duration::from_millis(100);
/// For how long after a deadline the runtime's own timers have the chance to notice it.
const DEADLINE_MARGIN: Duration = Duration::from_millis(20);
/// How long before a deadline the thread wakes up. It needs two looks to see that a runtime has stalled.
const DEADLINE_LEAD: Duration = Duration::from_millis(300);

static WATCHDOG: Mutex<Watchdog> =
    Mutex::new(Watchdog { nodes: Vec::new(), thread: None, process: 0, is_waiting: false });

struct Watchdog {
    nodes: Vec<WatchedNode>,
    thread: Option<JoinHandle<()>>,
    /// The id of the process that has the thread.
    process: u32,
    /// `true` while the thread is between two looks, and so runs no code of the program.
    is_waiting: bool,
}

struct WatchedNode {
    inner: Weak<Inner>,
    /// The runtime of the connections and, if that is another one, the runtime of the actors.
    runtimes: Vec<WatchedRuntime>,
}

struct WatchedRuntime {
    handle: Handle,
    /// For each worker at the last look: how often it had gone to sleep or woken up, and how long it had worked.
    workers: Vec<Option<(u64, Duration)>>,
}

/// What one look at all nodes has found.
#[derive(Clone, Copy, PartialEq)]
enum Activity {
    /// There is nothing to watch for this long.
    None(Duration),
    /// The workers sleep, but there are connections or deadlines, or something has just run.
    Waiting,
    Busy,
}

/// What one look at a runtime has found.
#[derive(Default)]
struct Look {
    is_busy: bool,
    /// `true` if a worker is awake, and has finished nothing since the last look.
    has_stalled: bool,
    /// `true` if another worker could run tasks in its place.
    has_spare: bool,
}

/// Watches a node until it is closed or dropped.
pub(crate) fn watch(inner: &Arc<Inner>) {
    let handles = [&inner.runtimes.io].into_iter().chain(inner.runtimes.own.as_ref().map(|_| &inner.runtimes.actors));
    let runtimes = handles.map(WatchedRuntime::new).collect();
    let mut watchdog = lock(&WATCHDOG);
    watchdog.nodes.push(WatchedNode { inner: Arc::downgrade(inner), runtimes });
    watchdog.notice_fork();
    if watchdog.thread.is_none() {
        // The clock has stood still.
        expire_coarse_clock();
        match thread::Builder::new().name("node watchdog".into()).spawn(run) {
            Ok(thread) => (watchdog.thread, watchdog.is_waiting) = (Some(thread), true),
            Err(error) => tracing::warn!(%error, "no watchdog thread: a method that blocks can hold up a connection"),
        }
    }
}

/// Stops watching a node. After the last one, this waits for the thread's end if that is safe, so that the program can fork.
pub(crate) fn forget(inner: &Arc<Inner>) {
    let mut watchdog = lock(&WATCHDOG);
    let is_it = |node: &WatchedNode| node.inner.as_ptr() == Arc::as_ptr(inner);
    let forgotten = watchdog.nodes.iter().position(is_it).map(|place| watchdog.nodes.swap_remove(place));
    watchdog.notice_fork();
    let (thread, is_waiting) = (watchdog.dismiss_if_unneeded(), watchdog.is_waiting);
    drop(watchdog);
    drop(forgotten);
    let Some(thread) = thread else { return };
    thread.thread().unpark();
    // Code of the program may be waiting for this thread. On Windows, a join in a thread-local's destructor never returns.
    if is_waiting && cfg!(unix) {
        let _ = thread.join();
    }
}

impl Watchdog {
    /// The child of a fork inherits the handle without its thread, and must neither join nor detach it.
    fn notice_fork(&mut self) {
        if cfg!(unix) && mem::replace(&mut self.process, process::id()) != self.process {
            mem::forget(self.thread.take());
        }
    }

    /// Returns the thread if no node is left. It ends when it sees that.
    fn dismiss_if_unneeded(&mut self) -> Option<JoinHandle<()>> {
        self.nodes.retain(|node| node.inner.strong_count() > 0);
        if !self.nodes.is_empty() {
            return None;
        }
        self.nodes = Vec::new();
        self.thread.take()
    }

    /// Locks the watchdog, unless this thread was dismissed.
    fn of_this_thread() -> Option<MutexGuard<'static, Self>> {
        let watchdog = lock(&WATCHDOG);
        watchdog.thread.as_ref().is_some_and(|own| own.thread().id() == thread::current().id()).then_some(watchdog)
    }
}

/// Runs until this thread is dismissed.
fn run() {
    let mut next_look = Instant::now() + IDLE_PAUSE;
    while let Some(mut watchdog) = Watchdog::of_this_thread() {
        watchdog.is_waiting = true;
        if let Some(left) = next_look.checked_duration_since(Instant::now()) {
            drop(watchdog);
            thread::park_timeout(left);
            continue;
        }
        if watchdog.dismiss_if_unneeded().is_some() {
            return;
        }
        watchdog.is_waiting = false;
        let activity = look_at_nodes(watchdog);
        if let Activity::None(time) = activity {
            let Some(mut watchdog) = Watchdog::of_this_thread() else { return };
            watchdog.is_waiting = true;
            drop(watchdog);
            park_until_clock_is_read(time);
        }
        next_look = Instant::now() + if activity == Activity::Busy { BUSY_PAUSE } else { IDLE_PAUSE };
    }
}

/// Stands in for the workers that have stalled.
fn look_at_nodes(mut watchdog: MutexGuard<'_, Watchdog>) -> Activity {
    // Work that this look misses reads the clock afterwards.
    let (mut is_needed, mut is_busy, mut rest) = (expire_coarse_clock(), false, FOR_EVER);
    let (mut stalled, mut nodes) = (Vec::new(), Vec::new());
    for WatchedNode { inner, runtimes } in &mut watchdog.nodes {
        let has_workers = runtimes.iter().all(|runtime| runtime.handle.runtime_flavor() == RuntimeFlavor::MultiThread);
        nodes.push((inner.clone(), has_workers));
        for runtime in runtimes {
            let look = runtime.look();
            is_busy |= look.is_busy;
            // A runtime without workers also looks busy while the program does not drive it.
            is_needed |= look.is_busy && has_workers;
            if look.has_stalled {
                stalled.push((inner.clone(), runtime.handle.clone(), look.has_spare));
            }
        }
    }
    drop(watchdog);
    // Wakers and destructors of the program run here.
    let has_looked = catch_panic(|| {
        takeover::take_blocked().for_each(reader::take_over);
        rescue_stranded();
        for (inner, has_workers) in
            nodes.iter().filter_map(|(inner, has_workers)| Some((inner.upgrade()?, *has_workers)))
        {
            // No worker stalls if a method blocks in `block_in_place`, but the actors that are ready on its thread do.
            let look = if has_workers { look_at_rounds(&inner.settings) } else { RoundsLook::default() };
            is_busy |= look.is_busy;
            is_needed = is_needed || look.is_busy || inner.peers.has_links();
            for deadline in [inner.runtimes.stalls.next_deadline(), next_tick(&inner.settings)].into_iter().flatten() {
                // For its clock, which may be virtual.
                let _runtime = inner.runtimes.actors.enter();
                rest = rest.min(deadline.saturating_duration_since(now()).saturating_sub(DEADLINE_LEAD));
            }
            if look.has_stalled {
                stand_in(&inner, &inner.runtimes.actors, true);
            }
        }
        for (inner, runtime, has_spare) in stalled {
            if let Some(inner) = inner.upgrade() {
                stand_in(&inner, &runtime, has_spare);
            }
        }
    });
    match (is_needed || rest.is_zero() || has_looked.is_err(), is_busy) {
        (false, _) => Activity::None(rest),
        (true, false) => Activity::Waiting,
        (true, true) => Activity::Busy,
    }
}

/// Keeps a node's deadlines in place of a stalled worker of `runtime`, and gives its work to a spare one.
fn stand_in(inner: &Arc<Inner>, runtime: &Handle, has_spare: bool) {
    // For its clock, which may be virtual.
    let _runtime = runtime.enter();
    let links = if runtime.id() == inner.runtimes.io.id() { inner.peers.links() } else { Vec::new() };
    if let Some(passed) = now().checked_sub(DEADLINE_MARGIN) {
        if runtime.id() == inner.runtimes.actors.id() && next_tick(&inner.settings).is_some_and(|tick| tick <= passed) {
            tick_now(&inner.settings);
        }
        inner.runtimes.stalls.expire(passed);
        for link in links.iter().filter(|link| link.next_timeout().is_some_and(|timeout| timeout <= passed)) {
            link.with(|session| session.end_overdue_calls(passed));
        }
    }
    // A peer that misses pings closes its connection. A simulation misses them on purpose, and has to repeat exactly.
    let missed = now().checked_sub(inner.limits.ping_interval);
    if !has_spare
        && inner.runtimes.wrap_task.is_none()
        && links.iter().any(|link| link.is_attached() && link.next_timeout().is_some_and(|at| Some(at) <= missed))
    {
        inner.fall_behind();
    }
    if has_spare {
        // The worker that wakes up for this task looks after the sockets and timers afterwards.
        runtime.spawn(Box::pin(async {}) as BoxFuture<'static, ()>);
        if runtime.id() == inner.runtimes.actors.id() {
            run_ready_actors(&Node::without_guard(inner.clone()));
        }
        links.iter().for_each(writer::remind);
    }
}

impl WatchedRuntime {
    fn new(handle: &Handle) -> Self {
        Self { handle: handle.clone(), workers: vec![None; handle.metrics().num_workers()] }
    }

    fn look(&mut self) -> Look {
        let (metrics, mut look) = (self.handle.metrics(), Look::default());
        for (worker, before) in self.workers.iter_mut().enumerate() {
            let progress = (metrics.worker_park_unpark_count(worker), metrics.worker_total_busy_duration(worker));
            let is_awake = progress.0.is_multiple_of(2);
            let is_stalled = before.replace(progress) == Some(progress) && is_awake;
            look.is_busy |= is_awake;
            look.has_stalled |= is_stalled;
            look.has_spare |= !is_stalled;
        }
        look
    }
}
