//! Finds the text of a method's error, for a message that has no caller to take the error itself.
//!
//! An error need not implement any trait for that. So the generated code asks the compiler which ones it has, as in
//! `error_form.rs`.

use std::{
    any::Any,
    error::Error,
    fmt::{Debug, Display},
    marker::PhantomData,
};

use actor_wire::ErrorText;

use super::{any_result::AnyResult, error_form::Fallible};
use crate::{ActorSystem, ErrorType, MethodInfo, SystemError, TextError};

/// Returns the best function for the text of the error of the return type `$result`, if there is one.
#[doc(hidden)]
#[macro_export]
macro_rules! __error_text {
    ($result:ty) => {{
        use $crate::__macro::NoText as _;
        type __Texts = $crate::__macro::Texts<$result>;
        $crate::__macro::first_text(&[__Texts::ERROR, __Texts::WRAPPER, __Texts::DISPLAY, __Texts::DEBUG])
    }};
}

/// Returns the first of the functions that exist.
#[must_use]
pub const fn first_text(mut texts: &[Option<ErrorText>]) -> Option<ErrorText> {
    while let [first, rest @ ..] = texts {
        if first.is_some() {
            return *first;
        }
        texts = rest;
    }
    None
}

/// Has a constant for each trait of the error of the return type `R`. It takes precedence over that of [`NoText`].
#[derive(Debug)]
pub struct Texts<R>(PhantomData<R>);

/// See [`Texts`].
pub trait NoText {
    /// The error does not implement `Error`.
    const ERROR: Option<ErrorText> = None;
    /// The error holds no other one.
    const WRAPPER: Option<ErrorText> = None;
    /// The error does not implement `Display`.
    const DISPLAY: Option<ErrorText> = None;
    /// The error does not implement `Debug`.
    const DEBUG: Option<ErrorText> = None;
}

impl<R> NoText for Texts<R> {}

/// Gives `Texts` a constant for the errors with these bounds.
macro_rules! text {
    ($name:ident: [$($bounds:tt)*], |$error:ident| $text:expr) => {
        impl<R: Fallible<Error: $($bounds)* + 'static>> Texts<R> {
            /// The error has this trait.
            pub const $name: Option<ErrorText> = Some(ErrorText(|error| match error.downcast_ref::<R::Error>() {
                Some($error) => Some($text),
                None => None,
            }));
        }
    };
}

text!(ERROR: [Error], |error| with_causes(error));
text!(WRAPPER: [AsRef<dyn Error + Send + Sync>], |error| with_causes(error.as_ref()));
text!(DISPLAY: [Display], |error| format!("{error}"));
text!(DEBUG: [Debug], |error| format!("{error:?}"));

fn with_causes(error: &(dyn Error + 'static)) -> String {
    format!("{:#}", TextError::of(error))
}

/// Returns the error of the dead letter for a message whose method has returned an error. `None` if it has returned a value.
#[inline]
pub(crate) fn failure_of<S: ActorSystem>(method: &MethodInfo, result: &dyn AnyResult<S>) -> Option<SystemError> {
    Some(failure_with(method, result.error()?, result.thrown()?))
}

/// Returns the error of the dead letter for a message whose method has returned `error`. Its outcome is `Executed`.
#[cold]
pub(crate) fn failure_with(method: &MethodInfo, error: &dyn Any, class: ErrorType) -> SystemError {
    // An error that cannot be encoded has become a `TextError` by now. The type of a generic error is known only here.
    let text = match error.downcast_ref::<TextError>() {
        Some(error) => Some(format!("{error:#}")),
        None => method.text_of_error(error).or_else(|| error.downcast_ref().cloned()),
    };
    let text = text.unwrap_or_else(|| format!("an error of type {}", class.name()));
    SystemError::Opaque { text: text.into() }
}
