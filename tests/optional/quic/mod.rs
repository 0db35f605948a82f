//! QUIC connections.

mod certificates;
mod conformance;
mod crashes;
mod long_links;
mod ports;
pub(crate) mod relay;
