//! The types of values that follow a message.

use std::{fmt, marker::PhantomData, sync::Arc};

use bytes::Bytes;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeOwned, Error, Visitor},
};

use super::Schema;
use crate::codec::{
    DecodeContext,
    postcard::{DecodeLimits, deserialize},
};

/// The name by which `SourceDeserializer` recognizes this type.
pub(in crate::codec) const FOLLOWS: &str = "actor_core::Follows";

/// Stands for values of type `T` that are not in the message, but follow it, such as the items of a stream.
///
/// It takes no bytes. A type that contains it is compared between nodes as if it contained a `T`.
pub struct Follows<T> {
    written: Option<Arc<Schema>>,
    is_made_up: bool,
    is_named: bool,
    ty: PhantomData<fn() -> T>,
}

impl<T> Follows<T> {
    /// Creates the part of a message that is about to be sent.
    #[must_use]
    pub fn new() -> Self {
        Self { written: None, is_made_up: false, is_named: false, ty: PhantomData }
    }

    /// Returns the structure in which the values are written, for
    /// [`DecodeContext::with_written`](crate::DecodeContext::with_written). `None` if the values need none: both nodes
    /// have the same types, or the values are written with names.
    #[must_use]
    pub fn written(&self) -> Option<Arc<Schema>> {
        self.written.clone()
    }

    /// Returns `true` if there is no message: the value around this one is made up, to find out its structure.
    #[must_use]
    pub fn is_made_up(&self) -> bool {
        self.is_made_up
    }

    /// Returns `true` if the value around this one was written with names. Then the values that follow are, too.
    #[doc(hidden)]
    #[must_use]
    pub fn is_named(&self) -> bool {
        self.is_named
    }
}

impl<T> Default for Follows<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> fmt::Debug for Follows<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::any::type_name::<Self>())
    }
}

impl<T> Serialize for Follows<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_unit_struct(FOLLOWS)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Follows<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        /// The deserializer chooses one of this visitor's methods, depending on where the value comes from.
        struct Ways<T>(PhantomData<T>);

        impl<'de, T: DeserializeOwned> Visitor<'de> for Ways<T> {
            type Value = Follows<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("nothing")
            }

            /// In a message, if both nodes have the same types, or if it has names.
            fn visit_unit<E: Error>(self) -> Result<Follows<T>, E> {
                Ok(Follows { is_named: DecodeContext::is_in_named_value(), ..Follows::new() })
            }

            /// In a message of another version.
            fn visit_bytes<E: Error>(self, schema: &[u8]) -> Result<Follows<T>, E> {
                let mut schema = Bytes::copy_from_slice(schema);
                let (nodes, findings) = deserialize(&mut schema, &DecodeLimits::default(), None).map_err(E::custom)?;
                let written = Some(Schema { findings, ..Schema::of(nodes) }.into());
                Ok(Follows { written, is_named: DecodeContext::is_in_named_value(), ..Follows::new() })
            }

            /// Without a message, to find out the structure of `T`.
            fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Follows<T>, D::Error> {
                T::deserialize(deserializer).map(|_| Follows { is_made_up: true, ..Follows::new() })
            }
        }

        deserializer.deserialize_unit_struct(FOLLOWS, Ways(PhantomData))
    }
}
