//! Connects the collections in a state with their entries, while the state is read or written.
//!
//! serde passes no context, so the scope is a thread-local. Outside of it, and within an entry, collections are plain.

use std::{
    cell::RefCell,
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher, RandomState},
    ops::Range,
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering},
    },
};

use actor_core::DecodeContext;
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::entry::{self, Marker};
use crate::{
    Edit,
    record::{self, KnownTables, Notes},
};

thread_local! {
    static CURRENT: RefCell<Option<Scope>> = const { RefCell::new(None) };
}

/// What a method has changed in the collections of its state.
pub(crate) struct TableChanges {
    /// All collections that the state has now.
    pub(crate) numbers: Vec<u64>,
    pub(crate) edits: Vec<Edit>,
}

/// Says which stored entries a collection stands for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link {
    /// The activation. Anywhere else, the collection is a new one.
    home: u64,
    number: u64,
    /// Tells apart collections that were read from the same entries. `None` for the empty stand-in with which a record
    /// is read back before it is saved.
    instance: Option<u64>,
}

pub(super) struct Scope {
    known: KnownTables,
    /// The fields that need not be kept.
    removed: Vec<Box<str>>,
    /// The stored entries while a state is read, and `None` while it is written.
    stored: Option<BTreeMap<(u64, u64), Bytes>>,
    /// The instance that was written under each number.
    written: HashMap<u64, Option<u64>>,
    edits: Vec<(u64, Edit)>,
    /// A collection hands its changes over once, so another attempt to write the state must fail, too.
    error: Option<Box<str>>,
}

/// Runs `read`, in which collections find their entries.
pub(crate) fn loading<A>(
    numbers: &[u64],
    entries: impl IntoIterator<Item = (Bytes, Bytes)>,
    read: impl FnOnce() -> Result<(A, Notes), Box<str>>,
) -> Result<(A, Notes), Box<str>> {
    let known = KnownTables {
        home: if numbers.is_empty() { 0 } else { unique() },
        numbers: numbers.into(),
        ..KnownTables::default()
    };
    let stored = entries.into_iter().filter_map(|(key, value)| Some((entry::parse_key(&key)?, value))).collect();
    let (read, scope) = Scope::new(known, &[], Some(stored)).run(read);
    let (state, mut notes) = read?;
    notes.tables = scope.map(|scope| Box::new(scope.known)).filter(|known| !known.numbers.is_empty());
    Ok((state, notes))
}

/// Runs `write`, in which collections hand over their changes. Returns these, unless there never was a collection.
pub(crate) fn saving(
    notes: &mut Notes,
    removed: &[Box<str>],
    write: impl FnOnce(&mut Notes) -> Result<Bytes, Box<str>>,
) -> Result<(Bytes, Option<TableChanges>), Box<str>> {
    let known = notes.tables.take().map(|known| *known).unwrap_or_default();
    let (bytes, scope) = Scope::new(known, removed, None).run(|| write(notes));
    let Some(Scope { mut known, written, edits, error, .. }) = scope.filter(|scope| scope.known.home != 0) else {
        return Ok((bytes?, None));
    };
    let bytes = error.map_or(bytes, Err)?;
    let before = std::mem::take(&mut known.numbers);
    let is_known = |number: &u64| written.contains_key(number) || before.binary_search(number).is_ok();
    let mut numbers: Vec<_> = Marker::numbers_in(&bytes).filter(is_known).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let is_kept = |number: &u64| numbers.binary_search(number).is_ok();
    let gone = before.iter().filter(|number| !is_kept(number)).map(|number| entry::remove(*number, 0..u64::MAX));
    let edits = gone.chain(edits.into_iter().filter(|(number, _)| is_kept(number)).map(|(_, edit)| edit)).collect();
    if numbers != before {
        known.unread.retain(|(number, _), _| is_kept(number));
    }
    known.numbers.clone_from(&numbers);
    notes.tables = Some(Box::new(known));
    Ok((bytes, Some(TableChanges { numbers, edits })))
}

/// Returns `true` if a collection that is read now may find a marker in its place.
pub(super) fn is_open() -> bool {
    CURRENT.try_with(|current| current.borrow().is_some()).unwrap_or(false)
}

/// Hands over the changes of a collection. Returns its number, or `None` if it has to be written as a plain one.
///
/// `write` gets `true` if it has to write all entries.
pub(super) fn write(
    link: &mut Option<Link>,
    write: impl FnOnce(&mut Entries<'_>, bool) -> Result<(), Box<str>>,
) -> Result<Option<u64>, Box<str>> {
    let written = with_scope(|scope| {
        let own = link.filter(|link| link.home == scope.known.home);
        if scope.stored.is_some() || own.is_some_and(|link| link.instance.is_none()) {
            return Ok(own.map(|link| link.number));
        }
        let kept = own.filter(|link| match scope.written.get(&link.number) {
            Some(instance) => *instance == link.instance,
            None => scope.known.numbers.binary_search(&link.number).is_ok(),
        });
        if scope.known.home == 0 {
            scope.known.home = unique();
        }
        let new = || Link { home: scope.known.home, number: random(), instance: Some(unique()) };
        let Link { number, instance, .. } = *link.insert(kept.unwrap_or_else(new));
        scope.written.insert(number, instance);
        let written = write(&mut Entries { scope, number }, kept.is_none());
        written.map(|()| Some(number)).map_err(|why| scope.error.get_or_insert(why).clone())
    });
    written.unwrap_or(Ok(None))
}

/// Reads the collection that a marker stands for. `read` is not called for a stand-in.
pub(super) fn read(
    marker: Marker,
    read: impl FnOnce(&mut Entries<'_>, Vec<(u64, Bytes)>) -> Result<(), Box<str>>,
) -> Result<Link, Box<str>> {
    let link = with_scope(|scope| {
        let (home, number) = (scope.known.home, marker.number);
        let Some(stored) = &scope.stored else { return Ok(Link { home, number, instance: None }) };
        let slots = stored.range((number, 0)..=(number, u64::MAX));
        let slots: Vec<_> = slots.map(|((_, slot), value)| (*slot, value.clone())).collect();
        if slots.len() as u64 != marker.count {
            return Err(format!("it has {} entries, but the store has {} of them", marker.count, slots.len()).into());
        }
        read(&mut Entries { scope, number }, slots)?;
        Ok(Link { home, number, instance: Some(unique()) })
    });
    link.unwrap_or_else(|| Err("its entries are in a store".into()))
}

impl Link {
    pub(super) fn is_stand_in(self) -> bool {
        self.instance.is_none()
    }
}

/// The entries of one collection.
pub(super) struct Entries<'a> {
    scope: &'a mut Scope,
    number: u64,
}

impl Entries<'_> {
    pub(super) fn read_line<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T, Box<str>> {
        Ok(decode(bytes)?.0)
    }

    pub(super) fn read_pair<K: DeserializeOwned, V: DeserializeOwned>(
        &mut self,
        slot: u64,
        pair: &Bytes,
    ) -> Result<(K, V), Box<str>> {
        let (key, value) = entry::split_pair(pair).ok_or("an entry is damaged")?;
        let ((key, _), (read, has_unread)) = (decode(key)?, decode(value)?);
        if has_unread {
            self.scope.known.unread.insert((self.number, slot), pair.slice_ref(value));
        }
        Ok((key, read))
    }

    pub(super) fn put_line<T: Serialize + DeserializeOwned>(&mut self, slot: u64, line: &T) -> Result<(), Box<str>> {
        let value = record::encode(line, &mut Notes::default(), &[], &context())?;
        self.scope.edits.push((self.number, Edit::Put { key: entry::key(self.number, slot), value }));
        Ok(())
    }

    /// Writes an entry of a table, with the stored fields of its value that this program does not know.
    pub(super) fn put_pair<K, V>(&mut self, slot: u64, key: &K, value: &V) -> Result<(), Box<str>>
    where
        K: Serialize + DeserializeOwned,
        V: Serialize + DeserializeOwned,
    {
        let (Scope { known, removed, edits, .. }, context) = (&mut *self.scope, context());
        let before = known.unread.get_mut(&(self.number, slot));
        let notes = before.as_ref().map(|before| record::decode::<V>(before, removed, &context)).transpose()?;
        let value = record::encode(value, &mut notes.map(|(_, notes)| notes).unwrap_or_default(), removed, &context)?;
        let pair = entry::pair(&record::encode(key, &mut Notes::default(), &[], &context)?, &value);
        if let Some(before) = before {
            *before = value;
        }
        edits.push((self.number, Edit::Put { key: entry::key(self.number, slot), value: pair }));
        Ok(())
    }

    pub(super) fn remove(&mut self, slots: Range<u64>) {
        if slots.end - slots.start == 1 {
            self.scope.known.unread.remove(&(self.number, slots.start));
        }
        self.scope.edits.push((self.number, entry::remove(self.number, slots)));
    }
}

impl Scope {
    fn new(known: KnownTables, removed: &[Box<str>], stored: Option<BTreeMap<(u64, u64), Bytes>>) -> Self {
        Self { known, removed: removed.into(), stored, written: HashMap::new(), edits: Vec::new(), error: None }
    }

    fn run<R>(self, run: impl FnOnce() -> R) -> (R, Option<Self>) {
        let outer = Restore(CURRENT.replace(Some(self)));
        let (result, scope) = (run(), CURRENT.take());
        drop(outer);
        (result, scope)
    }
}

/// Calls `run` with the scope, which is closed meanwhile.
fn with_scope<R>(run: impl FnOnce(&mut Scope) -> R) -> Option<R> {
    let mut taken = Restore(Some(CURRENT.try_with(RefCell::take).ok()??));
    taken.0.as_mut().map(run)
}

/// Makes a scope the current one when it is dropped, even by a panic.
struct Restore(Option<Scope>);

impl Drop for Restore {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, bool), Box<str>> {
    record::decode_entry(bytes, &context()).map_err(|why| format!("an entry cannot be read: {why}").into())
}

/// Returns the context in which the state is read or written.
fn context() -> DecodeContext {
    DecodeContext::current().unwrap_or_else(|| DecodeContext::new(()))
}

fn unique() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Returns a number that is not 0, and that no user can guess.
pub(crate) fn random() -> u64 {
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    KEY.hash_one(unique()).max(1)
}
