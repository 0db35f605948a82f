//! How connections to other nodes begin: dialed, accepted, or relayed by other nodes.

pub(crate) mod accept;
pub(crate) mod announced;
pub(crate) mod backoff;
pub(crate) mod by_address;
pub(crate) mod catching_up;
pub(crate) mod closure;
pub(crate) mod connector;
pub(crate) mod crossing;
pub(crate) mod dial;
pub(super) mod entrance;
pub(crate) mod failure;
pub(crate) mod given;
pub(crate) mod handshake;
pub(crate) mod identity;
pub(crate) mod known_addresses;
mod known_nodes;
pub(crate) mod listening;
pub(crate) mod login;
pub(crate) mod network;
pub(crate) mod peers;
pub(crate) mod refused;
pub(crate) mod resolver;
pub(crate) mod terms;
pub(crate) mod tokens;
pub(crate) mod transports;
pub(crate) mod trust;
pub(crate) mod turns;
