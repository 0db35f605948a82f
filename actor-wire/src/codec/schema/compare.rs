//! Decides whether values of one type can be read as another one.

#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{collections::HashSet, fmt};

use super::{
    notes::Note,
    shape::{Finding, HasDefault, Member, Quirk, Schema, Shape},
};
use crate::{assumptions::type_names, codec::named::may_be_renamed};

/// A peer chooses the writer's schema, so the time that the comparison takes has a limit: pairs of types and names.
const WORK_MAX: usize = 1_000_000;
const DEPTH_MAX: usize = 128;

/// A difference between two versions of a method that cannot be bridged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    path: String,
    why: String,
    cure: Cure,
}

/// How a program avoids a [`Mismatch`].
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cure {
    /// Keep the type as it was.
    KeepType,
    /// Give the field a default.
    Default,
    /// Keep the name of a renamed field, or keep a removed field. The mismatch says so itself.
    KeepField,
    /// Declare the field before those of opaque types.
    MoveField,
    /// Keep the variant, or its former name.
    KeepVariant,
    /// Let the readers accept unknown variants before a new one is sent.
    OpenEnum,
    /// Make the parameter an `Option`.
    OptionalParameter,
    /// Keep the parameters in their order.
    KeepOrder,
}

impl Mismatch {
    pub(super) fn new(path: &str, why: impl Into<String>) -> Self {
        Self { path: path.into(), why: why.into(), cure: Cure::KeepType }
    }

    pub(super) fn cured_by(self, cure: Cure) -> Self {
        Self { cure, ..self }
    }

    pub(super) fn in_result(self) -> Self {
        Self { why: format!("{} (in the result)", self.why), ..self }
    }

    /// Names the two sides, for a reader who is on neither of them.
    #[cfg(feature = "interface-text")]
    pub(super) fn between(self, writer: &str, reader: &str) -> Self {
        Self { why: self.why.replace("the peer", writer).replace("this program", reader), ..self }
    }

    /// Returns `true` if the difference is inside a type, and not visible in the method's signature.
    #[must_use]
    pub fn is_inside(&self) -> bool {
        self.cure == Cure::KeepField || self.path.contains(['.', ':'])
    }

    #[doc(hidden)]
    #[must_use]
    pub fn cure(&self) -> Cure {
        self.cure
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.path, self.why)
    }
}

/// Whether a comparison is the last chance to refuse a call before its method runs.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Chance {
    /// A value that cannot be read would fail after its method has run. So a variant that cannot be read refuses all calls.
    Last,
    NotLast,
    /// The value is a stored result, so its writer cannot be corrected. A field that may have been renamed gets its default.
    Stored,
    /// Like `Last`, and each value of the writer has to be readable, also with any variant and with `None`.
    #[cfg_attr(not(feature = "interface-text"), allow(dead_code, reason = "only tests ask that much"))]
    EveryValue,
    /// Like `EveryValue`, for the state of an entity. A store's reader does not bridge the length of a tuple as a node does.
    #[cfg_attr(not(feature = "interface-text"), allow(dead_code, reason = "only tests compare states"))]
    EveryState,
    /// Like `EveryState`, for a state that other versions have followed. They may have replaced any of its fields.
    #[cfg_attr(not(feature = "interface-text"), allow(dead_code, reason = "only tests compare states"))]
    EarlierState,
    /// Like `Last`, for the clients of a gateway, whose messages depend on the length of a tuple.
    #[cfg_attr(not(feature = "interface-text"), allow(dead_code, reason = "only tests ask that much"))]
    Gateway,
}

impl Chance {
    fn is_last(self) -> bool {
        !matches!(self, Self::NotLast | Self::Stored)
    }

    fn needs_every_value(self) -> bool {
        matches!(self, Self::EveryValue | Self::EveryState | Self::EarlierState)
    }

    /// Returns `true` if the reader can pass over the last fields of a tuple, and read a single value as its first one.
    fn bridges_tuples(self) -> bool {
        !matches!(self, Self::EveryState | Self::EarlierState | Self::Gateway)
    }
}

/// Compares the types of a value. `path` names the value in an error. `reader` has to tell which fields have defaults.
///
/// Returns the writer's schema with a `Finding` for each node, or `None` if both write the same bytes.
pub(super) fn compare(
    writer: &Schema,
    reader: &Schema,
    path: &str,
    chance: Chance,
) -> Result<Option<Schema>, Mismatch> {
    let have_notes = writer.notes.is_some() && reader.notes.is_some();
    let has_outline = writer.outline().or(reader.outline()).is_some();
    if have_notes && writer.outline().is_some() && writer.outline() != reader.outline() {
        let why = "it has a struct whose `Deserialize` has no `visit_map`, so it must be the same in both versions";
        return Err(Mismatch::new(path, why));
    }
    // The nodes hide the names of variants with aliases. The notes have them, and they are used if both sides know all.
    let revealed = if have_notes { writer.with_variants_named().zip(reader.with_variants_named()) } else { None };
    let (writer, reader) = revealed.as_ref().map_or((writer, reader), |(writer, reader)| (writer, reader));
    let mut comparison = Comparison {
        writer,
        reader,
        chance,
        unknown_has_names: have_notes && !has_outline,
        compared: HashSet::new(),
        parts: vec![Part::default(); writer.nodes.len()],
        hidden: None,
        work: 0,
        depth: 0,
    };
    comparison.compare(0, 0, path)?;
    // An alias that the reader lacks counts as a change, unless the value is only readable without any change.
    if comparison.hidden.is_none() {
        for part in &mut comparison.parts {
            if part.has_other_names {
                part.has_changed = true;
            }
        }
    }
    comparison.spread_changes(path)?;
    if !comparison.parts.iter().any(|part| part.has_changed) {
        return Ok(None);
    }
    if let Some(path) = comparison.hidden {
        return Err(Mismatch::new(&path, "its structure is unknown, so the rest of the value must be the same"));
    }
    if comparison.parts.iter().any(|part| part.is_first && part.is_whole) {
        return Err(Mismatch::new(path, "a tuple in it is read as two different types"));
    }
    let written = if comparison.unknown_has_names { writer.without_tagged_contents() } else { writer.clone() };
    let nodes = written.nodes;
    let mut findings: Vec<_> = comparison.parts.iter().map(Part::finding).collect();
    findings.resize(nodes.len(), Finding::Nothing);
    Ok(Some(Schema { findings, ..Schema::of(nodes) }))
}

struct Comparison<'a> {
    writer: &'a Schema,
    reader: &'a Schema,
    chance: Chance,
    /// `true` if the writer sends a value with names when that reaches a part of unknown structure. Posts that versions
    /// before 0.1.2 have stored have names only where the compact encoding fails.
    unknown_has_names: bool,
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
    /// `true` if the reader does not know each alias. A value with names may have any of them.
    has_other_names: bool,
    /// `true` if the reader takes the node without a comparison.
    is_unchecked: bool,
    /// How a tuple is read: as a tuple, as one with fewer fields, or as its first field.
    is_whole: bool,
    is_longer: bool,
    is_first: bool,
    /// `true` if it is read as the first field of a tuple.
    is_alone: bool,
}

impl Part {
    /// Returns what the reader has to know of this node when it reads a value.
    fn finding(&self) -> Finding {
        match self {
            Self { is_first: true, .. } => Finding::First,
            Self { is_longer: true, .. } => Finding::Longer,
            Self { is_alone: true, .. } => Finding::Alone,
            // It is read only to pass over it, or by a type of unknown structure.
            Self { is_compared: false, .. } | Self { is_unchecked: true, .. } => Finding::Nothing,
            Self { has_changed: false, .. } => Finding::Same,
            Self { has_unknown: false, .. } => Finding::Known,
            Self { .. } => Finding::Nothing,
        }
    }
}

impl Comparison<'_> {
    /// Compares a node of the writer with one of the reader. Each pair is compared once, so recursive types come to an end.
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

    /// Updates what was found out about a node of the writer.
    fn note(&mut self, writer: u32, note: impl FnOnce(&mut Part)) {
        if let Some(part) = self.parts.get_mut(writer as usize) {
            note(part);
        }
    }

    /// Notes that a part has changed if something in it has.
    fn spread_changes(&mut self, path: &str) -> Result<(), Mismatch> {
        let has_changed = |parts: &[Part], node: u32| parts.get(node as usize).is_some_and(|part| part.has_changed);
        let mut goes_on = true;
        while goes_on {
            goes_on = false;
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

    /// Counts work, and fails once the comparison has taken too much of it, or is too deep.
    fn work(&mut self, work: usize, path: &str) -> Result<(), Mismatch> {
        self.work = self.work.saturating_add(work);
        if self.work > WORK_MAX || self.depth > DEPTH_MAX {
            return Err(Mismatch::new(path, "the types are too large to compare"));
        }
        Ok(())
    }

    /// Decides whether the writer's shape can be read as the reader's, and notes what the reader has to bridge.
    fn compare_shapes(&mut self, at_writer: u32, at_reader: u32, path: &str) -> Result<(), Mismatch> {
        let writer = self.writer.shape(at_writer);
        let reader = self.reader.shape(at_reader);
        let is_named = self.writer.has(at_writer, Quirk::AsksAlways) || self.reader.has(at_reader, Quirk::AsksAlways);
        // Without its notes, fewer changes are known to be safe for the reader.
        let has_notes = self.reader.notes.is_some();
        let bridges_tuples = has_notes && self.chance.bridges_tuples();
        match (writer, reader) {
            _ if self.writer.has_note(at_writer, &Note::Entries)
                && !self.reader.has_note(at_reader, &Note::Entries) =>
            {
                Err(Mismatch::new(path, "a `Table` or a `Log` cannot be read as another type"))
            }
            (Shape::Opaque(theirs), Shape::Opaque(ours)) if theirs == ours && is_named => Ok(()),
            (Shape::Opaque(theirs), Shape::Opaque(ours))
                if theirs != ours && self.chance.needs_every_value() && self.may_be_the_same(at_writer, at_reader) =>
            {
                let why =
                    format!("the peer has `{theirs}` and this program `{ours}`, whose structures cannot be compared");
                Err(Mismatch::new(path, why))
            }
            (Shape::Opaque(_), _) | (_, Shape::Opaque(_)) if self.may_be_the_same(at_writer, at_reader) => {
                self.leave_unchecked(at_writer, path)
            }
            (Shape::Opaque(theirs), Shape::Opaque(ours)) if theirs == ours => {
                self.hidden.get_or_insert_with(|| path.into());
                Ok(())
            }
            (Shape::Newtype(theirs, _), Shape::Newtype(ours, _)) if writer.is_via() && reader.is_via() => {
                if theirs == ours { Ok(()) } else { Err(other_type(writer, reader, path)) }
            }
            // A `Via` is never unwrapped, because plain bytes lack its encoding.
            (_, Shape::Newtype(_, inner)) if writer.is_via() => self.compare(at_writer, *inner, path),
            (Shape::Newtype(_, inner), _) if reader.is_via() => self.compare(*inner, at_reader, path),
            (Shape::Newtype(theirs, a), Shape::Newtype(ours, b)) if theirs == ours || has_notes => {
                self.compare(*a, *b, path)
            }
            (Shape::Newtype(..), Shape::Newtype(..)) => Err(other_type(writer, reader, path)),
            (Shape::Newtype(_, inner), _) if !writer.is_via() => self.compare(*inner, at_reader, path),
            (_, Shape::Newtype(_, inner)) if !reader.is_via() => self.compare(at_writer, *inner, path),
            (Shape::Option(a), Shape::Option(b))
            | (Shape::List(a), Shape::List(b))
            | (Shape::Follows(a), Shape::Follows(b)) => self.compare(*a, *b, path),
            (Shape::Map(a, b), Shape::Map(x, y)) => {
                self.compare(*a, *x, path)?;
                self.compare(*b, *y, path)
            }
            (Shape::Tuple(theirs), Shape::Tuple(ours)) => {
                let is_longer =
                    bridges_tuples && theirs.len() > ours.len() && self.writer.may_end_at(at_writer, ours.len());
                let is_shorter = self.chance != Chance::Gateway
                    && theirs.len() < ours.len()
                    && self.reader.may_end_at(at_reader, theirs.len());
                if theirs.len() != ours.len() && !is_longer && !is_shorter {
                    return Err(other_type(writer, reader, path));
                }
                self.note(at_writer, |part| {
                    part.is_whole = true;
                    part.is_longer |= is_longer;
                    part.has_changed |= is_longer || is_shorter;
                });
                for (index, (theirs, ours)) in theirs.iter().zip(ours).enumerate() {
                    self.compare(*theirs, *ours, &format!("{path}.{index}"))?;
                }
                Ok(())
            }
            (Shape::Struct(_, theirs), Shape::Struct(name, ours)) => {
                self.compare_members(theirs, ours, (at_writer, reader), path)?;
                let at = (at_writer, at_reader);
                // The fields of a variant have no type of their own.
                let name = if name.is_empty() { path } else { name };
                for field in ours {
                    self.field(at, field, &format!("{name}.{}", field.name()))?;
                }
                self.refuse_renaming(theirs, ours, name)
            }
            (Shape::Enum(_, theirs), Shape::Enum(name, ours)) => {
                self.compare_members(theirs, ours, (at_writer, reader), path)?;
                // A variant that this program does not know fails only the messages that contain it.
                for theirs in theirs {
                    if let Some(ours) = common(ours, theirs) {
                        self.compare(theirs.node, ours.node, &format!("{name}::{}", ours.name()))?;
                    } else if self.chance.needs_every_value() && !self.reader.has_note(at_reader, &Note::Open) {
                        let why = "the peer may send this variant, which this program does not know";
                        return Err(
                            Mismatch::new(&format!("{name}::{}", theirs.name()), why).cured_by(Cure::KeepVariant)
                        );
                    }
                }
                Ok(())
            }
            _ if writer == reader && writer.parts().next().is_none() => Ok(()),
            _ if is_byte_string(self.writer, writer) && is_byte_string(self.reader, reader) => Ok(()),
            // The only field of a variant or a tuple struct has got further ones, which have defaults.
            (Shape::Tuple(_), _) if bridges_tuples && is_first_of(self.writer, at_writer, self.reader, reader) => {
                self.note(at_writer, |part| {
                    part.is_first = true;
                    part.has_changed = true;
                });
                self.compare(writer.part(0), at_reader, path)
            }
            (_, Shape::Tuple(_))
                if self.chance.bridges_tuples() && is_first_of(self.reader, at_reader, self.writer, writer) =>
            {
                self.note(at_writer, |part| {
                    part.is_alone = true;
                    part.has_changed = true;
                });
                self.compare(at_writer, reader.part(0), path)
            }
            // An option that was added, or taken away. If there is no value then, reading it fails.
            (_, Shape::Option(inner)) => {
                self.note(at_writer, |part| part.has_changed = true);
                self.compare(at_writer, *inner, path)
            }
            (Shape::Option(_), _) if self.chance.needs_every_value() => Err(other_type(writer, reader, path)),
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

    /// Returns `true` if two nodes, of which one has an unknown structure, may be versions of one type. Reading will tell.
    fn may_be_the_same(&self, at_writer: u32, at_reader: u32) -> bool {
        // `name` is that of the opaque type at `at` in `schema`. `other` is the shape that the other version has there.
        let is_like = |schema: &Schema, at: u32, name: &str, other: &Shape| match other {
            // `Never` is the error type of a method that cannot fail. It is no version of another type.
            Shape::Opaque(other) => name != "Never" && **other != *"Never",
            Shape::Tuple(_) => !schema.has_note(at, &Note::Named) || name.is_empty() || type_names::is_tuple(name),
            _ if schema.has_note(at, &Note::Named) && !type_names::has_arguments(name) => false,
            Shape::Struct(ty, _) | Shape::Enum(ty, _) | Shape::Newtype(ty, _) => {
                type_names::without_arguments(name) == &**ty
            }
            Shape::Option(_) => type_names::is_instance_of(name, "Option"),
            Shape::List(_) | Shape::Map(..) => {
                type_names::has_arguments(name) && !type_names::is_instance_of(name, "Option")
            }
            _ => false,
        };
        self.unknown_has_names
            && match (self.writer.shape(at_writer), self.reader.shape(at_reader)) {
                (Shape::Opaque(name), other) => is_like(self.writer, at_writer, name, other),
                (other, Shape::Opaque(name)) => is_like(self.reader, at_reader, name, other),
                _ => false,
            }
    }

    /// Notes that a node of the writer and all its parts are read without a comparison.
    fn leave_unchecked(&mut self, writer: u32, path: &str) -> Result<(), Mismatch> {
        let mut open = vec![writer];
        while let Some(node) = open.pop() {
            self.work(1, path)?;
            if self.parts.get(node as usize).is_some_and(|part| !part.is_unchecked) {
                self.note(node, |part| {
                    part.is_unchecked = true;
                    part.has_changed = true;
                });
                open.extend(self.writer.shape(node).parts());
            }
        }
        Ok(())
    }

    /// Compares the names of fields or variants, and notes the differences at the writer's node. Fails if the two types
    /// have no name in common, and nothing else shows that they are versions of one type.
    fn compare_members(
        &mut self,
        theirs: &[Member],
        ours: &[Member],
        (writer, reader): (u32, &Shape),
        path: &str,
    ) -> Result<(), Mismatch> {
        self.work(theirs.len().saturating_mul(ours.len()), path)?;
        // The compact encoding goes by position, so each member must also have kept its place.
        let is_same = |(theirs, ours): (&Member, &Member)| theirs.names.iter().any(|name| ours.has_name(name));
        let has_changed = theirs.len() != ours.len() || !theirs.iter().zip(ours).all(is_same);
        let has_unknown =
            theirs.iter().any(|theirs| common(ours, theirs).is_none_or(|ours| !ours.has_name(theirs.name())));
        let has_other_names = theirs
            .iter()
            .any(|theirs| common(ours, theirs).is_some_and(|ours| theirs.names().any(|name| !ours.has_name(name))));
        self.note(writer, |part| {
            part.has_changed |= has_changed;
            part.has_other_names |= has_other_names;
            part.has_unknown |= has_unknown;
        });
        if ours.iter().chain(theirs).any(Member::is_hidden) {
            self.hidden
                .get_or_insert_with(|| format!("{path} ({}, which has variants with aliases)", reader.describe()));
        }
        // If every field has a default, values of an unrelated type could be read, too.
        let has_common = theirs.iter().any(|theirs| common(ours, theirs).is_some());
        let is_related = match (self.writer.shape(writer), reader) {
            (Shape::Struct(their_name, _), Shape::Struct(name, _)) if self.reader.notes.is_some() => {
                their_name == name || theirs.iter().all(Member::has_default)
            }
            _ => false,
        };
        if theirs.is_empty() || ours.is_empty() || has_common || is_related || self.chance == Chance::EarlierState {
            Ok(())
        } else {
            Err(other_type(self.writer.shape(writer), reader, path))
        }
    }

    /// Fails if each version of a struct has a field that the other lacks. If the two are one field with a new name,
    /// its value would be lost.
    fn refuse_renaming(&self, theirs: &[Member], ours: &[Member], path: &str) -> Result<(), Mismatch> {
        let is_removed =
            |field: &Member| field.names().any(|name| self.writer.has_note(0, &Note::Removed(name.into())));
        let lost = theirs.iter().find(|field| common(ours, field).is_none() && !is_removed(field));
        let absent = ours.iter().find(|field| common(theirs, field).is_none());
        match (lost, absent) {
            (Some(lost), Some(absent)) if !matches!(self.chance, Chance::Stored | Chance::EarlierState) => {
                Err(Mismatch::new(path, may_be_renamed(lost.name(), absent.name())).cured_by(Cure::KeepField))
            }
            _ => Ok(()),
        }
    }

    /// Compares one field of the reader's struct with the writer's. Fails if the writer lacks the field, and it is
    /// known to have no default. `writer` and `reader` are the nodes of the two structs.
    fn field(&mut self, (writer, reader): (u32, u32), ours: &Member, path: &str) -> Result<(), Mismatch> {
        let Some(theirs) = common(self.writer.shape(writer).members(), ours) else {
            let is_noted = self.chance.is_last() && self.reader.has_note(reader, &Note::Required(ours.name().into()));
            if is_noted || ours.default == HasDefault::No {
                let why = "the peer does not send this field, and it has no default";
                return Err(Mismatch::new(path, why).cured_by(Cure::Default));
            }
            let is_option = matches!(self.reader.shape(ours.node), Shape::Option(_));
            if self.chance.is_last() && !is_option && self.reader.has_note(reader, &Note::Unsure(ours.name().into())) {
                let why = "the peer does not send this field, and a field of an opaque type before it hides whether it has a default";
                return Err(Mismatch::new(path, why).cured_by(Cure::MoveField));
            }
            return Ok(());
        };
        let is_content = |schema: &Schema, at, field: &Member| schema.has_note(at, &Note::Tagged(field.name().into()));
        if !self.unknown_has_names || !is_content(self.writer, writer, theirs) && !is_content(self.reader, reader, ours)
        {
            return self.compare(theirs.node, ours.node, path);
        }
        // Only the content of the first variant is known, so it can be compared if the variants have kept their order.
        let is_known = |schema: &Schema, field: &Member| !matches!(schema.shape(field.node), Shape::Opaque(_));
        if self.chance.is_last()
            && tags(self.writer, writer).eq(tags(self.reader, reader))
            && is_known(self.writer, theirs)
            && is_known(self.reader, ours)
        {
            self.compare(theirs.node, ours.node, path)?;
        }
        self.leave_unchecked(theirs.node, path)
    }
}

/// Returns the names of the variants of an adjacently tagged enum.
fn tags(schema: &Schema, at: u32) -> impl Iterator<Item = &str> {
    let tag = schema.shape(at).members().first().map(|tag| schema.shape(tag.node));
    tag.into_iter().flat_map(Shape::members).map(Member::name)
}

/// Returns `true` if `other`, which is no tuple, stands for the first field of the tuple at `at`. The tuple must be
/// readable from that field alone. `of_other` is the schema that `other` belongs to.
fn is_first_of(schema: &Schema, at: u32, of_other: &Schema, other: &Shape) -> bool {
    let is_tuple = |schema: &Schema, at: u32| matches!(schema.shape(at), Shape::Tuple(_));
    let is_optional_tuple = matches!(other, Shape::Option(inner) if is_tuple(of_other, *inner));
    schema.may_end_at(at, 1) && !is_optional_tuple && !is_tuple(schema, schema.shape(at).part(0))
}

/// Finds the member that goes by a name of `wanted`.
fn common<'a>(members: &'a [Member], wanted: &Member) -> Option<&'a Member> {
    members.iter().find(|member| wanted.names.iter().any(|name| member.has_name(name)))
}

fn other_type(writer: &Shape, reader: &Shape, path: &str) -> Mismatch {
    Mismatch::new(path, format!("the peer sends {}, but this program expects {}", writer.describe(), reader.describe()))
}

/// Returns `true` for a byte string, and for a list of bytes, which is written in the same way.
fn is_byte_string(schema: &Schema, shape: &Shape) -> bool {
    match shape {
        Shape::Bytes => true,
        Shape::List(element) => *schema.shape(*element) == Shape::U8,
        _ => false,
    }
}

/// Returns `true` if every number of one type is a number of the other one.
fn is_wider(wide: &Shape, narrow: &Shape) -> bool {
    let Some((can_be_negative, wide)) = wide.integer() else { return false };
    let Some((is_negative, narrow)) = narrow.integer() else { return false };
    wide > narrow && (can_be_negative || !is_negative)
}
