//! How a call has ended, as an interceptor sees it.

use std::sync::Arc;

use crate::{Code, Outcome, SystemError};

/// How a call has ended: the result of [`Intercepted::run`](super::intercepted::Intercepted::run).
///
/// It has neither the method's value nor its own error. An interceptor returns it, which shows that it has run the call.
#[derive(Debug)]
#[must_use = "an interceptor returns this"]
pub struct Ended(pub(super) End);

/// The content of an `Ended`. Unlike that, it can be made and copied outside of `run`.
#[derive(Debug, Clone)]
pub(super) enum End {
    /// The method has returned a value, or a one-way message was handed over.
    Returned,
    /// The method has returned an error of the type with this name, and with this code.
    Threw(&'static str, Code),
    /// The system has failed the call, or an interceptor has rejected it.
    Failed(Arc<SystemError>),
}

impl Ended {
    /// Returns the error of the system, if the call has failed or was rejected.
    ///
    /// Returns `None` if the method has returned, also with an error of its own.
    #[must_use]
    pub fn failure(&self) -> Option<&SystemError> {
        if let End::Failed(error) = &self.0 { Some(error) } else { None }
    }

    /// Returns the class of the call's error, or `None` if it has succeeded.
    ///
    /// That is the name of a variant of [`SystemError`], such as `Deadline`, or the path of the method's own error type. The
    /// spans and the metrics of calls have the same text as `error.type`.
    #[must_use]
    pub fn error_type(&self) -> Option<&'static str> {
        match &self.0 {
            End::Returned => None,
            End::Threw(name, _) => Some(name),
            End::Failed(error) => Some(error.variant_name()),
        }
    }

    /// Returns the code of the call's error, or `None` if it has succeeded.
    ///
    /// The method's own error states its code by [`Coded`](crate::Coded). A call that returns a stream ends before that stream.
    #[must_use]
    pub fn code(&self) -> Option<Code> {
        match &self.0 {
            End::Returned => None,
            End::Threw(_, code) => Some(*code),
            End::Failed(error) => Some(error.code()),
        }
    }
}

impl End {
    pub(super) fn may_have_run(&self) -> bool {
        !matches!(self, Self::Failed(error) if error.outcome() == Outcome::NotExecuted)
    }
}
