//! What a schema says beside its nodes.
//!
//! The nodes and their hash are stored with posts, and so never change. Notes travel as one more node at the end, to which no other refers.
//! A reader ignores kinds of notes that it does not know.

use super::shape::{HasDefault, Member, Quirk, Schema, Shape};

/// The name of the struct whose fields are the notes. Each has its kind and its content as names.
const NOTES: &str = "?";
/// A peer's further notes are dropped, because looking one up takes time for each.
const NOTES_MAX: usize = 1024;

/// A fact about one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Note {
    /// The type always asks the decoder what kind of value comes next, so all its values are written with names.
    Named,
    /// The struct is an adjacently tagged enum. This field is its content, whose node shows one variant only.
    Tagged(Box<str>),
    /// The fields of the tuple have defaults from this position on.
    Shortest(usize),
    /// This field of a variant has no default.
    Required(Box<str>),
    /// The enum has aliases, and the variant at this position has this name.
    Variant(usize, Box<str>),
    /// The value has a struct that reads no names. This is a hash of the structure that it shows when it is given lists.
    Outline(u64),
    /// This field counts as having a default, but that could not be tried: an earlier field cannot be made up.
    Unsure(Box<str>),
    /// The enum reads unknown variants, too.
    Open,
    /// The map or the list is a `Table` or a `Log` in the state of an entity.
    Entries,
    /// In the state of an entity, this is the name that a field or a variant with aliases is written under.
    Own(Box<str>),
    /// In the state of an entity, no value could be made up for this field. So its name may be an alias of another such field.
    Unread(Box<str>),
    /// In the arguments of a post, fields of this name were removed on purpose. It is a note on the whole value.
    Removed(Box<str>),
}

impl Note {
    pub(super) fn of(quirk: Quirk) -> Option<Self> {
        match quirk {
            Quirk::AsksAlways => Some(Self::Named),
            Quirk::Open => Some(Self::Open),
            Quirk::Variant(position, name) => Some(Self::Variant(position, name.into())),
            _ => None,
        }
    }

    /// Returns `false` for the notes that only the comparison of programs reads.
    fn travels(&self) -> bool {
        !matches!(self, Self::Unsure(_) | Self::Open | Self::Entries | Self::Own(_) | Self::Unread(_))
    }

    /// Returns the kind of the note and its content, which travel as the names of a field.
    pub(super) fn to_words(&self) -> Vec<Box<str>> {
        match self {
            Self::Named => vec!["n".into()],
            Self::Tagged(field) => vec!["t".into(), field.clone()],
            Self::Shortest(length) => vec!["s".into(), length.to_string().into()],
            Self::Required(field) => vec!["r".into(), field.clone()],
            Self::Variant(position, name) => vec!["v".into(), position.to_string().into(), name.clone()],
            Self::Outline(hash) => vec!["o".into(), hash.to_string().into()],
            Self::Unsure(field) => vec!["u".into(), field.clone()],
            Self::Open => vec!["p".into()],
            Self::Entries => vec!["e".into()],
            Self::Own(name) => vec!["w".into(), name.clone()],
            Self::Unread(field) => vec!["d".into(), field.clone()],
            Self::Removed(field) => vec!["x".into(), field.clone()],
        }
    }

    pub(super) fn from_words(words: &[&str]) -> Option<Self> {
        Some(match *words {
            ["n"] => Self::Named,
            ["t", field] => Self::Tagged(field.into()),
            ["s", length] => Self::Shortest(length.parse().ok()?),
            ["r", field] => Self::Required(field.into()),
            ["v", position, name] => Self::Variant(position.parse().ok()?, name.into()),
            ["o", hash] => Self::Outline(hash.parse().ok()?),
            ["u", field] => Self::Unsure(field.into()),
            ["p"] => Self::Open,
            ["e"] => Self::Entries,
            ["w", name] => Self::Own(name.into()),
            ["d", field] => Self::Unread(field.into()),
            ["x", field] => Self::Removed(field.into()),
            _ => return None,
        })
    }
}

impl Schema {
    /// Turns the notes into the last node.
    pub(super) fn append_notes(&mut self) {
        if let Some(notes) = self.notes.take() {
            let member =
                |(node, note): (u32, Note)| Member { names: note.to_words(), node, default: HasDefault::Unknown };
            let sent = notes.into_iter().filter(|(_, note)| note.travels());
            self.nodes.push(Shape::Struct(NOTES.into(), sent.map(member).collect()));
        }
    }

    /// Turns the last node into notes, if it has them.
    pub(super) fn take_notes(&mut self) {
        if let [_, .., Shape::Struct(name, members)] = &self.nodes[..]
            && **name == *NOTES
        {
            let note = |member: &Member| Some((member.node, Note::from_words(&member.names().collect::<Vec<_>>())?));
            self.notes =
                Some(members.iter().filter_map(note).filter(|(_, note)| note.travels()).take(NOTES_MAX).collect());
            self.nodes.pop();
        }
    }

    pub(super) fn notes_of(&self, node: u32) -> impl Iterator<Item = &Note> {
        self.notes.iter().flatten().filter(move |(at, _)| *at == node).map(|(_, note)| note)
    }

    pub(super) fn has_note(&self, node: u32, note: &Note) -> bool {
        self.notes_of(node).any(|known| known == note)
    }

    /// Returns `true` if the tuple at `node` can be read from its first `length` fields.
    pub(super) fn may_end_at(&self, node: u32, length: usize) -> bool {
        self.notes_of(node).any(|note| matches!(note, Note::Shortest(shortest) if *shortest <= length))
    }

    /// Returns the hash in the note `Outline`, if the value has a struct that reads no names.
    pub(super) fn outline(&self) -> Option<u64> {
        self.notes_of(0).find_map(|note| if let Note::Outline(hash) = note { Some(*hash) } else { None })
    }

    /// Returns the schema in which the contents of adjacently tagged enums are unknown. The node of such a content
    /// shows one variant only, and may not fit the others.
    pub(in crate::codec) fn without_tagged_contents(&self) -> Self {
        let mut schema = self.clone();
        let unknown = self.nodes.len() as u32;
        for (node, note) in self.notes.iter().flatten() {
            if let (Note::Tagged(name), Some(Shape::Struct(_, fields))) = (note, schema.nodes.get_mut(*node as usize)) {
                for field in fields.iter_mut().filter(|field| field.has_name(name)) {
                    field.node = unknown;
                }
                // Appends the node `unknown`, only once for all such enums.
                schema.nodes.resize(self.nodes.len() + 1, Shape::opaque("content"));
            }
        }
        schema
    }

    /// Returns the schema in which variants with aliases have their names, or `None` if not all of them are known.
    pub(super) fn with_variants_named(&self) -> Option<Self> {
        let mut schema = self.clone();
        for (node, shape) in (0..).zip(&mut schema.nodes) {
            let Shape::Enum(_, variants) = shape else { continue };
            if !variants.iter().any(Member::is_hidden) {
                continue;
            }
            for variant in variants.iter_mut() {
                variant.names.clear();
            }
            for note in self.notes_of(node) {
                if let Note::Variant(position, name) = note {
                    variants.get_mut(*position)?.names.push(name.clone());
                }
            }
            if variants.iter().any(|variant| variant.names.is_empty()) {
                return None;
            }
        }
        Some(schema)
    }
}
