//! A method that has begun runs to its end, and can finish or undo its work through calls.

mod errors;
mod floods;
mod hanging;
mod states;
mod transfers;

use std::time::Duration;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
