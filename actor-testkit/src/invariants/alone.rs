//! Runs tests one at a time.

use std::sync::Mutex;

use tokio::runtime::{Builder, Runtime};

/// Locked while a test runs.
static TURN: Mutex<()> = Mutex::new(());

/// Runs a test on a runtime with two workers, while no other test of this process runs in this way. The heap and the
/// sockets of a process can only be checked for one test at a time.
///
/// ```
/// # use actor_testkit::{Baseline, alone};
/// // in a `#[test]`
/// alone(async {
///     let before = Baseline::take();
///     tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
///     before.regained(4096).await.unwrap();
/// });
/// ```
///
/// # Panics
/// If the test does.
pub fn alone<T>(test: impl Future<Output = T>) -> T {
    run(test, || Builder::new_multi_thread().worker_threads(2).enable_all().build())
}

/// Runs a test like `alone`, but on one thread and in virtual time.
///
/// # Panics
/// If the test does.
pub fn alone_in_virtual_time<T>(test: impl Future<Output = T>) -> T {
    run(test, || Builder::new_current_thread().enable_all().start_paused(true).build())
}

/// Creates the runtime after taking the lock, and drops it before the lock is released: it has sockets and a heap of
/// its own.
#[allow(clippy::expect_used, reason = "a test without a runtime has failed")]
fn run<T>(test: impl Future<Output = T>, runtime: impl FnOnce() -> std::io::Result<Runtime>) -> T {
    // The lock is poisoned if an earlier test has failed. That does not affect this one.
    let _turn = actor_wire::lock(&TURN);
    runtime().expect("a runtime can be made").block_on(test)
}
