//! The transport keeps its contract, reaches a child process, and is the one in the guide.

mod child;
mod conformance;
mod guide;
