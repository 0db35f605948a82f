//! One thread that looks after all nodes of the process while threads of their runtimes do not run their tasks.
//!
//! A method may block its thread, or the program may not drive a runtime at all. No task can notice that: tokio leaves
//! the sockets and timers unattended if the thread that has looked after them last is blocked, and the others sleep.

use std::{
    sync::{Arc, Mutex, Weak},
    thread,
    time::{Duration, Instant},
};

use actor_core::{BoxFuture, advance_coarse_clock, catch_panic, look_at_rounds, run_ready_actors, wake_yielded_on};
use actor_wire::{lock, now};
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

static WATCHDOG: Mutex<Watchdog> = Mutex::new(Watchdog { nodes: Vec::new(), has_thread: false });

struct Watchdog {
    nodes: Vec<WatchedNode>,
    has_thread: bool,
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
    if !watchdog.has_thread {
        match thread::Builder::new().name("node watchdog".into()).spawn(run) {
            Ok(_) => watchdog.has_thread = true,
            Err(error) => tracing::warn!(%error, "no watchdog thread: a method that blocks can hold up a connection"),
        }
    }
}

pub(crate) fn forget(inner: &Arc<Inner>) {
    let mut watchdog = lock(&WATCHDOG);
    let is_it = |node: &WatchedNode| node.inner.as_ptr() == Arc::as_ptr(inner);
    let forgotten = watchdog.nodes.iter().position(is_it).map(|place| watchdog.nodes.swap_remove(place));
    if watchdog.nodes.is_empty() {
        watchdog.nodes = Vec::new();
    }
    drop(watchdog);
    drop(forgotten);
}

/// Runs until no node is left.
fn run() {
    let (mut is_busy, mut looked) = (false, Instant::now());
    loop {
        thread::sleep(if is_busy { BUSY_PAUSE } else { IDLE_PAUSE });
        let before = std::mem::replace(&mut looked, Instant::now());
        advance_coarse_clock(looked - before);
        is_busy = false;
        let (mut stalled, mut with_workers) = (Vec::new(), Vec::new());
        {
            let mut watchdog = lock(&WATCHDOG);
            watchdog.nodes.retain(|node| node.inner.strong_count() > 0);
            if watchdog.nodes.is_empty() {
                watchdog.has_thread = false;
                return;
            }
            for WatchedNode { inner, runtimes } in &mut watchdog.nodes {
                if runtimes.iter().all(|runtime| runtime.handle.runtime_flavor() == RuntimeFlavor::MultiThread) {
                    with_workers.push(inner.clone());
                }
                for runtime in runtimes {
                    let look = runtime.look();
                    is_busy |= look.is_busy;
                    if look.has_stalled {
                        stalled.push((inner.clone(), runtime.handle.clone(), look.has_spare));
                    }
                }
            }
        }
        // Wakers and destructors of the program run here.
        let _ = catch_panic(|| {
            takeover::take_blocked().for_each(reader::take_over);
            // No worker stalls if a method blocks in `block_in_place`, but the actors that are ready on its thread do.
            for inner in with_workers.iter().filter_map(Weak::upgrade) {
                let look = look_at_rounds(&inner.settings);
                is_busy |= look.is_busy;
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
    }
}

/// Keeps a node's deadlines in place of a stalled worker of `runtime`, and gives its work to a spare one.
fn stand_in(inner: &Arc<Inner>, runtime: &Handle, has_spare: bool) {
    // For its clock, which may be virtual.
    let _runtime = runtime.enter();
    let links = if runtime.id() == inner.runtimes.io.id() { inner.peers.links() } else { Vec::new() };
    if let Some(passed) = now().checked_sub(DEADLINE_MARGIN) {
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
        wake_yielded_on(runtime);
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
