//! Decides whether values of one type can be read as another one.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{collections::HashSet, fmt};

use super::shape::{Finding, HasDefault, Member, Quirk, Schema, Shape};

/// A peer chooses the writer's schema, so the time that the comparison takes has a limit: pairs of types and names.
const WORK_MAX: usize = 1_000_000;
const DEPTH_MAX: usize = 128;

/// A difference between two versions of a method that cannot be bridged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    path: String,
    why: String,
}

impl Mismatch {
    pub(super) fn new(path: &str, why: impl Into<String>) -> Self {
        Self { path: path.into(), why: why.into() }
    }

    pub(super) fn in_result(self) -> Self {
        Self { why: format!("{} (in the result)", self.why), ..self }
    }

    /// Returns `true` if the difference is inside a type, and not visible in the method's signature.
    #[must_use]
    pub fn is_inside(&self) -> bool {
        self.path.contains(['.', ':'])
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path, self.why)
    }
}

/// Compares the types of a value. `path` names the value in an error. `reader` has to tell which fields have defaults.
///
/// Returns the writer's schema with what the reader needs to know of it, or `None` if both write the same bytes.
///
/// If both nodes `have_names`, parts that are always written with them need no comparison.
pub(super) fn compare(
    writer: &Schema,
    reader: &Schema,
    path: &str,
    have_names: bool,
) -> Result<Option<Schema>, Mismatch> {
    let parts = vec![Part::default(); writer.nodes.len()];
    let mut comparison =
        Comparison { writer, reader, have_names, compared: HashSet::new(), parts, hidden: None, work: 0, depth: 0 };
    comparison.compare(0, 0, path)?;
    comparison.spread_changes(path)?;
    if !comparison.parts.iter().any(|part| part.has_changed) {
        return Ok(None);
    }
    if let Some(path) = comparison.hidden {
        return Err(Mismatch::new(&path, "its structure is unknown, so the rest of the value must be the same"));
    }
    let findings = comparison.parts.iter().map(Part::finding).collect();
    Ok(Some(Schema { findings, ..Schema::of(writer.nodes.clone()) }))
}

struct Comparison<'a> {
    writer: &'a Schema,
    reader: &'a Schema,
    have_names: bool,
    compared: HashSet<(u32, u32)>,
    /// What was found out about each node of the writer.
    parts: Vec<Part>,
    /// A place that can be read only if the whole value has not changed.
    hidden: Option<String>,
    work: usize,
    depth: usize,
}

/// A node of the writer. The reader may have several types for it.
#[derive(Default, Clone, Copy)]
struct Part {
    is_compared: bool,
    has_changed: bool,
    /// `true` if the reader may not know the first name of a field.
    has_unknown: bool,
}

impl Part {
    fn finding(&self) -> Finding {
        match self {
            // It is read only to pass over it.
            Self { is_compared: false, .. } => Finding::Nothing,
            Self { has_changed: false, .. } => Finding::Same,
            Self { has_unknown: false, .. } => Finding::Known,
            Self { .. } => Finding::Nothing,
        }
    }
}

impl Comparison<'_> {
    fn compare(&mut self, writer: u32, reader: u32, path: &str) -> Result<(), Mismatch> {
        if !self.compared.insert((writer, reader)) {
            return Ok(());
        }
        self.depth = self.depth.saturating_add(1);
        self.work(1, path)?;
        self.note(writer, |part| part.is_compared = true);
        self.compare_shapes(writer, reader, path)?;
        self.depth = self.depth.saturating_sub(1);
        Ok(())
    }

    fn note(&mut self, writer: u32, note: impl FnOnce(&mut Part)) {
        self.parts.get_mut(writer as usize).map(note);
    }

    /// Notes that a part has changed if something in it has.
    fn spread_changes(&mut self, path: &str) -> Result<(), Mismatch> {
        let has_changed = |parts: &[Part], node: u32| parts.get(node as usize).is_some_and(|part| part.has_changed);
        let mut goes_on = true;
        while std::mem::take(&mut goes_on) {
            self.work(self.parts.len(), path)?;
            // Parts usually come after what they are a part of.
            for node in (0..self.parts.len() as u32).rev() {
                let mut parts = self.writer.shape(node).parts();
                if !has_changed(&self.parts, node) && parts.any(|part| has_changed(&self.parts, part)) {
                    self.note(node, |part| part.has_changed = true);
                    goes_on = true;
                }
            }
        }
        Ok(())
    }

    fn work(&mut self, work: usize, path: &str) -> Result<(), Mismatch> {
        self.work = self.work.saturating_add(work);
        if self.work > WORK_MAX || self.depth > DEPTH_MAX {
            return Err(Mismatch::new(path, "the types are too large to compare"));
        }
        Ok(())
    }

    fn compare_shapes(&mut self, at_writer: u32, at_reader: u32, path: &str) -> Result<(), Mismatch> {
        let (writer, reader) = (self.writer.shape(at_writer), self.reader.shape(at_reader));
        let is_named = self.writer.has(at_writer, Quirk::AsksAlways) || self.reader.has(at_reader, Quirk::AsksAlways);
        match (writer, reader) {
            (Shape::Opaque(theirs), Shape::Opaque(ours)) if theirs == ours && is_named && self.have_names => Ok(()),
            (Shape::Opaque(theirs), Shape::Opaque(ours)) if theirs == ours => {
                self.hidden.get_or_insert_with(|| path.into());
                Ok(())
            }
            (Shape::Newtype(theirs, a), Shape::Newtype(ours, b)) if theirs == ours => self.compare(*a, *b, path),
            (Shape::Newtype(..), Shape::Newtype(..)) => Err(other_type(writer, reader, path)),
            (Shape::Newtype(_, inner), _) => self.compare(*inner, at_reader, path),
            (_, Shape::Newtype(_, inner)) => self.compare(at_writer, *inner, path),
            (Shape::Option(a), Shape::Option(b))
            | (Shape::List(a), Shape::List(b))
            | (Shape::Follows(a), Shape::Follows(b)) => self.compare(*a, *b, path),
            (Shape::Map(a, b), Shape::Map(x, y)) => {
                self.compare(*a, *x, path)?;
                self.compare(*b, *y, path)
            }
            (Shape::Tuple(theirs), Shape::Tuple(ours)) if theirs.len() == ours.len() => {
                let parts = theirs.iter().zip(ours).enumerate();
                parts.into_iter().try_for_each(|(index, (a, b))| self.compare(*a, *b, &format!("{path}.{index}")))
            }
            (Shape::Struct(_, theirs), Shape::Struct(name, ours)) => {
                self.compare_members(theirs, ours, (at_writer, reader), path)?;
                ours.iter().try_for_each(|ours| self.field(theirs, ours, &format!("{name}.{}", ours.name())))
            }
            (Shape::Enum(_, theirs), Shape::Enum(name, ours)) => {
                self.compare_members(theirs, ours, (at_writer, reader), path)?;
                // A variant that this program does not know fails only the messages that contain it.
                let known = theirs.iter().filter_map(|theirs| Some((theirs, common(ours, theirs)?)));
                known.into_iter().try_for_each(|(theirs, ours)| {
                    self.compare(theirs.node, ours.node, &format!("{name}::{}", ours.name()))
                })
            }
            _ if writer == reader && writer.parts().next().is_none() => Ok(()),
            _ if is_byte_string(self.writer, writer) && is_byte_string(self.reader, reader) => Ok(()),
            // An option that was added, or taken away. If there is no value then, reading it fails.
            (_, Shape::Option(inner)) => {
                self.note(at_writer, |part| part.has_changed = true);
                self.compare(at_writer, *inner, path)
            }
            (Shape::Option(inner), _) => {
                self.note(at_writer, |part| part.has_changed = true);
                self.compare(*inner, at_reader, path)
            }
            _ if is_wider(reader, writer) => {
                self.note(at_writer, |part| part.has_changed = true);
                Ok(())
            }
            _ => Err(other_type(writer, reader, path)),
        }
    }

    /// Compares the names of fields or variants.
    fn compare_members(
        &mut self,
        theirs: &[Member],
        ours: &[Member],
        (writer, reader): (u32, &Shape),
        path: &str,
    ) -> Result<(), Mismatch> {
        self.work(theirs.len().saturating_mul(ours.len()), path)?;
        let is_same = |(theirs, ours): (&Member, &Member)| theirs.names.iter().any(|name| ours.has_name(name));
        let has_changed = theirs.len() != ours.len() || !theirs.iter().zip(ours).all(is_same);
        let has_unknown =
            theirs.iter().any(|theirs| common(ours, theirs).is_none_or(|ours| !ours.has_name(theirs.name())));
        self.note(writer, |part| {
            part.has_changed |= has_changed;
            part.has_unknown |= has_unknown;
        });
        if ours.iter().chain(theirs).any(Member::is_hidden) {
            self.hidden
                .get_or_insert_with(|| format!("{path} ({}, which has variants with aliases)", reader.describe()));
        }
        // If every field has a default, values of an unrelated type could be read, too.
        let has_common = theirs.iter().any(|theirs| common(ours, theirs).is_some());
        if theirs.is_empty() || ours.is_empty() || has_common {
            Ok(())
        } else {
            Err(other_type(self.writer.shape(writer), reader, path))
        }
    }

    fn field(&mut self, theirs: &[Member], ours: &Member, path: &str) -> Result<(), Mismatch> {
        match common(theirs, ours) {
            Some(theirs) => self.compare(theirs.node, ours.node, path),
            None if ours.default == HasDefault::No => {
                Err(Mismatch::new(path, "the peer does not send this field, and it has no default"))
            }
            None => Ok(()),
        }
    }
}

/// Finds the member that goes by a name of `wanted`.
fn common<'a>(members: &'a [Member], wanted: &Member) -> Option<&'a Member> {
    members.iter().find(|member| wanted.names.iter().any(|name| member.has_name(name)))
}

fn other_type(writer: &Shape, reader: &Shape, path: &str) -> Mismatch {
    Mismatch::new(path, format!("the peer sends {}, but this program expects {}", writer.describe(), reader.describe()))
}

/// A list of bytes is written like a byte string.
fn is_byte_string(schema: &Schema, shape: &Shape) -> bool {
    match shape {
        Shape::Bytes => true,
        Shape::List(element) => *schema.shape(*element) == Shape::U8,
        _ => false,
    }
}

/// Returns `true` if every number of one type is a number of the other one.
fn is_wider(wide: &Shape, narrow: &Shape) -> bool {
    let (Some((can_be_negative, wide)), Some((is_negative, narrow))) = (wide.integer(), narrow.integer()) else {
        return false;
    };
    wide > narrow && (can_be_negative || !is_negative)
}
