//! The class of a call's error, for spans and statistics.

use std::cell::Cell;

use bytes::Bytes;

use crate::{Code, DecodeContext, MethodInfo, MethodTypes, Outcome, OwnError, SystemError};

/// The class of a call's error: its name, which OpenTelemetry calls `error.type`, and its code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ErrorType {
    pub(crate) name: &'static str,
    pub(crate) code: Code,
    /// `true` if the method's error implements `Coded`.
    is_code_stated: bool,
    pub(crate) is_own: bool,
    pub(crate) may_have_run: bool,
}

thread_local! {
    /// The error of the method that has just ended on this thread. It passes from the code that sends the result to the
    /// code that records the method's time.
    static ENDED_WITH: Cell<Option<ErrorType>> = const { Cell::new(None) };
}

impl ErrorType {
    /// Returns the class of an error that `method` has returned. `name` is that of its type.
    #[doc(hidden)]
    #[must_use]
    pub fn own(name: &'static str, method: &MethodInfo, stated_code: Option<Code>) -> Self {
        let rules = method.error_rules();
        // An error that cannot be encoded changes its type on its way, and has to keep its class.
        let name = rules.name.map_or(name, |declared| declared());
        let code = match stated_code.unwrap_or(rules.default_code) {
            // The error may be that of another call, which says nothing about what this method has changed.
            Code::Unavailable if method.is_delegating() => Code::Internal,
            code => code,
        };
        Self { name, code, is_code_stated: stated_code.is_some(), is_own: true, may_have_run: true }
    }

    /// Returns the class of the encoded error that `method` has returned.
    #[doc(hidden)]
    #[must_use]
    pub fn of_encoded(method: &MethodInfo, types: Option<MethodTypes>, body: &Bytes, context: &DecodeContext) -> Self {
        let name = types.map_or("_OTHER", MethodTypes::error_name);
        match types.and_then(|types| types.error_for_code(body, context)) {
            Some(error) => OwnError { value: &*error, name }.class(method),
            None => Self::own(name, method, None),
        }
    }

    /// Returns the class of an error that has ended a stream.
    #[doc(hidden)]
    #[must_use]
    pub fn of_stream(name: &'static str, code: Code) -> Self {
        Self { name, code, is_code_stated: true, is_own: true, may_have_run: true }
    }

    /// Returns the class of an error of the system.
    #[must_use]
    pub fn of(error: &SystemError) -> Self {
        let may_have_run = error.outcome() != Outcome::NotExecuted;
        Self { name: error.variant_name(), code: error.code(), is_code_stated: false, is_own: false, may_have_run }
    }

    /// Returns this class for a call of which the system knows whether its method has begun. An outcome does not always show that.
    #[doc(hidden)]
    #[must_use]
    pub fn with_begun(self, has_begun: bool) -> Self {
        Self { may_have_run: has_begun, ..self }
    }

    /// Returns OpenTelemetry's class for errors of which nothing more is known.
    pub(crate) fn other(is_own: bool) -> Self {
        let code = if is_own { Code::FailedPrecondition } else { Code::Unknown };
        Self { name: "_OTHER", code, is_code_stated: false, is_own, may_have_run: true }
    }

    /// Returns the name of the method's error type, or of the variant of [`SystemError`].
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name
    }

    /// Returns the error's code.
    #[must_use]
    pub fn code(self) -> Code {
        self.code
    }

    /// Returns the code if the method's error states it, by `Coded`.
    #[doc(hidden)]
    #[must_use]
    pub fn stated_code(self) -> Option<Code> {
        if self.is_code_stated { Some(self.code) } else { None }
    }

    /// Returns `true` for an error that the method has returned.
    #[must_use]
    pub fn is_own(self) -> bool {
        self.is_own
    }

    /// Notes how the running method ends.
    #[inline]
    pub(crate) fn set_latest(error: Option<Self>) {
        ENDED_WITH.replace(error);
    }

    #[inline]
    pub(crate) fn take_latest() -> Option<Self> {
        ENDED_WITH.take()
    }
}
