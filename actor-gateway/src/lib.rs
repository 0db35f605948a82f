//! A gateway through which programs in other languages call the actors of a node.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `gateway`.

mod call;
mod catalog;
mod client;
mod descriptor;
mod failure;
mod gateway;
mod grpc;
mod http;
mod invalid;
mod json;
mod method;
mod named;
mod names;
mod openapi;
mod outgoing;
mod postcard;
mod protobuf;
mod reflection;
mod server;
mod settings;
mod shared;
mod tls;
mod types;

pub(crate) use self::invalid::Invalid;
pub use self::{
    client::Client,
    gateway::{Gateway, GatewayError, GatewayHandle},
    outgoing::GrpcService,
};

#[cfg(test)]
mod tests;
