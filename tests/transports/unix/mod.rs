//! Unix domain sockets.

mod conformance;
mod preference;
mod sockets;
