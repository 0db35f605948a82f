//! Where in the log each entity's row is. Kept in memory, and built from the log.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::BuildHasher,
    ops::Bound,
};

use indexmap::{IndexMap, map::RawEntryApiV1};

use super::entry::{Action, Holder, LogEntry};
use crate::{DuePage, EntityId};

#[derive(Default)]
pub(super) struct Index {
    kinds: BTreeMap<Box<[u8]>, KindIndex>,
    /// The length of all entries that are still needed.
    live_length: u64,
}

/// The entities of one type.
#[derive(Default)]
struct KindIndex {
    /// A search in a tree gets slower with each level, and a `HashMap` spreads its rows over up to twice the memory.
    rows: IndexMap<Key, Slot>,
    due: BTreeSet<(u64, Key)>,
}

/// The latest entry that has replaced a row, and the row's holder since then.
#[derive(Clone, Copy)]
pub(super) struct Slot {
    pub(super) holder: Holder,
    pub(super) position: u64,
    pub(super) length: u32,
    pub(super) checksum: u32,
    remind_at: Option<u64>,
}

impl Index {
    /// Returns the slot of each id.
    pub(super) fn find<'a>(&self, ids: impl Iterator<Item = &'a [u8]>) -> Vec<Option<Slot>> {
        // All hashes come first, so that the processor overlaps the cache misses of the searches in a large index.
        let hashed = ids.map(|id| {
            let (kind, key) = split(id);
            self.kinds.get(kind).map(|kind| (&kind.rows, kind.rows.hasher().hash_one(&key), key))
        });
        let search = |(rows, hash, key): &(&IndexMap<Key, Slot>, u64, Key)| {
            rows.raw_entry_v1().from_key_hashed_nocheck(*hash, key).map(|(_, slot)| *slot)
        };
        hashed.collect::<Vec<_>>().iter().map(|hashed| search(hashed.as_ref()?)).collect()
    }

    pub(super) fn live_length(&self) -> u64 {
        self.live_length
    }

    /// Applies a frame of the log. Returns `None` if it cannot be read.
    pub(super) fn apply(&mut self, position: u64, frame: &[u8]) -> Option<()> {
        LogEntry::each(position, frame, |entry, position, bytes| {
            let (name, key) = split(entry.id);
            let kind = match self.kinds.get_mut(name) {
                Some(kind) => kind,
                None => self.kinds.entry(name.into()).or_default(),
            };
            if entry.action == Action::Hand {
                // A row that is missing was copied from a removed segment, with this holder, and follows.
                kind.rows.entry(key).and_modify(|slot| slot.holder = entry.holder);
                return;
            }
            let (length, checksum, remind_at) = (bytes.len() as u32, crc32fast::hash(bytes), entry.remind_at());
            let old = kind.rows.insert(key, Slot { holder: entry.holder, position, length, checksum, remind_at });
            self.live_length = self.live_length + u64::from(length) - old.map_or(0, |old| old.length.into());
            let reminded_at = old.and_then(|old| old.remind_at);
            if reminded_at != remind_at {
                if let Some(at) = reminded_at {
                    kind.due.remove(&(at, split(entry.id).1));
                }
                kind.due.extend(remind_at.map(|at| (at, split(entry.id).1)));
            }
        })
    }

    /// Returns the entities whose reminder is due, the earliest first.
    pub(super) fn due(&self, now: u64, limit: usize) -> Vec<EntityId> {
        let mut due = Vec::new();
        for (name, kind) in &self.kinds {
            due.extend(kind.due.iter().take_while(|(at, _)| *at <= now).take(limit).map(|(at, key)| (at, name, key)));
        }
        due.sort_unstable();
        let id = |name, key: &Key| EntityId::new(&String::from_utf8_lossy(name), &key.text());
        due.into_iter().take(limit).map(|(_, name, key)| id(name, key)).collect()
    }

    /// Returns a page of the entities of one type whose reminder is due.
    pub(super) fn due_of_kind(&self, name: &str, now: u64, after: Option<(u64, EntityId)>, limit: usize) -> DuePage {
        let Some(kind) = self.kinds.get(name.as_bytes()) else { return DuePage::default() };
        let start = after.map_or(Bound::Unbounded, |(at, id)| Bound::Excluded((at, Key::new(id.key().as_bytes()))));
        let due = kind.due.range((start, Bound::Unbounded)).take_while(|(at, _)| *at <= now).take(limit);
        let due: Vec<_> = due.map(|(at, key)| (*at, EntityId::new(name, &key.text()))).collect();
        let next = due.last().filter(|_| due.len() == limit).cloned();
        DuePage { ids: due.into_iter().map(|(_, id)| id).collect(), next }
    }
}

fn split(id: &[u8]) -> (&[u8], Key) {
    let mut parts = id.splitn(2, |byte| *byte == 0);
    (parts.next().unwrap_or_default(), Key::new(parts.next().unwrap_or_default()))
}

/// An entity's key, in the order of its bytes. Its start is inline, so most searches follow no pointer.
#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Key {
    /// The first bytes, padded with zeros, and then their number.
    start: [u64; 3],
    rest: Box<[u8]>,
}

const INLINE_LENGTH: usize = 23;

impl Key {
    fn new(key: &[u8]) -> Self {
        let (first, rest) = key.split_at(key.len().min(INLINE_LENGTH));
        let mut start = [[0; 8]; 3];
        start.as_flattened_mut()[..first.len()].copy_from_slice(first);
        start.as_flattened_mut()[INLINE_LENGTH] = first.len() as u8;
        Self { start: start.map(u64::from_be_bytes), rest: rest.into() }
    }

    fn text(&self) -> String {
        let start = self.start.map(u64::to_be_bytes);
        let start = start.as_flattened();
        String::from_utf8_lossy(&[&start[..start[INLINE_LENGTH].into()], &self.rest].concat()).into_owned()
    }
}
