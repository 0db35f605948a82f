//! Unix domain sockets.

mod conformance;
mod given;
mod nodes;
mod preference;
mod sockets;
