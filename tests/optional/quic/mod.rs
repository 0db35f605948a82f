//! QUIC connections.

mod certificates;
mod conformance;
