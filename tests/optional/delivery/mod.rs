//! What was accepted runs, what has run is answered, and any other end is an error or a line in the log.

mod dead_letters;
mod hoarders;
mod replies;
mod shutdowns;
mod stops;
mod waiting;

use std::time::Duration;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
