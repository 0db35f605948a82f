//! Which errors of methods are sent to other nodes with their types.

use std::{
    any::{Any, TypeId},
    collections::HashSet,
};

use actor_core::{Code, ErrorType, SystemError};
use actor_wire::forms;

/// Selects which method errors are sent to other nodes with their types.
///
/// All others reach the caller as [`SystemError::Opaque`], with the text of an error
/// that is a `String`, or else with the name of its type.
///
/// An error that serde cannot encode, such as an `anyhow::Error`, counts as a `TextError` here.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub enum ErrorPolicy {
    /// Sends all errors with their types.
    #[default]
    All,
    /// Sends no error with its type.
    None,
    /// Sends errors of these types with their types: see [`only`](Self::only).
    Only(HashSet<TypeId>),
}

impl ErrorPolicy {
    /// Sends only errors of type `E` with their types. Add further types with [`and`](Self::and).
    #[must_use]
    pub fn only<E: 'static>() -> Self {
        Self::Only(HashSet::from([TypeId::of::<E>()]))
    }

    /// Adds a type.
    #[must_use]
    pub fn and<E: 'static>(mut self) -> Self {
        if let Self::Only(types) = &mut self {
            types.insert(TypeId::of::<E>());
        }
        self
    }

    pub(crate) fn allows_type(&self, ty: TypeId) -> bool {
        match self {
            Self::All => true,
            Self::None => false,
            Self::Only(types) => types.contains(&ty),
        }
    }
}

/// Describes an error whose type is not sent: by the text of a string, or else by the name of its type. A code that it states is kept.
pub(crate) fn without_type(error: &dyn Any, class: ErrorType) -> SystemError {
    let code = class.stated_code().unwrap_or(Code::Internal);
    match error.downcast_ref::<String>() {
        Some(text) => forms::opaque(code, text),
        None => forms::opaque(code, &format!("an error of type {}", class.name())),
    }
}
