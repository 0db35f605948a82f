//! The types of a method, as JSON and Protocol Buffers need them: without newtypes, and with a number for each field.

use actor_core::{Member as SchemaMember, Schema, Shape};

/// The type of one value: a list of nodes that refer to each other by index. The whole value is at 0.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Type {
    nodes: Vec<Node>,
    /// `true` if a byte before each field of a result tells whether the field is there.
    pub(crate) has_gaps: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Node {
    Unit,
    Bool,
    /// An integer with this number of bits.
    Unsigned(u32),
    Signed(u32),
    /// A signed integer in the format of `sint32` and `sint64`. Only services that others have written use it.
    ZigZag(u32),
    /// An integer with this number of bits in the format of `fixed32`, or that of `fixed64` if it is long.
    Fixed {
        is_signed: bool,
        bits: u32,
        is_long: bool,
    },
    F32,
    F64,
    Char,
    String,
    Bytes,
    Option(u32),
    List(u32),
    Map(u32, u32),
    Tuple(Vec<u32>),
    Struct(Box<str>, Vec<Member>),
    Enum(Box<str>, Vec<Member>),
    /// The items of a stream.
    Stream(u32),
}

/// A field of a struct, or a variant of an enum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Member {
    /// The name, followed by its aliases.
    pub(crate) names: Vec<Box<str>>,
    pub(crate) number: u32,
    pub(crate) node: u32,
    /// `true` for a field that a caller may leave out. A byte before it tells the actor whether it is there.
    pub(crate) has_default: bool,
}

impl Member {
    pub(crate) fn name(&self) -> &str {
        self.names.first().map_or("", |name| name)
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.names.iter().any(|known| **known == *name)
    }
}

impl Type {
    /// Translates the structure of a type.
    ///
    /// # Errors
    /// Returns a reason if there is a part that other languages cannot express.
    pub(crate) fn new(schema: &Schema) -> Result<Self, String> {
        let mut translation = Translation { schema, known: Vec::new(), nodes: Vec::new() };
        translation.add(0)?;
        Ok(Self::of_nodes(translation.nodes))
    }

    /// Creates a type from its parts, which may refer to each other.
    pub(crate) fn of_nodes(nodes: Vec<Node>) -> Self {
        Self { nodes, has_gaps: false }
    }

    /// Returns the type of a value that may lack fields.
    pub(crate) fn with_gaps(&self) -> Self {
        Self { nodes: self.nodes.clone(), has_gaps: true }
    }

    pub(crate) fn node(&self, at: u32) -> &Node {
        self.nodes.get(at as usize).unwrap_or(&Node::Unit)
    }

    /// Returns the item of a stream, if the whole value is one.
    pub(crate) fn item(&self) -> Option<u32> {
        match self.node(0) {
            Node::Stream(item) => Some(*item),
            _ => None,
        }
    }

    /// Returns `true` if a stream is inside another value, where other protocols cannot carry it.
    pub(crate) fn hides_stream(&self) -> bool {
        self.nodes.iter().skip(1).any(|node| matches!(node, Node::Stream(_)))
    }

    /// Returns the element of a tuple whose elements all have one type, as in an array.
    pub(crate) fn element(&self, parts: &[u32]) -> Option<u32> {
        let first = *parts.first()?;
        parts.iter().all(|part| self.is_same(first, *part, 0)).then_some(first)
    }

    /// Returns one part as a type of its own. Equal parts of two types are equal.
    pub(crate) fn part(&self, at: u32) -> Self {
        let (mut known, mut nodes) = (Vec::new(), Vec::new());
        self.copy(at, &mut known, &mut nodes);
        Self::of_nodes(nodes)
    }

    fn copy(&self, at: u32, known: &mut Vec<(u32, u32)>, nodes: &mut Vec<Node>) -> u32 {
        if let Some((_, copy)) = known.iter().find(|(known, _)| *known == at) {
            return *copy;
        }
        let position = nodes.len() as u32;
        known.push((at, position));
        nodes.push(Node::Unit);
        let mut node = self.node(at).clone();
        let parts: Vec<&mut u32> = match &mut node {
            Node::Option(inner) | Node::List(inner) | Node::Stream(inner) => vec![inner],
            Node::Map(key, value) => vec![key, value],
            Node::Tuple(parts) => parts.iter_mut().collect(),
            Node::Struct(_, members) | Node::Enum(_, members) => {
                members.iter_mut().map(|member| &mut member.node).collect()
            }
            _ => Vec::new(),
        };
        for part in parts {
            *part = self.copy(*part, known, nodes);
        }
        if let Some(place) = nodes.get_mut(position as usize) {
            *place = node;
        }
        position
    }

    /// Returns `true` if all variants of an enum are names alone.
    pub(crate) fn is_plain(&self, variants: &[Member]) -> bool {
        variants.iter().all(|variant| *self.node(variant.node) == Node::Unit)
    }

    fn is_same(&self, a: u32, b: u32, depth: usize) -> bool {
        let is_same = |a: &u32, b: &u32| depth < 64 && self.is_same(*a, *b, depth + 1);
        if a == b {
            return true;
        }
        match (self.node(a), self.node(b)) {
            (Node::Option(a), Node::Option(b)) | (Node::List(a), Node::List(b)) => is_same(a, b),
            (Node::Map(a, x), Node::Map(b, y)) => is_same(a, b) && is_same(x, y),
            (Node::Tuple(a), Node::Tuple(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b)),
            // Named types have one node each.
            (Node::Struct(..) | Node::Enum(..) | Node::Stream(_), _) => false,
            (a, b) => a == b,
        }
    }
}

struct Translation<'a> {
    schema: &'a Schema,
    /// The nodes of the schema that were translated, each with its new position.
    known: Vec<(u32, u32)>,
    nodes: Vec<Node>,
}

impl Translation<'_> {
    fn add(&mut self, mut at: u32) -> Result<u32, String> {
        while let Shape::Newtype(_, inner) = self.schema.shape(at) {
            at = *inner;
        }
        if let Some((_, known)) = self.known.iter().find(|(known, _)| *known == at) {
            return Ok(*known);
        }
        let position = self.nodes.len() as u32;
        self.known.push((at, position));
        self.nodes.push(Node::Unit);
        let node = match self.schema.shape(at) {
            Shape::Unit => Node::Unit,
            Shape::Bool => Node::Bool,
            Shape::U8 => Node::Unsigned(8),
            Shape::U16 => Node::Unsigned(16),
            Shape::U32 => Node::Unsigned(32),
            Shape::U64 => Node::Unsigned(64),
            Shape::U128 => Node::Unsigned(128),
            Shape::I8 => Node::Signed(8),
            Shape::I16 => Node::Signed(16),
            Shape::I32 => Node::Signed(32),
            Shape::I64 => Node::Signed(64),
            Shape::I128 => Node::Signed(128),
            Shape::F32 => Node::F32,
            Shape::F64 => Node::F64,
            Shape::Char => Node::Char,
            Shape::String => Node::String,
            Shape::Bytes => Node::Bytes,
            Shape::Option(inner) => Node::Option(self.add(*inner)?),
            Shape::List(element) if self.is_byte(*element) => Node::Bytes,
            Shape::List(element) => Node::List(self.add(*element)?),
            Shape::Map(key, value) => Node::Map(self.add(*key)?, self.add(*value)?),
            Shape::Tuple(parts) => match self.stream(parts) {
                Some(item) => Node::Stream(self.add(item)?),
                None => Node::Tuple(parts.iter().map(|part| self.add(*part)).collect::<Result<_, _>>()?),
            },
            Shape::Struct(name, _) if **name == *"ActorId" => {
                return Err("it contains a reference to an actor, which only nodes can use".into());
            }
            Shape::Struct(name, fields) => Node::Struct(name.clone(), self.members(name, fields)?),
            Shape::Enum(name, variants) => Node::Enum(name.clone(), self.members(name, variants)?),
            Shape::Opaque(name) => return Err(format!("the structure of `{name}` is not known")),
            other => return Err(format!("{other:?} has no counterpart")),
        };
        if let Some(place) = self.nodes.get_mut(position as usize) {
            *place = node;
        }
        Ok(position)
    }

    fn is_byte(&self, mut at: u32) -> bool {
        while let Shape::Newtype(_, inner) = self.schema.shape(at) {
            at = *inner;
        }
        *self.schema.shape(at) == Shape::U8
    }

    /// A stream is written as its position among the streams of the message, followed by its items.
    fn stream(&self, parts: &[u32]) -> Option<u32> {
        match parts {
            [_, items] => match self.schema.shape(*items) {
                Shape::Follows(item) => Some(*item),
                _ => None,
            },
            _ => None,
        }
    }

    fn members(&mut self, ty: &str, members: &[SchemaMember]) -> Result<Vec<Member>, String> {
        let mut translated: Vec<Member> = Vec::with_capacity(members.len());
        for member in members {
            if member.is_hidden() {
                return Err(format!("the names of the variants of `{ty}` are not known, because some have aliases"));
            }
            let number = number(member.name());
            if let Some(other) = translated.iter().find(|other| other.number == number) {
                let (name, other) = (member.name(), other.name());
                return Err(format!("`{name}` and `{other}` of `{ty}` have the same number; rename one of them"));
            }
            let names = member.names().map(Into::into).collect();
            let (node, has_default) = (self.add(member.node())?, member.has_default());
            translated.push(Member { names, number, node, has_default });
        }
        Ok(translated)
    }
}

/// Returns the number by which Protocol Buffers know a field.
///
/// It depends on the name alone, so it stays when a struct grows or is reordered. It is the name's 32-bit FNV-1a hash,
/// folded to 25 bits. The first 20,000 numbers are left free: some of them are reserved.
pub(crate) fn number(name: &str) -> u32 {
    const FREE: u32 = 20_000;
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    let folded = (hash >> 25) ^ (hash & 0x01ff_ffff);
    if folded < FREE { folded + FREE } else { folded }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_depends_on_the_name_alone_and_never_changes() {
        // Clients are compiled with these numbers.
        assert_eq!(["name", "value", "id"].map(number), [20_561_312, 6_214_635, 20_474_619]);
        for name in ["", "a", "name", "a_long_name_of_a_field"] {
            assert!((20_000..1 << 25).contains(&number(name)), "{name}");
        }
    }
}
