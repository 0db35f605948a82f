//! Reads and writes the entries of one collection, with the stored fields that this program does not know.
//!
//! Such fields stay with their key in a table, and with an equal line in a log. They also pass to a collection that takes
//! the place of another one, or of a map or a list.
//!
//! A *slot* is the number under which an entry is stored. A log's entries are *lines*, and a table's are *pairs*.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, VecDeque},
    ops::Range,
};

use actor_core::DecodeContext;
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    entry::{self, Marker},
    plain,
    scope::{self, Origin, Scope},
};
use crate::{
    Edit,
    record::{self, Notes, print},
};

/// The entries of one collection.
pub(super) struct Entries<'a> {
    pub(super) scope: &'a mut Scope,
    pub(super) number: u64,
    pub(super) former: Former,
}

/// Stored entries that have lost their slots, and whose unknown fields may belong to new entries.
#[derive(Default)]
pub(super) struct Former {
    /// The slot and the bytes of each.
    pub(super) entries: Vec<(u64, Bytes)>,
    /// How many more there were, without unknown fields.
    pub(super) others: usize,
}

impl Entries<'_> {
    pub(super) fn read_line<T: DeserializeOwned>(&mut self, slot: u64, line: &Bytes) -> Result<T, Box<str>> {
        let (read, has_unread) = plain::reading(line.clone(), line.clone(), || decode(line))?;
        self.check_spelling::<T>(line, has_unread)?;
        self.was_read(slot, line, has_unread);
        Ok(read)
    }

    pub(super) fn read_pair<K: DeserializeOwned, V: DeserializeOwned>(
        &mut self,
        slot: u64,
        pair: &Bytes,
    ) -> Result<(K, V), Box<str>> {
        let (stored_key, stored_value) = entry::split_pair(pair).ok_or("an entry is damaged")?;
        let (key, key_has_unread) = decode(stored_key)?;
        let (value, has_unread) = plain::reading(pair.clone(), pair.slice_ref(stored_key), || decode(stored_value))?;
        self.check_spelling::<K>(stored_key, key_has_unread)?;
        self.check_spelling::<V>(stored_value, has_unread)?;
        self.was_read(slot, pair, has_unread || key_has_unread);
        Ok((key, value))
    }

    /// Returns the start and the mark of each stored run of a log. `lineage.rs` explains runs.
    pub(super) fn runs(&self) -> VecDeque<(u64, u32)> {
        let runs = self.scope.runs.range(self.slots(0..u64::MAX));
        runs.map(|((_, start), mark)| (*start, *mark)).collect()
    }

    /// Returns the slots that have to be written although they are unchanged, because they have removed fields.
    pub(super) fn take_stale(&mut self) -> BTreeSet<u64> {
        self.scope.known.stale.remove(&self.number).unwrap_or_default()
    }

    /// Returns the former entries of a table by their keys. Each has to be [put](Self::put_pair) or
    /// [forgotten](Self::forget_pair).
    pub(super) fn take_former_pairs<K: Ord + DeserializeOwned>(&mut self) -> BTreeMap<K, Bytes> {
        let mut pairs = BTreeMap::new();
        for (_, pair) in std::mem::take(&mut self.former.entries) {
            if let Some(Ok((key, _))) = entry::split_pair(&pair).map(|(key, _)| decode(key)) {
                pairs.insert(key, pair);
            }
        }
        pairs
    }

    /// Returns the former line that each line of a new log is, by its position. The log begins at `first`.
    ///
    /// # Errors
    /// If a line with unknown fields is gone and another one is new, so that it may be the same.
    pub(super) fn take_former_lines<T: Serialize + DeserializeOwned>(
        &mut self,
        lines: &VecDeque<T>,
        first: u64,
    ) -> Result<HashMap<u64, Bytes>, Box<str>> {
        let Former { mut entries, others } = std::mem::take(&mut self.former);
        let mut found = HashMap::new();
        if entries.is_empty() {
            return Ok(found);
        }
        // Lines before `first` were probably truncated, so they are matched last.
        entries.sort_by_key(|(position, _)| *position < first);
        let mut by_print = HashMap::<_, VecDeque<_>>::new();
        for (position, line) in entries {
            if let Ok((read, notes)) = reread::<T>(&line, &self.scope.removed) {
                let unknown = if position >= first { notes.unknown_field() } else { None };
                by_print.entry(print(&read)).or_default().push_back((line, unknown));
            }
        }
        for (position, line) in (first..).zip(lines) {
            if let Some((former, _)) = by_print.get_mut(&print(line)).and_then(VecDeque::pop_front) {
                found.insert(position, former);
            }
        }
        match by_print.into_values().flatten().find_map(|(_, unknown)| unknown) {
            Some(name) if found.len() + others < lines.len() => {
                Err(record::lost(&name, "it is not clear which line of a changed log it belongs to"))
            }
            _ => Ok(found),
        }
    }

    /// Writes a line of a log. It keeps the unknown fields that its slot had, or else those of `former`.
    pub(super) fn put_line<T: Serialize + DeserializeOwned>(
        &mut self,
        slot: u64,
        line: &T,
        former: Option<Bytes>,
    ) -> Result<(), Box<str>> {
        let before = self.scope.known.unread.get(&(self.number, slot)).cloned().or(former);
        let Encoded { record, note, has_unknown } = self.encode(line, before.as_deref())?;
        self.put(slot, record::with_note(record, note.as_deref()), has_unknown);
        Ok(())
    }

    /// Writes an entry of a table. It keeps the unknown fields that its slot had, or else those of `former`.
    pub(super) fn put_pair<K, V>(
        &mut self,
        slot: u64,
        key: &K,
        value: &V,
        former: Option<Bytes>,
    ) -> Result<(), Box<str>>
    where
        K: Serialize + DeserializeOwned,
        V: Serialize + DeserializeOwned,
    {
        let before = self.scope.known.unread.get(&(self.number, slot)).cloned().or(former);
        let (key_before, value_before) = before.as_deref().and_then(entry::split_pair).unzip();
        // The value may have moved here from another key, and lost its unknown fields. `Scope::check_moves` notices
        // that by its print, which is a hash of the value.
        if before.is_none()
            && self.scope.known.record.is_some()
            && let Some(print) = print(value)
        {
            self.scope.added.push((self.number, print));
        }
        let key = self.encode(key, key_before)?;
        let value = self.encode(value, value_before)?;
        let pair = entry::pair(&record::with_note(key.record, value.note.as_deref()), &value.record);
        self.put(slot, pair, key.has_unknown || value.has_unknown);
        Ok(())
    }

    pub(super) fn put_run(&mut self, start: u64, mark: u32) {
        self.scope.edits.push((self.number, entry::put_run(self.number, start, mark)));
    }

    /// Removes an entry of a table. It becomes a former one.
    pub(super) fn remove_pair(&mut self, slot: u64) {
        if let Some(pair) = self.scope.known.unread.remove(&(self.number, slot)) {
            self.former.entries.push((slot, pair));
        }
        self.scope.edits.push((self.number, entry::remove(self.number, slot..slot + 1)));
    }

    /// Notes that the key of a former entry is gone. Its unknown fields end with it, unless its value has only moved.
    pub(super) fn forget_pair<V: Serialize + DeserializeOwned>(&mut self, pair: &[u8]) {
        if let Some(Ok((value, notes))) = entry::split_pair(pair).map(|(_, it)| reread::<V>(it, &self.scope.removed))
            && let Some(name) = notes.unknown_field()
            && let Some(print) = print(&value)
        {
            self.scope.forgotten.insert(print, name);
        }
    }

    /// Removes lines of a log, and forgets their unknown fields.
    pub(super) fn remove_lines(&mut self, positions: Range<u64>) {
        let slots = self.slots(positions.clone());
        while let Some((&slot, _)) = self.scope.known.unread.range(slots.clone()).next() {
            self.scope.known.unread.remove(&slot);
        }
        self.scope.edits.push((self.number, entry::remove(self.number, positions)));
    }

    pub(super) fn remove_runs_before(&mut self, start: u64) {
        self.scope.edits.push((self.number, entry::remove_runs(self.number, start)));
    }

    /// Returns the keys that these slots have in the scope's maps, which all collections of the state share.
    fn slots(&self, slots: Range<u64>) -> Range<(u64, u64)> {
        (self.number, slots.start)..(self.number, slots.end)
    }

    /// Refuses an imported key, value or line with a misspelt field.
    fn check_spelling<T: DeserializeOwned>(&self, record: &[u8], has_unread: bool) -> Result<(), Box<str>> {
        let (true, Origin::Import { excused }) = (has_unread, &self.scope.origin) else { return Ok(()) };
        record::check_spelling::<T>(record, excused, &context()).map_err(|why| format!("in an entry, {why}").into())
    }

    /// Remembers an entry that may have unknown fields, and notes whether the next change has to write it again.
    fn was_read(&mut self, slot: u64, entry: &Bytes, has_unread: bool) {
        if !has_unread {
            return;
        }
        let Scope { known, removed, migrates, .. } = &mut *self.scope;
        // A search in the bytes may also find the name in a value. That only causes a needless write.
        let has = |name: &str| !name.is_empty() && entry.windows(name.len()).any(|bytes| bytes == name.as_bytes());
        if *migrates || removed.iter().any(|name| has(name)) {
            known.stale.entry(self.number).or_default().insert(slot);
        }
        // A migration keeps only what it returns.
        if !*migrates {
            known.unread.insert((self.number, slot), entry.clone());
        }
    }

    /// Adds the edit that writes an entry. Keeps a copy of one that has unknown fields, for its next change.
    fn put(&mut self, slot: u64, value: Bytes, has_unknown: bool) {
        let unread = &mut self.scope.known.unread;
        let place = (self.number, slot);
        let stored = if has_unknown { unread.insert(place, value.clone()) } else { unread.remove(&place) };
        // Only an entry that is kept in `unread` is known to be unchanged.
        if stored.as_ref() != Some(&value) {
            self.scope.edits.push((self.number, Edit::Put { key: entry::key(self.number, slot), value }));
        }
    }

    /// Encodes a key, a value or a line, with the unknown fields of the record that it had `before`.
    fn encode<T: Serialize + DeserializeOwned>(&self, value: &T, before: Option<&[u8]>) -> Result<Encoded, Box<str>> {
        let removed = &self.scope.removed;
        let context = context();
        // A record that cannot be read is from a collection of another type.
        let mut notes = match before.map(|before| reread::<T>(before, removed)) {
            Some(Ok((_, notes))) => notes,
            _ => Notes::default(),
        };
        let unknown = notes.unknown_field();
        let (record, mut note) = plain::writing(|| record::encode(value, &mut notes, removed, &context));
        let record = record?;
        if note.is_some() {
            // The check has written the value several times, so the note repeats its logs. This writes it once.
            note = plain::writing(|| record::unchecked(value)).1;
        }
        match &unknown {
            Some(name) if Marker::numbers_in(&record).any(|number| self.scope.known.numbers.contains(&number)) => {
                Err(record::lost(name, "a collection that it does not know cannot move into an entry"))
            }
            _ => Ok(Encoded { record, note, has_unknown: unknown.is_some() }),
        }
    }
}

struct Encoded {
    record: Bytes,
    /// For the logs within the value: see [`plain`].
    note: Option<Vec<u8>>,
    has_unknown: bool,
}

/// Decodes a key, a value or a line. Also returns `true` if it may have unknown fields.
fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, bool), Box<str>> {
    record::decode_entry(bytes, &context()).map_err(|why| format!("an entry cannot be read: {why}").into())
}

/// Reads a stored value again, to find its unknown fields. It may come from a state, and then have collections.
fn reread<T: Serialize + DeserializeOwned>(bytes: &[u8], removed: &[Box<str>]) -> Result<(T, Notes), Box<str>> {
    scope::with_stand_ins(|| record::decode(bytes, removed, &context()))
}

/// Returns the context in which the state is read or written.
fn context() -> DecodeContext {
    DecodeContext::current().unwrap_or_else(|| DecodeContext::new(()))
}
