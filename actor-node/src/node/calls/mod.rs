//! Sends and serves calls and operations.

pub(crate) mod admission;
pub(crate) mod any_value;
pub(crate) mod arguments;
pub(crate) mod begin;
pub(crate) mod callee_versions;
mod compression;
pub(crate) mod encoded;
pub(crate) mod encoded_reply;
pub(crate) mod error_policy;
pub(crate) mod failures;
pub(crate) mod held_back;
pub(crate) mod here;
pub(crate) mod json;
pub(crate) mod operation;
pub(crate) mod passing;
pub(crate) mod pending;
pub(crate) mod reply;
pub(crate) mod reply_cell;
pub(crate) mod request;
pub(crate) mod running;
pub(crate) mod send;
pub(crate) mod serve;
pub(crate) mod serving;
pub(crate) mod versions;
