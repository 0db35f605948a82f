//! Values that an actor has written with names, because a field was skipped, for example.

use std::fmt;

use actor_core::{DecodeContext, Postcard};
use bytes::Bytes;
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::{
    Invalid,
    postcard::{Reader, put_bytes, put_signed, put_unsigned, put_varint},
    types::{Node, Type},
};

/// A value of any type.
enum Tree {
    Unit,
    Some(Box<Tree>),
    Bool(bool),
    Unsigned(u128),
    Signed(i128),
    Float(f64),
    Text(String),
    Bytes(Vec<u8>),
    List(Vec<Tree>),
    Map(Vec<(Tree, Tree)>),
}

/// Takes the next value from `input` if it has names. Returns it in the compact encoding, and its type there.
pub(crate) fn without_names(ty: &Type, at: u32, input: &mut Reader<'_>) -> Result<Option<(Type, Vec<u8>)>, Invalid> {
    if !Postcard::is_named(input.0) || takes_no_bytes(ty, at, 0) {
        return Ok(None);
    }
    let (mut rest, mut trees, mut compact) = (Bytes::copy_from_slice(input.0), Vec::new(), Vec::new());
    let decoded = Postcard::decode_named(&mut rest, 1, &DecodeContext::new(()), &mut trees);
    decoded.map_err(|error| Invalid::new(error.to_string()))?;
    input.take(input.0.len() - rest.len())?;
    trees.iter().try_for_each(|tree| write(ty, at, tree, &mut compact))?;
    Ok(Some((ty.with_gaps(), compact)))
}

fn takes_no_bytes(ty: &Type, at: u32, depth: usize) -> bool {
    let is_empty = |part: u32| depth < 64 && takes_no_bytes(ty, part, depth + 1);
    match ty.node(at) {
        Node::Unit => true,
        Node::Tuple(parts) => parts.iter().copied().all(is_empty),
        Node::Struct(_, fields) => fields.iter().map(|field| field.node).all(is_empty),
        _ => false,
    }
}

fn write(ty: &Type, at: u32, tree: &Tree, out: &mut Vec<u8>) -> Result<(), Invalid> {
    let other = || Invalid::new("the type's `Serialize` writes something else than its `Deserialize` reads");
    let signed = |tree: &Tree| match tree {
        Tree::Signed(number) => Ok(*number),
        Tree::Unsigned(number) => i128::try_from(*number).map_err(|_| other()),
        _ => Err(other()),
    };
    match (ty.node(at), tree) {
        (Node::Unit, _) => {}
        (Node::Bool, Tree::Bool(value)) => out.push((*value).into()),
        (Node::Unsigned(bits) | Node::Fixed { is_signed: false, bits, .. }, Tree::Unsigned(number)) => {
            put_unsigned(*number, *bits, out)?;
        }
        (Node::Signed(bits) | Node::ZigZag(bits) | Node::Fixed { is_signed: true, bits, .. }, _) => {
            put_signed(signed(tree)?, *bits, out)?;
        }
        (Node::F32, Tree::Float(number)) => out.extend((*number as f32).to_le_bytes()),
        (Node::F64, Tree::Float(number)) => out.extend(number.to_le_bytes()),
        (Node::Char | Node::String, Tree::Text(text)) => put_bytes(text.as_bytes(), out),
        (Node::Bytes, Tree::Bytes(bytes)) => put_bytes(bytes, out),
        (Node::Bytes, Tree::List(bytes)) => {
            put_varint(bytes.len() as u128, out);
            bytes.iter().try_for_each(|byte| put_unsigned(signed(byte)?.cast_unsigned(), 8, out))?;
        }
        (Node::Option(_), Tree::Unit) => out.push(0),
        (Node::Option(inner), _) => {
            out.push(1);
            write(ty, *inner, if let Tree::Some(content) = tree { content } else { tree }, out)?;
        }
        (Node::List(element), Tree::List(elements)) => {
            put_varint(elements.len() as u128, out);
            elements.iter().try_for_each(|tree| write(ty, *element, tree, out))?;
        }
        (Node::Tuple(parts), Tree::List(elements)) if parts.len() == elements.len() => {
            parts.iter().zip(elements).try_for_each(|(part, tree)| write(ty, *part, tree, out))?;
        }
        (Node::Map(key, value), Tree::Map(entries)) => {
            put_varint(entries.len() as u128, out);
            entries
                .iter()
                .try_for_each(|entry| write(ty, *key, &entry.0, out).and_then(|()| write(ty, *value, &entry.1, out)))?;
        }
        (Node::Struct(_, fields), Tree::Map(entries)) => {
            for field in fields {
                let entry = entries.iter().find(|(key, _)| matches!(key, Tree::Text(name) if field.has_name(name)));
                out.push(entry.is_some().into());
                if let Some((_, tree)) = entry {
                    write(ty, field.node, tree, out).map_err(|error| error.within(field.name()))?;
                }
            }
        }
        (Node::Enum(_, variants), _) => {
            let (name, content) = match tree {
                Tree::Text(name) => (name, &Tree::Unit),
                Tree::Map(entries) => match &entries[..] {
                    [(Tree::Text(name), content)] => (name, content),
                    _ => return Err(other()),
                },
                _ => return Err(other()),
            };
            let (number, variant) = (0..).zip(variants).find(|(_, known)| known.has_name(name)).ok_or_else(other)?;
            put_varint(number, out);
            write(ty, variant.node, content, out)?;
        }
        _ => return Err(other()),
    }
    Ok(())
}

impl<'de> Deserialize<'de> for Tree {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Anything)
    }
}

struct Anything;

macro_rules! simple {
    ($($visit:ident $ty:ty => $variant:ident,)*) => {$(
        fn $visit<E: Error>(self, value: $ty) -> Result<Tree, E> {
            Ok(Tree::$variant(value.into()))
        }
    )*};
}

impl<'de> Visitor<'de> for Anything {
    type Value = Tree;

    simple! {
        visit_bool bool => Bool,
        visit_u64 u64 => Unsigned,
        visit_u128 u128 => Unsigned,
        visit_i64 i64 => Signed,
        visit_i128 i128 => Signed,
        visit_f64 f64 => Float,
        visit_str &str => Text,
        visit_bytes &[u8] => Bytes,
    }

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_unit<E: Error>(self) -> Result<Tree, E> {
        Ok(Tree::Unit)
    }

    fn visit_none<E: Error>(self) -> Result<Tree, E> {
        Ok(Tree::Unit)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Tree, D::Error> {
        Tree::deserialize(deserializer).map(|content| Tree::Some(content.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Tree, A::Error> {
        std::iter::from_fn(|| elements.next_element().transpose()).collect::<Result<_, _>>().map(Tree::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Tree, A::Error> {
        std::iter::from_fn(|| entries.next_entry().transpose()).collect::<Result<_, _>>().map(Tree::Map)
    }
}
