//! How connections to other nodes begin: dialed, accepted, or relayed by other nodes.

pub(super) mod accept;
pub(super) mod announced;
pub(super) mod dial;
pub(super) mod identity;
pub(super) mod network;
pub(super) mod refused;
pub(super) mod relay;
pub(super) mod transports;
pub(super) mod tunnel;
pub(super) mod turns;
