//! The codes of errors, which tell a caller's mistake from a server's fault.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{CallError, Never, Outcome, SystemError, SystemFailure, returned::is_coding_returned, system_error};
use crate::forms::{self, Refusal};

/// An error that has a [`Code`].
///
/// Implement it for the error of a method, and nothing more is needed: the log, the metrics, interceptors, replicas and the
/// gateway all use the code. Without an impl, the code follows from the error's type:
///
/// | an error | its code |
/// |---|---|
/// | has `Serialize` and `Deserialize` | `FailedPrecondition` |
/// | cannot be encoded, such as `io::Error` or `anyhow::Error` | `Internal` |
///
/// The macro cannot see the impl if the error's type depends on a generic parameter.
///
/// # Examples
/// ```
/// use actor_core::{CallError, Code, Coded};
///
/// enum ShopError {
///     UnknownItem,
///     Database(std::io::Error),
///     Billing(CallError),
/// }
///
/// impl Coded for ShopError {
///     fn code(&self) -> Code {
///         match self {
///             Self::UnknownItem => Code::NotFound,
///             Self::Database(_) => Code::Internal,
///             Self::Billing(error) => error.code(),
///         }
///     }
/// }
///
/// assert!(!ShopError::UnknownItem.code().is_fault());
/// ```
#[doc(alias = "status")]
pub trait Coded {
    /// Returns the code of this error.
    fn code(&self) -> Code;
}

macro_rules! codes {
    ($($(#[$doc:meta])* $code:ident = $number:literal $grpc_name:literal,)*) => {
        /// The kind of an error. These are the status codes of gRPC, and `as i32` gives their numbers.
        ///
        /// The [faults](Self::is_fault) of a server are logged, and count in the alerts. Other codes are quiet.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum Code {
            $($(#[$doc])* $code = $number,)*
        }

        impl Code {
            pub(crate) const ALL: [Self; 16] = [$(Self::$code),*];

            /// Returns the name of the variant, which is also the label in the metrics.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$code => stringify!($code),)*
                }
            }

            /// Returns the name as gRPC writes it, such as `NOT_FOUND`.
            pub(crate) const fn grpc_name(self) -> &'static str {
                match self {
                    $(Self::$code => $grpc_name,)*
                }
            }
        }
    };
}

codes! {
    /// The caller has cancelled the operation.
    Cancelled = 1 "CANCELLED",
    /// The cause is not known. This is a fault.
    Unknown = 2 "UNKNOWN",
    /// An argument is wrong in any state.
    InvalidArgument = 3 "INVALID_ARGUMENT",
    /// The operation has taken too long.
    DeadlineExceeded = 4 "DEADLINE_EXCEEDED",
    /// What was requested does not exist.
    NotFound = 5 "NOT_FOUND",
    /// What was to be created exists already.
    AlreadyExists = 6 "ALREADY_EXISTS",
    /// The caller may not do this.
    PermissionDenied = 7 "PERMISSION_DENIED",
    /// The caller has exceeded a rate or a quota.
    ResourceExhausted = 8 "RESOURCE_EXHAUSTED",
    /// The state does not allow this.
    FailedPrecondition = 9 "FAILED_PRECONDITION",
    /// Another operation has interfered.
    Aborted = 10 "ABORTED",
    /// An argument is beyond what is valid at the moment.
    OutOfRange = 11 "OUT_OF_RANGE",
    /// The operation is not supported.
    Unimplemented = 12 "UNIMPLEMENTED",
    /// The server or its database is broken. This is a fault.
    Internal = 13 "INTERNAL",
    /// The server cannot serve now. This is a fault. HTTP clients may retry, so use it only if nothing was changed.
    Unavailable = 14 "UNAVAILABLE",
    /// Data is lost or damaged. This is a fault.
    DataLoss = 15 "DATA_LOSS",
    /// The caller's credential is missing or not valid.
    Unauthenticated = 16 "UNAUTHENTICATED",
}

impl Code {
    /// Returns the code with this number in gRPC. A number that stands for no error gives `Unknown`.
    #[must_use]
    pub fn from_number(number: i32) -> Self {
        Self::ALL.into_iter().find(|code| *code as i32 == number).unwrap_or(Self::Unknown)
    }

    /// Returns `true` if the server is to blame: for `Unknown`, `Internal`, `Unavailable` and `DataLoss`.
    #[must_use]
    pub const fn is_fault(self) -> bool {
        matches!(self, Self::Unknown | Self::Internal | Self::Unavailable | Self::DataLoss)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl From<Code> for i32 {
    fn from(code: Code) -> Self {
        code as Self
    }
}

impl SystemError {
    /// Returns the code of this error. It is `Unavailable` only if the call has not run.
    #[must_use]
    pub fn code(&self) -> Code {
        if is_coding_returned() { after_execution(self.clone().after_execution().own_code()) } else { self.own_code() }
    }

    fn own_code(&self) -> Code {
        let is_quota = self.retry_after().is_some() || Refusal::of(self) == Some(Refusal::TooManyKeys);
        match self {
            Self::UnknownActor { .. } | Self::WrongNode { .. } | Self::UnknownName { .. } => Code::NotFound,
            Self::UnknownMethod { .. } | Self::UnknownConstructor { .. } => Code::Unimplemented,
            Self::BadArguments { .. } | Self::Unencodable { .. } => Code::InvalidArgument,
            Self::NameTaken { .. } => Code::AlreadyExists,
            Self::Unauthorized { why } if forms::denial_in(why).is_some() => Code::PermissionDenied,
            Self::Unauthorized { .. } => Code::Unauthenticated,
            Self::Overloaded { .. } if is_quota => Code::ResourceExhausted,
            Self::MessageTooLarge { .. } => Code::ResourceExhausted,
            Self::Deadline { .. } => Code::DeadlineExceeded,
            Self::Cancelled => Code::Cancelled,
            Self::Deadlock { .. } => Code::Aborted,
            Self::Service { .. } if forms::is_refused_change(self) => Code::Aborted,
            Self::Opaque { text } => forms::code_in(text).map_or(Code::Internal, |(code, _)| code),
            _ => match self.outcome() {
                Outcome::NotExecuted => Code::Unavailable,
                Outcome::Unknown => Code::Unknown,
                Outcome::Executed => Code::Internal,
            },
        }
    }
}

/// Adjusts the code of a nested call's error. The method that returns it has run, so its caller must not be asked to retry.
fn after_execution(code: Code) -> Code {
    if code == Code::Unavailable { Code::Internal } else { code }
}

impl Coded for SystemError {
    fn code(&self) -> Code {
        SystemError::code(self)
    }
}

/// A method that returns this error has run. So its own code is `Internal` if the nested call was refused or `Unavailable`.
impl<E: Coded, F: SystemFailure> Coded for CallError<E, F> {
    fn code(&self) -> Code {
        match self {
            Self::Actor(error) if is_coding_returned() => after_execution(error.code()),
            Self::Actor(error) => error.code(),
            Self::System(error) => system_error(error).code(),
        }
    }
}

impl Coded for Never {
    fn code(&self) -> Code {
        match *self {}
    }
}

impl<E: Coded + ?Sized> Coded for Box<E> {
    fn code(&self) -> Code {
        (**self).code()
    }
}

impl<E: Coded + ?Sized> Coded for Arc<E> {
    fn code(&self) -> Code {
        (**self).code()
    }
}
