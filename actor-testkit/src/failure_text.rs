//! The text of a failed test.

use std::any::Any;

/// Returns the message of a panic.
pub(crate) fn failure_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a text").into()
}
