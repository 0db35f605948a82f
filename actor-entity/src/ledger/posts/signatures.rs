//! The versions of the methods that a row has encoded values of. Each is stored once.

use actor_core::{Signature, StoredValues};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// Encoded arguments or an encoded result, whose method is in the row's [`Signatures`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Values {
    pub(crate) structure: u64,
    pub(crate) bytes: Bytes,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Signatures(Vec<Signature>);

impl Signatures {
    pub(crate) fn add(&mut self, StoredValues { signature, bytes }: StoredValues) -> Values {
        let structure = signature.structure;
        if self.find(structure).is_none() {
            self.0.push(signature);
        }
        Values { structure, bytes }
    }

    /// Returns the values with their method. A row in which that is missing is refused when it is loaded.
    pub(crate) fn get(&self, values: &Values) -> Option<StoredValues> {
        Some(StoredValues { signature: self.find(values.structure)?.clone(), bytes: values.bytes.clone() })
    }

    pub(crate) fn find(&self, structure: u64) -> Option<&Signature> {
        self.0.iter().find(|signature| signature.structure == structure)
    }

    pub(crate) fn retain(&mut self, is_used: impl Fn(u64) -> bool) {
        self.0.retain(|signature| is_used(signature.structure));
    }
}
