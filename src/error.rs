pub use actor_core::ConnectionLost;
pub use actor_core::{
    CallError, Cause, CodecError, Exit, ExitReason, NetworkError, Never, Outcome, ParseIdError, ParseTraceParentError,
    SystemError, SystemFailure, Terminated, TextError,
};
pub use actor_transport::{EnvError, ErrorPolicy, LimitsError, TransportError};
#[cfg(any(feature = "tls", feature = "quic", feature = "development-ca"))]
pub use transport_security::CertificateError;
