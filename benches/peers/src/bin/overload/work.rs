//! The work of a call, and how fast this machine does it.

use std::{
    hint::black_box,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use nix::{
    sched::{CpuSet, sched_getaffinity, sched_setaffinity},
    unistd::Pid,
};
use tokio::{sync::Semaphore, task::spawn_blocking};

/// Computes without a look at the clock. It is never inlined, so that all contenders run the same instructions.
#[inline(never)]
pub(crate) fn compute(steps: u64) -> u64 {
    let mut state: u64 = 1;
    for _ in 0..steps {
        state ^= state >> 31;
        state = state.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
    state
}

/// Where the handlers of tarpc and tonic compute.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Placement {
    Inline,
    /// In `spawn_blocking`, behind a semaphore.
    Blocking,
}

/// The handler of tarpc's and tonic's servers.
#[derive(Clone)]
pub(crate) struct Handler {
    placement: Placement,
    cores: Arc<Semaphore>,
}

impl Handler {
    pub(crate) fn new(placement: Placement, cores: usize) -> Self {
        Self { placement, cores: Arc::new(Semaphore::new(cores)) }
    }

    pub(crate) async fn run(&self, steps: u64) -> u64 {
        match self.placement {
            Placement::Inline => compute(steps),
            Placement::Blocking => {
                let permit = self.cores.clone().acquire_owned().await.unwrap();
                let task = spawn_blocking(move || {
                    // A cancelled call goes on computing, so the thread holds the permit.
                    let _permit = permit;
                    compute(steps)
                });
                task.await.unwrap()
            }
        }
    }
}

/// The speed of one of the server's cores while all of them compute, without a framework.
#[derive(Clone, Copy)]
pub(crate) struct Speed {
    steps_per_second: f64,
}

impl Speed {
    pub(crate) fn measure(cores: usize) -> Self {
        let mut threads = Vec::new();
        for core in first_cores(cores) {
            threads.push(thread::spawn(move || steps_per_second_on(core)));
        }
        let sum: f64 = threads.into_iter().map(|thread| thread.join().unwrap()).sum();
        Self { steps_per_second: sum / cores as f64 }
    }

    pub(crate) fn steps_in(self, time: Duration) -> u64 {
        (self.steps_per_second * time.as_secs_f64()) as u64
    }
}

fn steps_per_second_on(core: usize) -> f64 {
    const BATCH: u64 = 1_000_000;
    stay_on(&[core]);
    let start = Instant::now();
    let mut steps = 0;
    while start.elapsed() < Duration::from_secs(1) {
        black_box(compute(black_box(BATCH)));
        steps += BATCH;
    }
    steps as f64 / start.elapsed().as_secs_f64()
}

/// Returns the first cores that this process may use.
pub(crate) fn first_cores(count: usize) -> Vec<usize> {
    let allowed = sched_getaffinity(Pid::this()).unwrap();
    let cores: Vec<_> = (0..CpuSet::count()).filter(|core| allowed.is_set(*core).unwrap()).take(count).collect();
    assert!(cores.len() == count, "the server needs {count} cores; set --cores={}", cores.len());
    cores
}

/// Keeps this thread, and those that it starts, on these cores.
pub(crate) fn stay_on(cores: &[usize]) {
    let mut set = CpuSet::new();
    for &core in cores {
        set.set(core).unwrap();
    }
    let this_thread = Pid::from_raw(0);
    sched_setaffinity(this_thread, &set).unwrap();
}
