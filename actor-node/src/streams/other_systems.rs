//! How a `Streaming` is read on other actor systems. The core carries its items, without knowing their type.

use std::{
    any::type_name,
    fmt,
    marker::PhantomData,
    pin::Pin,
    task::{Context, Poll, ready},
};

use actor_core::{
    __streams::{DecodedItems, StreamReader},
    CodecError, DecodeContext, Follows, Postcard, SystemError,
};
use bytes::Bytes;
use futures_core::Stream;
use serde::{
    Deserializer, Serialize,
    de::{DeserializeOwned, Error, SeqAccess, Visitor},
};

/// A position that no stream has in a node's message. It says that the address of the stream's source follows.
///
/// So the structure of a `Streaming`, which is found with made-up positions, stays the one that peers know.
pub(super) const ON_OTHER_SYSTEM: usize = 4_000_000_000;

/// Reads the pair that stands for a stream in a message. Sets `address` if the stream travels on another system.
pub(super) fn read_place<'de, T: DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
    address: &mut Option<String>,
) -> Result<(usize, Follows<T>), D::Error> {
    deserializer.deserialize_tuple(2, PlaceVisitor { address, item: PhantomData })
}

struct PlaceVisitor<'a, T> {
    address: &'a mut Option<String>,
    item: PhantomData<T>,
}

impl<'de, T: DeserializeOwned> Visitor<'de> for PlaceVisitor<'_, T> {
    type Value = (usize, Follows<T>);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a tuple of size 2")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut pair: A) -> Result<Self::Value, A::Error> {
        let Some(position) = pair.next_element()? else { return Err(Error::invalid_length(0, &self)) };
        if position == ON_OTHER_SYSTEM {
            let Some(address) = pair.next_element()? else { return Err(Error::invalid_length(1, &self)) };
            *self.address = Some(address);
            return Ok((position, Follows::new()));
        }
        let Some(items) = pair.next_element()? else { return Err(Error::invalid_length(1, &self)) };
        Ok((position, items))
    }
}

/// The items of a stream from another system.
pub(super) struct ReceivedItems<T> {
    reader: StreamReader,
    /// The rest of the last batch, in reverse order.
    items: Vec<T>,
}

impl<T: Serialize + DeserializeOwned + Send + 'static> ReceivedItems<T> {
    /// Begins to read the stream whose source has this address.
    pub(super) fn open(address: String) -> Result<Self, CodecError> {
        match StreamReader::open(address, type_name::<T>(), Self::decode) {
            Ok(reader) => Ok(Self { reader, items: Vec::new() }),
            Err(error) => Err(error),
        }
    }

    fn decode(input: &mut Bytes, count: usize, context: &DecodeContext) -> DecodedItems {
        let mut items = Vec::<T>::new();
        let outcome = Postcard::decode_named(input, count, context, &mut items);
        items.reverse();
        DecodedItems { items: Box::new(items), outcome }
    }
}

/// Nothing in it is structurally pinned.
impl<T> Unpin for ReceivedItems<T> {}

impl<T: 'static> Stream for ReceivedItems<T> {
    type Item = Result<T, SystemError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Self { reader, items } = self.get_mut();
        loop {
            if let Some(item) = items.pop() {
                return Poll::Ready(Some(Ok(item)));
            }
            match ready!(reader.poll_batch(cx)) {
                Some(Ok(mut batch)) => {
                    if let Some(batch) = batch.downcast_mut() {
                        std::mem::swap(items, batch);
                    }
                }
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => return Poll::Ready(None),
            }
        }
    }
}
