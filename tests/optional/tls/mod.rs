//! TLS connections.

mod certificates;
mod conformance;
mod nodes;
mod strangers;
