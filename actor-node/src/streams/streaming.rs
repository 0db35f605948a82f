//! Streams as arguments and results.

use std::{
    any::type_name,
    fmt::{self, Display},
    future::poll_fn,
    mem,
    pin::Pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

use actor_core::{
    __spans::span_of_method, __streams, CodecError, Follows, Inherited, OwnError, Postcard, SystemError, Trial,
};
use actor_wire::{
    lock,
    runtime::{IN_PAGE, coop},
};
use futures_core::Stream;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeOwned, Error as _},
    ser::Error as _,
};
use tracing::Span;

use super::{
    failure::end_with,
    other_systems::{ON_OTHER_SYSTEM, ReceivedItems, read_place},
    remote::{DecodeItems, Reading, StreamTicket, note_endless},
};
use crate::message::passing::{Departing, ItemBatch, ItemSource, is_for_stranger, noting};

/// A stream that can be an argument or a result of a distributed method.
///
/// [`new`](Self::new) makes one from any [`Stream`]. The other end reads it with [`next`](Self::next), or as a `Stream`
/// of `Result<T, SystemError>`.
///
/// A stream is passed like any other value: alone, or in a `Vec`, an `Option`, a `Result` or a struct. Within a node,
/// its items are moved. To another node they are sent, and that node limits how many are in flight. So a slow reader
/// slows down the source, and nothing else.
///
/// # Endings
/// `next` returns
/// - `None` when the stream has finished and all items were read;
/// - [`SystemError::Network`] if the node of the source was lost;
/// - another error if the source has failed, has panicked, or an item could not be sent.
///
/// After an error, the stream has ended. No item is lost, repeated or reordered before it.
///
/// Dropping the reading end drops the source. A stream neither occupies its actor nor keeps it alive.
///
/// # Metadata
/// The calls and messages that a stream makes carry the [metadata](actor_core::Call::metadata) and the trace of the method
/// that has created it. They do not have its deadline. The source is polled in that method's span, which stays open until the
/// stream ends.
///
/// # Shutdown
/// If the source's node [shuts down](crate::Node::shutdown), a stream to another node has the drain time to finish.
/// Otherwise it ends with [`SystemError::Network`]. The shutdown does not wait for the end of a
/// [`Publisher`](crate::Publisher)'s subscription, but delivers what was published. Neither does a node that passes a
/// subscription on. The reader's node waits for a stream
/// only while one of its methods reads it.
///
/// The actors keep running while the shutdown waits for streams. A subscription ends with `Network`, or with `None` if
/// the publisher's actor has an `#[on_stop]` method. A call that sends a stream gets the drain time, also if that is a
/// subscription. A stream within one node gets none.
///
/// # Deadlines
/// The deadline of a call that returns a stream applies until the reader has the stream. After that, the stream may
/// take any time, and be quiet for any time, unless one of the two nodes sets
/// [`Limits::stream_idle_max`](crate::Limits::stream_idle_max).
///
/// A method that takes a stream runs until it has read it. So a call of such a method may take 1 h, unless
/// [`Call::timeout`](actor_core::Call::timeout) sets another limit.
///
/// # Other actor systems
/// A stream also travels on an actor system of your own, if that has holds and `remote_pull`.
/// [`ActorSystem`](actor_core::ActorSystem#streams) lists the differences.
///
/// # Examples
/// ```
/// # use actor_core::distributed_actor;
/// # use actor_node::{Node, Streaming};
/// struct Counter;
///
/// #[distributed_actor(crate = actor_core, system = Node)]
/// impl Counter {
///     #[distributed]
///     fn count(&self, to: u64) -> Streaming<u64> {
///         Streaming::from_iter(1..=to)
///     }
///
///     #[distributed]
///     async fn sum(&self, mut numbers: Streaming<u64>) -> u64 {
///         let mut sum = 0;
///         while let Some(Ok(number)) = numbers.next().await {
///             sum += number;
///         }
///         sum
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder().start().await?;
/// let counter = node.spawn(Counter);
/// let mut numbers = counter.count(3).await?;
/// assert_eq!(numbers.next().await.transpose()?, Some(1));
/// assert_eq!(counter.sum(numbers).await?, 2 + 3);
/// # Ok(())
/// # }
/// ```
pub struct Streaming<T> {
    /// Locked only to encode the stream, which needs no exclusive reference.
    items: Mutex<Items<T>>,
}

type Boxed<T> = Pin<Box<dyn Stream<Item = T> + Send>>;

/// Where the items of a `Streaming` come from, or what has become of them.
enum Items<T> {
    Plain(Boxed<T>),
    Results(Boxed<Result<T, SystemError>>),
    /// A stream from another node. The `Vec` has decoded items in reverse order, so that `pop` returns the next one.
    Remote(Reading, DecodeItems<T>, Vec<T>),
    /// The items of an array in a gateway's JSON.
    Listed(std::vec::IntoIter<T>),
    /// The stream was sent to another node.
    Sent(Box<StreamInMessage>),
    /// The stream was sent on another actor system. This is the address of its source.
    Lent(String),
    Ended,
}

/// A stream in a message.
struct StreamInMessage {
    /// The position among the streams of the message.
    position: usize,
    /// Set if the value around the stream is written with names. Then its types were not compared with the reader's, and
    /// the items need names, too.
    is_named: Arc<AtomicBool>,
    /// `None` for the copy that a trial has read.
    _ticket: Option<StreamTicket>,
}

impl<T> Streaming<T> {
    /// Creates a stream of the items of `stream`.
    pub fn new(stream: impl Stream<Item = T> + Send + 'static) -> Self {
        Self::of(Items::Plain(inheriting(stream)))
    }

    /// Creates a stream that ends with the first error of `stream`.
    ///
    /// The reader gets the error as [`SystemError::Opaque`], with its outermost text. A [`SystemError`] is passed on as it is.
    ///
    /// The error counts for the method that has returned the stream, and its [code](SystemError::code) is `Internal`. It keeps
    /// the code from its impl of [`Coded`](actor_core::Coded) if any distributed method returns that type of error. So let the
    /// method return `Result<Streaming<T>, E>`.
    pub fn from_results<E: Display + 'static>(stream: impl Stream<Item = Result<T, E>> + Send + 'static) -> Self {
        Self::of(Items::Results(inheriting(FallibleStream { stream: Box::pin(stream), is_endless: false })))
    }

    /// Creates a stream that lasts as long as its actor or its reader. A shutdown does not wait for its end.
    pub(crate) fn endless(stream: impl Stream<Item = Result<T, SystemError>> + Send + 'static) -> Self {
        Self::of(Items::Results(Box::pin(FallibleStream { stream: Box::pin(stream), is_endless: true })))
    }

    /// Returns the next item, or `None` if the stream has finished.
    ///
    /// # Errors
    /// Returns the error with which the stream has ended.
    ///
    /// # Cancel safety
    /// No item is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<Result<T, SystemError>> {
        // A fast path for an item that is decoded already. Through `poll_next`, it would be copied together with the room
        // for an error.
        if !IN_PAGE
            && let Some(item) = self.items.get_mut().unwrap_or_else(|poisoned| poisoned.into_inner()).take_arrived()
        {
            return Some(Ok(item));
        }
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }

    /// Returns the stream of the items that `decode` reads.
    pub(crate) fn of_peer(reading: Reading, decode: DecodeItems<T>) -> Self {
        Self::of(Items::Remote(reading, decode, Vec::new()))
    }

    fn of(items: Items<T>) -> Self {
        Self { items: Mutex::new(items) }
    }
}

impl<T> Items<T> {
    /// Returns the next item if it was decoded together with an earlier one. That holds for most items from a peer.
    #[inline]
    fn take_arrived(&mut self) -> Option<T> {
        if let Self::Remote(_, _, more) = self { more.pop() } else { None }
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<T, SystemError>>> {
        // A page has to draw while its reader works through the items that are there.
        if IN_PAGE {
            ready!(coop::poll_proceed(cx)).made_progress();
        }
        if let Some(item) = self.take_arrived() {
            return Poll::Ready(Some(Ok(item)));
        }
        Poll::Ready(ready!(self.poll_more(cx)).map(|item| item.map_err(|error| *error)))
    }

    /// Polls the source when no decoded item is left, and drops it at its end or its first error. Errors are boxed,
    /// because a small result is passed on faster.
    fn poll_more(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<T, Box<SystemError>>>> {
        let next = match self {
            Self::Plain(stream) => ready!(stream.as_mut().poll_next(cx)).map(Ok),
            Self::Results(stream) => ready!(stream.as_mut().poll_next(cx)),
            Self::Remote(reading, decode, more) => ready!(reading.poll_next(cx, *decode, more)),
            Self::Listed(items) => items.next().map(Ok),
            Self::Sent(_) | Self::Lent(_) | Self::Ended => None,
        };
        if !matches!(next, Some(Ok(_))) {
            *self = Self::Ended;
        }
        Poll::Ready(next.map(|item| item.map_err(Box::new)))
    }
}

impl<T: Send + 'static> FromIterator<T> for Streaming<T> {
    /// Collects all items at once, and creates a stream of them. For a lazy source, use [`Streaming::new`].
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let items: Vec<T> = items.into_iter().collect();
        Self::of(Items::Plain(Box::pin(ReadyItems(items.into_iter()))))
    }
}

/// Nothing in it is structurally pinned.
impl<T> Unpin for Streaming<T> {}

impl<T> Stream for Streaming<T> {
    type Item = Result<T, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.items.get_mut().unwrap_or_else(|poisoned| poisoned.into_inner()).poll_next(cx)
    }
}

impl<T> fmt::Debug for Streaming<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(type_name::<Self>())
    }
}

/// Writes the position of the stream among those of its message. The items follow in messages of their own.
impl<T: Serialize + DeserializeOwned + Send + 'static> Serialize for Streaming<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut items = lock(&self.items);
        let only_sent = || S::Error::custom("a stream can only be part of a message from one node to another");
        // The codec may write a value more than once, in trials that examine it. Only the real pass takes the items.
        match &*items {
            Items::Sent(sent) if Trial::is_running() => {
                Trial::meets_stream(&sent.is_named);
                return (sent.position, Follows::<T>::new()).serialize(serializer);
            }
            // Some encodings write a value twice, the first time to learn its length.
            Items::Lent(address) if Trial::is_running() || __streams::is_in_message(address) => {
                if Trial::is_running() {
                    Trial::meets_stream(&Arc::default());
                }
                return (ON_OTHER_SYSTEM, address).serialize(serializer);
            }
            Items::Sent(_) | Items::Lent(_) => return Err(S::Error::custom("the stream was sent already")),
            // A made-up stream shows how its items are written.
            Items::Listed(items) if Trial::is_running() => return items.as_slice().serialize(serializer),
            // A received value is written again only to see which fields it has, so any position will do.
            _ if Trial::is_of_received_value() => return (0_usize, Follows::<T>::new()).serialize(serializer),
            _ if Trial::is_running() => return Err(only_sent()),
            _ => {}
        }
        let is_named = Arc::new(AtomicBool::new(false));
        let taken = mem::replace(&mut *items, Items::Ended);
        let source = Box::new(ItemEncoder { items: taken, is_named: is_named.clone() });
        if __streams::is_sending() {
            let address = match __streams::send_stream(source) {
                Ok(address) => address,
                Err(why) => return Err(S::Error::custom(why)),
            };
            let written = (ON_OTHER_SYSTEM, &address).serialize(serializer);
            *items = Items::Lent(address);
            return written;
        }
        let (position, ticket) = Departing::depart(source).ok_or_else(only_sent)?;
        *items = Items::Sent(Box::new(StreamInMessage { position, is_named, _ticket: Some(ticket) }));
        (position, Follows::<T>::new()).serialize(serializer)
    }
}

impl<'de, T: Serialize + DeserializeOwned + Send + 'static> Deserialize<'de> for Streaming<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // All items are there, so a bad one is refused before the method runs.
        if actor_core::DecodeContext::is_in_json() {
            return Vec::deserialize(deserializer).map(|items| Self::of(Items::Listed(items.into_iter())));
        }
        let mut address = None;
        let (position, items) = read_place::<T, D>(deserializer, &mut address)?;
        if let Some(address) = address {
            if Trial::is_running() {
                return Ok(Self::of(Items::Lent(address)));
            }
            return match ReceivedItems::open(address) {
                Ok(items) => Ok(Self::of(Items::Results(Box::pin(items)))),
                Err(why) => Err(D::Error::custom(why)),
            };
        }
        if items.is_made_up() {
            return Ok(Self::of(Items::Ended));
        }
        if Trial::is_running() {
            return Ok(Self::of(Items::Sent(Box::new(StreamInMessage {
                position,
                is_named: Arc::default(),
                _ticket: None,
            }))));
        }
        let reading = Reading::arrive(position, items.written());
        let reading = reading.ok_or_else(|| D::Error::custom("a stream can only be read from a node's message"))?;
        let decode: DecodeItems<T> = if items.is_named() { Postcard::decode_named } else { Postcard::decode_many };
        Ok(Self::of_peer(reading, decode))
    }
}

/// Encodes the items of a stream that is sent. If `is_named` is set, they all get the encoding with names.
struct ItemEncoder<T> {
    items: Items<T>,
    is_named: Arc<AtomicBool>,
}

impl<T: Serialize + DeserializeOwned + 'static> ItemEncoder<T> {
    /// Encodes items that need names, or that go to a guest.
    ///
    /// The source is polled with notes of its own, which are discarded. References that it serializes for other purposes
    /// would otherwise count as part of the message, and a guest would get the right to use them.
    #[cold]
    fn poll_slowly(&mut self, cx: &mut Context<'_>, batch: &mut ItemBatch) -> Poll<()> {
        while batch.has_room() {
            let (polled, _) = noting(|| self.items.poll_next(cx));
            let item = match ready!(polled) {
                Some(Ok(item)) => item,
                Some(Err(error)) => return self.end(Err(error), batch),
                None => return self.end(Ok(()), batch),
            };
            batch.add(|out| {
                let is_named = self.is_named.load(Ordering::Relaxed);
                let encoded = if is_named {
                    Postcard::encode_named(&item, out)
                } else {
                    Postcard::encoder::<T>().encode(&item, out)
                };
                encoded.map_err(unencodable::<T>)
            });
        }
        Poll::Ready(())
    }

    #[cold]
    fn end(&mut self, how: Result<(), SystemError>, batch: &mut ItemBatch) -> Poll<()> {
        self.items = Items::Ended;
        batch.finish(how);
        Poll::Ready(())
    }
}

impl<T: Serialize + DeserializeOwned + Send + 'static> ItemSource for ItemEncoder<T> {
    fn poll_encode(&mut self, cx: &mut Context<'_>, batch: &mut ItemBatch) -> Poll<()> {
        if self.is_named.load(Ordering::Relaxed) || is_for_stranger() {
            return self.poll_slowly(cx, batch);
        }
        let encoder = Postcard::encoder::<T>();
        while batch.has_room() {
            let item = match &mut self.items {
                // Most items come from here.
                Items::Plain(stream) => match ready!(stream.as_mut().poll_next(cx)) {
                    Some(item) => item,
                    None => return self.end(Ok(()), batch),
                },
                items => match ready!(items.poll_next(cx)) {
                    Some(Ok(item)) => item,
                    Some(Err(error)) => return self.end(Err(error), batch),
                    None => return self.end(Ok(()), batch),
                },
            };
            batch.add(|out| encoder.encode(&item, out).map_err(unencodable::<T>));
        }
        Poll::Ready(())
    }

    fn name(&self) -> &'static str {
        type_name::<Streaming<T>>()
    }
}

/// On other actor systems, the items always have names, because the two ends may not have compared their types.
impl<T: Serialize + DeserializeOwned + Send + 'static> __streams::ItemSource for ItemEncoder<T> {
    fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        writer: &mut __streams::ItemWriter<'_>,
    ) -> Poll<Option<Result<(), SystemError>>> {
        Poll::Ready(match ready!(self.items.poll_next(cx)) {
            Some(Ok(item)) => match writer.write(&|out| Postcard::encode_named(&item, out)) {
                Ok(()) => Some(Ok(())),
                Err(error) => Some(Err(unencodable::<T>(error))),
            },
            Some(Err(error)) => Some(Err(error)),
            None => None,
        })
    }

    fn name(&self) -> &'static str {
        type_name::<Streaming<T>>()
    }
}

#[cold]
fn unencodable<T>(error: CodecError) -> SystemError {
    let method = format!("an item of type {}", type_name::<T>()).into();
    SystemError::Unencodable { method, why: error.to_string().into() }
}

/// The items of a list.
struct ReadyItems<T>(std::vec::IntoIter<T>);

impl<T> Unpin for ReadyItems<T> {}

impl<T> Stream for ReadyItems<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<T>> {
        Poll::Ready(self.0.next())
    }
}

/// A stream that is polled with the metadata, the trace and the span of the method that has created it.
struct Inheriting<S> {
    stream: Pin<Box<S>>,
    inherited: Option<Inherited>,
    span: Option<Box<Span>>,
}

/// Boxes a stream, together with what the running method passes on.
fn inheriting<S: Stream + Send + 'static>(stream: S) -> Boxed<S::Item> {
    let stream = Box::pin(stream);
    match (Inherited::current(), span_of_method()) {
        (None, None) => stream,
        (inherited, span) => Box::pin(Inheriting { stream, inherited, span }),
    }
}

impl<S: Stream> Stream for Inheriting<S> {
    type Item = S::Item;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<S::Item>> {
        let Self { stream, inherited, span } = self.get_mut();
        let _entered = span.as_deref().map(Span::enter);
        let Some(inherited) = inherited else { return stream.as_mut().poll_next(cx) };
        let mut next = Poll::Pending;
        inherited.enter(&mut || next = stream.as_mut().poll_next(cx));
        next
    }
}

/// A stream whose errors become system errors.
struct FallibleStream<S> {
    stream: Pin<Box<S>>,
    is_endless: bool,
}

impl<T, E: Display + 'static, S: Stream<Item = Result<T, E>>> Stream for FallibleStream<S> {
    type Item = Result<T, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.is_endless {
            note_endless();
        }
        let next = ready!(self.stream.as_mut().poll_next(cx));
        Poll::Ready(next.map(|item| item.map_err(|error| end_with(OwnError::of(&error), &error))))
    }
}
