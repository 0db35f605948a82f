//! A gateway through which programs in other languages call the actors of a node.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `gateway`.

mod call;
mod catalog;
mod client;
mod descriptor;
mod endpoint;
mod error_status;
mod failure;
mod gateway;
mod grpc;
mod http;
mod invalid;
mod json;
mod json_schema;
mod method;
mod named;
mod names;
mod openapi;
mod outgoing;
mod postcard;
mod protobuf;
mod reflection;
mod router;
mod server;
mod settings;
mod shared;
mod tls;
mod trace;
mod types;

pub(crate) use self::invalid::Invalid;
pub use self::{
    client::Client,
    error_status::ErrorStatus,
    gateway::{Gateway, GatewayError, GatewayHandle},
    outgoing::GrpcService,
};

/// Entry points for the fuzzer. Not for use by hand.
#[doc(hidden)]
pub mod __fuzz {
    pub use crate::json::fuzz as json;
}

#[cfg(test)]
mod tests;
