//! Each setting has its effect on every path.

mod backoff;
mod builder;
mod lengths;
mod pings;

use std::time::Duration;

use distributed_actor::Limits;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Returns the default limits after a change.
fn limits(change: impl FnOnce(&mut Limits)) -> Limits {
    let mut limits = Limits::default();
    change(&mut limits);
    limits
}
