//! Runs a test in a process of its own.

use std::{env, process::Command, thread};

/// Holds the name of the test in the process that runs it.
const TEST: &str = "ACTOR_TESTKIT_OWN_PROCESS";

/// Runs the current test again in a new process, in which it is the only test and calls `test`.
///
/// Use it for tests of what a whole process shares, such as its heap, sockets, threads or `tracing` subscriber. Other
/// tests go on in the meantime. Call it once, as the whole body of a `#[test]`.
///
/// ```
/// use actor_testkit::{Baseline, alone, in_own_process};
///
/// #[test]
/// fn no_socket_stays_open() {
///     in_own_process(|| alone(async { Baseline::take().regained(4096).await.unwrap() }));
/// }
/// # fn main() {}
/// ```
///
/// # Panics
/// If the test fails, or if this is not the thread of a `#[test]`.
#[allow(clippy::expect_used, clippy::test_attr_in_doctest, reason = "it is a part of tests, which fail by panicking")]
pub fn in_own_process(test: impl FnOnce()) {
    // The test harness names each thread after its test.
    let name = thread::current().name().expect("this is the thread of a test").to_owned();
    if env::var(TEST).is_ok_and(|running| running == name) {
        return test();
    }
    let mut program = Command::new(env::current_exe().expect("the test program has a path"));
    program.args([&name, "--exact", "--include-ignored", "--nocapture", "--color", "never"]).env(TEST, &name);
    let output = program.output().expect("the test program starts");
    let printed = String::from_utf8_lossy(&output.stdout);
    let (printed, result) = printed.rsplit_once("test result: ").unwrap_or((&printed, ""));
    print!("{printed}");
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "`{name}` has failed in its own process: {}", output.status);
    assert!(result.starts_with("ok. 1 passed"), "`{name}` is not the name of a test");
}
