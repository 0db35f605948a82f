//! Hand-written impls whose two sides differ, or that ask whether the format is human-readable.

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, Visitor},
    ser::SerializeStruct,
};

use crate::random::make;

/// Writes the narrowest integer, and reads the widest.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(transparent)]
pub(crate) struct Narrowed(i64);

impl Serialize for Narrowed {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match u8::try_from(self.0) {
            Ok(small) => serializer.serialize_u8(small),
            Err(_) => serializer.serialize_i64(self.0),
        }
    }
}

/// Writes its fields in another order, and one of them only sometimes.
#[derive(Debug, Clone, PartialEq, Deserialize)]
pub(crate) struct Reordered {
    first: u32,
    second: u32,
    note: Option<String>,
}

impl Serialize for Reordered {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("Reordered", 2 + usize::from(self.note.is_some()))?;
        fields.serialize_field("second", &self.second)?;
        fields.serialize_field("first", &self.first)?;
        if self.note.is_some() {
            fields.serialize_field("note", &self.note)?;
        }
        fields.end()
    }
}

/// Reads its fields by their names only.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct OnlyByName {
    id: u32,
}

impl<'de> Deserialize<'de> for OnlyByName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields;
        impl<'de> Visitor<'de> for Fields {
            type Value = OnlyByName;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<OnlyByName, A::Error> {
                let (_, id) = fields.next_entry::<String, u32>()?.ok_or_else(|| A::Error::missing_field("id"))?;
                Ok(OnlyByName { id })
            }
        }
        deserializer.deserialize_struct("OnlyByName", &["id"], Fields)
    }
}

/// Writes a list whose length it does not know.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(transparent)]
pub(crate) struct Uncounted(Vec<u32>);

impl Serialize for Uncounted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().filter(|_| true))
    }
}

/// Writes numbers as keys and reads text, which works only in JSON.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(transparent)]
pub(crate) struct JsonKeys(BTreeMap<u32, bool>);

impl<'de> Deserialize<'de> for JsonKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let entries = BTreeMap::<String, bool>::deserialize(deserializer)?.into_iter();
        entries
            .map(|(key, value)| Ok((key.parse().map_err(D::Error::custom)?, value)))
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

/// Is rounded for people, and exact otherwise.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Rounded(u32);

impl Serialize for Rounded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let value = if serializer.is_human_readable() { self.0 / 10 * 10 } else { self.0 };
        value.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Rounded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        u32::deserialize(deserializer).map(Self)
    }
}

/// Can be written only for people.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(transparent)]
pub(crate) struct OnlyReadable(String);

impl Serialize for OnlyReadable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if !serializer.is_human_readable() {
            return Err(serde::ser::Error::custom("it has no binary form"));
        }
        self.0.serialize(serializer)
    }
}

make! { r;
    Narrowed => [Self(r.any())];
    Reordered => [Self { first: r.any(), second: r.any(), note: r.any() }];
    OnlyByName => [Self { id: r.any() }];
    Uncounted => [Self(r.any())];
    JsonKeys => [Self(r.any())];
    Rounded => [Self(r.any())];
    OnlyReadable => [Self(r.any())];
}
