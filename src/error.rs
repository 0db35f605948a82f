pub use actor_core::{
    CallError, Cause, Code, CodecError, Coded, Exit, ExitReason, NetworkError, Never, Outcome, ParseIdError,
    ParseTraceParentError, SystemError, SystemFailure, Terminated, TextError,
};
pub use actor_node::{EnvError, ErrorPolicy, LimitsError};
pub use actor_transport::TransportError;
#[cfg(all(any(feature = "tls", feature = "quic", feature = "development-ca"), not(target_family = "wasm")))]
pub use transport_security::CertificateError;
