//! Two versions of a program exchange values.

mod bridges;
mod defaults;
mod direct;
mod hostile;
mod methods;
mod packed;
mod positions;
mod read_back;
mod renamed;
mod traces;
mod upgrades;

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    Mismatch,
    compare::Chance,
    shape::{Finding, HasDefault, Member, Schema, Shape},
};
use crate::{Codec, CodecError, DecodeLimits, DecodeMemory, EncodeBuffer, Postcard};

trait Serde: Serialize + DeserializeOwned + 'static {}

impl<T: Serialize + DeserializeOwned + 'static> Serde for T {}

fn trace<T: Serde>(with_defaults: bool) -> Schema {
    <Postcard as Codec<T>>::schema(with_defaults)
}

fn compare(writer: &Schema, reader: &Schema, path: &str) -> Result<Option<Schema>, Mismatch> {
    super::compare::compare(writer, reader, path, Chance::NotLast)
}

fn read<T: Serde>(
    written: &Schema,
    input: &mut Bytes,
    limits: &DecodeLimits,
    memory: Option<&dyn DecodeMemory>,
) -> Result<T, CodecError> {
    let mut slot = None;
    super::read(&mut slot, written, input, limits, memory).map(|()| slot.unwrap())
}

/// Returns what a program reads as `R` when another one sends `value`.
fn send<W, R>(value: &W) -> Result<R, String>
where
    W: Serialize + DeserializeOwned + 'static,
    R: Serde,
{
    receive(&trace::<W>(false), encode(value))
}

/// Reads a value of `R` from bytes that have this structure.
fn receive<R: Serde>(schema: &Schema, mut bytes: Bytes) -> Result<R, String> {
    if !schema.is_valid() {
        return Err("the schema contradicts itself".into());
    }
    let compared = compare(schema, &trace::<R>(true), "value").map_err(|mismatch| mismatch.to_string())?;
    let value = read(compared.as_ref().unwrap_or(schema), &mut bytes, &DecodeLimits::default(), None)
        .map_err(|error| error.to_string())?;
    if bytes.is_empty() { Ok(value) } else { Err(format!("{} bytes are left", bytes.len())) }
}

fn encode<T: Serialize + DeserializeOwned + 'static>(value: &T) -> Bytes {
    let mut out = EncodeBuffer::new();
    Postcard::encode(value, &mut out).unwrap();
    out.into_bytes()
}
