//! One deserializer for two purposes: to find out the structure of a type, and to read what another version has written.
//!
//! Each type is compiled once for each deserializer that it meets. So there is only one, it only forwards, and all work
//! is done behind `dyn Source`.

use std::{
    any::type_name,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    mem::discriminant,
};

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor,
    value::{StrDeserializer, U32Deserializer},
};

use super::{follows::FOLLOWS, shape::Shape};
use crate::codec::postcard::{Deserializer as PlainDeserializer, Fault, Outer};

/// What values are read from. Each place in the type has a number, which the source assigns.
pub(super) trait Source<'de> {
    /// Begins a value of this type and size. The result is for `leave`.
    fn enter(&mut self, at: u32, ty: &'static str, size: usize) -> Result<Outer, Fault>;
    /// Returns the deserializer for this place if the value there is written as this program writes it.
    fn same(&mut self, at: u32) -> Option<&mut PlainDeserializer<'de>>;
    /// Ends the value that was begun last.
    fn leave(&mut self, outer: Outer, is_read: bool);
    /// Returns an integer, a bool or the bits of a float. Signed integers are extended to 128 bits.
    fn number(&mut self, at: u32, shape: &'static Shape) -> Result<u128, Fault>;
    fn string(&mut self, at: u32, shape: &'static Shape) -> Result<&'de str, Fault>;
    fn bytes(&mut self, at: u32) -> Result<&'de [u8], Fault>;
    fn unit(&mut self, at: u32) -> Result<(), Fault>;
    /// Returns the place of the value, if there is one.
    fn option(&mut self, at: u32) -> Result<Option<u32>, Fault>;
    fn newtype(&mut self, at: u32, ty: &'static str, name: &'static str) -> Result<u32, Fault>;
    /// Returns the places of a list's elements, or of a map's keys and values, and how many there are.
    fn list(&mut self, at: u32, is_map: bool) -> Result<([u32; 2], usize), Fault>;
    /// Begins the elements of a list, of this size in total.
    fn elements(&mut self, count: usize, size: usize) -> Result<(), Fault>;
    /// Begins a tuple. Its elements are at the place that this returns.
    fn tuple(&mut self, at: u32, length: usize) -> Result<u32, Fault>;
    fn element(&mut self, at: u32, position: usize) -> Result<u32, Fault>;
    /// Begins a struct, or the fields of a variant, which have no type. The fields are at the place that this returns.
    fn fields(&mut self, at: u32, ty: Option<&'static str>, of: Names) -> Result<u32, Fault>;
    /// Notes the type of the visitor of the fields at this place.
    fn visitor(&mut self, _at: u32, _ty: &'static str) {}
    /// Returns the name of the next field of a struct.
    fn field(&mut self, at: u32, of: Names, next: &mut NextField) -> Result<Option<&str>, Fault>;
    /// Returns the variant of an enum, and the place of its content.
    fn variant(&mut self, at: u32, ty: &'static str, of: Names) -> Result<(Variant<'_>, u32), Fault>;
    /// Notes what the type has made of that variant: a number that is equal for equal variants, if `ty` is an enum.
    fn identified(&mut self, _ty: &'static str, _number: &dyn Fn() -> u64) -> Result<(), Fault> {
        Ok(())
    }
    /// Returns what is known of values that follow the message.
    fn follows(&mut self, at: u32) -> Result<Following, Fault>;
    /// Notes that a type cannot be read this way.
    fn refuse(&mut self, at: u32) -> Fault;
    /// Notes that a type asks what comes next, which only a value with names says.
    fn needs_names(&mut self, at: u32) -> Fault {
        self.refuse(at)
    }
    /// Returns a value for a type that asks what comes next.
    fn any(&mut self, at: u32) -> Result<&'de str, Fault> {
        Err(self.needs_names(at))
    }
    /// Returns `true` if types are to use their human-readable forms.
    fn is_readable(&self) -> bool {
        false
    }
}

/// The name of a struct or an enum, and those of its fields or variants.
#[derive(Clone, Copy)]
pub(super) struct Names {
    pub(super) name: &'static str,
    pub(super) members: &'static [&'static str],
}

/// Which field of a struct comes next.
#[derive(Default)]
pub(super) struct NextField {
    pub(super) position: usize,
    /// The place of the value that belongs to the latest name.
    pub(super) value: u32,
}

pub(super) enum Variant<'a> {
    Index(u32),
    Name(&'a str),
}

pub(super) enum Following {
    /// The place of a made-up value.
    Value(u32),
    /// The encoded schema in which they are written.
    Written(Vec<u8>),
}

/// Reads the value at one place.
pub(super) struct Place<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    at: u32,
}

/// Reads the value at `at` with `read`.
pub(super) fn read<'de, T>(
    source: &mut dyn Source<'de>,
    at: u32,
    read: impl FnOnce(Place<'_, 'de>) -> Result<T, Fault>,
) -> Result<T, Fault> {
    let outer = source.enter(at, type_name::<T>(), size_of::<T>())?;
    let value = read(Place { source, at });
    source.leave(outer, value.is_ok());
    value
}

fn read_seed<'de, S: DeserializeSeed<'de>>(source: &mut dyn Source<'de>, at: u32, seed: S) -> Result<S::Value, Fault> {
    match source.same(at) {
        Some(same) => seed.deserialize(same),
        None => read(source, at, |place| seed.deserialize(place)),
    }
}

impl<'de> Place<'_, 'de> {
    fn tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        let at = self.source.tuple(self.at, length)?;
        visitor.visit_seq(Elements { source: self.source, at, position: 0, length })
    }

    fn fields<V: Visitor<'de>>(self, ty: Option<&'static str>, of: Names, visitor: V) -> Result<V::Value, Fault> {
        let at = self.source.fields(self.at, ty, of)?;
        self.source.visitor(at, type_name::<V>());
        let mut fields = Fields { source: self.source, at, of, next: NextField::default(), is_over: false };
        let value = visitor.visit_map(&mut fields)?;
        if fields.is_over || fields.source.field(at, of, &mut fields.next)?.is_none() {
            Ok(value)
        } else {
            Err(Fault::Unread(1))
        }
    }
}

macro_rules! numbers {
    ($($deserialize:ident $shape:ident $visit:ident $number:ty,)*) => { $(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
            visitor.$visit(self.source.number(self.at, &Shape::$shape)? as $number)
        }
    )* };
}

macro_rules! refused {
    ($($deserialize:ident)*) => { $(
        fn $deserialize<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Fault> {
            Err(self.source.needs_names(self.at))
        }
    )* };
}

impl<'de> Deserializer<'de> for Place<'_, 'de> {
    type Error = Fault;

    numbers! {
        deserialize_u8 U8 visit_u8 u8,
        deserialize_u16 U16 visit_u16 u16,
        deserialize_u32 U32 visit_u32 u32,
        deserialize_u64 U64 visit_u64 u64,
        deserialize_u128 U128 visit_u128 u128,
        deserialize_i8 I8 visit_i8 i8,
        deserialize_i16 I16 visit_i16 i16,
        deserialize_i32 I32 visit_i32 i32,
        deserialize_i64 I64 visit_i64 i64,
        deserialize_i128 I128 visit_i128 i128,
    }

    refused!(deserialize_ignored_any deserialize_identifier);

    fn is_human_readable(&self) -> bool {
        self.source.is_readable()
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_borrowed_str(self.source.any(self.at)?)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_bool(self.source.number(self.at, &Shape::Bool)? != 0)
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_f32(f32::from_bits(self.source.number(self.at, &Shape::F32)? as u32))
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_f64(f64::from_bits(self.source.number(self.at, &Shape::F64)? as u64))
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_borrowed_str(self.source.string(self.at, &Shape::Char)?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_borrowed_str(self.source.string(self.at, &Shape::String)?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        visitor.visit_borrowed_bytes(self.source.bytes(self.at)?)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        self.source.unit(self.at)?;
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        if name != FOLLOWS {
            return self.deserialize_unit(visitor);
        }
        match self.source.follows(self.at)? {
            Following::Value(at) => read(self.source, at, |place| visitor.visit_newtype_struct(place)),
            Following::Written(schema) => visitor.visit_bytes(&schema),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        match self.source.option(self.at)? {
            Some(at) => read(self.source, at, |place| visitor.visit_some(place)),
            None => visitor.visit_none(),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Fault> {
        let at = self.source.newtype(self.at, type_name::<V::Value>(), name)?;
        read(self.source, at, |place| visitor.visit_newtype_struct(place))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let (at, left) = self.source.list(self.at, false)?;
        let mut entries = Entries { source: self.source, at, left, sizes: [0; 2] };
        let value = visitor.visit_seq(&mut entries)?;
        entries.finish(value)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Fault> {
        let (at, left) = self.source.list(self.at, true)?;
        let mut entries = Entries { source: self.source, at, left, sizes: [0; 2] };
        let value = visitor.visit_map(&mut entries)?;
        entries.finish(value)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        self.tuple(length, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.tuple(length, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        members: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        self.fields(Some(type_name::<V::Value>()), Names { name, members }, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        members: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Fault> {
        visitor.visit_enum(OneOf { place: self, ty: type_name::<V::Value>(), of: Names { name, members } })
    }
}

/// The elements of a tuple.
struct Elements<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    at: u32,
    position: usize,
    length: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = Fault;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        if self.position >= self.length {
            return Ok(None);
        }
        let at = self.source.element(self.at, self.position)?;
        self.position = self.position.saturating_add(1);
        read_seed(self.source, at, seed).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.length.saturating_sub(self.position))
    }
}

/// The elements of a list, or the entries of a map.
struct Entries<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    at: [u32; 2],
    left: usize,
    /// The sizes of an element or key, and of a map's value, once they are known.
    sizes: [usize; 2],
}

impl Entries<'_, '_> {
    /// Fails if the visitor has left something unread, because its bytes would be read as something else.
    fn finish<T>(&self, value: T) -> Result<T, Fault> {
        if self.left == 0 { Ok(value) } else { Err(Fault::Unread(self.left)) }
    }
}

impl<'de> SeqAccess<'de> for &mut Entries<'_, 'de> {
    type Error = Fault;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        if self.sizes[0] == 0 {
            // An element counts as one byte at least, because reading it takes time.
            self.sizes[0] = size_of::<S::Value>().max(1);
            self.source.elements(self.left, self.sizes[0])?;
        }
        self.left = left;
        read_seed(self.source, self.at[0], seed).map(Some)
    }
}

impl<'de> MapAccess<'de> for &mut Entries<'_, 'de> {
    type Error = Fault;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        if self.sizes[1] == 0 {
            self.sizes[1] = size_of::<S::Value>().max(1);
            self.source.elements(self.left.saturating_add(1), self.sizes[1])?;
        }
        read_seed(self.source, self.at[1], seed)
    }
}

/// The fields of a struct, by name.
struct Fields<'a, 'de> {
    source: &'a mut dyn Source<'de>,
    at: u32,
    of: Names,
    next: NextField,
    /// `true` once there is no further field.
    is_over: bool,
}

impl<'de> MapAccess<'de> for &mut Fields<'_, 'de> {
    type Error = Fault;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Fault> {
        match self.source.field(self.at, self.of, &mut self.next)? {
            Some(name) => seed.deserialize(StrDeserializer::new(name)).map(Some),
            None => {
                self.is_over = true;
                Ok(None)
            }
        }
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Fault> {
        read_seed(self.source, self.next.value, seed)
    }
}

/// The variant of an enum.
struct OneOf<'a, 'de> {
    place: Place<'a, 'de>,
    ty: &'static str,
    of: Names,
}

impl<'a, 'de> EnumAccess<'de> for OneOf<'a, 'de> {
    type Error = Fault;
    type Variant = Place<'a, 'de>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Place<'a, 'de>), Fault> {
        let Place { source, at } = self.place;
        let (variant, at) = source.variant(at, self.ty, self.of)?;
        let value = match variant {
            Variant::Index(index) => seed.deserialize(U32Deserializer::new(index))?,
            Variant::Name(name) => seed.deserialize(StrDeserializer::new(name))?,
        };
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        source.identified(type_name::<S::Value>(), &|| hasher.hash_one(discriminant(&value)))?;
        Ok((value, Place { source, at }))
    }
}

impl<'de> VariantAccess<'de> for Place<'_, 'de> {
    type Error = Fault;

    fn unit_variant(self) -> Result<(), Fault> {
        self.source.unit(self.at)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Fault> {
        read_seed(self.source, self.at, seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Fault> {
        self.tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, members: &'static [&'static str], visitor: V) -> Result<V::Value, Fault> {
        self.fields(None, Names { name: "", members }, visitor)
    }
}
