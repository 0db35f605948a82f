//! Streams of items, and publishers.

mod other_systems;
pub(crate) mod publisher;
pub(crate) mod remote;
pub(crate) mod streaming;
