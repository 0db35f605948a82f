use std::{cell::Cell, sync::Arc, time::Duration};

use super::*;
use actor_wire::MethodParts;

const fn info(name: &'static str) -> MethodInfo {
    MethodInfo::new(MethodParts {
        name,
        module: "",
        actor: "",
        method: name,
        parameters: &[],
        result: "()",
        error: None,
        docs: "",
        signature: "",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: false,
        position: 0,
    })
}

static FIRST: MethodInfo = info("first");
static SECOND: MethodInfo = info("second");

fn totals(statistics: &Statistics, method: &str, side: CallSide) -> MethodTotals {
    let found = statistics.methods().into_iter().find(|totals| totals.method.name() == method && totals.side == side);
    found.unwrap()
}

#[test]
fn calls_of_all_threads_are_counted_exactly() {
    let statistics = Arc::new(Statistics::default());
    // More threads than have counters of their own, some of them one after the other.
    for _ in 0..3 {
        let threads: Vec<_> = (0..THREADS_MAX)
            .map(|_| {
                let statistics = statistics.clone();
                std::thread::spawn(move || {
                    for _ in 0..100 {
                        statistics.count(&FIRST, CallSide::Callee);
                        statistics.count(&SECOND, CallSide::Callee);
                    }
                    statistics.count(&FIRST, CallSide::Caller);
                })
            })
            .collect();
        threads.into_iter().for_each(|thread| thread.join().unwrap());
    }
    let threads = 3 * THREADS_MAX as u64;
    assert_eq!(totals(&statistics, "first", CallSide::Callee).calls, 100 * threads);
    assert_eq!(totals(&statistics, "second", CallSide::Callee).calls, 100 * threads);
    assert_eq!(totals(&statistics, "first", CallSide::Caller).calls, threads);
}

#[test]
fn methods_that_share_a_place_are_counted_apart() {
    let methods: &[MethodInfo] = Box::leak((0..500_u64).map(|n| info(format!("m{n}").leak())).collect());
    let statistics = Statistics::default();
    for (n, method) in methods.iter().enumerate() {
        (0..=n).for_each(|_| statistics.count(method, CallSide::Callee));
    }
    for (n, method) in methods.iter().enumerate() {
        assert_eq!(totals(&statistics, method.name(), CallSide::Callee).calls, n as u64 + 1);
    }
}

#[test]
fn calls_that_were_not_measured_are_spread_like_the_samples() {
    let statistics = Statistics::default();
    let short = Duration::from_nanos(500);
    let long = Duration::from_secs(3);
    (0..101).for_each(|_| statistics.count(&FIRST, CallSide::Callee));
    statistics.took(&FIRST, CallSide::Callee, long, Measured::Always);
    for sample in [short, short, short, Duration::from_micros(3)] {
        statistics.took(&FIRST, CallSide::Callee, sample, Measured::Sample);
    }
    let totals = totals(&statistics, "first", CallSide::Callee);
    let found: Vec<_> = totals.latencies.iter().enumerate().filter(|(_, count)| **count > 0).collect();
    assert_eq!(found, [(0, &75), (2, &25), (20, &1)]);
    assert!((totals.seconds - 3.0).abs() < 0.001);
}

#[test]
fn only_the_latest_failures_are_kept_and_a_flood_of_them_is_cheap() {
    let statistics = Statistics::default();
    let formatted = Cell::new(0);
    for number in 0..1000 {
        statistics.failed(&FIRST, CallSide::Callee, &number, false, &|| {
            formatted.set(formatted.get() + 1);
            "no".into()
        });
    }
    assert_eq!(formatted.get(), 100);
    let mut actors = Vec::new();
    statistics.failures(|failure| actors.push(failure.actor.to_string()));
    assert_eq!((actors.len(), &*actors[0]), (100, "99"));
    assert_eq!(totals(&statistics, "first", CallSide::Callee).failures, 1000);
}

#[test]
fn errors_of_methods_are_recorded_only_while_a_tool_watches() {
    let statistics = Statistics::default();
    let fail = || statistics.failed(&FIRST, CallSide::Callee, &1, true, &|| "no".into());
    let count = || {
        let mut count = 0;
        statistics.failures(|_| count += 1);
        count
    };
    fail();
    assert_eq!(count(), 0);
    statistics.watch();
    fail();
    assert_eq!(count(), 1);
}
