//! Connects nodes that cannot dial each other.

pub(crate) mod forward;
pub(crate) mod tunnel;
pub(crate) mod tunnels;
