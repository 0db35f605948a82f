//! Keys and values that callers add to a call.

use std::sync::Arc;

use actor_wire::forms::USER;

use crate::SystemError;

/// The longest metadata of one call, in bytes: all keys and values together.
const BYTES_MAX: usize = 4096;

/// Keys and values that travel with a call, and with all calls made for it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Metadata(Vec<(Arc<str>, Arc<str>)>);

/// The two sources of a call's metadata.
pub(super) struct MetadataParts {
    /// What the caller has set for this call.
    pub(super) own: Metadata,
    /// The metadata of the method that makes the call.
    pub(super) inherited: Arc<Metadata>,
}

impl Metadata {
    pub(super) fn user(&self) -> Option<&str> {
        self.get(USER)
    }

    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.iter().find_map(|(known, value)| (known == key).then_some(value))
    }

    /// Replaces the value of the key, or adds both.
    pub(crate) fn set(&mut self, key: &str, value: &str) {
        match self.0.iter_mut().find(|(known, _)| **known == *key) {
            Some((_, old)) => *old = value.into(),
            None => self.push(key, value),
        }
    }

    /// Adds a value without looking for its key, which would take quadratic time for a peer's long list.
    pub(super) fn push(&mut self, key: &str, value: &str) {
        self.0.push((key.into(), value.into()));
    }

    pub(crate) fn remove(&mut self, key: &str) {
        self.0.retain(|(known, _)| **known != *key);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (&**key, &**value))
    }

    /// Returns these values and, for keys that are not here, the `inherited` ones.
    pub(crate) fn inherit(&self, inherited: Option<&Self>) -> Result<Self, SystemError> {
        let mut all = inherited.cloned().unwrap_or_default();
        for (key, value) in self.iter() {
            all.set(key, value);
        }
        let length: usize = all.iter().map(|(key, value)| key.len() + value.len()).sum();
        if length > BYTES_MAX {
            let why = format!("it has {length} bytes, and the limit is {BYTES_MAX}").into();
            return Err(SystemError::Unencodable { method: "the metadata of a call".into(), why });
        }
        Ok(all)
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
