//! What is stored of an entity, as bytes. `sections.rs` describes them.
//!
//! Each state is read back before it is saved, and written in the first dialect that returns it unchanged. That is
//! version 1 for most states.

mod compare;
mod fault;
mod format;
pub(crate) mod former_kinds;
pub(crate) mod fuzz;
mod item;
pub(crate) mod json;
mod kept;
mod patch;
mod places;
mod reader;
mod sections;
mod spelling;
mod survey;
mod writer;

use std::{
    any::type_name,
    collections::{BTreeMap, BTreeSet, HashMap},
};

use actor_core::{DecodeContext, EntityNames, NameTable, catch_panic};
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use self::{
    compare::{compare, unreadable},
    fault::Fault,
    format::{Dialect, UNUSED, Value},
    kept::{Reading, UnknownFields},
    patch::would_lose,
    reader::{Unread, read},
    sections::Sections,
    writer::{Written, survey, write},
};
pub(crate) use self::{
    places::{Replaced, replaced},
    survey::print_of,
};
use crate::ledger::{reminders::Reminders, results::Results};

/// The deepest state that programs of version 1 read.
const ORIGINAL_DEPTH_MAX: usize = 1022;
/// Most states are shorter.
const CAPACITY: usize = 256;

/// What is saved in the same write as an entity's state, and is not a part of it.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// Empty for a loaded entity, whose ledger has taken them.
    results: Results,
    pub(crate) reminders: Reminders,
    /// The stored fields that this program does not know.
    kept: Option<Box<UnknownFields>>,
    pub(crate) tables: Option<Box<KnownTables>>,
}

/// The stored tables and logs of a loaded state.
#[derive(Debug, Default)]
pub(crate) struct KnownTables {
    /// Identifies the activation in the bindings of its collections. It is 0 until there is one.
    pub(crate) home: u64,
    /// The numbers of the collections, in order.
    pub(crate) numbers: Vec<u64>,
    /// The stored entries that may have fields which this program does not know, by collection and slot.
    pub(crate) unread: BTreeMap<(u64, u64), Bytes>,
    /// The slots that may have fields which were removed, by collection. The next change writes them again.
    pub(crate) stale: HashMap<u64, BTreeSet<u64>>,
    /// The latest record of the state, while a new collection could lose unknown fields of what it replaces.
    pub(crate) record: Option<Bytes>,
}

impl Notes {
    pub(crate) fn is_empty(&self) -> bool {
        self.results.is_empty() && self.reminders.is_empty() && self.kept.is_none() && self.tables.is_none()
    }

    /// Fails if the state has a misspelt field in a part that serde buffers. [`check_spelling`] sees only the other parts.
    pub(crate) fn check_spelling(&self) -> Result<(), Box<str>> {
        self.kept.as_ref().and_then(|kept| kept.misspelt.as_ref()).map_or(Ok(()), |fault| Err(fault.to_string().into()))
    }

    /// Returns the name of a stored field that this program does not know, if there is one.
    pub(crate) fn unknown_field(&self) -> Option<String> {
        self.kept.as_ref().map(|kept| kept.name().unwrap_or_else(|| "?".into()))
    }
}

/// Encodes a state that can be decoded again as it is. `removed` are the fields that need not be kept.
pub(crate) fn encode<A: Serialize + DeserializeOwned>(
    state: &A,
    notes: &mut Notes,
    removed: &[Box<str>],
    context: &DecodeContext,
) -> Result<Bytes, Box<str>> {
    // Unknown fields cannot be translated between the compact forms of their types and the readable ones.
    let dialects: &[_] = match notes.kept.as_ref().map(|kept| kept.dialect) {
        None => &[Dialect::Original, Dialect::Compact, Dialect::Readable],
        Some(Dialect::Original) => &[Dialect::Original, Dialect::Compact],
        Some(Dialect::Compact) => &[Dialect::Compact],
        Some(Dialect::Readable) => &[Dialect::Readable],
    };
    let mut last = None;
    for &dialect in dialects {
        match context.scope(|| encode_in(dialect, state, notes, removed)) {
            Ok(bytes) => return Ok(bytes),
            Err(fault) => last = Some(fault),
        }
    }
    let mut last = last.unwrap_or_else(|| Fault::new("no dialect fits"));
    // If the state could be written without its unknown fields, the error names one of them as the cause.
    if let Some(name) = notes.kept.as_ref().and_then(|kept| kept.name())
        && !last.why().contains(&name)
        && context.scope(|| encode_in(Dialect::Readable, state, &mut Notes::default(), removed)).is_ok()
    {
        last = would_lose(&name, "the state needs another encoding");
    }
    Err(format!("`{}`: {last}", type_name::<A>()).into())
}

/// Encodes a state in one dialect, and reads it back. Fails unless the copy is equal to the state.
fn encode_in<A: Serialize + DeserializeOwned>(
    dialect: Dialect,
    state: &A,
    notes: &mut Notes,
    removed: &[Box<str>],
) -> Result<Bytes, Fault> {
    let (written, mut names) = EntityNames::collect(|| write(state, dialect, CAPACITY));
    let written = written?;
    let with_kept;
    let value = match &notes.kept {
        None => written.value(),
        Some(kept) => {
            let (surveyed, survey) = survey(state, dialect, &[])?;
            if let Some(table) = &kept.names {
                names.extend(table);
            }
            with_kept = kept.put_back(&surveyed, &survey)?;
            Value::take(&mut &*with_kept)?
        }
    };
    let names = names.to_table();
    if dialect == Dialect::Original && (written.is_ambiguous || value.depth > ORIGINAL_DEPTH_MAX || names.is_some()) {
        return Err(Fault::new("the state needs version 2"));
    }
    let (copy, unread) =
        read_state::<A>(value, dialect, names.as_ref()).map_err(|fault| unreadable(state, dialect, &fault))?;
    if write(&copy, dialect, written.bytes.len())?.print != written.print {
        compare(state, &copy, dialect, &unread)?;
    }
    if let Some(before) = notes.kept.take() {
        // The next change is compared with this state.
        let loaded = Reading { stored: value, dialect, names: before.names.as_ref(), unread: &unread, removed };
        notes.kept = NameTable::scope(names.as_ref(), || unknown_in(&loaded, &copy));
    }
    let results = write_note(&notes.results, notes.results.is_empty())?;
    let reminders = write_note(&notes.reminders, notes.reminders.is_empty())?;
    let results = results.as_ref().map(Written::value);
    let reminders = reminders.as_ref().map(Written::value);
    Ok(Sections { dialect, state: value, results, reminders, names }.to_bytes())
}

/// Encodes the results or the reminders of `Notes` as a section. An empty section is left out.
fn write_note<T: Serialize>(note: &T, is_empty: bool) -> Result<Option<Written>, Fault> {
    if is_empty { Ok(None) } else { write(note, Dialect::Original, CAPACITY).map(Some) }
}

/// Encodes a value only to compare it with another one. It is not read back.
pub(crate) fn unchecked<T: Serialize>(value: &T) -> Option<Bytes> {
    Some(write_any(value)?.bytes.into())
}

/// Returns a hash of a value, for which the order of its maps and lists does not count.
pub(crate) fn print<T: Serialize>(value: &T) -> Option<u64> {
    Some(write_any(value)?.print)
}

/// Encodes a value in the compact dialect or, if that fails, in the readable one.
fn write_any<T: Serialize>(value: &T) -> Option<Written> {
    let write = |dialect| EntityNames::collect(|| write(value, dialect, CAPACITY)).0.ok();
    write(Dialect::Compact).or_else(|| write(Dialect::Readable))
}

/// Returns the error for a change that would lose an unknown field.
pub(crate) fn lost(name: &str, why: &str) -> Box<str> {
    would_lose(name, why).to_string().into()
}

/// Appends a note, which has the lineages of the logs within a value, to a record of version 1. Readers of that version
/// ignore what follows the record. Version 2 cannot have a note.
pub(crate) fn with_note(record: Bytes, note: Option<&[u8]>) -> Bytes {
    match note {
        Some(note) if record.first() != Some(&UNUSED) => [&record, note].concat().into(),
        _ => record,
    }
}

/// Returns the note behind a record. It is empty if there is none.
pub(crate) fn note_of(mut record: &[u8]) -> &[u8] {
    if record.first() != Some(&UNUSED) && Value::take(&mut record).is_ok() { record } else { &[] }
}

/// Returns the encoded state in a record.
pub(crate) fn state_in(record: &[u8]) -> Option<&[u8]> {
    Some(Sections::parse(record).ok()?.state.bytes)
}

/// Decodes a state. The notes keep the stored fields that `A` does not have, except for the `removed` ones.
pub(crate) fn decode<A: Serialize + DeserializeOwned>(
    bytes: &[u8],
    removed: &[Box<str>],
    context: &DecodeContext,
) -> Result<(A, Notes), Box<str>> {
    decode_with(bytes, context, |state, Sections { state: stored, dialect, names, .. }, unread| {
        let loaded = Reading { stored: *stored, dialect: *dialect, names: names.as_ref(), unread, removed };
        NameTable::scope(names.as_ref(), || unknown_in(&loaded, state))
    })
}

/// Decodes a state for a migration, which decides by itself what becomes of each field.
pub(crate) fn decode_old<A: DeserializeOwned>(bytes: &[u8], context: &DecodeContext) -> Result<(A, Notes), Box<str>> {
    decode_with(bytes, context, |_, _, _| None)
}

/// Fails if a record has an unknown field that was probably meant for one of `A`, which would get its default instead.
pub(crate) fn check_spelling<A: DeserializeOwned>(
    bytes: &[u8],
    excused: &[Box<str>],
    context: &DecodeContext,
) -> Result<(), Box<str>> {
    let check = || {
        let Sections { state, dialect, names, .. } = Sections::parse(bytes)?;
        let (_, unread) = read_state::<A>(state, dialect, names.as_ref())?;
        spelling::check(state, &unread, excused)
    };
    context.scope(check).map_err(|fault| fault.to_string().into())
}

/// Decodes an entry of a collection. Also returns `true` if it may have fields that `A` does not have.
pub(crate) fn decode_entry<A: DeserializeOwned>(bytes: &[u8], context: &DecodeContext) -> Result<(A, bool), Box<str>> {
    let mut has_unread = false;
    let (value, _) = decode_with(bytes, context, |_, _, unread| {
        has_unread = unread.may_be_more || !unread.ignored.is_empty();
        None
    })?;
    Ok((value, has_unread))
}

/// Returns a record without its results, and these. Returns `None` if it has none, or is damaged.
pub(crate) fn take_results(bytes: &[u8]) -> Option<(Bytes, Results)> {
    // Most records have only their state.
    if bytes.first() == Some(&rmp::Marker::FixMap(1).to_u8()) {
        return None;
    }
    let mut sections = Sections::parse(bytes).ok()?;
    let results = read_note(Some(sections.results.take()?)).ok()?;
    Some((sections.to_bytes(), results))
}

/// Returns a record with these results. Returns `None` if it is damaged.
pub(crate) fn put_results(bytes: &[u8], results: &Results) -> Option<Bytes> {
    let results = write(results, Dialect::Original, CAPACITY).ok()?;
    Some(Sections { results: Some(results.value()), ..Sections::parse(bytes).ok()? }.to_bytes())
}

/// Decodes a record. `keep` chooses the unknown fields that the notes keep.
fn decode_with<A: DeserializeOwned>(
    bytes: &[u8],
    context: &DecodeContext,
    keep: impl FnOnce(&A, &Sections<'_>, &Unread) -> Option<Box<UnknownFields>>,
) -> Result<(A, Notes), Box<str>> {
    let decode = || {
        let sections = Sections::parse(bytes)?;
        let (state, unread) = read_state(sections.state, sections.dialect, sections.names.as_ref())?;
        let results = read_note(sections.results)?;
        let reminders = read_note(sections.reminders)?;
        let kept = keep(&state, &sections, &unread);
        Ok((state, Notes { results, reminders, kept, tables: None }))
    };
    context.scope(decode).map_err(|fault: Fault| fault.to_string().into())
}

fn read_note<T: DeserializeOwned + Default>(value: Option<Value<'_>>) -> Result<T, Fault> {
    value.map_or_else(|| Ok(T::default()), |value| Ok(read(value, Dialect::Original)?.0))
}

fn read_state<A: DeserializeOwned>(
    value: Value<'_>,
    dialect: Dialect,
    names: Option<&NameTable>,
) -> Result<(A, Unread), Fault> {
    catch_panic(|| NameTable::scope(names, || read(value, dialect)))
        .unwrap_or_else(|_| Err(Fault::new("reading its state panicked")))
}

/// Returns the stored fields that `state` has not read, so that the next change can put them back.
fn unknown_in<A: Serialize + DeserializeOwned>(loaded: &Reading<'_>, state: &A) -> Option<Box<UnknownFields>> {
    if loaded.unread.ignored.is_empty() && !loaded.unread.may_be_more {
        return None;
    }
    // `find` calls this with nonsense in place of a field. If the print stays the same, `A` does not read that field.
    let experiment = |value: Value<'_>| {
        let (state, _) = read_state::<A>(value, loaded.dialect, None).ok()?;
        Some(survey(&state, loaded.dialect, &[]).ok()?.0.print)
    };
    UnknownFields::find(loaded, survey(state, loaded.dialect, &[]), &experiment)
}
