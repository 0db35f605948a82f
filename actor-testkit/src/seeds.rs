//! How many seeds a random test tries.

use std::{env, ops::Range};

/// Returns the seeds for a random test whose full run tries `full` of them.
///
/// A run tries a tenth of them, and at least three. The environment variable `SEEDS` changes that: `all` asks for the
/// full run, and a number for that many seeds. They begin at 0, or at the number in `FIRST_SEED`.
///
/// ```
/// for seed in actor_testkit::seeds(100) {
///     let network = actor_testkit::Network::seeded(seed);
/// #   assert_eq!(network.seed(), seed);
/// }
/// ```
///
/// # Panics
/// If one of the variables has another value.
#[must_use]
#[allow(clippy::expect_used, reason = "a test with a wrong setting has failed")]
pub fn seeds(full: u64) -> Range<u64> {
    let first = env::var("FIRST_SEED").map_or(0, |number| number.parse().expect("FIRST_SEED is a number"));
    let count = match env::var("SEEDS").as_deref() {
        Err(_) => full.div_ceil(10).max(3).min(full),
        Ok("all") => full,
        Ok(number) => number.parse().ok().filter(|count| *count > 0).expect("SEEDS is `all` or a number above 0"),
    };
    first..first.checked_add(count).expect("FIRST_SEED leaves room for the seeds")
}
