//! The choice of the cryptography library.

use std::sync::Arc;

use self::rustls::crypto::CryptoProvider;

/// The version of rustls whose types this crate uses.
pub use tokio_rustls::rustls;

#[allow(deprecated, reason = "*ring* has no post-quantum key exchange, but the other provider builds for minutes")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
