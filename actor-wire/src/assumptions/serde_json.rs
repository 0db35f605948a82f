//! The private names by which serde_json's types recognize each other, and the path of its `Value`.

/// The name by which a `RawValue` asks for its text. It is written as a struct of this name, with one field of this name.
pub const RAW_VALUE: &str = "$serde_json::private::RawValue";
/// The only key of the map as which a number arrives, if a program enables the feature `arbitrary_precision`.
pub const PRECISE_NUMBER: &str = "$serde_json::private::Number";

/// The type that comes back whatever it holds, although it asks what comes next.
pub(crate) const JSON_VALUE: &str = "serde_json::value::Value";
pub(crate) const OPTIONAL_JSON_VALUE: &str = "core::option::Option<serde_json::value::Value>";

/// Returns `true` for the name of a struct whose only field is JSON text: a `RawValue`, or a precise number.
#[inline]
pub(crate) fn holds_json_text(name: &str) -> bool {
    name.starts_with("$serde_json::private::")
}

/// Returns `true` if serde_json may take a map with this key for one of its own types.
#[inline]
pub(crate) fn may_be_private_key(key: &[u8]) -> bool {
    key.starts_with(b"$serde_json")
}

#[cfg(test)]
mod tests {
    use std::any::type_name;

    use serde::{
        Deserialize,
        de::value::{Error, MapDeserializer},
    };
    use serde_json::{Number, Value, json, value::RawValue};

    use super::*;
    use crate::assumptions::spy::{asked_by, written_by};

    fn from_entry<T: Deserialize<'static>>(key: &str, value: &str) -> Result<T, Error> {
        T::deserialize(MapDeserializer::new([(key, value)].into_iter()))
    }

    #[test]
    fn value_is_defined_in_the_module_value() {
        assert_eq!(type_name::<Value>(), JSON_VALUE);
        assert_eq!(type_name::<Option<Value>>(), OPTIONAL_JSON_VALUE);
    }

    #[test]
    fn a_raw_value_is_written_as_a_struct_with_a_private_name() {
        let written = written_by(&RawValue::from_string("[1]".into()).unwrap());
        assert_eq!(written.name, RAW_VALUE);
        assert_eq!(written.members, [RAW_VALUE]);
        assert!(holds_json_text(written.name));
    }

    #[test]
    fn a_raw_value_asks_for_a_newtype_with_that_name_and_reads_a_map() {
        assert_eq!(asked_by::<Box<RawValue>>().name, RAW_VALUE);
        assert_eq!(from_entry::<Box<RawValue>>(RAW_VALUE, "[ 1 ]").unwrap().get(), "[ 1 ]");
    }

    #[test]
    fn a_value_takes_a_map_with_a_private_key_for_json_text() {
        assert!(may_be_private_key(RAW_VALUE.as_bytes()));
        assert_eq!(from_entry(RAW_VALUE, "[1]"), Ok(json!([1])));
        assert_eq!(from_entry("$other", "[1]"), Ok(json!({ "$other": "[1]" })));
    }

    /// `--features serde_json/arbitrary_precision` tests the other half.
    #[test]
    fn a_number_has_a_private_name_exactly_with_arbitrary_precision() {
        let is_precise = "1e999".parse::<Number>().is_ok();
        assert_eq!(from_entry::<Number>(PRECISE_NUMBER, "0.5").is_ok(), is_precise);
        assert_eq!(holds_json_text(written_by(&json!(0.5)).name), is_precise);
    }
}
