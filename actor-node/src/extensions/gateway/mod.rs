//! What gateways to other protocols need of a node: calls of actors without their types, and calls in JSON between nodes.

pub(crate) mod error_text;
mod json_caller;
pub(crate) mod named_actor;
