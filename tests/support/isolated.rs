//! Tests that count what the whole process has.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::sync::{PoisonError, RwLock};

use actor_testkit::{alone, alone_in_virtual_time, in_own_process};

/// Shared by isolated tests, and held exclusively by a test that measures time.
static PROCESSORS: RwLock<()> = RwLock::new(());

/// Runs a test in a process of its own, on two workers.
pub(crate) fn isolated(test: impl Future<Output = ()>) {
    let _shared = PROCESSORS.read().unwrap_or_else(PoisonError::into_inner);
    in_own_process(|| alone(test));
}

/// Runs a test in a process of its own, on one thread and in virtual time.
pub(crate) fn isolated_in_virtual_time(test: impl Future<Output = ()>) {
    let _shared = PROCESSORS.read().unwrap_or_else(PoisonError::into_inner);
    in_own_process(|| alone_in_virtual_time(test));
}

/// Runs a test in a process of its own, while no other isolated test runs.
pub(crate) fn undisturbed(test: impl FnOnce()) {
    let _exclusive = PROCESSORS.write().unwrap_or_else(PoisonError::into_inner);
    in_own_process(test);
}
