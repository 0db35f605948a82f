//! The status for a [`SystemError`] that a method got from a call of its own, and returns as its error.

use std::any::type_name;

use actor_core::{Outcome, Schema, Shape, SystemError};
use actor_transport::__private::text_for_stranger;
use serde_json::Value;

use crate::catalog::error_status::ErrorStatus;

/// The beginnings of the errors after which a call may be retried.
///
/// If method A calls B and passes such an error on, A has run. So the error arrives as `Opaque`, with only its text.
const UNAVAILABLE: [&str; 6] = [
    "overloaded: ",
    "the node is shutting down",
    "cannot connect to ",
    "no actor ",
    "unknown node ",
    "nothing is registered as ",
];

/// Returns `true` if a method's error of this type can hold a [`SystemError`].
pub(crate) fn may_hold(schema: &Schema) -> bool {
    (0..schema.shapes().len() as u32).any(|at| is_system_error(schema, at))
}

/// Finds a [`SystemError`] in a method's error. It may be the whole error, or be inside newtypes and variants, as in
/// `CallError` or with `#[from]`.
pub(crate) fn find(schema: &Schema, json: &str) -> Option<SystemError> {
    let whole: Value = serde_json::from_str(json).ok()?;
    let mut at = 0;
    let mut value = &whole;
    // The loop is bounded, because a type may contain itself.
    for _ in schema.shapes() {
        match schema.shape(at) {
            _ if is_system_error(schema, at) => return SystemError::deserialize(value).ok(),
            Shape::Newtype(_, inner) => at = *inner,
            Shape::Enum(_, variants) => {
                let (name, content) = value.as_object()?.iter().next()?;
                at = variants.iter().find(|variant| variant.name() == name)?.node();
                value = content;
            }
            _ => return None,
        }
    }
    None
}

fn is_system_error(schema: &Schema, at: u32) -> bool {
    schema.type_name(at) == Some(type_name::<SystemError>())
}

/// Returns `true` for an `Opaque` error that was a retryable one before a method passed it on.
pub(crate) fn was_unavailable(error: &SystemError) -> bool {
    let SystemError::Opaque { text } = error else { return false };
    UNAVAILABLE.iter().any(|start| text.starts_with(start)) || text.contains("its actors are gone")
}

/// The status for a method that has failed because a call of its own has: 504 after a deadline, 503 if the other actor
/// is out of reach or overloaded, and 500 otherwise. Its message has no addresses.
impl From<&SystemError> for ErrorStatus {
    fn from(error: &SystemError) -> Self {
        let status = match error {
            SystemError::Deadline { .. } => Self::DEADLINE_EXCEEDED,
            SystemError::Overloaded { .. } | SystemError::UnknownName { .. } => Self::UNAVAILABLE,
            _ if error.may_have_moved() || error.outcome() == Outcome::Unknown || was_unavailable(error) => {
                Self::UNAVAILABLE
            }
            SystemError::Storage { .. } | SystemError::Service { .. } => Self::UNAVAILABLE,
            _ => Self::INTERNAL,
        };
        status.message(text_for_stranger(error))
    }
}
