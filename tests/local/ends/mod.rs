//! How actors end: panics, stops, last references; and what happens to waiting callers.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod causes;
mod mortal;
mod panics;
mod retention;
mod stops;
