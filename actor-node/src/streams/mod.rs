//! Streams of items, and publishers.

pub(crate) mod failure;
mod other_systems;
pub(crate) mod publisher;
pub(crate) mod remote;
pub(crate) mod streaming;
