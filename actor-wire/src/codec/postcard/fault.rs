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

// The gateway reads these sentences (`assumptions/serde.rs`), so they are not left to serde's defaults.
impl de::Error for Fault {
    #[cold]
    fn custom<M: Display>(message: M) -> Self {
        Self::Custom(message.to_string().into())
    }

    #[cold]
    fn invalid_type(found: de::Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        Self::custom(format_args!("invalid type: {found}, expected {expected}"))
    }

    #[cold]
    fn invalid_value(found: de::Unexpected<'_>, expected: &dyn de::Expected) -> Self {
        Self::custom(format_args!("invalid value: {found}, expected {expected}"))
    }

    #[cold]
    fn invalid_length(length: usize, expected: &dyn de::Expected) -> Self {
        Self::custom(format_args!("invalid length {length}, expected {expected}"))
    }

    #[cold]
    fn unknown_field(field: &str, known: &'static [&'static str]) -> Self {
        let expected = match known {
            [] => "there are no fields".into(),
            [only] => format!("expected `{only}`"),
            [first, second] => format!("expected `{first}` or `{second}`"),
            _ => format!("expected one of `{}`", known.join("`, `")),
        };
        Self::custom(format_args!("unknown field `{field}`, {expected}"))
    }

    fn missing_field(field: &'static str) -> Self {
        Self::MissingField(field)
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::DuplicateField(field)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_have_the_same_sentences_as_the_errors_that_a_type_passes_on() {
        fn sentences<E: de::Error>() -> [String; 7] {
            let errors = [
                E::invalid_type(de::Unexpected::Bool(true), &"a map"),
                E::invalid_value(de::Unexpected::Signed(-1), &"u8"),
                E::invalid_length(0, &"a tuple of size 2"),
                E::unknown_field("x", &[]),
                E::unknown_field("x", &["a"]),
                E::unknown_field("x", &["a", "b"]),
                E::unknown_field("x", &["a", "b", "c"]),
            ];
            errors.map(|error| error.to_string())
        }
        assert_eq!(sentences::<Fault>(), sentences::<de::value::Error>());
    }
}
