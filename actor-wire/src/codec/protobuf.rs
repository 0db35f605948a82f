//! Protocol Buffers as a serialization requirement.

use bytes::Bytes;
use prost::Message;

use super::{Codec, CodecError, DecodeContext, EncodeBuffer};

/// The requirement that a type is a message of the crate `prost`.
///
/// It is for actor systems of your own, whose parameters, results and errors are to be messages and nothing else. Numbers,
/// `String`, `Vec<u8>`, `Bytes` and `()` are messages, too: the wrappers of `google.protobuf`.
///
/// Each value is preceded by its length, as a varint. `Node` has the requirement [`Postcard`](super::Postcard), and carries a
/// message in a [`Via`](super::Via). Under this requirement, an actor reference travels as a `ProtoRef`.
#[derive(Debug)]
pub enum Protobuf {}

/// A message of `prost`. This trait only gives the compiler's error its text.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot travel under the requirement `Protobuf`",
    label = "is not a message of the crate `prost`",
    note = "derive `prost::Message` for a type of your own, and put a list or an option into such a message",
    note = "in place of an `ActorRef<A>`, write `distributed_actor::system::ProtoRef<A>`"
)]
pub trait ProstMessage: Message + Default {}

#[diagnostic::do_not_recommend]
impl<T: Message + Default> ProstMessage for T {}

impl<T: ProstMessage> Codec<T> for Protobuf {
    fn encode(value: &T, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        let mut message = Vec::new();
        value.encode_length_delimited(&mut message).map_err(CodecError::new)?;
        out.put_bytes(message.into());
        Ok(())
    }

    fn decode(input: &mut Bytes, context: &DecodeContext) -> Result<T, CodecError> {
        let length = prost::decode_length_delimiter(&mut *input).map_err(CodecError::new)?;
        if length > input.len() {
            return Err(CodecError::new(format_args!("a message of {length} bytes ends after {}", input.len())));
        }
        // Messages may contain references, which their system resolves.
        context.scope(|| T::decode(input.split_to(length))).map_err(CodecError::new)
    }
}
