//! Fails if distributed-actor has become much slower than its floors in `goals.txt`.

use crate::{arguments::Options, goals, run};

/// A round may be this many times worse than the floor: machines differ, and have other work.
const SLACK: f64 = 2.0;
/// Noise passes, real slowdowns stay: a row that fails in one round is measured again in the next.
const ROUNDS: usize = 8;

/// Returns the exit code.
pub(crate) fn check() -> u8 {
    let mut open: Vec<_> = goals::read("floor").into_iter().map(|floor| (floor, Vec::new())).collect();
    if open.is_empty() {
        eprintln!("goals.txt has no floor");
        return 1;
    }
    for _ in 0..ROUNDS {
        let mut options = Options::quick(1);
        options.only = open.iter().map(|(floor, _)| floor.row.to_owned()).collect();
        let results = run::compare(&options);
        open.retain_mut(|(floor, failed)| match floor.measured(|row, contender| results.median(row, contender)) {
            Some(measured) if floor.holds(measured, SLACK) => {
                println!("{floor}: {measured:.2}");
                false
            }
            measured => {
                failed.extend(measured);
                true
            }
        });
        if open.is_empty() {
            return 0;
        }
    }
    for (floor, failed) in open {
        println!("{floor}: FAILED in all {ROUNDS} rounds, measured {failed:.2?}");
    }
    1
}
