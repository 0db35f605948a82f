//! Spawns actors on other nodes, and on behalf of them.

pub(crate) mod construct;
pub(crate) mod constructors;
pub(crate) mod places;
pub(crate) mod request;
