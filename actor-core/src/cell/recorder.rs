//! Encodes the result of a call that is to take effect once, so that its actor can store it.

use std::{marker::PhantomData, sync::Arc};

use crate::{Codec, OnceReply, ResultHandler, SystemError};

/// Encodes the result of a local call.
pub(crate) struct Recorder<Q> {
    once: Arc<OnceReply>,
    requirement: PhantomData<fn() -> Q>,
}

impl<Q> Recorder<Q> {
    pub(crate) fn new(once: Arc<OnceReply>) -> Self {
        Self { once, requirement: PhantomData }
    }
}

impl<Q: 'static> ResultHandler for Recorder<Q> {
    type Requirement = Q;

    fn on_return<T: 'static>(self, value: &T)
    where
        Q: Codec<T>,
    {
        let is_value = true;
        self.once.encode("exactly_once", is_value, &|out| Q::encode(value, out));
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Q: Codec<E>,
    {
        let is_value = false;
        self.once.encode("exactly_once", is_value, &|out| Q::encode(error, out));
    }

    fn on_failure(self, error: SystemError) {
        self.once.fail(error);
    }
}

/// Decodes a result that another version of its method has written, and records it as this version writes it.
#[cfg(feature = "entities")]
pub(crate) fn record_converted<Q: 'static, R: crate::Reply<Q>>(
    once: Arc<OnceReply>,
    is_value: bool,
    stored: &mut bytes::Bytes,
    context: &crate::DecodeContext,
) -> Result<(), crate::CodecError> {
    let result = if is_value { Ok(R::decode_value(stored, context)?) } else { Err(R::decode_error(stored, context)?) };
    R::answer(result, Recorder::<Q>::new(once));
    Ok(())
}
