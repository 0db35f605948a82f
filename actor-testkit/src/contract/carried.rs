//! Carries the suite's own values under any serialization requirement.

use std::{fmt, ops::Deref};

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::Error as _};

/// A value of any type that serde supports. With the feature `protobuf`, it is a message of the crate `prost`, too.
#[derive(Debug, Clone)]
pub struct Carried<T>(
    /// `None` only in a message that is about to be decoded.
    Option<T>,
);

impl<T> Carried<T> {
    pub fn into_inner(self) -> T {
        self.0.expect("a decoded message has a value")
    }
}

impl<T> From<T> for Carried<T> {
    fn from(value: T) -> Self {
        Self(Some(value))
    }
}

impl<T> Deref for Carried<T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.0.as_ref().expect("a decoded message has a value")
    }
}

impl<T: PartialEq<U>, U> PartialEq<U> for Carried<T> {
    fn eq(&self, other: &U) -> bool {
        **self == *other
    }
}

impl<T: fmt::Display> fmt::Display for Carried<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl<T: Serialize> Serialize for Carried<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.as_ref().ok_or_else(|| S::Error::custom("there is no value"))?.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Carried<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(feature = "protobuf")]
mod message {
    use actor_core::{Codec, CodecError, DecodeContext as Context, EncodeBuffer, Postcard};
    use bytes::{Buf, BufMut, Bytes};
    use prost::{
        DecodeError, Message,
        encoding::{DecodeContext, WireType},
    };
    use serde::de::DeserializeOwned;

    use super::{Carried, Serialize};

    impl<T> Default for Carried<T> {
        fn default() -> Self {
            Self(None)
        }
    }

    /// `message Carried { bytes value = 1; }`
    impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> Message for Carried<T> {
        fn encode_raw(&self, buffer: &mut impl BufMut) {
            self.encoded().unwrap_or_default().encode_raw(buffer);
        }

        fn merge_field(
            &mut self,
            tag: u32,
            wire_type: WireType,
            buffer: &mut impl Buf,
            context: DecodeContext,
        ) -> Result<(), DecodeError> {
            let mut value = Bytes::new();
            value.merge_field(tag, wire_type, buffer, context)?;
            let context = Context::current().expect("systems open a scope before they decode");
            let decoded = Postcard::decode(&mut value, &context);
            // The only public constructor for an error with a text.
            let bad = |error: CodecError| DecodeError::new_unexpected_type_url(error.to_string(), "a value");
            *self = Self(Some(decoded.map_err(bad)?));
            Ok(())
        }

        fn encoded_len(&self) -> usize {
            // No buffer has room for a value that cannot be written, so encoding it fails.
            self.encoded().map_or(isize::MAX.cast_unsigned(), |value| value.encoded_len())
        }

        fn clear(&mut self) {
            *self = Self(None);
        }
    }

    impl<T: Serialize + DeserializeOwned + 'static> Carried<T> {
        /// Returns the value as `Postcard` encodes it, which is the message's only field. Returns `None` if that fails.
        fn encoded(&self) -> Option<Bytes> {
            let mut buffer = EncodeBuffer::new();
            Postcard::encode(&**self, &mut buffer).ok()?;
            Some(buffer.into_bytes())
        }
    }
}
