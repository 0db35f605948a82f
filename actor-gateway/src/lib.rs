//! A gateway through which programs in other languages call the actors of a node.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `gateway`.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod binding;
mod call;
mod catalog;
mod client;
mod contract;
mod descriptor;
mod endpoint;
mod envelope;
mod error_status;
mod events;
mod failure;
mod gateway;
mod grpc;
mod handover;
mod http;
mod json;
mod json_schema;
mod method;
mod names;
mod openapi;
mod options;
mod outgoing;
mod plain;
mod pool;
mod proto_file;
mod protobuf;
mod router;
mod server;
mod settings;
mod shared;
mod tls;
mod typescript;
mod web;

pub use self::{
    client::Client,
    contract::GrpcContract,
    envelope::{GrpcEvent, GrpcMetadata, GrpcResponse, GrpcStatus},
    error_status::ErrorStatus,
    gateway::{Gateway, GatewayError, GatewayHandle},
    outgoing::GrpcService,
    web::{
        admission::{Admission, Denied},
        service::GatewayService,
    },
};

/// Entry points for the fuzzer. Not for use by hand.
#[doc(hidden)]
pub mod __fuzz {
    pub use crate::{json::fuzz as json, protobuf::fuzz as protobuf};
}

#[cfg(test)]
mod tests;
