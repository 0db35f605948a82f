//! What makes a gateway an application's public API: entities by key, users, safe retries and live values.

pub(crate) mod admission;
pub(crate) mod entities;
pub(crate) mod hook;
pub(crate) mod idempotency;
#[cfg(feature = "entities")]
pub(crate) mod live;
pub(crate) mod query;
pub(crate) mod relayed;
pub(crate) mod service;
