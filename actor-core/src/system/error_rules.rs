//! Finds the code and the text of a method's error.
//!
//! An error need not implement any trait. So the generated code asks the compiler which ones it has, as in `error_form.rs`.

use std::{
    any::type_name,
    error::Error,
    fmt::{Debug, Display},
    marker::PhantomData,
};

use actor_wire::{FindCode, FindText, returned_code, system_error};
use serde::Serialize;

use super::error_form::Fallible;
use crate::{CallError, Code, Coded, SystemFailure, TextError};

/// Returns the `ErrorRules` for the return type `$result`. A method under `#[local]` has no requirement.
#[doc(hidden)]
#[macro_export]
macro_rules! __error_rules {
    (@ $result:ty, $can_be_encoded:expr) => {{
        use $crate::__macro::{NoForm as _, NoTrait as _, first_function};
        type __Traits = $crate::__macro::ErrorTraits<$result>;
        $crate::__macro::ErrorRules {
            name: __Traits::NAME,
            code: first_function(&[__Traits::CODED, __Traits::NESTED]),
            default_code: $crate::__macro::default_code($can_be_encoded),
            text: first_function(&[__Traits::ERROR, __Traits::WRAPPER, __Traits::DISPLAY, __Traits::DEBUG]),
        }
    }};
    ($result:ty) => {
        $crate::__error_rules!(@ $result, <$crate::__macro::ErrorTraits<$result>>::IS_SERIALIZE)
    };
    ($result:ty, $requirement:ty) => {
        $crate::__error_rules!(@ $result, <$crate::__macro::Forms<$requirement, $result>>::ENCODED.is_some())
    };
}

/// Returns the first of the functions that exist.
#[must_use]
pub const fn first_function<F: Copy>(mut functions: &[Option<F>]) -> Option<F> {
    while let [first, rest @ ..] = functions {
        if first.is_some() {
            return *first;
        }
        functions = rest;
    }
    None
}

/// Returns the code of an error that states none.
#[must_use]
pub const fn default_code(can_be_encoded: bool) -> Code {
    if can_be_encoded { Code::FailedPrecondition } else { Code::Internal }
}

/// Has a constant for each trait of the error of the return type `R`. It takes precedence over that of [`NoTrait`].
#[derive(Debug)]
pub struct ErrorTraits<R>(PhantomData<R>);

/// See [`ErrorTraits`].
pub trait NoTrait {
    /// There is no error.
    const NAME: Option<fn() -> &'static str> = None;
    /// The error does not implement `Serialize`.
    const IS_SERIALIZE: bool = false;
    /// The error does not implement `Coded`.
    const CODED: Option<FindCode> = None;
    /// The error is no `CallError`.
    const NESTED: Option<FindCode> = None;
    /// The error does not implement `Error`.
    const ERROR: Option<FindText> = None;
    /// The error holds no other one.
    const WRAPPER: Option<FindText> = None;
    /// The error does not implement `Display`.
    const DISPLAY: Option<FindText> = None;
    /// The error does not implement `Debug`.
    const DEBUG: Option<FindText> = None;
}

impl<R> NoTrait for ErrorTraits<R> {}

impl<R: Fallible> ErrorTraits<R> {
    /// There is an error.
    pub const NAME: Option<fn() -> &'static str> = Some(type_name::<R::Error>);
}

impl<R: Fallible<Error: Serialize>> ErrorTraits<R> {
    /// The error has this trait.
    pub const IS_SERIALIZE: bool = true;
}

/// Gives `ErrorTraits` a constant for the errors with these bounds.
macro_rules! function {
    ($name:ident: $function:ty, [$($bounds:tt)*], |$error:ident| $found:expr) => {
        impl<R: Fallible<Error: $($bounds)* + 'static>> ErrorTraits<R> {
            /// The error has this trait.
            pub const $name: Option<$function> = Some(|error| match error.downcast_ref::<R::Error>() {
                Some($error) => $found,
                None => None,
            });
        }
    };
}

function!(CODED: FindCode, [Coded], |error| Some(returned_code(error)));
function!(NESTED: FindCode, [NestedError], |error| error.code_of_failure());
function!(ERROR: FindText, [Error], |error| Some(with_causes(error)));
function!(WRAPPER: FindText, [AsRef<dyn Error + Send + Sync>], |error| Some(with_causes(error.as_ref())));
function!(DISPLAY: FindText, [Display], |error| Some(format!("{error}")));
function!(DEBUG: FindText, [Debug], |error| Some(format!("{error:?}")));

/// The error of a nested call, whose method's own error has no code.
pub trait NestedError {
    /// Returns the code if the system has failed that call.
    fn code_of_failure(&self) -> Option<Code>;
}

impl<E, F: SystemFailure> NestedError for CallError<E, F> {
    fn code_of_failure(&self) -> Option<Code> {
        match self {
            Self::Actor(_) => None,
            Self::System(error) => Some(returned_code(&system_error(error))),
        }
    }
}

fn with_causes(error: &(dyn Error + 'static)) -> String {
    format!("{:#}", TextError::of(error))
}
