//! Runs one case of the suite.

use std::time::Duration;

use tokio::{runtime::Builder, time::timeout};

use super::SystemUnderTest;
use crate::conformance::Case;

/// Limit for a case in virtual time. Longer than any case waits unless it hangs.
const HUNG_AFTER_VIRTUAL: Duration = Duration::from_secs(7200);
/// Limit for a case in real time, where cases take milliseconds.
const HUNG_AFTER: Duration = Duration::from_secs(60);

/// Boxes a case, so that the runtime's code is not compiled again for each one.
pub fn case<'a, T: SystemUnderTest, F: Future<Output = ()>>(case: impl FnOnce(T) -> F + 'a) -> Case<'a> {
    Box::pin(async { case(T::default()).await })
}

/// Runs a case on one thread, in virtual time, which passes only while all tasks wait.
pub fn in_virtual_time(case: Case<'_>) {
    let runtime = Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    runtime.block_on(async { timeout(HUNG_AFTER_VIRTUAL, case).await }).expect("the case hangs");
}

/// Runs a case on several threads, so that races can occur.
pub fn on_threads(case: Case<'_>) {
    let runtime = Builder::new_multi_thread().worker_threads(3).enable_all().build().unwrap();
    runtime.block_on(async { timeout(HUNG_AFTER, case).await }).expect("the case hangs");
    // Do not wait for the calls that a failed case leaves behind.
    runtime.shutdown_background();
}
