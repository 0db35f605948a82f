//! Unix domain sockets.

mod conformance;
mod nodes;
mod preference;
mod sockets;
