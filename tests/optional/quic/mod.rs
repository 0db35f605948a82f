//! QUIC connections.

mod certificates;
mod conformance;
mod ports;
