//! Keys and values that callers add to a call.

use actor_wire::forms::USER;

use crate::SystemError;

/// The longest metadata of one call, in bytes: all keys and values together.
const BYTES_MAX: usize = 4096;
/// The bytes that fit in without growing. That is enough for a user, a tenant and the id of a request.
const USUAL_BYTES: usize = 128;

/// Keys and values that travel with a call, and with all calls made for it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Metadata {
    /// All keys and values, one after the other.
    text: String,
    /// The lengths of each key and its value.
    lengths: Vec<(usize, usize)>,
}

/// Tells the values that were set for one call from those that it inherits.
#[derive(Clone, Copy, Default)]
pub(super) struct OwnValues {
    /// The own values are the last ones of the metadata.
    pub(super) count: u32,
    /// `true` if they name another user than the inherited values do.
    pub(super) has_other_user: bool,
}

impl Metadata {
    pub(crate) fn user(&self) -> Option<&str> {
        self.get(USER)
    }

    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.iter().find_map(|(known, value)| (known == key).then_some(value))
    }

    /// Replaces the value of the key, or adds both.
    pub(crate) fn set(&mut self, key: &str, value: &str) {
        if self.get(key).is_some() {
            *self = self.iter().map(|(known, old)| (known, if known == key { value } else { old })).collect();
        } else {
            self.push(key, value);
        }
    }

    /// Adds a value without looking for its key, which would take quadratic time for a peer's long list.
    fn push(&mut self, key: &str, value: &str) {
        if self.lengths.is_empty() {
            self.text.reserve(USUAL_BYTES);
        }
        self.text.push_str(key);
        self.text.push_str(value);
        self.lengths.push((key.len(), value.len()));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lengths.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut rest = self.text.as_str();
        self.lengths.iter().map(move |(key_length, value_length)| {
            let (key, value);
            (key, rest) = rest.split_at(*key_length);
            (value, rest) = rest.split_at(*value_length);
            (key, value)
        })
    }

    /// Returns the number of values.
    pub(super) fn len(&self) -> usize {
        self.lengths.len()
    }

    /// Returns the `inherited` values for the keys that are not here, followed by these.
    pub(crate) fn inherit(&self, inherited: Option<&Self>) -> Result<Self, SystemError> {
        let all = match inherited {
            Some(inherited) => inherited.iter().filter(|(key, _)| self.get(key).is_none()).chain(self.iter()).collect(),
            None => self.clone(),
        };
        let length = all.text.len();
        if length > BYTES_MAX {
            let why = format!("it has {length} bytes, and the limit is {BYTES_MAX}").into();
            return Err(SystemError::Unencodable { method: "the metadata of a call".into(), why });
        }
        Ok(all)
    }
}

impl<'a> FromIterator<(&'a str, &'a str)> for Metadata {
    fn from_iter<I: IntoIterator<Item = (&'a str, &'a str)>>(pairs: I) -> Self {
        let mut metadata = Self::default();
        for (key, value) in pairs {
            metadata.push(key, value);
        }
        metadata
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_values_replace_inherited_ones() {
        let mut inherited = Metadata::default();
        let mut own = Metadata::default();
        inherited.set("tenant", "a");
        inherited.set("request", "1");
        own.set("request", "2");
        let all = own.inherit(Some(&inherited)).unwrap();
        assert_eq!(all.iter().collect::<Vec<_>>(), [("tenant", "a"), ("request", "2")]);
    }

    #[test]
    fn metadata_that_is_too_long_is_refused_with_its_length() {
        let mut metadata = Metadata::default();
        metadata.set("key", &"x".repeat(BYTES_MAX - 3));
        assert!(metadata.inherit(None).is_ok());
        metadata.set("k", "");
        let error = metadata.inherit(None).unwrap_err().to_string();
        assert!(error.contains("4097 bytes") && error.contains("4096"), "{error}");
    }
}
