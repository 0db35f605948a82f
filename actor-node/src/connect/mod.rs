//! How connections to other nodes begin: dialed, accepted, or relayed by other nodes.
//!
//! | topic | files |
//! |---|---|
//! | the known nodes, and the links to them | `peers.rs` |
//! | dialing an address or a closure, and the backoff | `dial.rs`, `by_address.rs`, `closure.rs`, `backoff.rs` |
//! | accepting a connection | `listening.rs`, `accept.rs` |
//! | replacing a session that one of the two nodes has lost | `tokens.rs` |
//! | which peers are trusted | `trust.rs` |
//! | users at the server, and the one user of a client | `login.rs`, `logouts.rs`, `own_user.rs` |
//! | a server behind TLS termination | `tls_proxy.rs` |

pub(crate) mod accept;
pub(crate) mod announced;
pub(crate) mod backoff;
pub(crate) mod balanced;
pub(crate) mod by_address;
pub(crate) mod closure;
pub(crate) mod connector;
pub(crate) mod crossing;
pub(crate) mod dial;
pub(crate) mod entrance;
pub(crate) mod failure;
pub(crate) mod given;
pub(crate) mod handshake;
pub(crate) mod identity;
pub(crate) mod known_addresses;
pub(crate) mod known_nodes;
pub(crate) mod listening;
pub(crate) mod login;
pub(crate) mod logouts;
pub(crate) mod network;
pub(crate) mod own_user;
pub(crate) mod peers;
pub(crate) mod refused;
pub(crate) mod resolver;
pub(crate) mod terms;
pub(crate) mod tls_proxy;
pub(crate) mod tokens;
pub(crate) mod transports;
pub(crate) mod trust;
pub(crate) mod turns;
