//! Serves HTTP with JSON, and describes it for clients.

pub(crate) mod admission;
pub(crate) mod endpoint;
pub(crate) mod events;
pub(crate) mod hidden;
pub(crate) mod hook;
pub(crate) mod idempotency;
pub(crate) mod json;
pub(crate) mod json_schema;
#[cfg(feature = "entities")]
pub(crate) mod live;
pub(crate) mod openapi;
pub(crate) mod query;
pub(crate) mod readmission;
mod serve;
pub(crate) mod socket;
pub(crate) mod typescript;

pub(crate) use self::serve::{USER_TAG, list, serve};
