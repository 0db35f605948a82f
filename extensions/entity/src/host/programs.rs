//! The programs that have hosted a type, and whether another one may follow them.
//!
//! Programs are compared, and not states. A store keeps a removed field, so each state from before its removal would look like
//! a renaming as soon as any field is added.

use std::collections::BTreeSet;

use actor_core::Schema;
use actor_wire::StoredNames;
use bytes::Bytes;
use serde::{Deserialize, Serialize, Serializer, ser::Error as _};

use crate::{EntityId, Record, commit::kinds::OWN_KINDS};

/// What the key of a type's row begins with.
const KEY_START: &str = "names/";
/// A longer row loses its oldest programs. etcd takes requests of 1.5 MiB.
const LENGTH_MAX: usize = 512 * 1024;

/// How this program stores a type.
pub(crate) struct Program {
    own: Recorded,
    /// The version from which each migration starts, and the names in its old type.
    migrations: Vec<(u32, StoredNames)>,
}

/// The content of a type's row. It is stored as JSON, and so may only gain fields with defaults.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Programs {
    /// Each once, in the order of their latest starts.
    programs: Vec<Recorded>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Recorded {
    version: u32,
    names: StoredNames,
    /// What any start with this version and these names has passed to `remove_field`.
    removed: BTreeSet<Box<str>>,
}

impl Program {
    pub(crate) fn new(version: u32, state: Schema, removed: &[Box<str>], migrations: Vec<(u32, Schema)>) -> Self {
        let own = Recorded { version, names: StoredNames::of(state), removed: removed.iter().cloned().collect() };
        let migrations = migrations.into_iter().map(|(from, old)| (from, StoredNames::of(old))).collect();
        Self { own, migrations }
    }

    /// Checks what needs no store.
    pub(crate) fn check_versions(&self) -> Result<(), String> {
        let version = self.own.version;
        if self.migrations.iter().all(|(from, _)| *from != version) {
            return Ok(());
        }
        Err(format!(
            "it has a migration from version {version}, which is its present version, so the migration would never run; \
             raise the version with `.version({})`",
            version.saturating_add(1)
        ))
    }

    /// Checks that this program loses no value of the states that the `earlier` ones have stored.
    pub(crate) fn check_follows(&self, earlier: &Programs) -> Result<(), String> {
        let Recorded { version, names, removed } = &self.own;
        let of_version: Vec<_> = earlier.of_version(*version).map(|program| &program.names).collect();
        // A program that has started before is a rollback.
        if !of_version.contains(&names) {
            names.check_follows(&of_version, &|name| removed.contains(name))?;
        }
        // A migration from a later version is for rollbacks, and gives up what that version has added.
        for (from, old) in self.migrations.iter().filter(|(from, _)| from < version) {
            let Some(writer) = earlier.of_version(*from).next_back() else { continue };
            let later = || earlier.programs.iter().filter(|program| program.version > *from).chain([&self.own]);
            let is_removed = |name: &str| later().any(|program| program.removed.contains(name));
            old.check_reads(&writer.names, &is_removed)
                .map_err(|why| format!("the migration from version {from}: {why}"))?;
        }
        Ok(())
    }

    /// Returns the names that other programs have stored, and this one does not read.
    pub(crate) fn foreign_names(&self, programs: &Programs) -> Vec<Box<str>> {
        let mut names = BTreeSet::new();
        let old_types = self.migrations.iter().map(|(from, old)| (*from, old));
        for (version, own) in old_types.chain([(self.own.version, &self.own.names)]) {
            let others: Vec<_> = programs.of_version(version).map(|program| &program.names).collect();
            names.extend(own.lacking(&others).into_iter().map(Box::from));
        }
        names.into_iter().collect()
    }

    /// Makes this program the latest of its version. Returns `false` if nothing has changed.
    pub(crate) fn add_to(&self, programs: &mut Programs) -> bool {
        programs.add(self.own.clone())
    }
}

impl Programs {
    /// Returns the id of the row for a kind of entities.
    pub(crate) fn id_for(kind: &str) -> EntityId {
        EntityId::new(OWN_KINDS, &format!("{KEY_START}{kind}"))
    }

    pub(crate) fn are_in(id: &EntityId) -> bool {
        id.kind() == OWN_KINDS && id.key().starts_with(KEY_START)
    }

    /// Reads a row. One that cannot be read counts as empty, so that the next program replaces it.
    pub(crate) fn read(id: &EntityId, record: Option<&Record>) -> Self {
        let Some(record) = record.filter(|record| !record.is_vacant()) else { return Self::default() };
        serde_json::from_slice(&record.bytes).unwrap_or_else(|error| {
            tracing::warn!(%error, "the row {id} is damaged, so the type is not compared with earlier programs");
            Self::default()
        })
    }

    /// Encodes the row. It always keeps the latest program of each version.
    pub(crate) fn into_record(mut self) -> Record {
        loop {
            // It consists of names and numbers, so encoding it cannot fail.
            let bytes = serde_json::to_vec(&self).unwrap_or_default();
            let is_outdated = |program: &Recorded| self.of_version(program.version).count() > 1;
            match self.programs.iter().position(is_outdated) {
                Some(oldest) if bytes.len() > LENGTH_MAX => drop(self.programs.remove(oldest)),
                _ => return Record { bytes: Bytes::from(bytes), version: 0, remind_at: None },
            }
        }
    }

    fn add(&mut self, mut program: Recorded) -> bool {
        let latest = self.of_version(program.version).next_back();
        if latest.is_some_and(|latest| latest.names == program.names && latest.removed.is_superset(&program.removed)) {
            return false;
        }
        let is_same = |known: &Recorded| known.version == program.version && known.names == program.names;
        if let Some(position) = self.programs.iter().position(is_same) {
            program.removed.extend(self.programs.remove(position).removed);
        }
        self.programs.push(program);
        true
    }

    fn of_version(&self, version: u32) -> impl DoubleEndedIterator<Item = &Recorded> {
        self.programs.iter().filter(move |program| program.version == version)
    }
}

/// Lets the old type of a migration be traced, which need not have `Serialize`.
#[derive(Deserialize)]
#[serde(transparent)]
pub(crate) struct OnlyRead<T>(T);

impl<T> Serialize for OnlyRead<T> {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(S::Error::custom("the old type of a migration is only read"))
    }
}
