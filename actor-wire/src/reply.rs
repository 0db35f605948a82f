//! The reply of a method, split into its value and its own error.

use std::marker::PhantomData;

use bytes::Bytes;

use crate::{Codec, CodecError, DecodeContext, InvocationEncoder, Never, ResultHandler, Schema};

/// Detects whether a type is a `Result`, through any alias: `<Probe<T>>::IS_RESULT`, with [`NotResult`] in scope.
///
/// The inherent constant exists only for `Result`, and takes precedence over the trait's.
#[derive(Debug)]
pub struct Probe<T>(PhantomData<T>);

impl<T, E> Probe<Result<T, E>> {
    /// The type is a `Result`.
    pub const IS_RESULT: bool = true;
}

/// See [`Probe`].
pub trait NotResult {
    /// The type is not a `Result`.
    const IS_RESULT: bool = false;
}

impl<T> NotResult for Probe<T> {}

/// The declared result `R` of a method, and whether it is a `Result`.
#[derive(Debug)]
pub struct As<R, const IS_RESULT: bool>(PhantomData<fn() -> R>);

/// The reply of a method under the serialization requirement `Q`.
pub trait Reply<Q>: 'static {
    /// The return type, as written in the method's signature.
    type Declared;
    /// The value that a call returns.
    type Value: Send + 'static;
    /// The method's own error; [`Never`] if the method returns no `Result`.
    type Error: Send + 'static;

    /// Converts what a method has returned to a value or an error. That error never says `NotExecuted`, because the method has run.
    fn split(declared: Self::Declared) -> Result<Self::Value, Self::Error>;

    /// Converts a value or an error to the declared result.
    fn join(result: Result<Self::Value, Self::Error>) -> Self::Declared;

    /// Passes the result to `handler` in its exact type.
    fn answer<H: ResultHandler<Requirement = Q>>(result: Result<Self::Value, Self::Error>, handler: H);

    /// Records the error type, if there is one, and the type of the value.
    ///
    /// # Errors
    /// When the encoder refuses one of them.
    fn record_types<E: InvocationEncoder<Requirement = Q>>(encoder: &mut E) -> Result<(), E::Error>;

    /// Decodes a value.
    ///
    /// # Errors
    /// When `input` does not hold one.
    fn decode_value(input: &mut Bytes, context: &DecodeContext) -> Result<Self::Value, CodecError>;

    /// Decodes the method's own error.
    ///
    /// # Errors
    /// When `input` does not hold one.
    fn decode_error(input: &mut Bytes, context: &DecodeContext) -> Result<Self::Error, CodecError>;

    /// Returns the structures of the value and of the error: see [`Codec::schema`].
    fn schemas(with_defaults: bool) -> [Schema; 2];
}

impl<Q: Codec<T>, T: Send + 'static> Reply<Q> for As<T, false> {
    type Declared = T;
    type Value = T;
    type Error = Never;

    fn split(declared: T) -> Result<T, Never> {
        Ok(declared)
    }

    fn join(result: Result<T, Never>) -> T {
        let Ok(value) = result;
        value
    }

    fn answer<H: ResultHandler<Requirement = Q>>(result: Result<T, Never>, handler: H) {
        let Ok(value) = result;
        handler.on_return(&value);
    }

    fn record_types<E: InvocationEncoder<Requirement = Q>>(encoder: &mut E) -> Result<(), E::Error> {
        encoder.record_return_type::<T>()
    }

    fn decode_value(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        Q::decode(input, context)
    }

    fn decode_error(_: &mut Bytes, _: &DecodeContext) -> Result<Never, CodecError> {
        Err(CodecError::new("the method has no error of its own, yet one was sent"))
    }

    fn schemas(with_defaults: bool) -> [Schema; 2] {
        [Q::schema(with_defaults), Schema::opaque::<Never>()]
    }
}

impl<Q: Codec<T> + Codec<E>, T: Send + 'static, E: Send + 'static> Reply<Q> for As<Result<T, E>, true> {
    type Declared = Result<T, E>;
    type Value = T;
    type Error = E;

    #[inline]
    fn split(declared: Result<T, E>) -> Result<T, E> {
        match declared {
            Ok(value) => Ok(value),
            Err(error) => Err(crate::as_returned::<Q, E>(error)),
        }
    }

    fn join(result: Result<T, E>) -> Result<T, E> {
        result
    }

    fn answer<H: ResultHandler<Requirement = Q>>(result: Result<T, E>, handler: H) {
        match result {
            Ok(value) => handler.on_return(&value),
            Err(error) => handler.on_throw(&error),
        }
    }

    fn record_types<N: InvocationEncoder<Requirement = Q>>(encoder: &mut N) -> Result<(), N::Error> {
        encoder.record_error_type::<E>()?;
        encoder.record_return_type::<T>()
    }

    fn decode_value(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        <Q as Codec<T>>::decode(input, context)
    }

    fn decode_error(input: &mut Bytes, context: &DecodeContext) -> Result<E, CodecError> {
        <Q as Codec<E>>::decode(input, context)
    }

    fn schemas(with_defaults: bool) -> [Schema; 2] {
        [<Q as Codec<T>>::schema(with_defaults), <Q as Codec<E>>::schema(with_defaults)]
    }
}
