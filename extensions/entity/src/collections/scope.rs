//! Connects the collections in a state with their entries, while the state is read or written.
//!
//! serde passes no context, so the scope is a thread-local. Outside of it, and within an entry, collections are plain.

use std::{
    cell::RefCell,
    collections::{BTreeMap, HashMap},
    hash::{BuildHasher, RandomState},
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;

use super::{
    entries::{Entries, Former},
    entry::{self, Marker},
    plain,
};
use crate::{
    Edit,
    record::{self, KnownTables, Notes, Replaced},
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
pub(super) struct Binding {
    /// The activation that has the entries. In the state of any other one, the collection counts as new.
    home: u64,
    number: u64,
    /// Tells apart collections that were read from the same entries. `None` for the empty stand-in with which a record
    /// is read back before it is saved.
    instance: Option<u64>,
}

/// How the type of a state differs from the one that has stored it.
pub(crate) struct Upgrade<'a> {
    /// The fields that need not be kept.
    pub(crate) removed: &'a [Box<str>],
    pub(crate) migrates: bool,
    pub(crate) origin: &'a Origin,
}

/// Where a state comes from.
#[derive(Clone, Default)]
pub(crate) enum Origin {
    #[default]
    Store,
    /// An operator may have edited it, so an unknown field may be a misspelt one. The `excused` names are known to be others.
    Import { excused: Vec<Box<str>> },
}

#[derive(Default)]
pub(super) struct Scope {
    pub(super) known: KnownTables,
    /// See [`Upgrade`].
    pub(super) removed: Vec<Box<str>>,
    pub(super) migrates: bool,
    pub(super) origin: Origin,
    mode: Mode,
    /// The stored marks of runs, by their logs and starts.
    pub(super) runs: BTreeMap<(u64, u64), u32>,
    /// `true` if a collection was read from a map or a list.
    has_plain: bool,
    /// The instance that was written under each number.
    written: HashMap<u64, Option<u64>>,
    /// The new collections that have to be written again, with the entries whose place they have taken.
    heirs: HashMap<u64, Former>,
    /// For each value under a new key: the number of its table, and the value's [`print`](record::print).
    pub(super) added: Vec<(u64, u64)>,
    /// The prints of the removed values that have unknown fields, with the name of one.
    pub(super) forgotten: HashMap<u64, String>,
    pub(super) edits: Vec<(u64, Edit)>,
    /// A collection hands its changes over once, so another attempt to write the state must fail, too.
    error: Option<Box<str>>,
}

#[derive(Default)]
enum Mode {
    /// A state is read, and these are its entries.
    Loading(BTreeMap<(u64, u64), Bytes>),
    /// A value is read without the entries of its collections.
    Looking,
    #[default]
    Saving,
}

/// Runs `read`, which reads this record, and in which collections find their entries.
pub(crate) fn loading<A>(
    record: &Bytes,
    numbers: &[u64],
    entries: impl IntoIterator<Item = (Bytes, Bytes)>,
    Upgrade { removed, migrates, origin }: Upgrade<'_>,
    read: impl FnOnce() -> Result<(A, Notes), Box<str>>,
) -> Result<(A, Notes), Box<str>> {
    let known = KnownTables {
        home: if numbers.is_empty() { 0 } else { unique() },
        numbers: numbers.into(),
        ..KnownTables::default()
    };
    let mut stored = Vec::new();
    let mut runs = BTreeMap::new();
    for (key, value) in entries {
        runs.extend(entry::parse_run(&key, &value));
        stored.extend(entry::parse_key(&key).map(|key| (key, value)));
    }
    let scope = Scope {
        runs,
        migrates,
        origin: origin.clone(),
        ..Scope::new(known, removed, Mode::Loading(stored.into_iter().collect()))
    };
    let (read, scope) = plain::reading(record.clone(), Bytes::new(), || scope.run(read));
    let (state, mut notes) = read?;
    if let Some(Scope { mut known, has_plain, .. }) = scope {
        // A new collection may replace values that have unknown fields. `find_heirs` needs the record to keep those.
        let may_lose = !known.unread.is_empty() || (has_plain && notes.unknown_field().is_some());
        known.record = if may_lose { Some(record.clone()) } else { None };
        let is_needed = may_lose || !known.numbers.is_empty();
        notes.tables = if is_needed { Some(Box::new(known)) } else { None };
    }
    Ok((state, notes))
}

/// Runs `write`, in which collections hand over their changes. Returns these, unless there never was a collection.
pub(crate) fn saving(
    notes: &mut Notes,
    removed: &[Box<str>],
    write: impl Fn(&mut Notes) -> Result<Bytes, Box<str>>,
) -> Result<(Bytes, Option<TableChanges>), Box<str>> {
    let known = notes.tables.take().map(|known| *known).unwrap_or_default();
    let (mut bytes, mut scope) = Scope::new(known, removed, Mode::Saving).run(|| write(notes));
    // Only the written state shows what a new collection has replaced. If that may have unknown fields, the state is
    // written again, so that the collection takes them over.
    if let Ok(first) = &bytes
        && let Some(again) = scope.take_if(|scope| scope.find_heirs(first))
    {
        (bytes, scope) = again.run(|| write(notes));
    }
    let Some(scope) = scope.filter(|scope| scope.known.home != 0) else { return Ok((bytes?, None)) };
    scope.check_moves()?;
    let Scope { mut known, written, edits, error, .. } = scope;
    if let Some(error) = error {
        return Err(error);
    }
    let bytes = bytes?;
    let before = std::mem::take(&mut known.numbers);
    let is_known = |number: &u64| written.contains_key(number) || before.binary_search(number).is_ok();
    // The bytes are searched, because a marker may also stand in a field that this program does not know.
    let mut numbers: Vec<_> = Marker::numbers_in(&bytes).filter(is_known).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let is_kept = |number: &u64| numbers.binary_search(number).is_ok();
    let gone = before.iter().filter(|number| !is_kept(number)).map(|number| entry::remove_all(*number));
    let edits = gone.chain(edits.into_iter().filter(|(number, _)| is_kept(number)).map(|(_, edit)| edit)).collect();
    if numbers != before {
        known.unread.retain(|(number, _), _| is_kept(number));
    }
    known.numbers.clone_from(&numbers);
    known.record = if known.unread.is_empty() { None } else { Some(bytes.clone()) };
    notes.tables = Some(Box::new(known));
    Ok((bytes, Some(TableChanges { numbers, edits })))
}

/// Returns `true` if a collection that is read now may find a marker in its place.
pub(super) fn is_open() -> bool {
    CURRENT.try_with(|current| current.borrow().is_some()).unwrap_or(false)
}

/// Notes that a collection is read from a map or a list, and not from entries. If the state has unknown fields,
/// `loading` then keeps the record, so that `find_heirs` can pass them on to the collection's new entries.
pub(super) fn found_plain() {
    with_scope(|scope| scope.has_plain = true);
}

/// Runs `read`, in which each marker is read as an empty stand-in, and is written back as it was.
pub(crate) fn with_stand_ins<R>(read: impl FnOnce() -> R) -> R {
    Scope::new(KnownTables::default(), &[], Mode::Looking).run(read).0
}

/// Hands over the changes of a collection. Returns its number, or `None` if it has to be written as a plain one.
///
/// `write` gets `true` if it has to write all entries.
pub(super) fn write(
    binding: &mut Option<Binding>,
    write: impl FnOnce(&mut Entries<'_>, bool) -> Result<(), Box<str>>,
) -> Result<Option<u64>, Box<str>> {
    let written = with_scope(|scope| {
        let own = binding.filter(|binding| binding.home == scope.known.home);
        if !matches!(scope.mode, Mode::Saving) || own.is_some_and(|binding| binding.instance.is_none()) {
            return Ok(own.map(|binding| binding.number));
        }
        // A collection keeps its entries, unless another instance has just taken them, or an earlier change has removed
        // them.
        let kept = own.filter(|binding| match scope.written.get(&binding.number) {
            Some(instance) => *instance == binding.instance,
            None => scope.known.numbers.binary_search(&binding.number).is_ok(),
        });
        if scope.known.home == 0 {
            scope.known.home = unique();
        }
        let new = || Binding { home: scope.known.home, number: random(), instance: Some(unique()) };
        let Binding { number, instance, .. } = *binding.insert(kept.unwrap_or_else(new));
        scope.written.insert(number, instance);
        let former = scope.heirs.remove(&number);
        let is_new = kept.is_none() || former.is_some();
        let written = write(&mut Entries { scope, number, former: former.unwrap_or_default() }, is_new);
        written.map(|()| Some(number)).map_err(|why| scope.error.get_or_insert(why).clone())
    });
    written.unwrap_or(Ok(None))
}

/// Reads the collection that a marker stands for. `read` is not called for a stand-in.
pub(super) fn read(
    marker: Marker,
    read: impl FnOnce(&mut Entries<'_>, Vec<(u64, Bytes)>) -> Result<(), Box<str>>,
) -> Result<Binding, Box<str>> {
    let binding = with_scope(|scope| {
        let home = scope.known.home;
        let number = marker.number;
        let Mode::Loading(stored) = &scope.mode else { return Ok(Binding { home, number, instance: None }) };
        let slots = stored.range((number, 0)..=(number, u64::MAX));
        let slots: Vec<_> = slots.map(|((_, slot), value)| (*slot, value.clone())).collect();
        if slots.len() as u64 != marker.count {
            return Err(format!("it has {} entries, but the store has {} of them", marker.count, slots.len()).into());
        }
        read(&mut Entries { scope, number, former: Former::default() }, slots)?;
        Ok(Binding { home, number, instance: Some(unique()) })
    });
    binding.unwrap_or_else(|| Err("its entries are in a store".into()))
}

impl Binding {
    pub(super) fn is_stand_in(self) -> bool {
        self.instance.is_none()
    }
}

impl Scope {
    fn new(known: KnownTables, removed: &[Box<str>], mode: Mode) -> Self {
        Self { known, removed: removed.into(), mode, ..Self::default() }
    }

    /// Finds the *heirs*: new collections in `record` that replace stored entries which may have unknown fields. Drops
    /// their edits, because they are written again. Returns `true` if there are some.
    fn find_heirs(&mut self, record: &[u8]) -> bool {
        let Self { known, written, heirs, edits, added, .. } = self;
        let is_new = |number: &u64| written.contains_key(number) && known.numbers.binary_search(number).is_err();
        let Some(before) = &known.record else { return false };
        if !written.keys().any(is_new) {
            return false;
        }
        for (marker, replaced) in record::replaced(before, record) {
            let Some(new) = Marker::parse(marker).filter(|marker| is_new(&marker.number)) else { continue };
            let former = match (replaced, new.log.is_some()) {
                (Replaced::Map(pairs), false) => Former {
                    entries: pairs.iter().map(|(key, value)| (0, entry::pair(key, value))).collect(),
                    others: 0,
                },
                (Replaced::List(lines), true) => Former { entries: (0..).zip(lines).collect(), others: 0 },
                (Replaced::Binary(old), is_log) => {
                    let is_gone = |old: &Marker| old.log.is_some() == is_log && !written.contains_key(&old.number);
                    let Some(Marker { number, count, .. }) = Marker::parse(old).filter(is_gone) else { continue };
                    let unread = known.unread.range((number, 0)..(number, u64::MAX));
                    let entries: Vec<_> = unread.map(|((_, slot), entry)| (*slot, entry.clone())).collect();
                    Former { others: (count as usize).saturating_sub(entries.len()), entries }
                }
                _ => continue,
            };
            if !former.entries.is_empty() {
                heirs.insert(new.number, former);
            }
        }
        edits.retain(|(number, _)| !heirs.contains_key(number));
        added.retain(|(number, _)| !heirs.contains_key(number));
        !heirs.is_empty()
    }

    /// Returns the error for a value with unknown fields that has moved to another key, which would lose them.
    fn check_moves(&self) -> Result<(), Box<str>> {
        match self.added.iter().find_map(|(_, print)| self.forgotten.get(print)) {
            Some(name) => Err(record::lost(name, "the value that has it was moved")),
            None => Ok(()),
        }
    }

    /// Runs `run` with this scope as the current one. Returns the scope as the collections have left it.
    fn run<R>(self, run: impl FnOnce() -> R) -> (R, Option<Self>) {
        let outer = Restore(CURRENT.replace(Some(self)));
        let result = run();
        let scope = CURRENT.take();
        drop(outer);
        (result, scope)
    }
}

/// Calls `run` with the current scope. No scope is open meanwhile, so collections within an entry are plain.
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

/// Returns a number that is new in this process. It is never 0, which as a `home` means that there is none yet.
fn unique() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Returns a number that is not 0, and that no user can guess.
pub(crate) fn random() -> u64 {
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    KEY.hash_one(unique()).max(1)
}
