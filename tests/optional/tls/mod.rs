//! TLS connections.

mod certificates;
mod conformance;
mod nodes;
mod slow_line;
mod strangers;
