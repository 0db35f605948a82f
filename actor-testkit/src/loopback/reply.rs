//! The result of a call.

use std::marker::PhantomData;

use actor_core::{Codec, EncodeBuffer, Outcome, Postcard, ResultHandler, SystemError};
use bytes::Bytes;
use tokio::sync::oneshot;

/// The encoded result of a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The method's return value.
    Value(Bytes),
    /// The method's own error.
    Thrown(Bytes),
    /// The reason why the method did not run, or did not finish.
    Failed(SystemError),
}

/// Encodes the result of a call and passes it to the caller. If it is dropped without a result, the caller gets an
/// error.
#[derive(Debug)]
pub struct LoopbackReply<Q = Postcard> {
    method: Box<str>,
    waiting: Option<oneshot::Sender<Answer>>,
    kind: RequestKind,
    requirement: PhantomData<fn() -> Q>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum RequestKind {
    Call,
    OneWay,
}

impl<Q> LoopbackReply<Q> {
    pub(super) fn new(method: &str, kind: RequestKind) -> (Self, oneshot::Receiver<Answer>) {
        let (waiting, answer) = oneshot::channel();
        (Self { method: method.into(), waiting: Some(waiting), kind, requirement: PhantomData }, answer)
    }

    /// Encodes a value and sends it as the answer that `make` builds. If encoding fails, the caller gets `BadReply`.
    fn encoded<T>(&mut self, value: &T, make: impl FnOnce(Bytes) -> Answer)
    where
        Q: Codec<T>,
    {
        let mut buffer = EncodeBuffer::new();
        let answer = match Q::encode(value, &mut buffer) {
            Ok(()) => make(buffer.into_bytes()),
            Err(error) => {
                let why = format!("it could not be encoded: {error}").into();
                Answer::Failed(SystemError::BadReply { method: self.method.clone(), why })
            }
        };
        self.answer(answer);
    }

    fn answer(&mut self, answer: Answer) {
        if let Some(waiting) = self.waiting.take() {
            // This fails only if the caller has stopped waiting.
            let _ = waiting.send(answer);
        }
    }
}

impl<Q: 'static> ResultHandler for LoopbackReply<Q> {
    type Requirement = Q;

    fn on_return<T: 'static>(mut self, value: &T)
    where
        Q: Codec<T>,
    {
        self.encoded(value, Answer::Value);
    }

    fn on_throw<E: 'static>(mut self, error: &E)
    where
        Q: Codec<E>,
    {
        self.encoded(error, Answer::Thrown);
    }

    fn on_failure(mut self, error: SystemError) {
        self.answer(Answer::Failed(error));
    }

    fn is_one_way(&self) -> bool {
        self.kind == RequestKind::OneWay
    }
}

impl<Q> Drop for LoopbackReply<Q> {
    fn drop(&mut self) {
        let error = if std::thread::panicking() {
            SystemError::Panicked { method: self.method.clone(), message: None }
        } else {
            SystemError::ActorStopped { outcome: Outcome::Unknown }
        };
        self.answer(Answer::Failed(error));
    }
}
