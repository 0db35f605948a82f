//! One-way calls that failed.

use crate::SystemError;

/// A one-way call that was accepted and then failed.
///
/// No caller waits for its result, so the failure is reported this way.
///
#[doc = include_str!("examples/dead_letter.md")]
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeadLetter {
    /// The actor's id, as printed.
    pub actor: String,
    /// The method's mangled name.
    pub method: String,
    /// The error that the call failed with.
    pub error: SystemError,
}

impl DeadLetter {
    /// Creates the dead letter for a call of `method` on `actor` that failed with `error`.
    pub fn new(actor: impl Into<String>, method: impl Into<String>, error: SystemError) -> Self {
        Self { actor: actor.into(), method: method.into(), error }
    }
}
