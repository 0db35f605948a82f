//! Records invocations and encodes results, with the errors that callers expect of every actor system.

use std::any::Any;

use bytes::Bytes;

use super::any_result::AnyResult;
use crate::{
    ActorSystem, Arguments, Callable, Codec, CodecError, EncodeBuffer, FailureOf, InvocationEncoder, Method,
    MethodInfo, Reply, SystemError, SystemFailure, catch_panic,
    streams::{
        self,
        sending::{SentStreams, sending},
    },
    system::local_only::check_encodable,
};

/// Encodes the result of `method`, or its own error, under the requirement `Q`. For a
/// [`ResultHandler`](crate::ResultHandler).
///
/// # Errors
/// [`SystemError::BadReply`] if the encoding fails or panics. Send that error to the caller in place of the result.
pub fn encode_result<Q: Codec<T>, T>(method: &str, result: &T) -> Result<Bytes, SystemError> {
    encode_with(method, &mut |buffer| Q::encode(result, buffer))
}

fn encode_with(
    method: &str,
    encode: &mut dyn FnMut(&mut EncodeBuffer) -> Result<(), CodecError>,
) -> Result<Bytes, SystemError> {
    let mut buffer = EncodeBuffer::new();
    let why = match catch_panic(|| encode(&mut buffer)) {
        Ok(Ok(())) => return Ok(buffer.into_bytes()),
        Ok(Err(error)) => format!("it could not be encoded: {error}"),
        // The panic message stays on this node, as for any panic.
        Err(_) => "its encoding panicked".into(),
    };
    Err(SystemError::BadReply { method: method.into(), why: why.into() })
}

/// Records an invocation in the order that [`InvocationEncoder`] specifies. `arguments` calls [`record_arguments`].
#[inline]
pub(crate) fn record_with<S: ActorSystem>(
    system: &S,
    id: &S::ActorId,
    method: &'static MethodInfo,
    arguments: RecordWith<'_, S>,
) -> Result<S::Encoder, S::Error> {
    record_with_streams(system, id, method, arguments, &mut SentStreams::default())
}

/// Records an invocation like [`record_with`]. On another system than a node, `sent` gets the streams among the arguments.
#[inline]
pub(crate) fn record_with_streams<S: ActorSystem>(
    system: &S,
    id: &S::ActorId,
    method: &'static MethodInfo,
    arguments: RecordWith<'_, S>,
    sent: &mut SentStreams,
) -> Result<S::Encoder, S::Error> {
    check_encodable(method, "this call would have to be encoded")?;
    let mut encoder = system.make_invocation_encoder_for(id, method);
    let mut recorded = Ok(());
    if const { S::Encoder::CARRIES_STREAMS } {
        recorded = arguments(&mut encoder);
    } else {
        // The reply may have streams, too.
        streams::register::<S>();
        *sent = sending(system, &mut || recorded = arguments(&mut encoder));
    }
    match recorded.and_then(|()| encoder.done()) {
        Ok(()) => Ok(encoder),
        Err(error) => {
            if const { !S::Encoder::CARRIES_STREAMS } {
                sent.end();
            }
            Err(name_method(error, method))
        }
    }
}

/// Moves a result to the handler of its call, which encodes it.
#[inline(always)]
pub(crate) fn answer_on<S: ActorSystem>(system: &S, result: &mut dyn AnyResult<S>, handler: S::ResultHandler) {
    if const { S::Encoder::CARRIES_STREAMS } {
        result.answer(handler);
    } else {
        let mut handler = Some(handler);
        sending(system, &mut || {
            if let Some(handler) = handler.take() {
                result.answer(handler);
            }
        });
    }
}

type RecordWith<'a, S> = &'a mut dyn FnMut(&mut <S as ActorSystem>::Encoder) -> Result<(), <S as ActorSystem>::Error>;

/// Records the arguments of `M`, and the types of its results.
#[inline(always)]
pub(crate) fn record_arguments<M: Method<A>, A: ?Sized + Callable>(
    args: &M::Args,
    encoder: &mut <A::System as ActorSystem>::Encoder,
) -> Result<(), FailureOf<A>> {
    args.record(encoder)?;
    M::Reply::record_types(encoder)
}

/// Fills in the method of an encoder's `Unencodable`, because encoders need not know it.
#[cold]
fn name_method<F: SystemFailure>(mut error: F, called: &MethodInfo) -> F {
    if let Some(SystemError::Unencodable { method, .. }) = (&mut error as &mut dyn Any).downcast_mut() {
        *method = called.name().into();
    }
    error
}
