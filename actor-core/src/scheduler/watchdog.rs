//! One thread that looks after all actor systems of the process while threads of their runtimes do not run their tasks.
//!
//! A method may block its thread, or the program may not drive a runtime at all. No task can notice that: tokio leaves
//! the sockets and timers unattended if the thread that has looked after them last is blocked, and the others sleep.
//!
//! The thread sleeps while no node has a connection, nothing runs, and no deadline is near. It ends when nothing is watched.
//!
//! If a worker stalls, the watchdog wakes another one, hands the ready actors on, and ends overdue calls. Its looks
//! also advance the clock by which blocked methods are listed as stuck (`coarse_clock.rs`).

use std::{
    collections::BTreeMap,
    mem, process, ptr,
    sync::{Arc, Mutex, MutexGuard, Weak},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use actor_wire::{
    FOR_EVER,
    assumptions::tokio::{WorkerProgress, empty_task},
    lock,
};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::{
    coarse_clock::{expire_coarse_clock, park_until_clock_is_read},
    next_task::rescue_stranded,
    running_method::report_blocking_methods,
};
use crate::{BoxFuture, catch_panic};

/// Pause between two looks while a thread of a runtime is busy, and while all of them sleep.
const BUSY_PAUSE: Duration = Duration::from_millis(25);
const IDLE_PAUSE: Duration = Duration::from_millis(100);
/// How long before a deadline the thread wakes up. It needs two looks to see that a runtime has stalled.
const DEADLINE_LEAD: Duration = Duration::from_millis(300);

static WATCHDOG: Mutex<Watchdog> =
    Mutex::new(Watchdog { systems: BTreeMap::new(), each_look: None, thread: None, process: 0, is_waiting: false });

/// What the watchdog looks after: a node, or the other actors of a runtime.
pub trait Watched: Send + Sync {
    /// Called at each look. `has_workers` is `true` if all of its runtimes have worker threads.
    fn look(self: Arc<Self>, has_workers: bool) -> Finding;

    /// Called if a worker of `runtime` has stalled. `has_spare` is `true` if another one could run tasks in its place.
    fn stand_in(self: Arc<Self>, runtime: &Handle, has_spare: bool);
}

/// The result of [`Watched::look`].
#[derive(Debug, Default)]
pub struct Finding {
    /// `true` if a thread runs actors.
    pub is_busy: bool,
    /// `true` if the watchdog must not sleep, even if nothing runs.
    pub is_needed: bool,
    /// The time until the next deadline that the watchdog may have to keep.
    pub next_deadline: Option<Duration>,
}

struct Watchdog {
    /// The systems by their addresses in memory, which the weak references keep from being reused.
    systems: BTreeMap<usize, WatchedSystem>,
    /// Called once for each look, however many systems have asked for it.
    each_look: Option<fn()>,
    thread: Option<JoinHandle<()>>,
    /// The id of the process that has the thread.
    process: u32,
    /// `true` while the thread is between two looks, and so runs no code of the program.
    is_waiting: bool,
}

struct WatchedSystem {
    system: Weak<dyn Watched>,
    runtimes: Vec<WatchedRuntime>,
}

struct WatchedRuntime {
    handle: Handle,
    /// For each worker at the last look: how often it had gone to sleep or woken up, and how long it had worked.
    workers: Vec<Option<WorkerProgress>>,
}

/// What one look at all systems has found.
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

/// Watches a system and its runtimes until it is forgotten or dropped.
pub fn watch(system: Weak<dyn Watched>, runtimes: &[&Handle], each_look: Option<fn()>) {
    let runtimes = runtimes.iter().copied().map(WatchedRuntime::new).collect();
    let mut watchdog = lock(&WATCHDOG);
    watchdog.systems.insert(system.as_ptr().addr(), WatchedSystem { system, runtimes });
    watchdog.each_look = each_look.or(watchdog.each_look);
    watchdog.notice_fork();
    if watchdog.thread.is_none() {
        // Without the thread, nothing has expired the coarse clock, so its time is stale.
        expire_coarse_clock();
        match thread::Builder::new().name("node watchdog".into()).spawn(run) {
            Ok(thread) => {
                watchdog.thread = Some(thread);
                watchdog.is_waiting = true;
            }
            Err(error) => tracing::warn!(%error, "no watchdog thread: a method that blocks can hold up a connection"),
        }
    }
}

/// Stops watching a system. After the last one, this waits for the thread's end if that is safe, so that the program can fork.
pub fn forget(system: &dyn Watched) {
    let mut watchdog = lock(&WATCHDOG);
    let forgotten = watchdog.systems.remove(&ptr::from_ref(system).addr());
    watchdog.notice_fork();
    let thread = watchdog.dismiss_if_unneeded();
    let is_waiting = watchdog.is_waiting;
    drop(watchdog);
    drop(forgotten);
    let Some(thread) = thread else { return };
    thread.thread().unpark();
    // Code of the program may be waiting for this thread. On Windows, a join in a thread-local's destructor never returns.
    if is_waiting && cfg!(unix) {
        let _ = thread.join();
    }
}

/// Wakes a worker of `runtime` with an empty task. It looks after the sockets and timers afterwards.
pub fn wake_worker(runtime: &Handle) {
    runtime.spawn(Box::pin(empty_task()) as BoxFuture<'static, ()>);
}

impl Watchdog {
    /// The child of a fork inherits the handle without its thread, and must neither join nor detach it.
    fn notice_fork(&mut self) {
        if cfg!(unix) && mem::replace(&mut self.process, process::id()) != self.process {
            mem::forget(self.thread.take());
        }
    }

    /// Returns the thread if no system is left. It ends when it sees that.
    fn dismiss_if_unneeded(&mut self) -> Option<JoinHandle<()>> {
        if self.systems.values().any(|watched| watched.system.strong_count() > 0) {
            return None;
        }
        self.systems = BTreeMap::new();
        self.thread.take()
    }

    /// Locks the watchdog, unless this thread was dismissed.
    fn of_this_thread() -> Option<MutexGuard<'static, Self>> {
        let watchdog = lock(&WATCHDOG);
        let is_this_thread = watchdog.thread.as_ref().is_some_and(|own| own.thread().id() == thread::current().id());
        if is_this_thread { Some(watchdog) } else { None }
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
        watchdog.systems.retain(|_, watched| watched.system.strong_count() > 0);
        if watchdog.dismiss_if_unneeded().is_some() {
            return;
        }
        watchdog.is_waiting = false;
        let activity = look_at_systems(watchdog);
        if let Activity::None(time) = activity {
            let Some(mut watchdog) = Watchdog::of_this_thread() else { return };
            watchdog.is_waiting = true;
            drop(watchdog);
            park_until_clock_is_read(time);
        }
        next_look = Instant::now() + if activity == Activity::Busy { BUSY_PAUSE } else { IDLE_PAUSE };
    }
}

/// Looks at each runtime and system once, and has the systems stand in for workers that have stalled. The result
/// decides how long the thread sleeps.
fn look_at_systems(mut watchdog: MutexGuard<'_, Watchdog>) -> Activity {
    // Work that this look misses reads the clock afterwards.
    let mut is_needed = expire_coarse_clock();
    let mut is_busy = false;
    let mut rest = FOR_EVER;
    let mut stalled = Vec::new();
    let mut systems = Vec::new();
    for WatchedSystem { system, runtimes } in watchdog.systems.values_mut() {
        let has_workers = runtimes.iter().all(|runtime| runtime.handle.runtime_flavor() == RuntimeFlavor::MultiThread);
        systems.push((system.clone(), has_workers));
        for runtime in runtimes {
            let look = runtime.look();
            if look.is_busy {
                is_busy = true;
            }
            // A runtime without workers also looks busy while the program does not drive it.
            if look.is_busy && has_workers {
                is_needed = true;
            }
            if look.has_stalled {
                stalled.push((system.clone(), runtime.handle.clone(), look.has_spare));
            }
        }
    }
    let each_look = watchdog.each_look;
    drop(watchdog);
    // Wakers and destructors of the program run here.
    let has_looked = catch_panic(|| {
        if let Some(each_look) = each_look {
            each_look();
        }
        rescue_stranded();
        for (system, has_workers) in systems {
            let Some(system) = system.upgrade() else { continue };
            let found = system.look(has_workers);
            if found.is_busy {
                is_busy = true;
            }
            if found.is_busy || found.is_needed {
                is_needed = true;
            }
            if let Some(time) = found.next_deadline {
                rest = rest.min(time.saturating_sub(DEADLINE_LEAD));
            }
        }
        if !stalled.is_empty() {
            report_blocking_methods();
        }
        for (system, runtime, has_spare) in stalled {
            if let Some(system) = system.upgrade() {
                system.stand_in(&runtime, has_spare);
            }
        }
    });
    let may_sleep = !is_needed && !rest.is_zero() && has_looked.is_ok();
    if may_sleep {
        Activity::None(rest)
    } else if is_busy {
        Activity::Busy
    } else {
        Activity::Waiting
    }
}

impl WatchedRuntime {
    fn new(handle: &Handle) -> Self {
        Self { handle: handle.clone(), workers: vec![None; handle.metrics().num_workers()] }
    }

    fn look(&mut self) -> Look {
        let metrics = self.handle.metrics();
        let mut look = Look::default();
        for (worker, before) in self.workers.iter_mut().enumerate() {
            let progress = WorkerProgress::of(&metrics, worker);
            let is_awake = progress.is_awake();
            let is_stalled = before.replace(progress) == Some(progress) && is_awake;
            if is_awake {
                look.is_busy = true;
            }
            if is_stalled {
                look.has_stalled = true;
            } else {
                look.has_spare = true;
            }
        }
        look
    }
}
