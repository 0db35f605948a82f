//! A method's own error, for code that does not know its type.

use std::{
    any::{Any, type_name},
    error::Error,
};

use actor_wire::{forms, returned_code};

use crate::{CallError, Code, Coded, ErrorType, MethodInfo, SystemError, TextError};

/// An error that a method has returned.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct OwnError<'a> {
    /// The error.
    pub value: &'a dyn Any,
    /// The name of its type.
    pub name: &'static str,
}

impl<'a> OwnError<'a> {
    /// Hides the type of an error.
    #[inline(always)]
    pub fn of<E: 'static>(value: &'a E) -> Self {
        Self { value, name: type_name::<E>() }
    }

    /// Returns the type and the code of this error of `method`.
    #[must_use]
    pub fn class(self, method: &MethodInfo) -> ErrorType {
        ErrorType::own(self.name, method, self.stated_code(method))
    }

    /// Returns the text and the causes of this error of `method`.
    #[must_use]
    pub fn text(self, method: &MethodInfo) -> String {
        if let Some(error) = self.as_sent() {
            return format!("{:#}", TextError::of(error));
        }
        let text = method.error_rules().text.and_then(|find| find(self.value));
        // The type of a generic error is known only here.
        let text = text.or_else(|| self.value.downcast_ref().cloned());
        text.unwrap_or_else(|| format!("an error of type {}", self.name))
    }

    /// Returns the error of the dead letter for a message to `method`. Its outcome is `Executed`.
    #[cold]
    pub(crate) fn to_failure(self, method: &MethodInfo) -> SystemError {
        let code = self.stated_code(method).unwrap_or(Code::Internal);
        forms::opaque(code, &self.text(method))
    }

    fn stated_code(self, method: &MethodInfo) -> Option<Code> {
        match self.as_sent() {
            Some(error) => Some(returned_code(error)),
            None => method.error_rules().code?(self.value),
        }
    }

    /// Returns the error if it has one of the types that are sent in place of the declared one: see `system/error_form.rs`.
    fn as_sent(self) -> Option<&'a dyn SentError> {
        if let Some(error) = self.value.downcast_ref::<TextError>() {
            return Some(error);
        }
        if let Some(error) = self.value.downcast_ref::<SystemError>() {
            return Some(error);
        }
        Some(self.value.downcast_ref::<CallError<TextError>>()?)
    }
}

trait SentError: Error + Coded + 'static {}

impl<E: Error + Coded + 'static> SentError for E {}
