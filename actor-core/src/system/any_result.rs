//! The result of a method, for code that does not know its type.

use std::{
    any::{Any, type_name},
    pin::Pin,
    task::{Context, Poll},
};

use bytes::Bytes;

use crate::{ActorSystem, CallError, CodecError, DecodeContext, OwnError, Reply};

/// A place for the value or the own error of a method. These few functions are all that is compiled for each type of
/// result.
#[doc(hidden)]
pub trait AnyResult<S: ActorSystem>: Any + Send {
    /// Returns the method's own error, if that is the result.
    fn thrown(&self) -> Option<OwnError<'_>>;
    /// Moves the result to `handler`.
    fn answer(&mut self, handler: S::ResultHandler);
    /// Decodes the value, or else the method's own error.
    fn decode(&mut self, is_value: bool, input: &mut Bytes, context: &DecodeContext) -> Result<(), CodecError>;
    /// Moves the result into a box.
    fn boxed(&mut self) -> Box<dyn AnyResult<S>>;
    /// Moves the result out of another place of the same type.
    fn take_from(&mut self, other: &mut dyn Any);
}

/// The one implementation of [`AnyResult`].
pub(crate) struct ResultSlot<R: Reply<S::Requirement>, S: ActorSystem>(pub(crate) Option<Result<R::Value, R::Error>>);

impl<R: Reply<S::Requirement>, S: ActorSystem> ResultSlot<R, S> {
    /// Returns the result for the caller: the system's error in `ended`, or else what the method has left in this slot.
    #[inline]
    pub(crate) fn into_result(self, ended: Result<(), S::Error>) -> Result<R::Value, CallError<R::Error, S::Error>> {
        match (ended, self.0) {
            (Ok(()), Some(Ok(value))) => Ok(value),
            (Ok(()), Some(Err(error))) => Err(CallError::Actor(error)),
            (Ok(()), None) => Err(CallError::System(crate::SystemError::Cancelled.into())),
            (Err(error), _) => Err(CallError::System(error)),
        }
    }
}

impl<R: Reply<S::Requirement>, S: ActorSystem> AnyResult<S> for ResultSlot<R, S> {
    #[inline]
    fn thrown(&self) -> Option<OwnError<'_>> {
        // Not `OwnError::of`, which would be compiled for each type.
        if let Some(Err(value)) = &self.0 { Some(OwnError { value, name: type_name::<R::Error>() }) } else { None }
    }

    #[inline]
    fn answer(&mut self, handler: S::ResultHandler) {
        if let Some(result) = self.0.take() {
            R::answer(result, handler);
        }
    }

    #[allow(clippy::question_mark, reason = "`?` and `map` would be compiled for each type")]
    fn decode(&mut self, is_value: bool, input: &mut Bytes, context: &DecodeContext) -> Result<(), CodecError> {
        self.0 = Some(match is_value {
            true => match R::decode_value(input, context) {
                Ok(value) => Ok(value),
                Err(error) => return Err(error),
            },
            false => match R::decode_error(input, context) {
                Ok(thrown) => Err(thrown),
                Err(error) => return Err(error),
            },
        });
        Ok(())
    }

    fn boxed(&mut self) -> Box<dyn AnyResult<S>> {
        Box::new(Self(self.0.take()))
    }

    fn take_from(&mut self, other: &mut dyn Any) {
        if let Some(Self(other)) = other.downcast_mut() {
            self.0 = other.take();
        }
    }
}

/// The future of a method that has begun.
pub(crate) struct BegunMethod<S: ActorSystem> {
    pub(crate) future: Box<dyn MethodFuture<S>>,
    /// The key under which the future's memory is kept when it has ended. `None` if it is too large.
    pub(crate) key: Option<u64>,
}

/// Takes the result of a method that has returned.
pub(crate) type Receive<'a, S> = &'a mut dyn FnMut(&mut dyn AnyResult<S>);

/// The future of a method, whatever its result is.
pub(crate) trait MethodFuture<S: ActorSystem>: Any + Send {
    /// Polls the method, and passes its result to `receive`.
    fn poll_method(&mut self, cx: &mut Context<'_>, receive: Receive<'_, S>) -> Poll<()>;
}

impl<S: ActorSystem, F: Future<Output: MethodOutput<S>> + Send + 'static> MethodFuture<S> for Pin<Box<F>> {
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn poll_method(&mut self, cx: &mut Context<'_>, receive: Receive<'_, S>) -> Poll<()> {
        let Poll::Ready(mut result) = self.as_mut().poll(cx) else { return Poll::Pending };
        if let Some(result) = result.as_result() {
            receive(result);
        }
        Poll::Ready(())
    }
}

/// The output of such a future: a result, or nothing if the future has delivered it.
pub(crate) trait MethodOutput<S: ActorSystem> {
    fn as_result(&mut self) -> Option<&mut dyn AnyResult<S>> {
        None
    }
}

impl<S: ActorSystem> MethodOutput<S> for () {}

impl<R: Reply<S::Requirement>, S: ActorSystem> MethodOutput<S> for ResultSlot<R, S> {
    #[inline(always)]
    fn as_result(&mut self) -> Option<&mut dyn AnyResult<S>> {
        Some(self)
    }
}

/// A call that waits for its result.
#[doc(hidden)]
pub trait AwaitedResult<S: ActorSystem>: Send {
    /// Polls the call. If the method has returned, its value or its own error is in `result`.
    fn poll_result(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>>;

    /// Returns `true` if a call that was just made has its caller's waker already, and so needs no first poll.
    fn has_waker(&self) -> bool {
        false
    }

    /// Returns `true` if a local call has failed after its method had begun. The error of a lost change does not show that.
    fn has_failed_late(&self) -> bool {
        false
    }
}

/// An [`AwaitedResult`] in a box.
#[doc(hidden)]
pub type Awaited<'a, S> = Pin<Box<dyn AwaitedResult<S> + 'a>>;

impl<S: ActorSystem, T: AnyResult<S>, F: Future<Output = Result<T, S::Error>> + Send> AwaitedResult<S> for F {
    fn poll_result(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        result: &mut dyn AnyResult<S>,
    ) -> Poll<Result<(), S::Error>> {
        match self.poll(cx) {
            Poll::Ready(Ok(mut returned)) => {
                result.take_from(&mut returned);
                Poll::Ready(Ok(()))
            }
            Poll::Ready(Err(error)) => Poll::Ready(Err(error)),
            Poll::Pending => Poll::Pending,
        }
    }
}

/// Hides the type of a call's result.
pub(crate) fn untyped<'a, R: Reply<S::Requirement>, S: ActorSystem>(
    call: impl Future<Output = Result<R::Value, CallError<R::Error, S::Error>>> + Send + 'a,
) -> Awaited<'a, S> {
    Box::pin(async move {
        match call.await {
            Ok(value) => Ok(ResultSlot::<R, S>(Some(Ok(value)))),
            Err(CallError::Actor(error)) => Ok(ResultSlot(Some(Err(error)))),
            Err(CallError::System(error)) => Err(error),
        }
    })
}

/// Returns the result of a call with its type.
#[doc(hidden)]
pub fn typed<R: Reply<S::Requirement>, S: ActorSystem>(
    mut call: Awaited<'_, S>,
) -> impl Future<Output = Result<R::Value, CallError<R::Error, S::Error>>> + Send {
    std::future::poll_fn(move |cx| {
        let mut result = ResultSlot::<R, S>(None);
        call.as_mut().poll_result(cx, &mut result).map(|ended| result.into_result(ended))
    })
}
