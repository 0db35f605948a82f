pub use actor_transport::{Admission, PeerIdentity, PeerInfo, RefusedConnection, RefusedReason, operations_only_for};
#[cfg(any(feature = "tls", feature = "quic", feature = "development-ca"))]
pub use transport_security::{CertificateError, Identity, PeerCertificate, Tls, Trust};
#[cfg(feature = "development-ca")]
pub use transport_security::{DevelopmentCa, IssuedCertificate};
