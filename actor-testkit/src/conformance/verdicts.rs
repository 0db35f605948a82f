//! Explains the failure of a test with nodes by a failure of the transport itself.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Mutex,
};

use actor_wire::lock;

use super::{
    TransportUnderTest,
    ground::{Health, Test, run_case},
};
use crate::failure_text::failure_text;

/// Makes a new subject for each test.
type Subjects<'a> = &'a dyn Fn() -> Box<dyn TransportUnderTest>;
/// `None` until the test has run.
type Verdict = Mutex<Option<Result<(), String>>>;

/// The results of the tests named `streams` for one transport. Each of them runs once, when any test first needs it.
///
/// Over a faulty transport, a test with nodes shows only that some call took too long. These tests say why.
#[derive(Debug)]
pub struct Verdicts {
    streams: &'static [(&'static str, Test)],
    verdicts: [Verdict; STREAMS_MAX],
}

const STREAMS_MAX: usize = 32;

impl Verdicts {
    pub const fn new(streams: &'static [(&'static str, Test)]) -> Self {
        assert!(streams.len() <= STREAMS_MAX);
        Self { streams, verdicts: [const { Mutex::new(None) }; STREAMS_MAX] }
    }

    /// Runs the test with this name.
    pub fn test(&self, subjects: Subjects<'_>, name: &str, test: Test) {
        if let Some(index) = self.streams.iter().position(|(stream, _)| *stream == name) {
            let verdict =
                lock(&self.verdicts[index]).get_or_insert_with(|| judge(subjects, test, Health::Unknown)).clone();
            return verdict.unwrap_or_else(|failure| panic!("{failure}"));
        }
        // nextest starts a process for each test, so each would have to run all those named `streams` again.
        let cause = if std::env::var_os("NEXTEST").is_none() { self.first_failure(subjects) } else { None };
        let Some((stream, cause)) = cause else { return run_case(subjects(), test, Health::Unknown) };
        if let Err(failure) = judge(subjects, test, Health::Faulty) {
            panic!(
                "{cause}\n\nThat is the failure of `streams::{stream}`. Mend it first. This test then failed with: {failure}"
            );
        }
    }

    /// Returns the name and the failure of the first test named `streams` that fails.
    pub fn first_failure(&self, subjects: Subjects<'_>) -> Option<(&'static str, String)> {
        let all = || self.streams.iter().zip(&self.verdicts);
        // Threads share the work: each skips the tests that another one runs.
        for ((_, test), verdict) in all() {
            let Ok(mut verdict) = verdict.try_lock() else { continue };
            if verdict.get_or_insert_with(|| judge(subjects, *test, Health::Unknown)).is_err() {
                break;
            }
        }
        // This pass waits for the skipped tests, so that all threads report the same failure.
        for ((name, test), verdict) in all() {
            let result = lock(verdict).get_or_insert_with(|| judge(subjects, *test, Health::Unknown)).clone();
            if let Err(failure) = result {
                return Some((*name, failure));
            }
        }
        None
    }
}

/// Runs a test, and returns the text of its panic as the error.
fn judge(subjects: Subjects<'_>, test: Test, health: Health) -> Result<(), String> {
    catch_unwind(AssertUnwindSafe(|| run_case(subjects(), test, health))).map_err(|panic| failure_text(&*panic))
}
