//! Certificates and TLS for the encrypted transports: [`Identity`], [`Trust`], and [`Tls`], which combines both.
//!
//! Only TLS 1.3 is supported, with rustls and *ring*. *ring* needs only a C compiler to build, and builds in half the
//! time of aws-lc-rs. Sessions are never resumed, so that every connection verifies certificates again.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod authentication;
mod certificates;
mod config;
mod crypto;
#[cfg(feature = "development-ca")]
mod development;
mod error;
mod files;
mod host;
mod refusal;
mod revocation_list;
mod revocations;
mod spiffe;
mod stream;
mod verifier;

pub use actor_transport::PeerCertificate;
pub use tokio_rustls::TlsStream;

#[cfg(feature = "development-ca")]
pub use self::development::{DevelopmentCa, IssuedCertificate};
#[doc(hidden)]
pub use self::{
    authentication::proven,
    stream::{accept_tcp, connect_tcp, secured},
};
pub use self::{
    authentication::{CHANNEL_BINDING_LABEL, binding_of, proof, proof_of},
    certificates::{Identity, Trust},
    config::{Alpn, Tls},
    crypto::rustls,
    error::CertificateError,
    host::{host, server_name},
    refusal::{refusal_of_alert, refusal_of_error, transport_error},
    stream::{accept, connect, split},
};
