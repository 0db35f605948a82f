//! Records the result of a posted call, so that it can be stored.

use std::sync::Arc;

use actor_core::{Codec, EncodeBuffer, EntityNames, MethodInfo, OnceReply, Postcard, SystemError};

/// Encodes the result of a call into a [`OnceReply`].
pub struct RecordedReply {
    pub(crate) method: &'static MethodInfo,
    pub(crate) once: Arc<OnceReply>,
}

impl RecordedReply {
    /// Records the method's value, or its own error.
    pub(crate) fn record<T>(self, is_value: bool, result: &T)
    where
        Postcard: Codec<T>,
    {
        self.record_with(is_value, &|out| Postcard::encode(result, out));
    }

    fn record_with(self, is_value: bool, encode: &dyn Fn(&mut EncodeBuffer) -> Result<(), actor_core::CodecError>) {
        if !self.once.wants_result() {
            return self.once.record(is_value, &[]);
        }
        let mut buffer = EncodeBuffer::new();
        let (encoded, names) = EntityNames::collect(|| encode(&mut buffer));
        names.to_table().inspect(|table| buffer.put_slice(table.bytes()));
        match encoded {
            Ok(()) => self.once.record(is_value, &buffer.into_bytes()),
            Err(error) => {
                let why = format!("it could not be encoded: {error}").into();
                self.once.fail(SystemError::BadReply { method: self.method.name().into(), why });
            }
        }
    }
}
