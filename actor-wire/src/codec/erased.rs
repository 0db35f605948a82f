//! Users' types and values behind `dyn`, so that everything but the compact encoding is compiled once.

#![allow(clippy::question_mark, reason = "`?` would be two more functions for each type")]

use std::{
    any::{TypeId, type_name},
    mem::discriminant,
};

use serde::{Serialize, de::DeserializeOwned};

use super::{
    named::{Unwritable, Writer},
    postcard::{Deserializer, Fault, Serializer, WrittenKind},
    source::{Source, Type},
    source_deserializer::SourceDeserializer,
};

pub(super) type UseSlot<'a> = &'a mut dyn FnMut(&mut dyn Slot);

/// A type that meets the requirement `Postcard`.
#[derive(Clone, Copy)]
pub(super) struct UserType {
    pub(super) id: TypeId,
    /// Calls a function with room for one value.
    pub(super) with_slot: fn(UseSlot<'_>),
}

impl UserType {
    #[inline]
    pub(super) fn of<T: Serialize + DeserializeOwned + 'static>() -> Self {
        Self { id: TypeId::of::<T>(), with_slot: with_slot::<T> }
    }

    pub(super) fn name(self) -> &'static str {
        // Only a slot knows the name, so this makes an empty one.
        let mut name = "";
        (self.with_slot)(&mut |slot| name = slot.ty().name);
        name
    }
}

pub(super) fn with_slot<T: Serialize + DeserializeOwned>(use_slot: UseSlot<'_>) {
    use_slot(&mut None::<T>);
}

/// Room for a value that is read.
pub(super) trait Slot {
    fn ty(&self) -> Type;
    fn read(&mut self, input: SourceDeserializer<'_, '_>) -> Result<(), Fault>;
    fn read_compact(&mut self, input: &mut Deserializer<'_>) -> Result<(), Fault>;
    /// Writes the value that was read.
    fn write(&self, writer: &mut Writer) -> Result<(), Unwritable>;
}

impl dyn Slot + '_ {
    /// Reads the whole value of `source`, which is at the place 0.
    pub(super) fn fill(&mut self, source: &mut dyn Source<'_>) -> Result<(), Fault> {
        let entered = source.enter(0, self.ty())?;
        let read = self.read(SourceDeserializer { source, at: entered.at });
        source.leave(entered, read.is_ok()).and(read)
    }
}

impl<T: Serialize + DeserializeOwned> Slot for Option<T> {
    fn ty(&self) -> Type {
        Type { name: type_name::<T>(), size: const { size_of::<T>() } }
    }

    fn read(&mut self, input: SourceDeserializer<'_, '_>) -> Result<(), Fault> {
        match T::deserialize(input) {
            Ok(value) => *self = Some(value),
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    fn read_compact(&mut self, input: &mut Deserializer<'_>) -> Result<(), Fault> {
        match T::deserialize(input) {
            Ok(value) => *self = Some(value),
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    fn write(&self, writer: &mut Writer) -> Result<(), Unwritable> {
        match self {
            Some(value) => value.serialize(writer),
            None => Ok(()),
        }
    }
}

/// A value that is sent.
pub(super) trait Subject {
    fn write(&self, writer: &mut Writer) -> Result<(), Unwritable>;
    fn write_compact(&self, serializer: Serializer<'_>) -> WrittenKind;
    /// Calls `read` with room for a copy. Returns `true` if the copy then is the same variant as this value, which tells
    /// variants of an untagged enum apart that are written alike.
    fn is_variant_of_copy(&self, read: UseSlot<'_>) -> bool;
}

impl<T: Serialize + DeserializeOwned> Subject for T {
    fn write(&self, writer: &mut Writer) -> Result<(), Unwritable> {
        self.serialize(writer)
    }

    fn write_compact(&self, serializer: Serializer<'_>) -> WrittenKind {
        self.serialize(serializer)
    }

    fn is_variant_of_copy(&self, read: UseSlot<'_>) -> bool {
        let mut copy = None::<T>;
        read(&mut copy);
        matches!(&copy, Some(copy) if discriminant(self) == discriminant(copy))
    }
}
