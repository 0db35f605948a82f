//! The names of the fields and variants in the state of an entity, without the types of their values.
//!
//! A store matches fields by name. A field of another type fails its load, but one with another name may load as its
//! default. So hosts and the test for compatibility compare the names of programs, by the rules in `changes.rs`.

mod changes;

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use super::{
    notes::Note,
    shape::{HasDefault, Member, Quirk, Schema, Shape},
};
use crate::assumptions::type_names;

/// The names in one version of a state, as far as tracing sees them. Hosts store this as JSON, so it may only gain fields
/// with defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredNames(Vec<Group>);

/// A value that has parts. The first group is the whole state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Group {
    kind: GroupKind,
    parts: Vec<Part>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum GroupKind {
    Struct,
    Enum,
    /// An enum that reads unknown variants, as with `#[serde(other)]`.
    OpenEnum,
    /// A list, a map or a tuple. Its parts have their positions as names.
    Positions,
}

/// A field, a variant, or a position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Part {
    /// The name that the program writes, or `None` if that is not known. It is then one of the `aliases`, or the name of
    /// another such part, which only seems to be a second field.
    name: Option<Box<str>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    aliases: Vec<Box<str>>,
    /// The group of its value, if that has parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    group: Option<usize>,
}

impl StoredNames {
    /// Finds the names in the result of [`Schema::of_state`].
    #[must_use]
    pub fn of(schema: Schema) -> Self {
        Self::of_stored(&schema.into_stored())
    }

    /// Finds the names in the result of [`Schema::into_stored`].
    pub(super) fn of_stored(schema: &Schema) -> Self {
        let schema = schema.without_tagged_contents();
        let mut collector = Collector { schema: &schema, groups: Vec::new(), known: HashMap::new() };
        collector.group(0);
        Self(collector.groups)
    }
}

impl Part {
    /// Returns all names that the program reads.
    fn names(&self) -> impl Iterator<Item = &str> {
        self.name.iter().chain(&self.aliases).map(|name| &**name)
    }

    fn shown(&self) -> &str {
        self.names().next().unwrap_or_default()
    }

    fn reads(&self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }

    /// Returns `true` if both have a name in common, and so are versions of one field or variant.
    fn is_version_of(&self, other: &Self) -> bool {
        self.names().any(|name| other.reads(name))
    }
}

struct Collector<'a> {
    schema: &'a Schema,
    groups: Vec<Group>,
    /// The group of each node that was seen, which ends recursion.
    known: HashMap<u32, usize>,
}

impl Collector<'_> {
    /// Returns the group of a node, or `None` if it has no parts that tracing sees.
    fn group(&mut self, node: u32) -> Option<usize> {
        let node = self.unwrapped(node)?;
        if let Some(group) = self.known.get(&node) {
            return Some(*group);
        }
        let shape = self.schema.shape(node);
        let kind = match shape {
            Shape::Struct(..) => GroupKind::Struct,
            Shape::Enum(_, variants) if variants.iter().any(Member::is_hidden) => return None,
            Shape::Enum(..) if self.schema.has_note(node, &Note::Open) => GroupKind::OpenEnum,
            Shape::Enum(..) => GroupKind::Enum,
            Shape::List(_) | Shape::Map(..) | Shape::Tuple(_) => GroupKind::Positions,
            _ => return None,
        };
        let group = self.groups.len();
        self.known.insert(node, group);
        self.groups.push(Group { kind, parts: Vec::new() });
        self.groups[group].parts = match kind {
            GroupKind::Positions => self.positions(shape),
            _ => shape.members().iter().map(|member| self.member(node, member)).collect(),
        };
        Some(group)
    }

    /// Returns the node inside options and newtypes, which a store does not write. Returns `None` if it contains only itself.
    fn unwrapped(&self, mut node: u32) -> Option<u32> {
        for _ in self.schema.shapes() {
            let (Shape::Option(inner) | Shape::Newtype(_, inner)) = self.schema.shape(node) else { return Some(node) };
            node = *inner;
        }
        None
    }

    /// Returns the positions of a shape whose values have parts.
    fn positions(&mut self, shape: &Shape) -> Vec<Part> {
        let mut parts = Vec::new();
        for (position, node) in shape.parts().enumerate() {
            if let Some(group) = self.group(node) {
                parts.push(Part { name: Some(position.to_string().into()), aliases: Vec::new(), group: Some(group) });
            }
        }
        parts
    }

    fn member(&mut self, whole: u32, member: &Member) -> Part {
        let has_note = |note| self.schema.has_note(whole, &note);
        let is_written = |name: &&str| match member.names.len() {
            1 => !has_note(Note::Unread((*name).into())),
            _ => has_note(Note::Own((*name).into())),
        };
        let name = member.names().find(is_written);
        let aliases = member.names().filter(|alias| Some(*alias) != name).map(Box::from).collect();
        Part { name: name.map(Box::from), aliases, group: self.group(member.node) }
    }
}

impl Schema {
    /// Puts what only this process knows of a state's type into the nodes and the notes: its tables and logs, and which
    /// names are aliases.
    pub(super) fn into_stored(mut self) -> Self {
        for node in 0..self.nodes.len() as u32 {
            self.join_aliases_of_variants(node);
        }
        let mut notes = self.notes.take().unwrap_or_default();
        notes.retain(|(_, note)| !matches!(note, Note::Variant(..)));
        for (node, quirk) in &self.quirks {
            let has_aliases =
                |name| self.shape(*node).members().iter().any(|it| it.has_name(name) && it.names.len() > 1);
            let note = match *quirk {
                Quirk::Type(name) if has_entries(name) => Note::Entries,
                Quirk::OwnName(name) if has_aliases(name) => Note::Own(name.into()),
                _ => continue,
            };
            if !notes.iter().any(|(at, known)| at == node && *known == note) {
                notes.push((*node, note));
            }
        }
        Self { notes: Some(notes), ..self }
    }

    /// Gives each variant of an enum with aliases its own names.
    fn join_aliases_of_variants(&mut self, node: u32) {
        let mut names = BTreeMap::<usize, Vec<Box<str>>>::new();
        for note in self.notes_of(node) {
            if let Note::Variant(position, name) = note {
                names.entry(*position).or_default().push(name.clone());
            }
        }
        if let Shape::Enum(_, variants) = &mut self.nodes[node as usize]
            && !names.is_empty()
        {
            let joined = |(position, names): (usize, _)| {
                Some(Member { names, node: variants.get(position)?.node, default: HasDefault::Unknown })
            };
            *variants = names.into_iter().filter_map(joined).collect();
        }
    }
}

/// Returns `true` for a `Table` or a `Log`, which look like a map and a list between nodes.
fn has_entries(type_name: &str) -> bool {
    let (path, _) = type_names::split_arguments(type_name);
    ["Table", "Log"].iter().any(|item| type_names::is_item(path, "actor_entity", item))
}
