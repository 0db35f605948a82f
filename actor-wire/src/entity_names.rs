//! The names of the entities that encoded bytes refer to.
//!
//! A reference to an entity is encoded as a hash of its name, but a call needs the name. So the names follow the values
//! in a message, and are stored beside a state. `docs/protocol.md` describes the table.

use std::{cell::RefCell, collections::BTreeMap, thread::LocalKey};

use bytes::Bytes;

use crate::NodeId;

/// The last bytes of a table.
const MAGIC: &[u8; 8] = b"\xe4\x71names\xc1";
/// The length of an entry of the index: an id, and where its name ends.
const ENTRY_LENGTH: usize = 20;

thread_local! {
    static COLLECTED: RefCell<Option<EntityNames>> = const { RefCell::new(None) };
    static CURRENT: RefCell<Option<NameTable>> = const { RefCell::new(None) };
}

/// The names of entities, by the first part of their ids. For actor systems.
#[derive(Debug, Clone, Default)]
pub struct EntityNames {
    names: BTreeMap<NodeId, Box<str>>,
    /// `true` if the bytes that these names belong to may be sent to other nodes.
    is_for_peers: bool,
}

impl EntityNames {
    /// Runs `encode`, and returns the names of the entities whose references it has encoded.
    pub fn collect<R>(encode: impl FnOnce() -> R) -> (R, Self) {
        Self::default().fill(encode)
    }

    /// Does what [`collect`](Self::collect) does, for bytes that may be sent to other nodes as they are.
    pub fn collect_for_peers<R>(encode: impl FnOnce() -> R) -> (R, Self) {
        Self { is_for_peers: true, ..Self::default() }.fill(encode)
    }

    /// Returns `true` while [`collect_for_peers`](Self::collect_for_peers) is running.
    #[must_use]
    pub fn are_for_peers() -> bool {
        COLLECTED.try_with(|names| names.borrow().as_ref().is_some_and(|names| names.is_for_peers)).unwrap_or(false)
    }

    fn fill<R>(self, encode: impl FnOnce() -> R) -> (R, Self) {
        let _restore = Restore::replace(&COLLECTED, self);
        let result = encode();
        (result, COLLECTED.try_with(RefCell::take).ok().flatten().unwrap_or_default())
    }

    /// Reports an encoded reference to [`collect`](Self::collect). Calls `name` only if that is running.
    pub fn note(id: NodeId, name: impl FnOnce() -> Option<String>) {
        let is_new =
            |names: &RefCell<Option<Self>>| names.borrow().as_ref().is_some_and(|names| !names.names.contains_key(&id));
        if COLLECTED.try_with(is_new).unwrap_or(false)
            && let Some(name) = name()
        {
            COLLECTED.with_borrow_mut(|names| {
                if let Some(names) = names {
                    names.insert(id, &name);
                }
            });
        }
    }

    /// Adds a name.
    pub fn insert(&mut self, id: NodeId, name: &str) {
        self.names.insert(id, name.into());
    }

    /// Adds all names of a table.
    pub fn extend(&mut self, table: &NameTable) {
        for position in 0..table.count {
            if let Some((id, name)) = table.entry(position) {
                self.insert(id, name);
            }
        }
    }

    /// Returns the encoded table, or `None` if there are no names.
    #[must_use]
    pub fn to_table(&self) -> Option<NameTable> {
        if self.names.is_empty() {
            return None;
        }
        let mut bytes = Vec::new();
        let mut index = Vec::with_capacity(self.names.len() * ENTRY_LENGTH);
        // Messages and records are far shorter than 4 GiB.
        let number = |length: usize| u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes();
        for (id, name) in &self.names {
            bytes.extend_from_slice(name.as_bytes());
            index.extend(id.to_bits().to_be_bytes());
            index.extend(number(bytes.len()));
        }
        let names_length = bytes.len();
        bytes.extend([&index[..], &number(names_length), &number(self.names.len()), MAGIC].concat());
        Some(NameTable { bytes: bytes.into(), names_length, count: self.names.len() })
    }
}

/// Encoded [`EntityNames`], which are searched in place.
///
/// The names come from outside. Check that a name has the hash under which it was found.
#[derive(Debug, Clone)]
pub struct NameTable {
    bytes: Bytes,
    names_length: usize,
    count: usize,
}

impl NameTable {
    /// Returns the table with which `bytes` end, if they do.
    #[must_use]
    #[inline]
    pub fn at_end_of(bytes: &Bytes) -> Option<Self> {
        if bytes.last_chunk() == Some(MAGIC) { Self::parse(bytes) } else { None }
    }

    /// Reads a table from its end. It consists of the names, the index, the length of the names, their count, and `MAGIC`.
    #[cold]
    fn parse(bytes: &Bytes) -> Option<Self> {
        let number = |bytes: &[u8; 4]| usize::try_from(u32::from_le_bytes(*bytes)).ok();
        let (rest, count) = bytes.strip_suffix(MAGIC)?.split_last_chunk()?;
        let (rest, names_length) = rest.split_last_chunk()?;
        let count = number(count)?;
        let names_length = number(names_length)?;
        let start = rest.len().checked_sub(count.checked_mul(ENTRY_LENGTH)?)?.checked_sub(names_length)?;
        Some(Self { bytes: bytes.slice(start..), names_length, count })
    }

    /// Returns the table as it is sent and stored.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Runs `decode`, in which [`find`](Self::find) searches this table, if there is one.
    pub fn scope<R>(table: Option<&Self>, decode: impl FnOnce() -> R) -> R {
        let Some(table) = table else { return decode() };
        let _restore = Restore::replace(&CURRENT, table.clone());
        decode()
    }

    /// Returns the name for an id from the table of the innermost [`scope`](Self::scope).
    #[must_use]
    pub fn find(id: NodeId) -> Option<String> {
        CURRENT.try_with(|table| table.borrow().as_ref()?.name_of(id).map(String::from)).ok()?
    }

    fn name_of(&self, id: NodeId) -> Option<&str> {
        let wanted = id.to_bits().to_be_bytes();
        let position = self.index()?.binary_search_by(|entry| entry[..wanted.len()].cmp(&wanted)).ok()?;
        Some(self.entry(position)?.1)
    }

    /// Returns the id and the name at a position of the index. A name begins where the one before it ends.
    fn entry(&self, position: usize) -> Option<(NodeId, &str)> {
        let index = self.index()?;
        let end_of = |position: usize| usize::try_from(u32::from_le_bytes(*index.get(position)?.last_chunk()?)).ok();
        let start = match position.checked_sub(1) {
            Some(previous) => end_of(previous)?,
            None => 0,
        };
        let name = str::from_utf8(self.bytes.get(start..end_of(position)?)?).ok()?;
        let id = u128::from_be_bytes(*index.get(position)?.first_chunk()?);
        Some((NodeId::from_bits(id), name))
    }

    fn index(&self) -> Option<&[[u8; ENTRY_LENGTH]]> {
        self.bytes.get(self.names_length..)?.as_chunks().0.get(..self.count)
    }
}

/// Restores the value of a thread-local, even after a panic.
struct Restore<T: 'static>(&'static LocalKey<RefCell<Option<T>>>, Option<T>);

impl<T> Restore<T> {
    fn replace(key: &'static LocalKey<RefCell<Option<T>>>, value: T) -> Self {
        // The destructors of other thread-locals may send messages.
        Self(key, key.try_with(|current| current.replace(Some(value))).ok().flatten())
    }
}

impl<T> Drop for Restore<T> {
    fn drop(&mut self) {
        let _ = self.0.try_with(|current| current.replace(self.1.take()));
    }
}
