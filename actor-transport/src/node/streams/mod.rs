//! Streams of items, and publishers.

pub(crate) mod publisher;
pub(crate) mod remote;
pub(crate) mod streaming;
