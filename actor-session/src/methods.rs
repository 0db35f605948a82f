//! Method tables. Methods are sent by index, so that each name is sent only once.

use std::{
    collections::HashMap,
    hash::{BuildHasherDefault, Hasher},
    sync::Arc,
};

/// A method, as identified by a caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MethodKey<'a> {
    /// The hash of `name`. A session treats two methods with the same hash and structure as the same method.
    pub hash: u64,
    /// The mangled name, at most 1 KiB.
    pub name: &'a str,
    /// The signature, at most 4 KiB.
    pub signature: &'a str,
    /// The hash of the structure of its parameters and results; 0 if it is not known.
    pub structure: u64,
}

impl MethodKey<'_> {
    /// Returns the key of the method in the sender's table. Methods of generic actors differ only in their structure.
    #[inline]
    pub(crate) fn id(&self) -> u64 {
        self.hash ^ self.structure
    }
}

/// A method, as identified by a peer.
///
/// It is kept while its index is in use, so its owner can recognize it by comparing pointers. None of the fields are
/// verified: after finding a method by `hash`, compare `name` before relying on the match.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteMethod {
    /// The hash of the name, as the peer computed it.
    pub hash: u64,
    /// The mangled name.
    pub name: Box<str>,
    /// The signature.
    pub signature: Box<str>,
    /// The hash of the structure of its parameters and results; 0 if it is not known.
    pub structure: u64,
}

impl RemoteMethod {
    pub(crate) fn new(key: MethodKey<'_>) -> Arc<Self> {
        let MethodKey { hash, name, signature, structure } = key;
        Arc::new(Self { hash, name: name.into(), signature: signature.into(), structure })
    }

    #[inline]
    fn bytes(&self) -> usize {
        self.name.len().saturating_add(self.signature.len())
    }

    pub(crate) fn key(&self) -> MethodKey<'_> {
        MethodKey { hash: self.hash, name: &self.name, signature: &self.signature, structure: self.structure }
    }
}

/// The sender's table. When it is full, the oldest indices are reassigned first.
#[derive(Debug, Default)]
pub(crate) struct MethodsOut {
    indices: HashMap<u64, u32, BuildHasherDefault<AlreadyHashed>>,
    /// The id of the method at each index.
    ids: Vec<u64>,
    /// The id and the index of the latest method. Most calls are of the same method as the one before.
    latest: Option<(u64, u32)>,
    capacity: usize,
    /// The index that the next new method gets.
    next: usize,
}

/// The position of a method in the sender's table.
pub(crate) enum Index {
    Defined(u32),
    /// The index is new and must be defined at the receiver first.
    New(u32),
}

impl MethodsOut {
    pub(crate) fn new(capacity: u32) -> Self {
        Self { capacity: capacity as usize, ..Self::default() }
    }

    #[inline]
    pub(crate) fn index(&mut self, id: u64) -> Index {
        match self.latest {
            Some((latest, index)) if latest == id => Index::Defined(index),
            _ => self.look_up(id),
        }
    }

    fn look_up(&mut self, id: u64) -> Index {
        let known = self.indices.get(&id).copied();
        let index = known.unwrap_or_else(|| self.define(id));
        self.latest = Some((id, index));
        if known.is_some() { Index::Defined(index) } else { Index::New(index) }
    }

    /// Gives a method the next index, and forgets the method that had it.
    fn define(&mut self, id: u64) -> u32 {
        // While the table is not full, this is its end.
        let position = self.next;
        match self.ids.get_mut(position) {
            Some(old) => {
                self.indices.remove(old);
                *old = id;
            }
            None => self.ids.push(id),
        }
        self.next = position.saturating_add(1);
        if self.next >= self.capacity {
            self.next = 0;
        }
        let index = u32::try_from(position).unwrap_or(u32::MAX);
        self.indices.insert(id, index);
        index
    }
}

/// The receiver's table. It never exceeds the announced size.
#[derive(Debug, Default)]
pub(crate) struct MethodsIn {
    methods: Vec<Option<Arc<RemoteMethod>>>,
    capacity: u32,
    /// Total length of all names and signatures.
    bytes: usize,
}

impl MethodsIn {
    pub(crate) fn new(capacity: u32) -> Self {
        Self { methods: Vec::new(), capacity, bytes: 0 }
    }

    /// Defines a method. Returns `false` if the index is beyond the end of the table.
    pub(crate) fn define(&mut self, index: u32, key: MethodKey<'_>) -> bool {
        if index >= self.capacity {
            return false;
        }
        let position = index as usize;
        if position >= self.methods.len() {
            self.methods.resize(position.saturating_add(1), None);
        }
        if let Some(method) = self.methods.get_mut(position) {
            let new = RemoteMethod::new(key);
            self.bytes = self.bytes.saturating_add(new.bytes());
            let old = method.replace(new);
            self.bytes = self.bytes.saturating_sub(old.map_or(0, |old| old.bytes()));
        }
        true
    }

    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    #[inline]
    pub(crate) fn get(&self, index: u32) -> Option<&Arc<RemoteMethod>> {
        self.methods.get(index as usize)?.as_ref()
    }
}

/// A hasher for keys that are hashes already. They are hashes of this program's own names, so there is no need to hash
/// them again.
#[derive(Debug, Default)]
pub(crate) struct AlreadyHashed(u64);

impl Hasher for AlreadyHashed {
    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }

    #[inline]
    fn write(&mut self, _: &[u8]) {
        debug_assert!(false, "only numbers are hashed here");
    }

    fn write_u64(&mut self, hash: u64) {
        self.0 = hash;
    }
}

#[cfg(test)]
mod tests {
    use std::hash::BuildHasher;

    use super::*;

    #[test]
    fn a_hash_is_its_own() {
        for hash in [0_u64, 1, 7, u64::MAX] {
            assert_eq!(BuildHasherDefault::<AlreadyHashed>::default().hash_one(hash), hash);
        }
    }
}
