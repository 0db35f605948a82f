//! Encodes and decodes arguments without a message: to store them, and to copy them.

use std::{fmt::Display, marker::PhantomData, sync::Arc};

use bytes::Bytes;

use crate::{
    Arguments, Codec, CodecError, DecodeContext, EncodeBuffer, EntityNames, InvocationDecoder, InvocationEncoder,
    MethodInfo, NameTable, Schema, SystemError, catch_panic,
};

/// Encodes arguments, followed by the names of their entities. With `is_json`, it writes pieces of JSON, and no names.
pub(crate) fn encode<Q: 'static, Args: Arguments<Q>>(arguments: &Args, is_json: bool) -> Result<Bytes, CodecError> {
    let mut writer = Writer { out: EncodeBuffer::new(), requirement: PhantomData };
    writer.out.set_json(is_json);
    let (written, names) = EntityNames::collect(|| arguments.record(&mut writer));
    if let Some(table) = names.to_table()
        && !is_json
    {
        writer.out.put_slice(table.bytes());
    }
    written.map(|()| writer.out.into_bytes())
}

/// Decodes arguments, which another version of their method may have `written`.
pub(crate) fn decode<Q: 'static, Args: Arguments<Q>>(
    bytes: Bytes,
    written: Option<Written>,
    context: &DecodeContext,
) -> Result<Args, CodecError> {
    let names = NameTable::at_end_of(&bytes);
    let mut reader = Reader { bytes, written, position: 0, context: context.clone(), requirement: PhantomData };
    catch_panic(|| NameTable::scope(names.as_ref(), || Args::take(&mut reader)))
        .unwrap_or_else(|_| Err(CodecError::new("a `Deserialize` impl panicked")))
}

pub(crate) fn unencodable(method: &MethodInfo, why: &dyn Display) -> SystemError {
    SystemError::Unencodable { method: method.name().into(), why: why.to_string().into() }
}

struct Writer<Q> {
    out: EncodeBuffer,
    requirement: PhantomData<fn() -> Q>,
}

impl<Q: 'static> InvocationEncoder for Writer<Q> {
    type Requirement = Q;
    type Error = CodecError;

    fn record_argument<T: 'static>(&mut self, value: &T) -> Result<(), CodecError>
    where
        Q: Codec<T>,
    {
        Q::encode(value, &mut self.out)
    }

    fn done(&mut self) -> Result<(), CodecError> {
        Ok(())
    }
}

struct Reader<Q> {
    bytes: Bytes,
    written: Option<Written>,
    position: usize,
    context: DecodeContext,
    requirement: PhantomData<fn() -> Q>,
}

impl<Q: 'static> InvocationDecoder for Reader<Q> {
    type Requirement = Q;
    type Error = CodecError;

    fn next_argument<T: 'static>(&mut self) -> Result<T, CodecError>
    where
        Q: Codec<T>,
    {
        let written = self.written.as_ref().and_then(|written| written.get(self.position)?.clone());
        self.position += 1;
        Q::decode(&mut self.bytes, &self.context.clone().with_written(written))
    }
}

/// The structure in which each argument is written. `None` stands for that of the parameter's type.
pub(crate) type Written = Arc<[Option<Arc<Schema>>]>;
