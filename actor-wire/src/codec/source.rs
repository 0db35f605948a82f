//! What a type's `Deserialize` reads from, unless that is the compact encoding of its own version.
//!
//! There are three sources: the encoding with names, the compact encoding of another version, and made-up values. All
//! stand behind one deserializer, [`SourceDeserializer`](super::source_deserializer::SourceDeserializer), so that each
//! type is compiled once for them.

use super::{
    Shape,
    named::{NamedReader, Token},
    postcard::{Deserializer, Fault, Outer, Reader},
};
use crate::assumptions::serde::is_derived_visitor;

/// The place of a value of which the source knows no structure.
pub(super) const NOWHERE: u32 = u32::MAX;

/// Provides the parts of a value. Each place in the type has a number, which the source assigns.
pub(super) trait Source<'de> {
    /// Begins the value at this place.
    fn enter(&mut self, at: u32, ty: Type) -> Result<Entered, Fault>;
    /// Ends the value that was begun last. Fails only if it `is_read`.
    fn leave(&mut self, entered: Entered, is_read: bool) -> Result<(), Fault>;
    /// Returns the deserializer for a value that [is the same](Entered::is_same) in both versions.
    fn compact(&mut self) -> Option<&mut Deserializer<'de>> {
        None
    }
    /// Returns this source if it is the encoding with names. Only that one can give `deserialize_any` a list or a map.
    fn as_named(&mut self) -> Option<&mut NamedReader<'de>> {
        None
    }
    /// Returns a value that has no parts. The type's visitor refuses a token that does not fit.
    fn scalar(&mut self, at: u32, want: Want) -> Result<Token<'de>, Fault>;
    /// Begins a value that may have parts. It has some if the token is `Some`, `List` or `Map`, and must be closed then.
    fn open(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault>;
    /// Ends a value with parts. Fails only if it `is_read`.
    fn close(&mut self, parts: &mut Parts<'de>, is_read: bool) -> Result<(), Fault>;
    /// Enters the next element of a list or a tuple, or the next key of a map.
    fn element(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Option<Entered>, Fault>;
    /// Returns the name of the next field of a struct.
    fn field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault>;
    /// Returns the variant of an enum.
    fn variant(&mut self, parts: &mut Parts<'de>) -> Result<Name<'de>, Fault>;
    /// Passes over a [`Name::Own`].
    fn pass_name(&mut self, _name: &str) {}
    /// Enters the value of the latest key, field or variant.
    fn value(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Entered, Fault>;
    /// Enters the next element like [`element`](Self::element), if it has no place and need not be left. Otherwise does
    /// nothing, and returns `false`.
    fn try_element(&mut self, _parts: &mut Parts<'de>, _ty: Type) -> bool {
        false
    }
    /// Acts like [`try_element`](Self::try_element), for the [`value`](Self::value) of a key, a field or a variant.
    fn try_value(&mut self, _parts: &mut Parts<'de>, _ty: Type) -> bool {
        false
    }
    /// Returns the place of the fields of the latest variant.
    fn content(&mut self, parts: &mut Parts<'de>) -> Result<u32, Fault> {
        Ok(parts.value)
    }
    /// Passes over the content of a variant that has none in this program.
    fn no_content(&mut self, parts: &mut Parts<'de>) -> Result<(), Fault>;
    /// Reports which variant the type has chosen for a name. If `ty` is an enum, `hash` tells its variants apart.
    /// The source of made-up values uses this to find the names that are aliases of one variant.
    fn identified(&mut self, _ty: &'static str, _hash: &dyn Fn(&mut dyn std::hash::Hasher)) -> Result<(), Fault> {
        Ok(())
    }
    /// Reads the marker for values that follow the message, such as a stream's items. Returns what is known of them.
    fn follows(&mut self, at: u32, ty: Type) -> Result<Following, Fault>;
    /// Returns `true` if types are to use their human-readable forms.
    fn is_readable(&self) -> bool;
}

/// The type of the value at a place.
#[derive(Clone, Copy)]
pub(super) struct Type {
    pub(super) name: &'static str,
    pub(super) size: usize,
}

/// What a type asks for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Want {
    /// Whatever comes next.
    Any,
    Ignored,
    Identifier,
    /// A unit, a bool, a number, a character or a text.
    Simple(&'static Shape),
    Bytes,
    Option,
    Newtype,
    List,
    Map,
    Tuple,
    /// A tuple struct or a tuple variant, whose last fields may have defaults.
    TupleStruct,
    Struct,
    StructVariant,
    Enum,
}

/// A value that is being read.
#[derive(Clone, Copy)]
pub(super) struct Entered {
    pub(super) at: u32,
    /// The tuple of which only this first element is read, or [`NOWHERE`].
    pub(super) first_of: u32,
    /// `true` if both versions write the value alike. It is then read by [`Source::compact`], and not left.
    pub(super) is_same: bool,
    pub(super) outer: Outer,
}

impl Entered {
    pub(super) fn at(at: u32) -> Self {
        Self { at, first_of: NOWHERE, is_same: false, outer: Outer::default() }
    }
}

/// A value with parts: what its type asks for, and how far the source has come.
pub(super) struct Parts<'de> {
    pub(super) want: Want,
    pub(super) ty: Type,
    /// The type of the visitor of a struct.
    pub(super) visitor: &'static str,
    /// The name of a struct, an enum or a newtype.
    pub(super) name: &'static str,
    /// The names of its fields or variants, with their aliases.
    pub(super) members: &'static [&'static str],
    /// The number of elements: at first, those that a tuple has in this program.
    pub(super) length: usize,

    pub(super) form: Form,
    /// The place of the whole value.
    pub(super) at: u32,
    /// The number of parts that were begun.
    pub(super) position: usize,
    /// The position in `members` after the latest one that was found.
    pub(super) next_member: usize,
    /// The place of the value of the latest key, field or variant.
    pub(super) value: u32,
    /// The content of an option or a newtype. For other values, only the level of nesting counts.
    pub(super) inner: Entered,
    /// `true` once there is no further part.
    pub(super) is_over: bool,
    /// `true` once a value of the map or the struct has begun. In the encoding with names, only until the next key.
    pub(super) is_in_value: bool,
    /// Where the latest key begins.
    pub(super) key: Reader<'de>,
    /// The remaining elements of a list that is written as a byte string.
    pub(super) bytes: &'de [u8],
}

/// How a source has the parts of a value.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Form {
    /// As the type asks for them.
    Usual,
    /// The only part is [`Parts::inner`].
    Inner,
    /// The value is written as the first field of the tuple alone.
    Alone,
    /// The elements are [`Parts::bytes`].
    Bytes,
    /// As a list, whatever the type asks for.
    List,
    /// Each entry is a list of a key and a value. In JSON, keys that are not text need that.
    Pairs,
    /// The map from which serde_json's `RawValue` reads its text.
    Raw,
    /// A variant that is written as its name alone.
    NameAlone,
    /// A tuple that lacks its last fields, to see whether they have defaults.
    Cut,
}

impl Parts<'_> {
    #[inline]
    pub(super) fn new(want: Want, ty: Type) -> Self {
        Self {
            want,
            ty,
            visitor: "",
            name: "",
            members: &[],
            length: 0,
            form: Form::Usual,
            at: NOWHERE,
            position: 0,
            next_member: 0,
            value: NOWHERE,
            inner: Entered::at(NOWHERE),
            is_over: false,
            is_in_value: false,
            key: Reader::new(&[]),
            bytes: &[],
        }
    }

    /// Returns `true` if serde has derived the struct's visitor, which then knows no names but `members`.
    pub(super) fn is_derived(&self) -> bool {
        is_derived_visitor(self.visitor)
    }

    pub(super) fn is_tuple(&self) -> bool {
        matches!(self.want, Want::Tuple | Want::TupleStruct)
    }

    pub(super) fn size_hint(&self) -> Option<usize> {
        match self.form {
            Form::Bytes => Some(self.bytes.len()),
            _ if self.is_tuple() => Some(self.length.saturating_sub(self.position)),
            _ => None,
        }
    }
}

/// The name of a field or a variant.
#[derive(Clone, Copy)]
pub(super) enum Name<'de> {
    Text(&'de str),
    Index(u32),
    /// It is the source's next value.
    Next,
    /// It is the source's next value, which is known to be this one of the type's own names.
    Own(&'static str),
}

/// What is known of values that follow a message.
pub(super) enum Following {
    Nothing,
    /// There is no message, and the source makes one of them up.
    MadeUp(Entered),
    /// The encoded schema in which they are written.
    Written(Vec<u8>),
}
