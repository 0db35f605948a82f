//! Encoding and decoding of values that are sent between nodes.
//!
//! Each user's type is compiled for two serializers and two deserializers. Those of the compact encoding (`postcard/`)
//! are generic. The others are the `Writer` of the encoding with names (`named/`), and `SourceDeserializer`. A type
//! that asks what comes next also reads from an `Untyped`. All other code sees a type as a `UserType`, and a value as a
//! `Subject` or a `Slot` (`erased.rs`).
//!
//! | topic | files |
//! |---|---|
//! | which code is compiled for each user's type | this file, `source.rs`, `untyped.rs` |
//! | how the sender chooses the encoding | `postcard/plan.rs`, `postcard/choice.rs` |
//! | finding a stream in a type without making a value of it | `schema/stream_search.rs` |
//! | adding to a schema without changing its stored hash | `schema/notes.rs` |
//! | messages that are too long | `substitute.rs`, `named/packed.rs` |
//! | noticing that another version has renamed a field | `schema/compare.rs`; in opaque types `named/renamed.rs` |
//! | noticing that a stored field has been renamed | `schema/stored_names/` |
//! | the file of `assert_compatible` | `schema/text/` |

mod buffer;
mod context;
mod erased;
mod memory;
mod named;
mod postcard;
#[cfg(feature = "protobuf")]
mod protobuf;
mod schema;
mod source;
mod source_deserializer;
mod stack;
mod substitute;
mod trial;
mod untyped;
mod via;

use std::fmt::Display;

use bytes::Bytes;

#[cfg(feature = "protobuf")]
pub use self::protobuf::{ProstMessage, Protobuf};
pub use self::{
    buffer::{EncodeBuffer, KeptMessage, Segments},
    context::{DecodeContext, JsonForms},
    memory::DecodeMemory,
    named::Piece,
    postcard::{DecodeLimits, Postcard},
    schema::{
        Cure, Described, Follows, Member, MethodSchema, MethodTypes, Mismatch, ParameterType, Results, Schema, Shape,
    },
    trial::Trial,
    via::Via,
};

/// The descriptions of types that outlive a program: in a store, or in the file of a test.
#[cfg(feature = "stored-names")]
pub(crate) mod stored {
    pub use super::schema::stored_names::StoredNames;
    #[cfg(feature = "interface-text")]
    pub use super::schema::text::{InterfaceText, StoredState};
}

/// Encodes and decodes values of type `T`.
///
/// `Q: Codec<T>` means that `T` meets the serialization requirement `Q`.
///
/// A requirement is an uninhabited type such as [`Postcard`]. Because this is a relation between two types, an
/// actor can be generic over its requirement, and a parameter that does not meet it is a compile error.
#[diagnostic::on_unimplemented(
    message = "`{T}` cannot be a parameter, result or error of a distributed method",
    label = "does not meet the serialization requirement `{Self}`",
    note = "to pass it within one process, as a channel or a socket needs, write `#[local]` on the method instead of `#[distributed]`",
    note = "to send a type of your own with `Postcard`, derive `serde::Serialize` and `serde::Deserialize` on it, and on what it holds",
    note = "to send a stream, write `Streaming<Item>`, and wrap the stream with `Streaming::new` or `Streaming::from_results`"
)]
pub trait Codec<T> {
    #[doc(hidden)]
    const __PARAMETER: ParameterType = ParameterType::OPAQUE;

    /// Appends `value` to `out`.
    ///
    /// # Errors
    /// If the value cannot be written in this encoding. The caller discards what was appended until then.
    fn encode(value: &T, out: &mut EncodeBuffer) -> Result<(), CodecError>;

    /// Takes one value from the front of `input`.
    ///
    /// # Errors
    /// If `input` does not hold a value of this type, or the value exceeds the limits of `context`.
    fn decode(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError>;

    /// Returns the structure of `T` in this encoding, so that nodes can compare their versions of a method.
    ///
    /// `with_defaults` also finds out which fields may be absent, which takes longer. A codec that implements this has to
    /// obey [`DecodeContext::written`]. By default, only the names of types are compared.
    #[must_use]
    fn schema(with_defaults: bool) -> Schema {
        let _ = with_defaults;
        Schema::opaque::<T>()
    }
}

/// The error of a value that could not be encoded or decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.why)]
pub struct CodecError(Box<Description>);

/// Boxed, to keep results small.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Description {
    why: Box<str>,
    missing_field: Option<&'static str>,
}

impl CodecError {
    /// Creates an error with this description.
    pub fn new(why: impl Display) -> Self {
        Self(Box::new(Description { why: why.to_string().into(), missing_field: None }))
    }

    /// Creates the error for a fault of a reader.
    fn of_fault(fault: &postcard::Fault, why: impl Display) -> Self {
        let missing_field = if let postcard::Fault::MissingField(field) = fault { Some(*field) } else { None };
        Self(Box::new(Description { why: why.to_string().into(), missing_field }))
    }

    /// Returns the field that the value lacks, if that is the fault. Unlike the description, it never quotes the value.
    #[doc(hidden)]
    #[must_use]
    pub fn missing_field(&self) -> Option<&'static str> {
        self.0.missing_field
    }
}
