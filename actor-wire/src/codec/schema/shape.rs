//! The structure of one type on the wire: a list of nodes that refer to each other by index.

use std::{collections::HashSet, fmt};

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    notes::Note,
    trace::{panic_hook::quiet, trace_for_store},
};
use crate::{
    assumptions::type_names,
    codec::{
        CodecError, DecodeContext, erased::UserType, named, postcard::echo, source::NOWHERE, trial::Trial, via::VIA,
    },
};

/// The largest number of nodes that a peer's schema may have. Comparing and reading take time for each.
const NODES_MAX: usize = 4096;
/// A type that is nested more deeply may contain itself, and so is not [flat](Schema::is_flat).
const FLAT_DEPTH_MAX: u32 = 8;

/// The structure of a type, as a [`Codec`](crate::Codec) writes it.
///
/// A node compares its schemas with those of another node that has another version of the program.
#[derive(Clone, Serialize, Deserialize)]
pub struct Schema {
    /// The first one is the whole value.
    pub(super) nodes: Vec<Shape>,
    /// What is known of each node, if this schema was compared with a reader's.
    #[serde(skip)]
    pub(super) findings: Vec<Finding>,
    /// Known only in the process that has the type.
    #[serde(skip)]
    pub(super) quirks: Vec<(u32, Quirk)>,
    /// The pieces of JSON that `Serialize` has written for made-up values.
    #[serde(skip)]
    pub(super) samples: Vec<Vec<u8>>,
    /// `None` if the schema was stored by a version before 0.1.2, or is from another codec.
    #[serde(skip)]
    pub(super) notes: Option<Vec<(u32, Note)>>,
    /// The type, if it is one of this process.
    #[serde(skip)]
    pub(in crate::codec) ty: Option<UserType>,
}

/// What the shape of a node does not say about its `Deserialize`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quirk {
    /// It always asks what comes next, so all its values are written with names.
    AsksAlways,
    /// It asks for some values only, like the content of an adjacently tagged enum.
    AsksSometimes,
    /// It is a struct whose visitor is not derived.
    ByHand,
    /// It is an enum with aliases, and this name stands for the variant at this position.
    Variant(usize, &'static str),
    /// It is a struct or an enum, and this is the name of one of its members that have aliases.
    OwnName(&'static str),
    /// It is an enum that reads unknown variants, too.
    Open,
    /// It is this type of Rust. Noted for gateways alone.
    Type(&'static str),
}

impl PartialEq for Schema {
    fn eq(&self, other: &Self) -> bool {
        self.nodes == other.nodes && self.findings == other.findings
    }
}

impl Eq for Schema {}

/// Nodes compare a hash of this text for the messages of processes, so it must not change.
impl fmt::Debug for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Schema").field("nodes", &self.nodes).field("findings", &self.findings).finish()
    }
}

/// What a reader needs to know of a part that another version has written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::codec) enum Finding {
    /// Its structure, and which of its fields the reader knows.
    #[default]
    Nothing,
    /// Its structure. The reader knows all its fields, by their first names.
    Known,
    /// Both versions write it in the same way.
    Same,
    /// It is a tuple whose last fields the reader does not have.
    Longer,
    /// It is a tuple of which the reader has only the first field, without a tuple around it.
    First,
    /// It may be read as the first field of a tuple.
    Alone,
}

/// One node of a [`Schema`]. Numbers are the positions of other nodes, for [`Schema::shape`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the names are those of Rust's types")]
pub enum Shape {
    /// Nothing is known of the type but its name.
    Opaque(Box<str>),
    Unit,
    Bool,
    U8,
    U16,
    U32,
    U64,
    U128,
    I8,
    I16,
    I32,
    I64,
    I128,
    F32,
    F64,
    Char,
    String,
    Bytes,
    Option(u32),
    List(u32),
    Map(u32, u32),
    Newtype(Box<str>, u32),
    /// A tuple, an array or a tuple struct.
    Tuple(Vec<u32>),
    Struct(Box<str>, Vec<Member>),
    Enum(Box<str>, Vec<Member>),
    /// Values that are not in the message, but follow it.
    Follows(u32),
    /// A field of a struct that the writer may leave out: see [`Schema::with_gaps`]. No type has this shape.
    Gap(u32),
}

/// A field of a struct, or a variant of an enum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The name, and the aliases that a reader accepts.
    pub(super) names: Vec<Box<str>>,
    pub(super) node: u32,
    pub(super) default: HasDefault,
}

/// Whether a type can be read without one of its fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum HasDefault {
    /// It was not tried. A variant of an enum has no default either.
    Unknown,
    Yes,
    No,
}

impl Schema {
    /// Describes a type of which only the name is known. Two such types are taken for the same if their names are equal.
    #[must_use]
    pub fn opaque<T: ?Sized>() -> Self {
        Self::of(vec![Shape::opaque(std::any::type_name::<T>())])
    }

    /// Describes the state of an entity, with the defaults and the aliases of its fields. Needs the scope of a
    /// [`DecodeContext`] if the state has references.
    #[must_use]
    pub fn of_state<T: Serialize + DeserializeOwned + 'static>() -> Self {
        trace_for_store(UserType::of::<T>())
    }

    pub(super) fn of(nodes: Vec<Shape>) -> Self {
        Self { nodes, findings: Vec::new(), quirks: Vec::new(), samples: Vec::new(), notes: None, ty: None }
    }

    /// Returns one node. The whole value is at 0.
    #[must_use]
    pub fn shape(&self, node: u32) -> &Shape {
        self.nodes.get(node as usize).unwrap_or(&Shape::Unit)
    }

    /// Returns `true` if a value takes about as long to decode as to copy, because only its strings can be long.
    pub(super) fn is_flat(&self) -> bool {
        matches!(self.nodes[..], [Shape::List(1), Shape::U8]) || self.is_flat_from(0, FLAT_DEPTH_MAX)
    }

    fn is_flat_from(&self, node: u32, depth_left: u32) -> bool {
        let is_flat = |part: &u32| depth_left > 0 && self.is_flat_from(*part, depth_left - 1);
        match self.shape(node) {
            Shape::Opaque(_) | Shape::List(_) | Shape::Map(..) => false,
            shape if shape.is_via() => false,
            Shape::Option(part) | Shape::Newtype(_, part) | Shape::Gap(part) => is_flat(part),
            Shape::Tuple(parts) => parts.iter().all(is_flat),
            Shape::Struct(_, members) | Shape::Enum(_, members) => members.iter().all(|member| is_flat(&member.node)),
            _ => true,
        }
    }

    /// Returns all nodes, in the order of their positions.
    #[must_use]
    pub fn shapes(&self) -> &[Shape] {
        &self.nodes
    }

    /// Returns the name of a field of the struct at `node` that is not an alias. Known in the process that has the type.
    #[must_use]
    pub fn own_name<'a>(&self, node: u32, field: &'a Member) -> &'a str {
        let is_own = |name: &&str| {
            self.quirks.iter().any(|(at, quirk)| *at == node && matches!(quirk, Quirk::OwnName(own) if own == name))
        };
        field.names().find(is_own).unwrap_or(field.name())
    }

    /// Returns the names of each variant of the enum at `node`, its own name first, in a schema for a gateway. It is empty
    /// unless the enum has aliases: the names in its shape are then not those of the variants at their positions.
    #[doc(hidden)]
    #[must_use]
    pub fn aliased_variants(&self, node: u32) -> Vec<Vec<&'static str>> {
        let mut variants: Vec<Vec<_>> = Vec::new();
        for (_, quirk) in self.quirks.iter().filter(|(at, _)| *at == node) {
            if let Quirk::Variant(position, name) = *quirk {
                variants.resize(variants.len().max(position + 1), Vec::new());
                variants[position].push(name);
            }
        }
        for names in variants.iter_mut() {
            names.sort_by_key(|name| !self.has(node, Quirk::OwnName(name)));
        }
        variants
    }

    /// Returns the full name of the struct, enum or newtype at `node`, in a schema for a gateway.
    #[doc(hidden)]
    #[must_use]
    pub fn type_name(&self, node: u32) -> Option<&'static str> {
        self.quirks.iter().find_map(|(at, quirk)| match quirk {
            Quirk::Type(name) if *at == node => Some(*name),
            _ => None,
        })
    }

    /// Returns the pieces that `Serialize` has written for made-up values, in a schema for JSON.
    #[doc(hidden)]
    #[must_use]
    pub fn samples(&self) -> &[Vec<u8>] {
        &self.samples
    }

    /// Reads a value of the type, and writes it as the pieces of JSON. So a gateway can try what the type accepts.
    ///
    /// # Errors
    /// If the type refuses the value, or is not one of this process.
    #[doc(hidden)]
    pub fn echo(&self, value: Bytes, context: &DecodeContext) -> Result<Bytes, CodecError> {
        echo(self.ty.ok_or_else(|| CodecError::new("the type is not known"))?, value, context)
    }

    /// Returns `true` if the type reads this value. The copy is dropped.
    #[doc(hidden)]
    #[must_use]
    pub fn accepts(&self, mut value: Bytes, context: &DecodeContext) -> bool {
        let mut is_read = false;
        if let Some(ty) = self.ty {
            (ty.with_slot)(&mut |slot| is_read = Trial::run(|| named::deserialize(slot, &mut value, context)).is_ok());
        }
        is_read
    }

    /// Runs `work`, whose panics do not reach the program's panic hook. For the made-up values of [`echo`](Self::echo).
    #[doc(hidden)]
    pub fn quietly<T>(&self, work: impl FnOnce() -> T) -> T {
        let _quiet = self.ty.map(|ty| quiet(ty.name()));
        work()
    }

    /// Returns `true` if the enum at `node` reads unknown variants, as with `#[serde(other)]`, in a schema for a gateway.
    #[doc(hidden)]
    #[must_use]
    pub fn is_open(&self, node: u32) -> bool {
        self.has(node, Quirk::Open)
    }

    /// Returns `true` if all values at `node` are written with names, such as those of `serde_json::Value`.
    #[doc(hidden)]
    #[must_use]
    pub fn is_self_describing(&self, node: u32) -> bool {
        self.has(node, Quirk::AsksAlways)
    }

    pub(crate) fn has(&self, node: u32, quirk: Quirk) -> bool {
        self.quirks.contains(&(node, quirk))
    }

    /// Returns the names by which a variant is read, if its enum has aliases and it is known where they belong.
    pub(in crate::codec) fn names_of_variant(&self, node: u32, position: usize) -> Option<Vec<&str>> {
        let names = self.quirks.iter().filter_map(|(at, quirk)| match quirk {
            Quirk::Variant(of, name) if (*at, *of) == (node, position) => Some(*name),
            _ => None,
        });
        let names: Vec<_> = names.collect();
        if names.is_empty() { None } else { Some(names) }
    }

    pub(in crate::codec) fn finding(&self, node: u32) -> Finding {
        self.findings.get(node as usize).copied().unwrap_or_default()
    }

    /// Returns a schema by which a writer can leave out the fields that have defaults. Returns `None` if there are none.
    ///
    /// A byte before each such field tells whether it is there. This is for writers that do not know the defaults, such as
    /// gateways to other protocols.
    #[must_use]
    pub fn with_gaps(&self) -> Option<Self> {
        let mut nodes = self.nodes.clone();
        let mut gaps = Vec::new();
        for shape in &mut nodes {
            let Shape::Struct(_, fields) = shape else { continue };
            for field in fields.iter_mut().filter(|field| field.default == HasDefault::Yes) {
                gaps.push(Shape::Gap(field.node));
                field.node = (self.nodes.len() + gaps.len() - 1) as u32;
            }
        }
        if gaps.is_empty() {
            return None;
        }
        nodes.append(&mut gaps);
        Some(Self::of(nodes))
    }

    /// Encodes the schema of the part at `root`, with its findings. `Follows` keeps it, to read the items of a stream
    /// that another version writes.
    pub(in crate::codec) fn encode_part(&self, root: u32) -> Vec<u8> {
        let mut nodes = self.nodes.clone();
        let mut findings = self.findings.clone();
        // The part becomes the whole value, which is node 0. So the two nodes swap places, and all references to them,
        // too.
        nodes.swap(0, root as usize);
        if !findings.is_empty() {
            findings.swap(0, root as usize);
        }
        for part in nodes.iter_mut().flat_map(Shape::parts_mut) {
            if *part == root {
                *part = 0;
            } else if *part == 0 {
                *part = root;
            }
        }
        // They consist of names and numbers, so encoding them cannot fail.
        postcard::to_vec(&(nodes, findings)).unwrap_or_default()
    }

    /// Returns `true` if all values are written as nothing.
    /// A reader must not look for the mark of the encoding with names then: it would belong to the next value.
    pub(crate) fn takes_no_bytes(&self) -> bool {
        let mut seen = HashSet::new();
        let mut open = vec![0];
        while let Some(node) = open.pop() {
            match self.shape(node) {
                Shape::Unit | Shape::Follows(_) => {}
                group @ (Shape::Newtype(..) | Shape::Tuple(_) | Shape::Struct(..)) => {
                    open.extend(group.parts().filter(|part| seen.insert(*part)));
                }
                _ => return false,
            }
        }
        true
    }

    /// Finds a field or a variant by the name of its type, where the place of a value is not known.
    pub(in crate::codec) fn member_of(&self, of: &str, name: &str) -> Option<&Member> {
        let is_meant = |shape: &&Shape| matches!(shape, Shape::Struct(ty, _) | Shape::Enum(ty, _) if **ty == *of);
        let mut members = self.nodes.iter().filter(is_meant).flat_map(Shape::members);
        members.find(|member| !of.is_empty() && member.has_name(name))
    }

    /// Checks a schema that a peer has sent.
    pub(super) fn is_valid(&self) -> bool {
        let count = self.nodes.len();
        (1..=NODES_MAX).contains(&count)
            && self.nodes.iter().all(|shape| {
                shape.parts().all(|part| (part as usize) < count)
                    && shape.members().iter().all(|member| !member.names.is_empty())
            })
            && (0_u32..).zip(&self.nodes).all(|(node, _)| self.ends(node))
    }

    /// Returns `false` for a newtype of itself, which would be read forever.
    fn ends(&self, mut node: u32) -> bool {
        for _ in 0..self.nodes.len() {
            let Shape::Newtype(_, inner) = self.shape(node) else { return true };
            node = *inner;
        }
        false
    }
}

impl Shape {
    /// Keeps the name of a type without the paths of its modules, as in a method's signature.
    pub(super) fn opaque(name: &str) -> Self {
        Self::Opaque(type_names::without_modules(name).into())
    }

    /// Returns the shape of a newtype. A `Via` is named with its generic arguments, because its bytes show no structure.
    pub(super) fn newtype(name: &str, ty: &str, inner: u32) -> Self {
        let name =
            if name == VIA { type_names::without_modules(&type_names::without_lifetimes(ty)) } else { name.into() };
        Self::Newtype(name.into(), inner)
    }

    /// Returns `true` for a `Via`. The name that serde derives for another newtype has no generic arguments.
    pub(super) fn is_via(&self) -> bool {
        matches!(self, Self::Newtype(name, _) if type_names::is_instance_of(name, "Via"))
    }

    /// Returns the nodes that this one refers to.
    pub(super) fn parts(&self) -> impl Iterator<Item = u32> {
        let (some, more): (&[u32], _) = match self {
            Self::Option(inner)
            | Self::List(inner)
            | Self::Newtype(_, inner)
            | Self::Follows(inner)
            | Self::Gap(inner) => (std::slice::from_ref(inner), None),
            Self::Map(key, value) => (std::slice::from_ref(key), Some(*value)),
            Self::Tuple(parts) => (parts, None),
            _ => (&[], None),
        };
        some.iter().copied().chain(more).chain(self.members().iter().map(|member| member.node))
    }

    /// Returns the nodes that this one refers to, for changing them.
    pub(super) fn parts_mut(&mut self) -> Vec<&mut u32> {
        match self {
            Self::Option(inner)
            | Self::List(inner)
            | Self::Newtype(_, inner)
            | Self::Follows(inner)
            | Self::Gap(inner) => vec![inner],
            Self::Map(key, value) => vec![key, value],
            Self::Tuple(parts) => parts.iter_mut().collect(),
            Self::Struct(_, members) | Self::Enum(_, members) => {
                members.iter_mut().map(|member| &mut member.node).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the node of one field of a tuple, or `NOWHERE` if there is no such field.
    pub(in crate::codec) fn part(&self, position: usize) -> u32 {
        if let Self::Tuple(parts) = self { parts.get(position).copied().unwrap_or(NOWHERE) } else { NOWHERE }
    }

    pub(in crate::codec) fn members(&self) -> &[Member] {
        match self {
            Self::Struct(_, members) | Self::Enum(_, members) => members,
            _ => &[],
        }
    }

    /// Returns whether an integer is signed, and its number of bits.
    #[must_use]
    pub fn integer(&self) -> Option<(bool, u32)> {
        Some(match self {
            Self::U8 => (false, 8),
            Self::U16 => (false, 16),
            Self::U32 => (false, 32),
            Self::U64 => (false, 64),
            Self::U128 => (false, 128),
            Self::I8 => (true, 8),
            Self::I16 => (true, 16),
            Self::I32 => (true, 32),
            Self::I64 => (true, 64),
            Self::I128 => (true, 128),
            _ => return None,
        })
    }

    /// Describes the type in an error message.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Opaque(name) | Self::Newtype(name, _) => format!("`{name}`"),
            Self::Struct(name, _) => format!("the struct `{name}`"),
            Self::Enum(name, _) => format!("the enum `{name}`"),
            Self::Option(_) => "an option".into(),
            Self::List(_) => "a list".into(),
            Self::Map(..) => "a map".into(),
            Self::Follows(_) => "a stream".into(),
            Self::Gap(_) => "a field that may be absent".into(),
            Self::Tuple(parts) => format!("a tuple of {}", parts.len()),
            simple => format!("{simple:?}").to_lowercase(),
        }
    }
}

impl Member {
    /// Returns the name. If there are aliases, it is the first of all names in alphabetical order.
    #[must_use]
    pub fn name(&self) -> &str {
        self.names.first().map_or("", |name| name)
    }

    /// Returns the name and the aliases that a reader accepts.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(|name| &**name)
    }

    /// Returns the position of the field's type, or of the variant's content.
    #[must_use]
    pub fn node(&self) -> u32 {
        self.node
    }

    /// Returns `true` if a value can be read without this field. Known for schemas of [`MethodTypes::schema`] alone.
    ///
    /// [`MethodTypes::schema`]: crate::MethodTypes::schema
    #[must_use]
    pub fn has_default(&self) -> bool {
        self.default == HasDefault::Yes
    }

    /// Returns `true` if it is known that a value cannot be read without this field.
    #[must_use]
    pub fn is_required(&self) -> bool {
        self.default == HasDefault::No
    }

    /// Returns `true` for a variant of an enum with aliases: which names it has is not known.
    #[must_use]
    pub fn is_hidden(&self) -> bool {
        self.name().starts_with('?')
    }

    pub(in crate::codec) fn has_name(&self, name: &str) -> bool {
        self.names.iter().any(|known| **known == *name)
    }

    /// Returns the first of the name and the aliases for which `known` is `true`, so that the reading type accepts it.
    pub(in crate::codec) fn name_among(&self, mut known: impl FnMut(&str) -> bool) -> Option<&str> {
        self.names.iter().map(|name| &**name).find(|name| known(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_via_has_one_name_whether_or_not_the_compiler_writes_lifetimes() {
        for ty in ["wire::Via<wire::Postcard, alloc::Cow<str>>", "wire::Via<wire::Postcard, alloc::Cow<'_, str>>"] {
            assert_eq!(Shape::newtype(VIA, ty, 0), Shape::Newtype("Via<Postcard, Cow<str>>".into(), 0));
        }
    }
}
