//! What the macro has found out about the error type of a method.

use std::any::Any;

use super::Code;

/// Returns the code of an error, if that has the type of one method's errors, and states one.
#[doc(hidden)]
pub type FindCode = fn(&dyn Any) -> Option<Code>;
/// Returns the text of an error, if that has the type of one method's errors.
#[doc(hidden)]
pub type FindText = fn(&dyn Any) -> Option<String>;

/// Says how to get the code and the text of a method's error.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct ErrorRules {
    /// Returns the name of the error's declared type, unless that is generic.
    pub name: Option<fn() -> &'static str>,
    pub code: Option<FindCode>,
    /// The code of an error that states none.
    pub default_code: Code,
    pub text: Option<FindText>,
}

impl ErrorRules {
    /// The rules for an error whose type the macro does not know. Such an error is always encoded.
    pub const UNKNOWN: Self = Self { name: None, code: None, default_code: Code::FailedPrecondition, text: None };
}

/// The rules follow from the method's signature, and the addresses of their functions are not unique.
impl PartialEq for ErrorRules {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for ErrorRules {}

// A crate submits the rules of an error that may end a stream, although no method returns it.
inventory::collect!(ErrorRules);
