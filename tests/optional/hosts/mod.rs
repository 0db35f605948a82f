//! The times of `docs/guarantees.md` over TCP, TLS and QUIC, with killed processes and dropped packets. `.ci/hosts` runs these.

mod crashes;
mod crowds;
mod host;
mod outages;
mod program;

use std::{ops::Range, time::Duration};

use tokio::{task::JoinSet, time::Instant};

use self::host::Host;

const SECOND: Duration = Duration::from_secs(1);
/// What counts as "at once", and by how much a time may be missed, in seconds.
const MOMENT: f64 = 0.25;
/// After this time without calls, a connection is idle.
const UNTIL_IDLE: Duration = Duration::from_secs(8);

/// Runs each case over each transport, all at the same time, and each with a host of its own.
async fn each<C, F>(cases: &[C], check: impl Fn(Host, C) -> F)
where
    C: Copy + std::fmt::Debug,
    F: Future<Output = ()> + Send + 'static,
{
    let mut checks = Vec::new();
    for scheme in ["tcp", "tls", "quic"] {
        for case in cases {
            checks.push(check(Host::new(scheme, format!("{scheme}, {case:?}")).await, *case));
        }
    }
    let mut running = JoinSet::from_iter(checks);
    let mut failed = 0;
    while let Some(result) = running.join_next().await {
        failed += usize::from(result.is_err());
    }
    assert_eq!(failed, 0);
}

/// Prints the time since `begun`, and checks that it lies within `seconds`.
#[track_caller]
fn took(host: &Host, what: &str, begun: Instant, seconds: Range<f64>) {
    let time = begun.elapsed().as_secs_f64();
    println!("figure: {}: {what} after {time:.2} s", host.label);
    let allowed = seconds.start - MOMENT..seconds.end + MOMENT;
    assert!(allowed.contains(&time), "{}: {what} after {time} s, instead of {seconds:?}", host.label);
}
