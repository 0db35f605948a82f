//! The other way round: gRPC services that are called like actors.

mod call;
mod connection;
mod reflection;
mod requests;
mod service;
mod status;
#[cfg(feature = "tls")]
mod tls;

pub use self::service::GrpcService;
