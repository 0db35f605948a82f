//! A gateway through which programs in other languages call the actors of a node.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `gateway`.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod call;
mod catalog;
mod error;
mod gateway;
mod grpc;
mod http;
mod outgoing;
mod server;

pub use self::{
    catalog::error_status::ErrorStatus,
    error::GatewayError,
    gateway::{Gateway, GatewayHandle},
    grpc::{
        contract::GrpcContract,
        envelope::{GrpcEvent, GrpcMetadata, GrpcResponse, GrpcStatus},
    },
    http::admission::{Admission, Denied},
    outgoing::GrpcService,
    server::{client::Client, service::GatewayService},
};

/// Entry points for the fuzzer. Not for use by hand.
#[doc(hidden)]
pub mod __fuzz {
    pub use crate::{
        grpc::protobuf::fuzz as protobuf,
        http::{json::fuzz as json, socket::fuzz as socket},
    };
}

#[cfg(test)]
mod tests;
