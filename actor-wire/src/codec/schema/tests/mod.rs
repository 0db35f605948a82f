//! Two versions of a program exchange values.

mod bridges;
mod defaults;
mod hostile;
mod methods;
mod traces;

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    compare::compare,
    read,
    shape::{Finding, HasDefault, Member, Schema, Shape},
    trace,
};
use crate::{Codec, DecodeLimits, EncodeBuffer, Postcard};

/// Returns what a program reads as `R` when another one sends `value`.
fn send<W, R>(value: &W) -> Result<R, String>
where
    W: Serialize + DeserializeOwned + 'static,
    R: DeserializeOwned,
{
    receive(&trace::<W>(false), encode(value))
}

/// Reads a value of `R` from bytes that have this structure.
fn receive<R: DeserializeOwned>(schema: &Schema, mut bytes: Bytes) -> Result<R, String> {
    if !schema.is_valid() {
        return Err("the schema contradicts itself".into());
    }
    let compared = compare(schema, &trace::<R>(true), "value", false).map_err(|mismatch| mismatch.to_string())?;
    let value = read(compared.as_ref().unwrap_or(schema), &mut bytes, &DecodeLimits::default(), None)
        .map_err(|error| error.to_string())?;
    if bytes.is_empty() { Ok(value) } else { Err(format!("{} bytes are left", bytes.len())) }
}

fn encode<T: Serialize + DeserializeOwned + 'static>(value: &T) -> Bytes {
    let mut out = EncodeBuffer::new();
    Postcard::encode(value, &mut out).unwrap();
    out.into_bytes()
}
