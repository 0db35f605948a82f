//! Writes serde types with the names of their fields and variants.

use std::{any::type_name, cell::Cell, fmt::Display};

use serde::{Serialize, ser};

use super::{
    piece::put_length,
    short,
    token::{Dialect, Token, tag},
};
use crate::{
    assumptions::{
        serde_json::{holds_json_text, may_be_private_key},
        type_names,
    },
    codec::{
        postcard::{Fault, Reader, hash},
        stack,
    },
};

/// A list of bytes is written like a byte string from this length on.
const BYTE_LIST_FROM: usize = 1024;

/// The room that is made at first. Allocators keep blocks up to this length at hand.
const CAPACITY: usize = 1024;

/// The room in which a short string is written, with its tag and its length.
const SHORT_ROOM: usize = 2 + short::LENGTH_MAX;

/// Says why a value cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(in crate::codec) struct Unwritable(Box<str>);

impl ser::Error for Unwritable {
    #[cold]
    fn custom<M: Display>(message: M) -> Self {
        Self(message.to_string().into())
    }
}

/// Writes one value.
pub(in crate::codec) struct Writer {
    pub(in crate::codec) bytes: Vec<u8>,
    /// The sum of the hashes of the names of all types in the value. They are not written.
    pub(in crate::codec) types: u64,
    /// `true` if a type has asked whether the format is human-readable.
    pub(in crate::codec) was_asked: Cell<bool>,
    /// `true` if the value is deep, has names, or has a text to which serde_json gives a meaning.
    is_unusual: bool,
    dialect: Dialect,
    depth: u32,
    stack_start: usize,
    /// Where the list of bytes begins that is being written as a byte string.
    bytes_from: Option<usize>,
}

type Written = Result<(), Unwritable>;

impl Writer {
    pub(in crate::codec) fn new(dialect: Dialect) -> Self {
        Self::appending(Vec::with_capacity(CAPACITY), dialect)
    }

    /// Creates a writer for a value that is expected to take `length` bytes.
    pub(in crate::codec) fn for_length(length: usize, dialect: Dialect) -> Self {
        Self::appending(Vec::with_capacity(length.saturating_add(SHORT_ROOM)), dialect)
    }

    #[inline]
    pub(in crate::codec) fn appending(bytes: Vec<u8>, dialect: Dialect) -> Self {
        let was_asked = Cell::new(false);
        let stack_start = stack::position();
        Self { bytes, types: 0, was_asked, is_unusual: false, dialect, depth: 0, stack_start, bytes_from: None }
    }

    /// Describes what was written, for an error. A variant without content is its name.
    pub(in crate::codec) fn describe(&self) -> String {
        let key = Token::read(&mut Reader::new(&self.bytes)).ok().and_then(|token| token.as_key());
        key.map_or_else(|| "it".into(), |key| format!("`{key:.64}`"))
    }

    /// Returns `true` if a `serde_json::Value` that was written is certain to be read back unchanged, so that it needs
    /// no check.
    pub(in crate::codec) fn is_plain_json(&self) -> bool {
        !self.is_unusual
    }

    /// Writes the tag of a value.
    #[inline]
    fn put(&mut self, tag: u8) -> Written {
        self.bytes.push(tag);
        Ok(())
    }

    /// Writes a tag, and a number or a length. The usual case calls nothing, so it saves no registers.
    #[inline]
    fn varint(&mut self, tag: u8, value: u64) {
        if value < 0x80 && self.has_room(2) {
            self.bytes.extend_from_slice(&[tag, value as u8]);
        } else {
            self.long_varint(tag, value);
        }
    }

    #[inline(never)]
    fn long_varint(&mut self, first: u8, mut value: u64) {
        self.bytes.push(first);
        while value >= 0x80 {
            self.bytes.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.bytes.push(value as u8);
    }

    /// Acts like [`varint`](Self::varint), for a number that may have more than 64 bits.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn integer(&mut self, tag: u8, mut value: u128) -> Written {
        let mut pending = tag;
        while value > u128::from(u64::MAX) {
            self.bytes.push(pending);
            pending = value as u8 | 0x80;
            value >>= 7;
        }
        self.varint(pending, value as u64);
        Ok(())
    }

    #[inline]
    fn has_room(&self, length: usize) -> bool {
        self.bytes.capacity().wrapping_sub(self.bytes.len()) >= length
    }

    /// Writes an unsigned integer. An element of a list of bytes is that byte alone, without a tag.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn unsigned(&mut self, tag: u8, value: u128) -> Written {
        if tag == tag::U8 && self.bytes_from.is_some() {
            self.bytes.push(value as u8);
            return Ok(());
        }
        let is_widened = self.dialect == Dialect::Json && u64::try_from(value).is_ok();
        self.integer(if is_widened { tag::U64 } else { tag }, value)
    }

    /// Writes a signed integer. In the dialect of JSON, it is a `u64` if it fits that, or else an `i64` if it fits that.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn signed(&mut self, mut tag: u8, value: i128) -> Written {
        if self.dialect == Dialect::Json {
            if let Ok(value) = u64::try_from(value) {
                return self.integer(tag::U64, value.into());
            }
            if i64::try_from(value).is_ok() {
                tag = tag::I64;
            }
        }
        let zigzag = ((value << 1) ^ (value >> 127)).cast_unsigned();
        self.integer(tag, zigzag)
    }

    #[inline]
    fn string(&mut self, tag: u8, bytes: &[u8]) -> Written {
        if may_be_private_key(bytes) {
            self.is_unusual = true;
        }
        self.append_string(tag, bytes);
        Ok(())
    }

    /// Writes a tag, a length and the bytes. For a short string this calls nothing, so it saves no registers.
    #[inline(never)]
    fn append_string(&mut self, tag: u8, bytes: &[u8]) {
        if bytes.len() > short::LENGTH_MAX || !self.has_room(SHORT_ROOM) {
            return self.append_any_string(tag, bytes);
        }
        let end = self.bytes.len().wrapping_add(2).wrapping_add(bytes.len());
        self.bytes.extend_from_slice(&[0; SHORT_ROOM]);
        if let Some([first, length, text @ ..]) = self.bytes.last_chunk_mut::<SHORT_ROOM>() {
            *first = tag;
            *length = bytes.len() as u8;
            short::copy(bytes, text);
        }
        self.bytes.truncate(end);
    }

    #[inline(never)]
    fn append_any_string(&mut self, tag: u8, bytes: &[u8]) {
        self.varint(tag, bytes.len() as u64);
        self.bytes.extend_from_slice(bytes);
    }

    /// Writes the name of a field or a variant.
    #[inline]
    fn name(&mut self, name: &str) {
        self.is_unusual = true;
        self.append_string(tag::TEXT, name.as_bytes());
    }

    /// Inlined, so that the hash is a constant.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn note_type(&mut self, name: &'static str) {
        self.types = self.types.wrapping_add(hash(name));
    }

    /// Goes one level deeper. Fails if the value is nested too deeply, or has used up its share of the stack.
    #[inline]
    fn enter(&mut self) -> Written {
        self.depth = self.depth.wrapping_add(1);
        if self.depth > stack::UNMEASURED { self.enter_deep() } else { Ok(()) }
    }

    #[cold]
    fn enter_deep(&mut self) -> Written {
        if self.depth > stack::SHALLOW {
            self.is_unusual = true;
        }
        let depth_max = stack::depth_allowed();
        if self.depth > depth_max {
            return Err(ser::Error::custom(Fault::TooDeep));
        } else if stack::is_used_up(self.stack_start, depth_max) {
            return Err(ser::Error::custom(Fault::NoStack));
        }
        Ok(())
    }

    #[inline]
    fn leave(&mut self) {
        self.depth = self.depth.saturating_sub(1);
    }

    #[inline]
    fn open(&mut self, tag: u8) -> Result<&mut Self, Unwritable> {
        self.enter()?;
        self.bytes.push(tag);
        Ok(self)
    }

    #[inline]
    fn close(&mut self) -> Written {
        self.leave();
        self.bytes.push(tag::END);
        Ok(())
    }

    /// Begins a collection with at least `length` elements, whose type has the name `element`. A long list of `u8` is
    /// written as a byte string, without a tag for each byte. The gateway dialect does that at any length, and
    /// the JSON dialect never does.
    fn open_collection(&mut self, element: &str, length: usize) -> Written {
        let is_packed = self.dialect == Dialect::Gateway || self.dialect != Dialect::Json && length >= BYTE_LIST_FROM;
        if is_packed && type_names::is_byte(element) {
            self.bytes_from = Some(self.bytes.len());
            return Ok(());
        }
        self.open(tag::LIST).map(drop)
    }

    /// Ends a collection. The length of a list of bytes is known only now, so its header is appended and rotated to the front.
    fn close_collection(&mut self) -> Written {
        let Some(start) = self.bytes_from.take() else { return self.close() };
        let end = self.bytes.len();
        self.bytes.push(if self.dialect == Dialect::Gateway { tag::BYTES } else { tag::BYTE_LIST });
        put_length(end.saturating_sub(start), &mut self.bytes);
        let header = self.bytes.len().saturating_sub(end);
        self.bytes.get_mut(start..).unwrap_or_default().rotate_right(header);
        Ok(())
    }

    /// Sorts the last elements, which begin at these positions, by their bytes.
    #[cold]
    fn sort_elements(&mut self, starts: &[usize]) {
        let Some(&first) = starts.first() else { return };
        let ends = starts.iter().copied().skip(1).chain([self.bytes.len()]);
        let mut elements: Vec<_> =
            starts.iter().zip(ends).filter_map(|(start, end)| self.bytes.get(*start..end)).collect();
        elements.sort_unstable();
        let sorted = elements.concat();
        self.bytes.truncate(first);
        self.bytes.extend(sorted);
    }

    /// Begins a variant with content: a map of one entry.
    fn open_variant(&mut self, name: &'static str, variant: &'static str) -> Result<&mut Self, Unwritable> {
        self.note_type(name);
        self.open(tag::MAP)?.name(variant);
        Ok(self)
    }

    /// Ends the content of an option, which begins at `start`.
    #[inline]
    fn end_some(&mut self, start: usize) {
        self.leave();
        // Only content that would be taken for `None` gets a tag before it. JSON has no such tag.
        let is_marked = matches!(self.dialect, Dialect::Readable | Dialect::Binary);
        if is_marked && matches!(self.bytes.get(start), Some(&(tag::UNIT | tag::NONE | tag::SOME))) {
            self.bytes.insert(start, tag::SOME);
        }
    }

    /// Ends the key of a map, which begins at `start`. The dialect of JSON replaces a number or a bool with its text.
    #[inline]
    fn end_key(&mut self, start: usize) -> Written {
        if self.dialect == Dialect::Json { self.key_to_text(start) } else { Ok(()) }
    }

    #[cold]
    fn key_to_text(&mut self, start: usize) -> Written {
        if let Ok(key) = Token::read(&mut Reader::new(self.bytes.get(start..).unwrap_or_default()))
            && let Some(text) = key.as_key()
        {
            self.bytes.truncate(start);
            return self.string(tag::TEXT, text.as_bytes());
        }
        Ok(())
    }
}

macro_rules! integers {
    ($write:ident: $($serialize:ident $integer:ident $tag:ident)*) => {$(
        fn $serialize(self, value: $integer) -> Written {
            self.$write(tag::$tag, value.into())
        }
    )*};
}

impl ser::Serializer for &mut Writer {
    type Ok = ();
    type Error = Unwritable;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    integers!(unsigned: serialize_u8 u8 U8 serialize_u16 u16 U16 serialize_u32 u32 U32 serialize_u64 u64 U64);
    integers!(unsigned: serialize_u128 u128 U128);
    integers!(signed: serialize_i8 i8 I8 serialize_i16 i16 I16 serialize_i32 i32 I32 serialize_i64 i64 I64);
    integers!(signed: serialize_i128 i128 I128);

    fn is_human_readable(&self) -> bool {
        self.was_asked.set(true);
        self.dialect != Dialect::Binary
    }

    fn serialize_bool(self, value: bool) -> Written {
        self.put(if value { tag::TRUE } else { tag::FALSE })
    }

    fn serialize_f32(self, value: f32) -> Written {
        if self.dialect == Dialect::Json {
            // Goes through the text, as JSON does. A cast would turn 0.1 into 0.10000000149.
            return self.serialize_f64(value.to_string().parse().unwrap_or(value.into()));
        }
        self.put(tag::F32)?;
        self.bytes.extend(value.to_le_bytes());
        Ok(())
    }

    fn serialize_f64(self, value: f64) -> Written {
        self.put(tag::F64)?;
        self.bytes.extend(value.to_le_bytes());
        Ok(())
    }

    fn serialize_char(self, value: char) -> Written {
        let tag = if self.dialect == Dialect::Json { tag::TEXT } else { tag::CHAR };
        self.string(tag, value.encode_utf8(&mut [0; 4]).as_bytes())
    }

    #[inline]
    fn serialize_str(self, value: &str) -> Written {
        self.string(tag::TEXT, value.as_bytes())
    }

    fn serialize_bytes(self, value: &[u8]) -> Written {
        if self.dialect == Dialect::Json { self.collect_seq(value) } else { self.string(tag::BYTES, value) }
    }

    fn serialize_none(self) -> Written {
        self.put(if self.dialect == Dialect::Json { tag::UNIT } else { tag::NONE })
    }

    fn serialize_some<T: ?Sized + Serialize>(self, value: &T) -> Written {
        self.enter()?;
        let start = self.bytes.len();
        value.serialize(&mut *self)?;
        self.end_some(start);
        Ok(())
    }

    fn serialize_unit(self) -> Written {
        self.put(tag::UNIT)
    }

    fn serialize_unit_struct(self, name: &'static str) -> Written {
        self.note_type(name);
        self.put(tag::UNIT)
    }

    #[inline]
    fn serialize_unit_variant(self, name: &'static str, _: u32, variant: &'static str) -> Written {
        self.note_type(name);
        self.name(variant);
        Ok(())
    }

    fn serialize_newtype_struct<T: ?Sized + Serialize>(self, name: &'static str, value: &T) -> Written {
        self.note_type(name);
        self.enter()?;
        value.serialize(&mut *self)?;
        self.leave();
        Ok(())
    }

    fn serialize_newtype_variant<T: ?Sized + Serialize>(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Written {
        value.serialize(self.open_variant(name, variant)?)?;
        self.close()
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Unwritable> {
        self.open(tag::LIST)
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, elements: I) -> Written {
        let elements = elements.into_iter();
        self.open_collection(type_name::<I::Item>(), elements.size_hint().0)?;
        // Idempotency keys compare this JSON, and only here can a set be told from a list.
        let is_sorted = self.dialect == Dialect::Gateway && type_names::is_hash_set(type_name::<I>());
        let mut starts = Vec::new();
        for element in elements {
            if is_sorted {
                starts.push(self.bytes.len());
            }
            element.serialize(&mut *self)?;
        }
        if is_sorted {
            self.sort_elements(&starts);
        }
        self.close_collection()
    }

    #[inline]
    fn serialize_map(self, _: Option<usize>) -> Result<Self, Unwritable> {
        self.open(if self.dialect == Dialect::Gateway { tag::ENTRIES } else { tag::MAP })
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Unwritable> {
        self.open(tag::TUPLE)
    }

    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Result<Self, Unwritable> {
        self.note_type(name);
        self.open(tag::TUPLE)
    }

    #[inline]
    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Self, Unwritable> {
        self.note_type(name);
        if self.dialect == Dialect::Gateway && holds_json_text(name) {
            self.bytes.push(tag::VERBATIM);
        }
        self.open(tag::MAP)
    }

    fn serialize_tuple_variant(
        self,
        name: &'static str,
        _: u32,
        of: &'static str,
        _: usize,
    ) -> Result<Self, Unwritable> {
        self.open_variant(name, of)?.open(tag::TUPLE)
    }

    fn serialize_struct_variant(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Self, Unwritable> {
        self.open_variant(name, variant)?.open(tag::MAP)
    }
}

/// Implements serde's traits for values with parts. `closes` is the number of levels that `end` closes: the content
/// of a variant closes the map around it, too.
macro_rules! parts {
    ($($kind:ident $serialize:ident($($name:ident)?) closes $levels:literal)*) => {$(
        impl ser::$kind for &mut Writer {
            type Ok = ();
            type Error = Unwritable;

            fn $serialize<T: ?Sized + Serialize>(&mut self, $($name: &'static str,)? part: &T) -> Written {
                $(self.name($name);)?
                part.serialize(&mut **self)
            }

            #[inline]
            fn end(self) -> Written {
                (0..$levels).try_for_each(|_| self.close())
            }
        }
    )*};
}

parts! {
    SerializeSeq serialize_element() closes 1
    SerializeTuple serialize_element() closes 1
    SerializeTupleStruct serialize_field() closes 1
    SerializeTupleVariant serialize_field() closes 2
    SerializeStruct serialize_field(name) closes 1
    SerializeStructVariant serialize_field(name) closes 2
}

impl ser::SerializeMap for &mut Writer {
    type Ok = ();
    type Error = Unwritable;

    fn serialize_key<T: ?Sized + Serialize>(&mut self, key: &T) -> Written {
        let start = self.bytes.len();
        key.serialize(&mut **self)?;
        self.end_key(start)
    }

    fn serialize_value<T: ?Sized + Serialize>(&mut self, value: &T) -> Written {
        value.serialize(&mut **self)
    }

    #[inline]
    fn end(self) -> Written {
        self.close()
    }
}
