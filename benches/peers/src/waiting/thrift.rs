//! The Thrift structs for volo-thrift. They make the same calls of `pilota` as the code that `volo-build` generates, which
//! takes minutes to compile.

use bytes::Bytes;
use pilota::thrift::{
    ProtocolExceptionKind, TAsyncInputProtocol, TInputProtocol, TLengthProtocol, TLengthProtocolExt,
    TMessageIdentifier, TOutputProtocol, TOutputProtocolExt, TStructIdentifier, TType, ThriftException,
    new_protocol_exception,
};
use volo_thrift::EntryMessage;

use super::callee::Order;

const STRUCT: TStructIdentifier = TStructIdentifier { name: "Message" };
const BODY: i16 = 100;

/// The arguments or the result of a method.
#[derive(Clone)]
pub(super) enum Message {
    Body(Bytes),
    Order(Box<Order>),
}

/// Each field of an order is: its id, its name, the three functions for its type, and that type.
macro_rules! message {
    (
        numbers { $($id:literal $name:ident $write:ident $read:ident $length:ident $type:ty,)* }
        texts { $($text_id:literal $text:ident,)* }
    ) => {
        impl EntryMessage for Message {
            fn encode<T: TOutputProtocol>(&self, out: &mut T) -> Result<(), ThriftException> {
                out.write_struct_begin(&STRUCT)?;
                match self {
                    Self::Body(body) => out.write_bytes_field(BODY, body.clone())?,
                    Self::Order(order) => {
                        $(out.$write($id, order.$name as $type)?;)*
                        $(out.write_string_field($text_id, &order.$text)?;)*
                    }
                }
                out.write_field_stop()?;
                out.write_struct_end()
            }

            fn decode<T: TInputProtocol>(input: &mut T, _: &TMessageIdentifier) -> Result<Self, ThriftException> {
                let mut body = None;
                let mut order = Order::default();
                input.read_struct_begin()?;
                loop {
                    let field = input.read_field_begin()?;
                    match field.id {
                        _ if field.field_type == TType::Stop => break,
                        Some(BODY) => body = Some(input.read_bytes()?),
                        $(Some($id) => order.$name = input.$read()? as _,)*
                        $(Some($text_id) => order.$text = input.read_string()?,)*
                        _ => drop(input.skip(field.field_type)?),
                    }
                    input.read_field_end()?;
                }
                input.read_struct_end()?;
                Ok(body.map_or_else(|| Self::Order(Box::new(order)), Self::Body))
            }

            async fn decode_async<T: TAsyncInputProtocol>(
                _: &mut T,
                _: &TMessageIdentifier,
            ) -> Result<Self, ThriftException> {
                Err(new_protocol_exception(ProtocolExceptionKind::NotImplemented, "the message has no frame"))
            }

            fn size<T: TLengthProtocol>(&self, out: &mut T) -> usize {
                let begin = out.struct_begin_len(&STRUCT);
                let fields = match self {
                    Self::Body(body) => out.bytes_field_len(Some(BODY), body),
                    Self::Order(order) => {
                        0 $(+ out.$length(Some($id), order.$name as $type))*
                            $(+ out.string_field_len(Some($text_id), &order.$text))*
                    }
                };
                begin + fields + out.field_stop_len() + out.struct_end_len()
            }
        }
    };
}

message! {
    numbers {
        1 id write_i64_field read_i64 i64_field_len i64,
        2 customer write_i64_field read_i64 i64_field_len i64,
        3 created_at write_i64_field read_i64 i64_field_len i64,
        4 cents write_i64_field read_i64 i64_field_len i64,
        5 tax_cents write_i64_field read_i64 i64_field_len i64,
        6 quantity write_i32_field read_i32 i32_field_len i32,
        7 warehouse write_i32_field read_i32 i32_field_len i32,
        8 priority write_i32_field read_i32 i32_field_len i32,
        9 weight write_double_field read_double double_field_len f64,
        10 discount write_double_field read_double double_field_len f64,
        11 is_gift write_bool_field read_bool bool_field_len bool,
        12 is_paid write_bool_field read_bool bool_field_len bool,
    }
    texts { 13 article, 14 currency, 15 name, 16 street, 17 city, 18 postcode, 19 country, 20 note, }
}
