//! Records the result of a posted call, so that it can be stored.

use std::sync::Arc;

use actor_core::{EncodeBuffer, EntityNames, MethodInfo, OnceReply, SystemError};

use super::any_value::Encodable;

/// Encodes the result of a call into a [`OnceReply`].
pub struct RecordedReply {
    pub(crate) method: &'static MethodInfo,
    pub(crate) once: Arc<OnceReply>,
}

impl RecordedReply {
    /// Records the method's value, or its own error.
    pub(crate) fn record(self, is_value: bool, result: &dyn Encodable) {
        if !self.once.wants_result() {
            return self.once.record(is_value, &[]);
        }
        let mut buffer = EncodeBuffer::new();
        let (encoded, names) = EntityNames::collect(|| result.encode(&mut buffer));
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
