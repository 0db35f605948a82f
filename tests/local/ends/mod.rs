//! How actors end: panics, stops, last references; and what happens to waiting callers.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod at_once;
mod causes;
mod children;
mod mortal;
mod panics;
mod resuming;
mod retention;
mod stops;
