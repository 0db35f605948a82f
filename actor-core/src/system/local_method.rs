//! The arguments and replies of methods under `#[local]`, which meet every serialization requirement without a codec.
//!
//! They are never encoded: `local_only.rs` refuses each call that would need that, and the entries of such methods
//! in the dispatch tables decode nothing.

use std::{any::Any, marker::PhantomData};

use bytes::Bytes;

use crate::{
    Arguments, CodecError, DecodeContext, InvocationDecoder, InvocationEncoder, Never, Reply, ResultHandler, Schema,
    SystemError,
};

/// An argument, a value or an error of such a method.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a parameter, result or error of a local method, because it is not `Send`",
    label = "cannot move to another thread",
    note = "an actor may run on any thread: use `Arc` instead of `Rc`, and add `+ Send` to a `dyn Trait`"
)]
pub trait LocalValue: Send {}

#[diagnostic::do_not_recommend]
impl<T: Send> LocalValue for T {}

/// The arguments, as a tuple.
#[derive(Debug)]
pub struct LocalArguments<Tuple>(pub Tuple);

impl<Q, Tuple: Send + 'static> Arguments<Q> for LocalArguments<Tuple> {
    fn record<E: InvocationEncoder<Requirement = Q>>(&self, _: &mut E) -> Result<(), E::Error> {
        not_encoded()
    }

    fn take<D: InvocationDecoder<Requirement = Q>>(_: &mut D) -> Result<Self, D::Error> {
        not_encoded()
    }

    fn schemas(_: bool) -> Vec<Schema> {
        not_encoded()
    }

    fn __tuple(&mut self) -> &mut dyn Any {
        &mut self.0
    }
}

/// The reply of a method with the return type `R`.
#[derive(Debug)]
pub struct LocalReply<R, const IS_RESULT: bool>(PhantomData<fn() -> R>);

macro_rules! without_codec {
    () => {
        fn answer<H: ResultHandler<Requirement = Q>>(_: Result<Self::Value, Self::Error>, _: H) {
            not_encoded()
        }

        fn record_types<N: InvocationEncoder<Requirement = Q>>(_: &mut N) -> Result<(), N::Error> {
            not_encoded()
        }

        fn decode_value(_: &mut Bytes, _: &DecodeContext) -> Result<Self::Value, CodecError> {
            not_encoded()
        }

        fn decode_error(_: &mut Bytes, _: &DecodeContext) -> Result<Self::Error, CodecError> {
            not_encoded()
        }

        fn schemas(_: bool) -> [Schema; 2] {
            not_encoded()
        }
    };
}

impl<Q, T: Send + 'static> Reply<Q> for LocalReply<T, false> {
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

    without_codec!();
}

impl<Q, T: Send + 'static, E: Send + 'static> Reply<Q> for LocalReply<Result<T, E>, true> {
    type Declared = Result<T, E>;
    type Value = T;
    type Error = E;

    fn split(mut declared: Result<T, E>) -> Result<T, E> {
        if let Err(error) = &mut declared {
            SystemError::convert_returned(error);
        }
        declared
    }

    fn join(result: Result<T, E>) -> Result<T, E> {
        result
    }

    without_codec!();
}

#[cold]
#[allow(clippy::panic, reason = "see the top of this file")]
pub(crate) fn not_encoded() -> ! {
    panic!("the values of a method under `#[local]` have no encoding")
}
