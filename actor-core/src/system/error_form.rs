//! The forms in which the errors of methods travel.
//!
//! An error that meets the serialization requirement travels as it is. Any other one travels as a [`TextError`], and the
//! caller gets the declared type again if that can be made of one. Traits cannot make this choice, because their impls
//! would overlap. So the generated code asks the compiler about the error, and names the form by a number.
//!
//! Local calls convert errors, too, so that a program behaves the same wherever its actors run.

use std::{error::Error, fmt::Display, io, marker::PhantomData};

use actor_wire::{as_returned, returned_code, system_error};
use bytes::Bytes;

use super::assertions::Carried;
use crate::{
    As, CallError, Codec, CodecError, Coded, Constructed, DecodeContext, Delegated, DistributedActor, IdOf,
    InvocationEncoder, Never, Outcome, Reply, ResultHandler, Schema, SystemFailure, TextError,
    system::delegated::ReplySource,
};

/// The error travels as it is, or there is none.
const ENCODED: u8 = 0;
/// An `io::Error`.
const IO: u8 = 1;
/// A type that holds any error, such as `anyhow::Error`.
const WRAPPER: u8 = 2;
/// A `Box<dyn Error>`, which cannot move to another thread.
const BOXED: u8 = 3;
/// Any other type that implements `Error`.
const ERROR: u8 = 4;
/// A type that implements only `Display`.
const DISPLAY: u8 = 5;
/// A `CallError` that can be encoded.
const NESTED: u8 = 6;
/// The `CallError` of a method without an error of its own.
const NESTED_NEVER: u8 = 7;
/// A `CallError` of an `io::Error`.
const NESTED_IO: u8 = 8;
/// A `CallError` of a type that holds any error.
const NESTED_WRAPPER: u8 = 9;
/// A type that implements `Error` and `Coded`, and cannot be encoded.
const CODED_ERROR: u8 = 10;
/// A type that implements only `Display` and `Coded`.
const CODED_DISPLAY: u8 = 11;
/// A type that holds any error, and implements `Coded`.
const CODED_WRAPPER: u8 = 12;

/// Returns the form of the error of the return type `$result`, under the requirement `$requirement`.
///
/// Without `$may_replace`, only forms are chosen in which the caller gets the declared type.
#[doc(hidden)]
#[macro_export]
macro_rules! __error_form {
    ($requirement:ty, $result:ty, $may_replace:expr) => {{
        use $crate::__macro::NoForm as _;
        type __Forms = $crate::__macro::Forms<$requirement, $result>;
        $crate::__macro::first_form(&[
            __Forms::NESTED_NEVER,
            if $may_replace { __Forms::AROUND_NEVER } else { ::core::option::Option::None },
            __Forms::NESTED,
            __Forms::ENCODED,
            __Forms::NESTED_IO,
            __Forms::NESTED_WRAPPER,
            __Forms::IO,
            __Forms::CODED_WRAPPER,
            __Forms::WRAPPER,
            if $may_replace { __Forms::BOXED } else { ::core::option::Option::None },
            if $may_replace { __Forms::CODED_ERROR } else { ::core::option::Option::None },
            if $may_replace { __Forms::ERROR } else { ::core::option::Option::None },
            if $may_replace { __Forms::CODED_DISPLAY } else { ::core::option::Option::None },
            if $may_replace { __Forms::DISPLAY } else { ::core::option::Option::None },
        ])
    }};
}

/// Returns the form of the error of a method under `#[local]`. Each error keeps its type, and only a `CallError` changes.
#[doc(hidden)]
#[macro_export]
macro_rules! __local_error_form {
    ($result:ty) => {{
        use $crate::__macro::NoForm as _;
        $crate::__macro::first_form(&[<$crate::__macro::Forms<(), $result>>::NESTED_LOCALLY])
    }};
}

/// Returns the first of the forms that are possible. If there is none, the compiler reports that the error does not meet
/// the requirement.
#[must_use]
pub const fn first_form(mut forms: &[Option<u8>]) -> u8 {
    while let [first, rest @ ..] = forms {
        if let Some(form) = first {
            return *form;
        }
        forms = rest;
    }
    ENCODED
}

/// Tells in which forms the error of the return type `R` can travel, with [`NoForm`] in scope.
///
/// An inherent constant exists only if its form is possible, and takes precedence over the trait's.
#[derive(Debug)]
pub struct Forms<Q, R>(PhantomData<(Q, R)>);

/// A return type with an error.
pub trait Fallible {
    /// The error.
    type Error;
}

impl<T, E> Fallible for Result<T, E> {
    type Error = E;
}

/// Stands for a generic argument of an alias of `Result`, since a constant cannot name generic parameters.
#[derive(Debug)]
pub struct AnyValue<'a>(PhantomData<&'a ()>);

/// The compiler checks no bounds on a type with such a lifetime, and this impl applies only if the error is free of it.
impl<E> Fallible for for<'a> fn(AnyValue<'a>) -> Result<AnyValue<'a>, E> {
    type Error = E;
}

impl<Q: Codec<R::Error>, R: Fallible> Forms<Q, R> {
    /// The error can be encoded.
    pub const ENCODED: Option<u8> = Some(ENCODED);
}

impl<R: Fallible<Error: ErrorForm<NESTED>>> Forms<(), R> {
    /// The error is a `CallError`, and need not be encoded.
    pub const NESTED_LOCALLY: Option<u8> = Some(NESTED);
}

/// An error around the `CallError` of a method without an error of its own. It could be encoded, but is sent and stored
/// as a [`TextError`].
pub trait AroundNever {}

impl<F, G> AroundNever for CallError<CallError<Never, F>, G> {}
impl<E, F, G, H> AroundNever for CallError<CallError<CallError<E, F>, G>, H> where
    CallError<CallError<E, F>, G>: AroundNever
{
}
impl<F> AroundNever for Box<CallError<Never, F>> {}

impl<Q: Codec<TextError>, R: Fallible<Error: AroundNever>> Forms<Q, R> {
    /// The error travels as its text.
    pub const AROUND_NEVER: Option<u8> = Some(ERROR);
}

/// Gives `Forms` an inherent constant for each of these forms, and declares `NoForm` with the fallbacks.
macro_rules! forms {
    ($($form:ident)*) => {
        /// See [`Forms`].
        pub trait NoForm {
            /// The error cannot be encoded.
            const ENCODED: Option<u8> = None;
            /// The error does not wrap the `CallError` of a method without an error of its own.
            const AROUND_NEVER: Option<u8> = None;
            /// The error is no `CallError`.
            const NESTED_LOCALLY: Option<u8> = None;
            $(
                /// The form is not possible.
                const $form: Option<u8> = None;
            )*
        }

        $(
            impl<Q, R: Fallible> Forms<Q, R>
            where
                R::Error: ErrorForm<$form>,
                Q: Codec<<R::Error as ErrorForm<$form>>::Sent>,
            {
                /// The form is possible.
                pub const $form: Option<u8> = Some($form);
            }
        )*
    };
}

forms!(IO WRAPPER BOXED ERROR DISPLAY CODED_ERROR CODED_DISPLAY CODED_WRAPPER NESTED NESTED_NEVER NESTED_IO NESTED_WRAPPER);

impl<Q, R> NoForm for Forms<Q, R> {}

/// An error that travels in the form with this number.
pub trait ErrorForm<const FORM: u8>: 'static {
    /// The type that the caller gets.
    type Received: Send + 'static;
    /// The type that is encoded.
    type Sent: 'static;

    /// Converts the error that a method has returned.
    fn returned(self) -> Self::Received;
    /// Converts the error before it is encoded.
    fn sent(error: Self::Received) -> Self::Sent;
    /// Converts the error after it was decoded.
    fn received(error: Self::Sent) -> Self::Received;
}

impl ErrorForm<IO> for io::Error {
    type Received = Self;
    type Sent = TextError;

    fn returned(self) -> Self {
        TextError::of(&self).into()
    }

    fn sent(error: Self) -> TextError {
        TextError::of(&error)
    }

    fn received(error: TextError) -> Self {
        error.into()
    }
}

impl<E: AsRef<dyn Error + Send + Sync> + From<TextError> + Send + 'static> ErrorForm<WRAPPER> for E {
    type Received = Self;
    type Sent = TextError;

    fn returned(self) -> Self {
        TextError::of(self.as_ref()).into()
    }

    fn sent(error: Self) -> TextError {
        TextError::of(error.as_ref())
    }

    fn received(error: TextError) -> Self {
        error.into()
    }
}

impl<E: AsRef<dyn Error + Send + Sync> + From<TextError> + Coded + Send + 'static> ErrorForm<CODED_WRAPPER> for E {
    type Received = Self;
    type Sent = TextError;

    fn returned(self) -> Self {
        <Self as ErrorForm<CODED_WRAPPER>>::sent(self).into()
    }

    fn sent(error: Self) -> TextError {
        TextError::of(error.as_ref()).with_code(returned_code(&error))
    }

    fn received(error: TextError) -> Self {
        error.into()
    }
}

/// Implements a form in which the caller gets a [`TextError`].
macro_rules! replaced {
    ($form:ident: <$($parameter:ident: $($bound:ident)*)?> $error:ty, $convert:expr) => {
        impl<$($parameter: $($bound +)* 'static)?> ErrorForm<$form> for $error {
            type Received = TextError;
            type Sent = TextError;

            fn returned(self) -> TextError {
                $convert(self)
            }

            fn sent(error: TextError) -> TextError {
                error
            }

            fn received(error: TextError) -> TextError {
                error
            }
        }
    };
}

replaced!(BOXED: <> Box<dyn Error>, |error: Self| TextError::of(&*error));
replaced!(ERROR: <E: Error> E, |error| TextError::of(&error));
replaced!(DISPLAY: <E: Display> E, TextError::new);
replaced!(CODED_ERROR: <E: Error Coded> E, |error| TextError::of(&error).with_code(returned_code(&error)));
replaced!(CODED_DISPLAY: <E: Display Coded> E, |error| TextError::new(&error).with_code(returned_code(&error)));

impl<E: Send + 'static, F: SystemFailure> ErrorForm<NESTED> for CallError<E, F> {
    type Received = Self;
    type Sent = Self;

    fn returned(self) -> Self {
        after_execution(self)
    }

    fn sent(error: Self) -> Self {
        error
    }

    fn received(error: Self) -> Self {
        error
    }
}

impl<F: SystemFailure> ErrorForm<NESTED_NEVER> for CallError<Never, F> {
    type Received = Self;
    type Sent = F;

    fn returned(self) -> Self {
        after_execution(self)
    }

    fn sent(error: Self) -> F {
        let Self::System(error) = error;
        error
    }

    fn received(error: F) -> Self {
        Self::System(error)
    }
}

/// Implements the form of a `CallError` whose method's own error has the form `$inner`.
macro_rules! nested {
    ($form:ident: $inner:ident) => {
        impl<E: ErrorForm<$inner>, F: SystemFailure> ErrorForm<$form> for CallError<E, F> {
            type Received = CallError<E::Received, F>;
            type Sent = CallError<E::Sent, F>;

            fn returned(self) -> Self::Received {
                after_execution(map_own(self, E::returned))
            }

            fn sent(error: Self::Received) -> Self::Sent {
                map_own(error, E::sent)
            }

            fn received(error: Self::Sent) -> Self::Received {
                map_own(error, E::received)
            }
        }
    };
}

nested!(NESTED_IO: IO);
nested!(NESTED_WRAPPER: WRAPPER);

/// Converts the method's own error, and leaves an error of the system as it is.
fn map_own<E, G, F>(error: CallError<E, F>, map: fn(E) -> G) -> CallError<G, F> {
    match error {
        CallError::Actor(error) => CallError::Actor(map(error)),
        CallError::System(error) => CallError::System(error),
    }
}

/// Adjusts the error of a nested call that a method returns as its own. That method has run, so its caller must not see
/// `NotExecuted`.
fn after_execution<E, F: SystemFailure>(error: CallError<E, F>) -> CallError<E, F> {
    match error {
        CallError::System(error) if error.outcome() == Outcome::NotExecuted => {
            CallError::System(system_error(&error).after_execution().into())
        }
        error => error,
    }
}

/// The reply of a method with the return type `R`.
pub type ReplyOf<R, const IS_RESULT: bool, const FORM: u8> = <As<R, IS_RESULT> as InForm<FORM>>::Reply;

/// A return type whose error has the form with this number.
pub trait InForm<const FORM: u8> {
    /// The return type, as written in the signature.
    type Written;
    /// The return type with the error that callers get.
    type Declared;
    /// The [`Reply`].
    type Reply;

    /// Converts what the method has returned.
    fn returned(written: Self::Written) -> Self::Declared;
    /// Converts what a method has returned that delegates its reply.
    fn delegated(written: Delegated<Self::Written>) -> Delegated<Self::Declared>;
}

impl<R, const IS_RESULT: bool> InForm<ENCODED> for As<R, IS_RESULT> {
    type Written = R;
    type Declared = R;
    type Reply = Self;

    #[inline(always)]
    fn returned(written: R) -> R {
        written
    }

    fn delegated(written: Delegated<R>) -> Delegated<R> {
        written
    }
}

/// Implements `InForm` for the forms in which the error is converted.
macro_rules! converted {
    ($($form:ident)*) => {$(
        impl<T: 'static, E: ErrorForm<$form>> InForm<$form> for As<Result<T, E>, true> {
            type Written = Result<T, E>;
            type Declared = Result<T, E::Received>;
            type Reply = Converted<T, E, $form>;

            fn returned(written: Self::Written) -> Self::Declared {
                written.map_err(E::returned)
            }

            fn delegated(written: Delegated<Self::Written>) -> Delegated<Self::Declared> {
                map_reply(written, <Self as InForm<$form>>::returned)
            }
        }
    )*};
}

converted!(IO WRAPPER BOXED ERROR DISPLAY CODED_ERROR CODED_DISPLAY CODED_WRAPPER NESTED NESTED_NEVER NESTED_IO NESTED_WRAPPER);

fn map_reply<T: 'static, U: 'static>(reply: Delegated<T>, map: fn(T) -> U) -> Delegated<U> {
    Delegated(match reply.0 {
        ReplySource::Ready(reply) => ReplySource::Ready(map(reply)),
        ReplySource::Later { reply, is_cancellable } => {
            ReplySource::Later { reply: Box::pin(async move { reply.await.map(map) }), is_cancellable }
        }
    })
}

/// The reply of a method that returns a `Result<T, E>` whose error is converted.
#[derive(Debug)]
pub struct Converted<T, E, const FORM: u8>(PhantomData<fn() -> (T, E)>);

impl<Q, T: Send + 'static, E: ErrorForm<FORM>, const FORM: u8> Reply<Q> for Converted<T, E, FORM>
where
    Q: Codec<T> + Codec<E::Sent>,
{
    type Declared = Result<T, E::Received>;
    type Value = T;
    type Error = E::Received;

    fn split(declared: Self::Declared) -> Self::Declared {
        match declared {
            // Only in this form does a part of the error keep a type of the user's.
            Err(error) if FORM == NESTED => Err(E::received(as_returned::<Q, _>(E::sent(error)))),
            declared => declared,
        }
    }

    fn join(result: Self::Declared) -> Self::Declared {
        result
    }

    fn answer<H: ResultHandler<Requirement = Q>>(result: Self::Declared, handler: H) {
        match result {
            Ok(value) => handler.on_return(&value),
            Err(error) => handler.on_throw(&E::sent(error)),
        }
    }

    fn record_types<N: InvocationEncoder<Requirement = Q>>(encoder: &mut N) -> Result<(), N::Error> {
        encoder.record_error_type::<E::Sent>()?;
        encoder.record_return_type::<T>()
    }

    fn decode_value(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        <Q as Codec<T>>::decode(input, context)
    }

    fn decode_error(input: &mut Bytes, context: &DecodeContext) -> Result<E::Received, CodecError> {
        <Q as Codec<E::Sent>>::decode(input, context).map(E::received)
    }

    fn schemas(with_defaults: bool) -> [Schema; 2] {
        [<Q as Codec<T>>::schema(with_defaults), <Q as Codec<E::Sent>>::schema(with_defaults)]
    }
}

impl<T, E: ErrorForm<FORM>, const FORM: u8> Carried for Converted<T, E, FORM> {
    type Value = T;
    type Error = E::Sent;
}

impl<A: DistributedActor, E: ErrorForm<FORM>, const FORM: u8> Constructed<A> for Converted<A, E, FORM> {
    type Declared = Result<A, E::Received>;
    type Error = E::Received;
    type Sent = E::Sent;
    type Answer = Converted<IdOf<A>, E, FORM>;

    fn split(declared: Self::Declared) -> Self::Declared {
        declared
    }
}
