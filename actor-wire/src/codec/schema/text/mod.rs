//! The types of methods as a text that reads well in a diff, and from which their schemas can be made again.
//!
//! ```text
//! method "shop::Catalog::search"
//!     takes query: Query
//!     returns List<string>
//!
//! struct Query
//!     text: string
//!     limit | max: Option<u32> = default
//! ```
//!
//! A line that is not indented begins an item. Notes follow their type in brackets.

mod parse;
mod print;
mod tokens;

use std::collections::{BTreeMap, HashMap};

use super::{
    Cure, MethodSchema, Mismatch,
    compare::{Chance, compare},
    notes::Note,
    shape::{Quirk, Schema, Shape},
    stored_names::StoredNames,
};

/// The words for the shapes without parts.
const SIMPLE: [(&str, Shape); 17] = [
    ("unit", Shape::Unit),
    ("bool", Shape::Bool),
    ("u8", Shape::U8),
    ("u16", Shape::U16),
    ("u32", Shape::U32),
    ("u64", Shape::U64),
    ("u128", Shape::U128),
    ("i8", Shape::I8),
    ("i16", Shape::I16),
    ("i32", Shape::I32),
    ("i64", Shape::I64),
    ("i128", Shape::I128),
    ("f32", Shape::F32),
    ("f64", Shape::F64),
    ("char", Shape::Char),
    ("string", Shape::String),
    ("bytes", Shape::Bytes),
];

/// The other words that begin a type. A struct or an enum with such a name gets quotes.
const KEYWORDS: [&str; 5] = ["Option", "List", "Map", "Stream", "opaque"];

/// The words for the kinds of notes, and their letters on the wire.
const NOTES: [(&str, &str); 9] = [
    ("named", "n"),
    ("tagged", "t"),
    ("shortest", "s"),
    ("variant", "v"),
    ("outline", "o"),
    ("open", "p"),
    ("entries", "e"),
    ("writes", "w"),
    ("unread", "d"),
];

/// The error type of a method that cannot fail.
const NEVER: &str = "Never";

const OLD: &str = "the old version";
const NEW: &str = "the new version";

/// One version of an actor or a protocol.
#[derive(Debug, Default)]
pub struct InterfaceText {
    /// The methods, by their ids.
    pub methods: BTreeMap<String, MethodSchema>,
    /// Set for an entity.
    pub state: Option<StoredState>,
}

/// One version of an entity's state.
#[derive(Debug, Clone)]
pub struct StoredState {
    /// The name under which it is stored.
    pub kind: String,
    /// Its structure, with the defaults of its fields.
    pub schema: Schema,
}

impl InterfaceText {
    /// Returns the text.
    #[must_use]
    pub fn print(&self) -> String {
        print::print(self)
    }

    /// Reads a text again.
    ///
    /// # Errors
    /// With the number of a line that is not as [`print`](Self::print) writes it.
    pub fn parse(text: &str) -> Result<Self, String> {
        parse::parse(text)
    }

    /// Checks that a caller with the `old` version of a method can call the `new` one.
    ///
    /// This is the comparison that nodes make. It also refuses what they would find only in a value: a variant or a
    /// `None` that its reader does not know. Only a new caller may have such values, because their calls do not run.
    ///
    /// # Errors
    /// If the callee cannot read the caller's arguments, or the caller cannot read the results.
    pub fn check_old_caller(old: &MethodSchema, new: &MethodSchema) -> Result<(), Mismatch> {
        check_call(Side::old(old), Side::new(new))
    }

    /// Checks that a caller with the `new` version of a method can call the `old` one.
    ///
    /// # Errors
    /// Those of [`check_old_caller`](Self::check_old_caller).
    pub fn check_new_caller(old: &MethodSchema, new: &MethodSchema) -> Result<(), Mismatch> {
        check_call(Side::new(new), Side::old(old))
    }

    /// Checks that the gRPC and HTTP clients of the `old` version of a method keep their messages. Only for versions that
    /// nodes can bridge.
    ///
    /// # Errors
    /// If a tuple has changed its length.
    pub fn check_gateway_caller(old: &MethodSchema, new: &MethodSchema) -> Result<(), Mismatch> {
        if old.to_bytes() == new.to_bytes() {
            return Ok(());
        }
        new.arguments(old, Chance::Gateway).map_err(|mismatch| mismatch.between(OLD, NEW))?;
        old.results(new, Chance::Gateway).map(drop).map_err(|mismatch| mismatch.between(NEW, OLD).in_result())
    }
}

/// The caller or the callee.
struct Side<'a> {
    schema: &'a MethodSchema,
    name: &'static str,
    /// The rule for the arguments that this side writes.
    rule: Chance,
}

impl<'a> Side<'a> {
    fn old(schema: &'a MethodSchema) -> Self {
        Self { schema, name: OLD, rule: Chance::EveryValue }
    }

    fn new(schema: &'a MethodSchema) -> Self {
        Self { schema, name: NEW, rule: Chance::Last }
    }
}

fn check_call(caller: Side<'_>, callee: Side<'_>) -> Result<(), Mismatch> {
    // Nodes compare nothing if their hashes are equal.
    if caller.schema.to_bytes() == callee.schema.to_bytes() {
        return Ok(());
    }
    let arguments = callee.schema.arguments(caller.schema, caller.rule);
    arguments.map_err(|mismatch| mismatch.between(caller.name, callee.name))?;
    let Err(mismatch) = caller.schema.results(callee.schema, Chance::EveryValue) else { return Ok(()) };
    let is_new_variant = callee.name == NEW && mismatch.cure() == Cure::KeepVariant;
    let mismatch = if is_new_variant { mismatch.cured_by(Cure::OpenEnum) } else { mismatch };
    Err(mismatch.between(callee.name, caller.name).in_result())
}

impl StoredState {
    /// Describes a state by the result of [`Schema::of_state`].
    #[must_use]
    pub fn new(kind: &str, schema: Schema) -> Self {
        Self { kind: kind.into(), schema: schema.into_stored() }
    }

    /// Returns the names in the state, as a host records them.
    #[must_use]
    pub fn names(&self) -> StoredNames {
        StoredNames::of_stored(&self.schema)
    }

    /// Checks that this version of a state reads all that the one before it has stored.
    ///
    /// # Errors
    /// If a stored state would not load, or would lose a value to a field's new name.
    pub fn check_reads(&self, latest: &Self) -> Result<(), Mismatch> {
        self.compare(latest, Chance::EveryState)
    }

    /// Checks that this version of a state loads what a version before the latest one has stored.
    ///
    /// # Errors
    /// If a stored state would not load.
    pub fn check_loads(&self, earlier: &Self) -> Result<(), Mismatch> {
        self.compare(earlier, Chance::EarlierState)
    }

    fn compare(&self, stored: &Self, chance: Chance) -> Result<(), Mismatch> {
        let compared = compare(&stored.schema, &self.schema, "the state", chance);
        compared.map(drop).map_err(|mismatch| mismatch.between(OLD, NEW))
    }
}

impl Schema {
    /// Returns the schema of the part at `root`, without the nodes that it does not lead to.
    fn extract(&self, root: u32) -> Self {
        let mut positions = HashMap::from([(root, 0)]);
        let mut order = vec![root];
        let mut nodes = Vec::new();
        while let Some(node) = order.get(nodes.len()) {
            let mut shape = self.shape(*node).clone();
            for part in shape.parts_mut() {
                *part = *positions.entry(*part).or_insert_with(|| {
                    order.push(*part);
                    order.len() as u32 - 1
                });
            }
            nodes.push(shape);
        }
        let notes = self.notes.iter().flatten().filter_map(|(node, note)| Some((*positions.get(node)?, note.clone())));
        let mut notes: Vec<_> = notes.collect();
        notes.sort_by_key(|(node, _)| *node);
        let named = notes.iter().filter(|(_, note)| *note == Note::Named);
        let quirks = named.map(|(node, _)| (*node, Quirk::AsksAlways)).collect();
        Self { notes: Some(notes), quirks, ..Self::of(nodes) }
    }
}
