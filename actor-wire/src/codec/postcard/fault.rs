//! Errors of the deserializer.

use std::fmt::Display;

use serde::de;

/// The reason why a value cannot be decoded. The deserializer stops where the fault was found.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(in crate::codec) enum Fault {
    #[error("the value is cut off")]
    CutOff,
    #[error("an integer does not fit into {0} bits")]
    Varint(u32),
    #[error("{0} is neither false (0) nor true (1)")]
    Bool(u8),
    #[error("{0} is neither absent (0) nor present (1)")]
    Option(u8),
    #[error("a character is invalid")]
    Char,
    #[error("the string is not UTF-8")]
    Utf8,
    #[error("a length of {announced} is announced, but only {left} bytes are left")]
    Length { announced: u64, left: usize },
    #[error("{0} is not the tag of a value")]
    Tag(u8),
    #[error("the packed value contradicts itself")]
    Packing,
    #[error("the value is nested too deeply (see `Limits::decode_depth_max`)")]
    TooDeep,
    #[error("the value is nested too deeply for the stack of a thread (see `Limits::decode_depth_max`)")]
    NoStack,
    #[error("the value has too many elements that take no bytes")]
    TooManyEmpty,
    #[error(
        "the value needs more memory than a message of this length may use ({left} bytes are left; see \
         `Limits::decode_heap_base_bytes` and `decode_heap_per_message_byte`)"
    )]
    TooMuchHeap { left: usize },
    #[error(
        "the value needs {0} more bytes of memory than are left for data from other nodes \
         (see `Limits::inbound_bytes_per_node_max`)"
    )]
    NoMemory(usize),
    #[error("the type's `Deserialize` left {0} elements unread")]
    Unread(usize),
    #[error("the type needs a self-describing format, and this one is not")]
    NotSelfDescribing,
    #[error("{0}: the peer does not send this field, and it has no default")]
    MissingField(&'static str),
    #[error("the field {0} occurs twice")]
    DuplicateField(&'static str),
    #[error("{0}")]
    Custom(Box<str>),
}

impl de::Error for Fault {
    #[cold]
    fn custom<M: Display>(message: M) -> Self {
        Self::Custom(message.to_string().into())
    }

    fn missing_field(field: &'static str) -> Self {
        Self::MissingField(field)
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::DuplicateField(field)
    }
}
