//! The transport keeps its contract, and reaches a child process.

mod child;
mod conformance;
