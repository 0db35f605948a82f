pub use actor_node::{Admission, PeerIdentity, PeerInfo, RefusedConnection, RefusedReason, named};
#[cfg(all(any(feature = "tls", feature = "quic", feature = "development-ca"), not(target_family = "wasm")))]
pub use transport_security::{CertificateError, Identity, PeerCertificate, Tls, Trust};
#[cfg(all(feature = "development-ca", not(target_family = "wasm")))]
pub use transport_security::{DevelopmentCa, IssuedCertificate};
