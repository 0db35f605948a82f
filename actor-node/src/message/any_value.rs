//! Values of users, for code that does not know their types and so is compiled once.

use actor_core::{Codec, CodecError, DecodeContext, EncodeBuffer, OwnError, Postcard};
use bytes::Bytes;

/// A value that can be encoded.
pub(crate) trait Encodable {
    fn encode(&self, out: &mut EncodeBuffer) -> Result<(), CodecError>;
}

impl<T> Encodable for T
where
    Postcard: Codec<T>,
{
    fn encode(&self, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        Postcard::encode(self, out)
    }
}

/// A place for a value that is decoded.
pub(crate) trait Decodable {
    fn decode(&mut self, input: &mut Bytes, context: &DecodeContext) -> Result<(), CodecError>;
}

impl<T> Decodable for Option<T>
where
    Postcard: Codec<T>,
{
    #[allow(clippy::question_mark, reason = "`?` would be compiled for each type")]
    fn decode(&mut self, input: &mut Bytes, context: &DecodeContext) -> Result<(), CodecError> {
        match Postcard::decode(input, context) {
            Ok(value) => *self = Some(value),
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// A method's own error.
#[derive(Clone, Copy)]
pub(crate) struct Thrown<'a> {
    pub(crate) encodable: &'a dyn Encodable,
    pub(crate) error: OwnError<'a>,
}

impl<'a> Thrown<'a> {
    #[inline(always)]
    pub(crate) fn of<E: 'static>(error: &'a E) -> Self
    where
        Postcard: Codec<E>,
    {
        Self { encodable: error, error: OwnError::of(error) }
    }
}
