//! A serializer and a deserializer that note what the outermost part of a type passes to them.

use std::any::type_name;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        DeserializeSeed, Error as _, MapAccess, Visitor,
        value::{Error, MapAccessDeserializer},
    },
    ser::{Impossible, SerializeMap, SerializeStruct},
};

#[derive(Default)]
pub(super) struct Spy {
    pub(super) name: &'static str,
    pub(super) members: Vec<&'static str>,
    /// The types of a struct's values, of a map's keys, or of a collection and its items.
    pub(super) types: Vec<&'static str>,
    pub(super) visitor: &'static str,
    pub(super) identifier: &'static str,
    pub(super) identifier_size: usize,
}

pub(super) fn written_by(value: &impl Serialize) -> Spy {
    let mut spy = Spy::default();
    let _ = value.serialize(&mut spy);
    spy
}

pub(super) fn asked_by<T: Deserialize<'static>>() -> Spy {
    let mut spy = Spy::default();
    let _ = T::deserialize(&mut spy);
    spy
}

fn stop<T>() -> Result<T, Error> {
    Err(Error::custom("the spy has seen enough"))
}

macro_rules! stop_at {
    ($result:ty: $($method:ident $(<$value:ident>)? ($($parameter:ty),*))*) => {$(
        fn $method $(<$value: Serialize + ?Sized>)? (self, $(_: $parameter),*) -> Result<$result, Error> {
            stop()
        }
    )*};
}

impl Serializer for &mut Spy {
    type Ok = ();
    type Error = Error;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeSeq = Impossible<(), Error>;
    type SerializeTuple = Impossible<(), Error>;
    type SerializeTupleStruct = Impossible<(), Error>;
    type SerializeTupleVariant = Impossible<(), Error>;
    type SerializeStructVariant = Impossible<(), Error>;

    stop_at! { ():
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_f32(f32) serialize_f64(f64)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_bool(bool)
        serialize_char(char) serialize_str(&str) serialize_bytes(&[u8]) serialize_none() serialize_some<T>(&T)
        serialize_unit() serialize_unit_struct(&str) serialize_unit_variant(&str, u32, &str)
        serialize_newtype_struct<T>(&str, &T) serialize_newtype_variant<T>(&str, u32, &str, &T)
    }

    stop_at! { Impossible<(), Error>:
        serialize_seq(Option<usize>) serialize_tuple(usize) serialize_tuple_struct(&str, usize)
        serialize_tuple_variant(&str, u32, &str, usize) serialize_struct_variant(&str, u32, &str, usize)
    }

    fn collect_seq<I: IntoIterator>(self, _: I) -> Result<(), Error> {
        self.types = vec![type_name::<I>(), type_name::<I::Item>()];
        Ok(())
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Result<Self, Error> {
        self.name = name;
        Ok(self)
    }
}

impl SerializeStruct for &mut Spy {
    type Ok = ();
    type Error = Error;

    fn serialize_field<T: ?Sized>(&mut self, name: &'static str, _: &T) -> Result<(), Error> {
        self.members.push(name);
        self.types.push(type_name::<T>());
        Ok(())
    }

    stop_at! { (): end() }
}

impl SerializeMap for &mut Spy {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: ?Sized>(&mut self, _: &T) -> Result<(), Error> {
        self.types.push(type_name::<T>());
        Ok(())
    }

    fn serialize_value<T: ?Sized>(&mut self, _: &T) -> Result<(), Error> {
        Ok(())
    }

    stop_at! { (): end() }
}

impl<'de> Deserializer<'de> for &mut Spy {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.visitor = type_name::<V>();
        visitor.visit_map(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, _: V) -> Result<V::Value, Error> {
        self.name = name;
        stop()
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &[&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.members = fields.to_vec();
        self.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &[&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.members = variants.to_vec();
        visitor.visit_enum(MapAccessDeserializer::new(self))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct seq tuple
        tuple_struct map identifier ignored_any
    }
}

impl<'de> MapAccess<'de> for Spy {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, _: S) -> Result<Option<S::Value>, Error> {
        self.identifier = type_name::<S::Value>();
        self.identifier_size = size_of::<S::Value>();
        stop()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, _: S) -> Result<S::Value, Error> {
        stop()
    }
}
