//! Calls that arrive at random, whether or not the earlier ones have been answered.

use std::{ops::Range, time::Duration};

use distributed_actor::{CallError, Outcome, SystemError};
use tokio::time::{Instant, sleep_until};

/// How many calls one place serves in a second. Each takes 5 to 15 ms.
pub(crate) const CAPACITY: f64 = 100.0;

pub(crate) struct Record {
    pub(crate) made: Duration,
    pub(crate) took: Duration,
    pub(crate) result: Result<(), Outcome>,
}

/// Makes calls for each of the `phases`, at its rate per second. `call` gets the number of a call, and its work in milliseconds.
pub(crate) async fn offer<F>(seed: u64, phases: &[(Duration, f64)], call: impl Fn(usize, u32) -> F) -> Vec<Record>
where
    F: Future<Output = Result<(), Outcome>> + Send + 'static,
{
    let mut state = seed;
    let mut uniform = move || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 11) as f64 / (1_u64 << 53) as f64
    };
    let start = Instant::now();
    let mut next = Duration::ZERO;
    let mut calls = Vec::new();
    for (length, rate) in phases {
        let end = next + *length;
        while next < end {
            sleep_until(start + next).await;
            let made = start.elapsed();
            let pending = call(calls.len(), 5 + (uniform() * 11.0) as u32);
            calls.push(tokio::spawn(async move {
                let result = pending.await;
                Record { made, took: start.elapsed() - made, result }
            }));
            next += Duration::from_secs_f64(-(1.0 - uniform()).ln() / rate);
        }
    }
    let mut records = Vec::new();
    for call in calls {
        records.push(call.await.unwrap());
    }
    records
}

/// Returns the replies that have arrived in time during `window`, as a share of what the `places` can serve.
pub(crate) fn goodput(records: &[Record], window: Range<Duration>, places: usize) -> f64 {
    let good = records.iter().filter(|call| call.result.is_ok() && window.contains(&(call.made + call.took)));
    good.count() as f64 / ((window.end - window.start).as_secs_f64() * CAPACITY * places as f64)
}

/// Returns the share of all failed calls that are known not to have run.
pub(crate) fn not_executed(records: &[Record]) -> f64 {
    let failed = records.iter().filter(|call| call.result.is_err());
    let not_executed = records.iter().filter(|call| call.result == Err(Outcome::NotExecuted));
    not_executed.count() as f64 / failed.count() as f64
}

pub(crate) fn outcome(error: CallError) -> Outcome {
    SystemError::from(error).outcome()
}
