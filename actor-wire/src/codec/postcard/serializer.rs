//! Writes serde types in the postcard wire format, and notes if their `Deserialize` may expect something else.

use std::{fmt::Display, sync::atomic::Ordering};

use serde::{Serialize, ser};

use super::{
    fault::Fault,
    plan::{Kind, Plan, UNKNOWN, hash, kind, sign},
};
use crate::codec::{CodecError, EncodeBuffer, stack};

/// Room is made at once for a list of this many numbers.
const RESERVED_FROM: usize = 64;

/// Says why a value cannot be written.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(in crate::codec) struct CompactError(Box<CodecError>);

impl ser::Error for CompactError {
    #[cold]
    fn custom<M: Display>(message: M) -> Self {
        Self(CodecError::new(format_args!("the value's `Serialize` has failed: {message}")).into())
    }
}

/// Returns `true` if the latest value of `out` is `written` as its `plan` expects. An IPv6 socket address in it may
/// still have lost its scope, which serde leaves out.
pub(super) fn is_as_planned(written: &WrittenKind, plan: &Plan, out: &EncodeBuffer) -> bool {
    matches!(written, Ok(kind) if *kind == plan.kind) && (!out.is_doubted || out.doubts_only_scopes)
}

/// Notes that the value is not written as its plan expects, so that `choice.rs` checks it when it is complete.
#[cold]
#[inline(never)]
fn doubt(out: &mut EncodeBuffer) {
    // A deep value is first doubted where its plan ends, which is behind the shallow levels.
    if !out.is_doubted && out.stack_start != 0 {
        out.stack_start = stack::with_credit(out.stack_start);
    }
    out.doubts_only_scopes = false;
    out.is_doubted = true;
}

/// Notes an unexpected value that has parts, and fails if the stack is used up.
#[cold]
#[inline(never)]
fn doubt_parts(out: &mut EncodeBuffer) -> Result<(), CompactError> {
    doubt(out);
    check_stack(out)
}

/// Fails if the stack is used up. The levels that are deep or have no plan come here, so this limits the recursion.
#[cold]
#[inline(never)]
fn check_stack(out: &mut EncodeBuffer) -> Result<(), CompactError> {
    if out.stack_start == 0 {
        out.stack_start = stack::position();
    }
    if stack::is_used_up(out.stack_start, stack::depth_allowed()) {
        return Err(CompactError(CodecError::new(Fault::NoStack).into()));
    }
    Ok(())
}

/// Checks a variant's name by its hash, after the comparison of addresses in `was_named` has failed.
#[cold]
#[inline(never)]
fn check_variant(out: &mut EncodeBuffer, variant: &'static Plan, name: &'static str) -> Result<(), CompactError> {
    if variant.is_named(name) { check_stack(out) } else { doubt_parts(out) }
}

/// Checks fields whose signature is not the remembered one. Those of an IPv6 socket address are doubted even if they
/// fit, because serde leaves out its scope.
#[cold]
#[inline(never)]
fn doubt_signature(out: &mut EncodeBuffer, plan: &'static Plan, signature: u64) {
    if !plan.accepts(signature) {
        doubt(out);
    } else if plan.is_socket_address && !out.is_doubted {
        doubt(out);
        out.doubts_only_scopes = true;
    }
}

/// Writes one value, and returns its kind. The writer of the enclosing value compares that kind with the plan.
pub(in crate::codec) struct Serializer<'a> {
    out: &'a mut EncodeBuffer,
    plan: &'static Plan,
}

pub(in crate::codec) type WrittenKind = Result<Kind, CompactError>;

impl<'a> Serializer<'a> {
    /// Returns the serializer for a whole value.
    ///
    /// It goes on to the end in any case, so that each reference and each stream in the value is written exactly once.
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn new(out: &'a mut EncodeBuffer, plan: &'static Plan) -> Self {
        out.is_doubted = false;
        out.stack_start = 0;
        Self { out, plan }
    }

    /// Returns the serializer for the content of an option or a list.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn inside(self) -> Result<Self, CompactError> {
        let plan = match self.plan.parts.first() {
            Some(part) => part,
            None => doubt_parts(self.out).map(|()| &UNKNOWN)?,
        };
        Ok(Self { out: self.out, plan })
    }

    /// Writes the number of a variant, and returns the serializer for its content.
    ///
    /// `Serialize` counts the variants that are skipped, and `Deserialize` does not. Then the names differ.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn variant(self, number: u32, name: &'static str) -> Result<Self, CompactError> {
        let plan = self.plan.part(number as usize);
        if !plan.was_named(name) {
            check_variant(self.out, plan, name)?;
        }
        self.out.put_varint(number.into());
        Ok(Self { out: self.out, plan })
    }

    /// Writes a unit variant that the fast path of `serialize_unit_variant` does not cover.
    #[cold]
    #[inline(never)]
    fn any_unit_variant(self, number: u32, name: &'static str) -> WrittenKind {
        self.variant(number, name)?.content(&(), kind::ENUM)
    }

    /// Writes the whole content of an option or a variant, and returns the kind of the `whole`.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn content<T: ?Sized + Serialize>(self, value: &T, whole: Kind) -> WrittenKind {
        let written = value.serialize(Serializer { out: self.out, plan: self.plan });
        self.end_content(written, whole)
    }

    /// Checks that the content was `written` as the kind that its plan expects. Not generic, so it is compiled once.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn end_content(self, written: WrittenKind, whole: Kind) -> WrittenKind {
        if written? != self.plan.kind {
            doubt(self.out);
        }
        Ok(whole)
    }

    /// Begins a struct or a tuple that is no variant. A tagged or an untagged enum can nest these without any other level.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn measured_fields(self, kind: Kind) -> Result<FieldWriter<'a>, CompactError> {
        if self.plan.measures_stack {
            check_stack(self.out)?;
        }
        Ok(self.fields(kind, kind))
    }

    /// Begins a struct or a tuple. Its `signature` starts with which of the two it is. `kind` is that of the whole value.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn fields(self, signature: Kind, kind: Kind) -> FieldWriter<'a> {
        FieldWriter { out: self.out, plan: self.plan, position: 0, signature: signature.into(), kind }
    }

    /// Begins a list with an iterator's size hint, and makes room for it if it has numbers.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn list(self, (least, most): (usize, Option<usize>)) -> Result<ElementWriter<'a>, CompactError> {
        let list = self.elements(most.filter(|most| *most == least))?;
        if least >= RESERVED_FROM {
            list.out.reserve(least.saturating_mul(kind::usual_length(list.plans[0].kind)));
        }
        Ok(list)
    }

    /// Begins a list or a map. The format needs the length first, so a value without a known one is doubted.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn elements(self, length: Option<usize>) -> Result<ElementWriter<'a>, CompactError> {
        let values = self.plan.part(1);
        let Self { out, plan } = self.inside()?;
        if length.is_none() {
            doubt(out);
        }
        let left = length.unwrap_or(0);
        out.put_varint(left as u64);
        Ok(ElementWriter { out, plans: [plan, values], kinds: [0; 2], left })
    }
}

/// Values without parts. Each row has the method, the type, its kind, and how the value is written.
macro_rules! scalars {
    ($($serialize:ident($value:ident: $ty:ty) $kind:ident $put:ident($written:expr);)*) => {$(
        #[inline]
        fn $serialize(self, $value: $ty) -> WrittenKind {
            self.out.$put($written);
            Ok(kind::$kind)
        }
    )*};
}

/// Signed integers are varints in zigzag order: 0, -1, 1, -2, ...
macro_rules! signed {
    ($($serialize:ident $integer:ident $unsigned:ident $kind:ident)*) => {$(
        #[inline]
        fn $serialize(self, value: $integer) -> WrittenKind {
            self.$unsigned(((value << 1) ^ (value >> ($integer::BITS - 1))).cast_unsigned()).map(|_| kind::$kind)
        }
    )*};
}

impl<'a> ser::Serializer for Serializer<'a> {
    type Ok = Kind;
    type Error = CompactError;
    type SerializeSeq = ElementWriter<'a>;
    type SerializeMap = ElementWriter<'a>;
    type SerializeTuple = FieldWriter<'a>;
    type SerializeTupleStruct = FieldWriter<'a>;
    type SerializeTupleVariant = FieldWriter<'a>;
    type SerializeStruct = FieldWriter<'a>;
    type SerializeStructVariant = FieldWriter<'a>;

    scalars! {
        serialize_bool(value: bool) BOOL put_u8(value.into());
        serialize_u8(value: u8) U8 put_u8(value);
        serialize_i8(value: i8) I8 put_u8(value.cast_unsigned());
        serialize_u16(value: u16) U16 put_varint(value.into());
        serialize_u32(value: u32) U32 put_varint(value.into());
        serialize_u64(value: u64) U64 put_varint(value);
        serialize_f32(value: f32) F32 put_slice(&value.to_le_bytes());
        serialize_f64(value: f64) F64 put_slice(&value.to_le_bytes());
        serialize_char(value: char) CHAR put_string(value.encode_utf8(&mut [0; 4]).as_bytes());
        serialize_str(value: &str) TEXT put_string(value.as_bytes());
        serialize_bytes(value: &[u8]) BYTES put_string(value);
    }
    signed!(
        serialize_i16 i16 serialize_u16 I16
        serialize_i32 i32 serialize_u32 I32
        serialize_i64 i64 serialize_u64 I64
        serialize_i128 i128 serialize_u128 I128
    );

    #[inline]
    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_u128(self, mut value: u128) -> WrittenKind {
        loop {
            match u64::try_from(value) {
                Ok(value) => return self.serialize_u64(value).map(|_| kind::U128),
                Err(_) => self.out.put_u8(value as u8 | 0x80),
            }
            value >>= 7;
        }
    }

    #[inline]
    fn serialize_none(self) -> WrittenKind {
        self.out.put_u8(0);
        Ok(kind::OPTION)
    }

    #[inline]
    fn serialize_some<T: ?Sized + Serialize>(self, value: &T) -> WrittenKind {
        self.out.put_u8(1);
        self.inside()?.content(value, kind::OPTION)
    }

    #[inline]
    fn serialize_unit(self) -> WrittenKind {
        Ok(kind::UNIT)
    }

    #[inline]
    fn serialize_unit_struct(self, _name: &'static str) -> WrittenKind {
        Ok(kind::UNIT)
    }

    #[inline]
    fn serialize_unit_variant(self, _name: &'static str, number: u32, variant: &'static str) -> WrittenKind {
        let plan = self.plan.parts.get(number as usize);
        let is_known = plan.is_some_and(|plan| plan.was_named(variant) && plan.kind == kind::UNIT);
        // This path calls nothing, so it saves no registers.
        if is_known && number < 0x80 && self.out.has_room() {
            self.out.put_u8(number as u8);
            return Ok(kind::ENUM);
        }
        self.any_unit_variant(number, variant)
    }

    #[inline]
    fn serialize_newtype_struct<T: ?Sized + Serialize>(self, _name: &'static str, value: &T) -> WrittenKind {
        value.serialize(self)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_newtype_variant<T: ?Sized + Serialize>(
        self,
        _name: &'static str,
        number: u32,
        variant: &'static str,
        value: &T,
    ) -> WrittenKind {
        self.variant(number, variant)?.content(value, kind::ENUM)
    }

    #[inline]
    fn serialize_seq(self, length: Option<usize>) -> Result<Self::SerializeSeq, CompactError> {
        self.elements(length)
    }

    /// Unlike serde's default, this reserves room for numbers. It also compiles to fewer functions for each type.
    #[inline]
    #[allow(clippy::question_mark, reason = "`?` would be functions for each type")]
    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, elements: I) -> WrittenKind {
        let elements = elements.into_iter();
        let mut list = match self.list(elements.size_hint()) {
            Ok(list) => list,
            Err(refusal) => return Err(refusal),
        };
        for element in elements {
            if let Err(refusal) = ser::SerializeSeq::serialize_element(&mut list, &element) {
                return Err(refusal);
            }
        }
        list.finish(kind::LIST)
    }

    #[inline]
    fn serialize_map(self, length: Option<usize>) -> Result<Self::SerializeMap, CompactError> {
        self.elements(length)
    }

    #[inline]
    fn serialize_tuple(self, _length: usize) -> Result<Self::SerializeTuple, CompactError> {
        self.measured_fields(kind::TUPLE)
    }

    #[inline]
    fn serialize_tuple_struct(self, _name: &'static str, _length: usize) -> Result<Self::SerializeTuple, CompactError> {
        self.measured_fields(kind::TUPLE)
    }

    #[inline]
    fn serialize_struct(self, _name: &'static str, _length: usize) -> Result<Self::SerializeStruct, CompactError> {
        self.measured_fields(kind::STRUCT)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_tuple_variant(
        self,
        _name: &'static str,
        number: u32,
        variant: &'static str,
        _length: usize,
    ) -> Result<Self::SerializeTuple, CompactError> {
        Ok(self.variant(number, variant)?.fields(kind::TUPLE, kind::ENUM))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn serialize_struct_variant(
        self,
        _name: &'static str,
        number: u32,
        variant: &'static str,
        _length: usize,
    ) -> Result<Self::SerializeStruct, CompactError> {
        Ok(self.variant(number, variant)?.fields(kind::STRUCT, kind::ENUM))
    }
}

/// The fields of a struct or a tuple. They follow one another, without names.
pub(in crate::codec) struct FieldWriter<'a> {
    out: &'a mut EncodeBuffer,
    plan: &'static Plan,
    position: usize,
    signature: u64,
    kind: Kind,
}

impl FieldWriter<'_> {
    /// Adds the name and the kind of a field to the signature, which `end` compares with that of the plan.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn end_field(&mut self, written: WrittenKind, name: u64) -> Result<(), CompactError> {
        self.signature = sign(self.signature, name, written?);
        self.position = self.position.wrapping_add(1);
        Ok(())
    }
}

macro_rules! fields {
    ($($kind:ident $serialize:ident($($name:ident)?))*) => {$(
        impl ser::$kind for FieldWriter<'_> {
            type Ok = Kind;
            type Error = CompactError;

            #[cfg_attr(not(debug_assertions), inline(always))]
            fn $serialize<T: ?Sized + Serialize>(&mut self, $($name: &'static str,)? part: &T) -> Result<(), CompactError> {
                let written = part.serialize(Serializer { out: self.out, plan: self.plan.part(self.position) });
                self.end_field(written, 0 $(| hash($name))?)
            }

            #[inline]
            fn end(self) -> WrittenKind {
                if self.signature != self.plan.signature.load(Ordering::Relaxed) {
                    doubt_signature(self.out, self.plan, self.signature);
                }
                Ok(self.kind)
            }
        }
    )*};
}

fields! {
    SerializeTuple serialize_element()
    SerializeTupleStruct serialize_field()
    SerializeTupleVariant serialize_field()
    SerializeStruct serialize_field(name)
    SerializeStructVariant serialize_field(name)
}

/// The elements of a list, or the keys and values of a map.
pub(in crate::codec) struct ElementWriter<'a> {
    out: &'a mut EncodeBuffer,
    /// The plan of the elements or keys, and that of the values of a map.
    plans: [&'static Plan; 2],
    /// All kinds that were written.
    kinds: [Kind; 2],
    /// How many more were announced.
    left: usize,
}

impl ElementWriter<'_> {
    /// Ends a list or a map, and doubts it if its length or the kind of an element was not the expected one.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn finish(self, kind: Kind) -> WrittenKind {
        let [keys, values] = self.kinds;
        let [key, value] = self.plans;
        // Each kind is one bit, so any bit that the plan lacks is an element of another kind.
        if self.left != 0 || keys & !key.kind != 0 || values & !value.kind != 0 {
            doubt(self.out);
        }
        Ok(kind)
    }
}

impl ser::SerializeSeq for ElementWriter<'_> {
    type Ok = Kind;
    type Error = CompactError;

    #[inline]
    fn serialize_element<T: ?Sized + Serialize>(&mut self, element: &T) -> Result<(), CompactError> {
        self.kinds[0] |= element.serialize(Serializer { out: self.out, plan: self.plans[0] })?;
        self.left = self.left.wrapping_sub(1);
        Ok(())
    }

    #[inline]
    fn end(self) -> WrittenKind {
        self.finish(kind::LIST)
    }
}

impl ser::SerializeMap for ElementWriter<'_> {
    type Ok = Kind;
    type Error = CompactError;

    #[inline]
    fn serialize_key<T: ?Sized + Serialize>(&mut self, key: &T) -> Result<(), CompactError> {
        ser::SerializeSeq::serialize_element(self, key)
    }

    #[inline]
    fn serialize_value<T: ?Sized + Serialize>(&mut self, value: &T) -> Result<(), CompactError> {
        self.kinds[1] |= value.serialize(Serializer { out: self.out, plan: self.plans[1] })?;
        Ok(())
    }

    #[inline]
    fn end(self) -> WrittenKind {
        self.finish(kind::MAP)
    }
}
