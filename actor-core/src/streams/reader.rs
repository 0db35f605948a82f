//! The end of a stream that reads it.

use std::{
    any::{Any, TypeId},
    cell::Cell,
    collections::BTreeMap,
    fmt::Display,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};

use actor_wire::{after, lock, now, runtime::random};
use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};

use super::{
    address::{Address, Secret},
    message::{
        Action, BATCH_COUNT_MAX, BATCH_LENGTH_MAX, ITEM_LENGTH_MAX, Part, Pull, Request, Response, SILENCE_MAX,
        Summary, encode,
    },
    port::{Either, ReaderPort, race},
};
use crate::{CodecError, DecodeContext, Hold, NetworkError, Outcome, Pauses, Postcard, SystemError, catch_panic};

/// Opens a port to the source with this encoded id, if a system of one type is decoding a message.
type OpenInContext = fn(Bytes) -> Option<Result<Arc<dyn ReaderPort>, CodecError>>;

/// The types of systems in this process. A `DecodeContext` has its system, but not as an `ActorSystem`.
static SYSTEMS: Mutex<Vec<(TypeId, OpenInContext)>> = Mutex::new(Vec::new());

thread_local! {
    /// The type that this thread has registered last, so that most calls need no lock.
    static REGISTERED: Cell<Option<TypeId>> = const { Cell::new(None) };
}

pub(super) fn register(system: TypeId, open: OpenInContext) {
    if REGISTERED.replace(Some(system)) == Some(system) {
        return;
    }
    let mut systems = lock(&SYSTEMS);
    if !systems.iter().any(|(known, _)| *known == system) {
        systems.push((system, open));
    }
}

/// The items of a batch, up to the first one that could not be decoded.
#[derive(Debug)]
pub struct DecodedItems {
    /// The items, in a form that only their reader knows.
    pub items: Box<dyn Any + Send>,
    /// Why the next item could not be decoded.
    pub outcome: Result<(), CodecError>,
}

/// Decodes this many items.
type Decode = fn(&mut Bytes, usize, &DecodeContext) -> DecodedItems;

/// Receives the batches of a stream. Dropping it ends the stream.
#[derive(Debug)]
pub struct StreamReader {
    deliveries: mpsc::Receiver<Delivery>,
    /// Set once the last batch was taken.
    end: Option<Result<(), SystemError>>,
}

#[derive(Debug)]
struct Delivery {
    items: Option<Box<dyn Any + Send>>,
    /// Set if the stream ends after the items.
    end: Option<Result<(), SystemError>>,
}

impl StreamReader {
    /// Begins to read the stream whose address is in the message that is being decoded.
    ///
    /// # Errors
    /// If there is no such message, the address is invalid, or there is no runtime.
    pub fn open(source: String, item_type: &'static str, decode: Decode) -> Result<Self, CodecError> {
        let Address { secret, id } = Address::parse(&source)?;
        // The system's code runs without the lock.
        let systems = lock(&SYSTEMS).clone();
        let Some(port) = systems.iter().find_map(|(_, open)| open(id.clone())).transpose()? else {
            return Err(CodecError::new("this stream can only be read by the actor system that has sent it"));
        };
        let mut context = port.context();
        if let Some(of_message) = DecodeContext::current() {
            context = context.with_limits(of_message.limits().clone());
        }
        let (is_decoding, decoded) = oneshot::channel();
        let arrivals = DecodeContext::of_scope::<Arrivals>().unwrap_or_default();
        let hold = arrivals.hold(&*port, source, is_decoding);
        let puller = Puller { port: port.clone(), secret, id: random(), next_number: 0, context, item_type, decode };
        let (sender, deliveries) = mpsc::channel(1);
        port.start(Box::pin(async move {
            let _ = decoded.await;
            puller.run(sender, hold).await;
        }))?;
        Ok(Self { deliveries, end: None })
    }

    /// Returns the items of the next batch, or the error with which the stream has ended.
    pub fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Box<dyn Any + Send>, SystemError>>> {
        loop {
            if let Some(end) = self.end.take() {
                self.end = Some(Ok(()));
                return Poll::Ready(end.err().map(Err));
            }
            // The task ends early only with its runtime.
            let cut_short = || Delivery { items: None, end: Some(Err(SystemError::ShuttingDown)) };
            let Delivery { items, end } = ready!(self.deliveries.poll_recv(cx)).unwrap_or_else(cut_short);
            self.end = end;
            if let Some(items) = items {
                return Poll::Ready(Some(Ok(items)));
            }
        }
    }
}

/// The streams in the value that is being decoded, by their addresses. Their readers begin when this is dropped.
///
/// An untagged enum may decode a stream, drop it, and decode it again in its next variant. The first reader must then neither
/// take items nor release the source.
#[derive(Default)]
struct Arrivals(Mutex<BTreeMap<String, Arrival>>);

struct Arrival {
    hold: SharedHold,
    _is_decoding: oneshot::Sender<()>,
}

/// The hold of a source, which its readers in one message share.
type SharedHold = Arc<Option<Hold>>;

impl Arrivals {
    fn hold(&self, port: &dyn ReaderPort, source: String, is_decoding: oneshot::Sender<()>) -> SharedHold {
        let earlier = lock(&self.0).remove(&source);
        let hold = match earlier {
            Some(earlier) => earlier.hold,
            None => Arc::new(port.hold()),
        };
        lock(&self.0).insert(source, Arrival { hold: hold.clone(), _is_decoding: is_decoding });
        hold
    }
}

/// The task that pulls batches. It decodes each at once, because the system keeps the actors of references in items only for
/// a short time.
struct Puller {
    port: Arc<dyn ReaderPort>,
    secret: Secret,
    id: u64,
    next_number: u64,
    context: DecodeContext,
    item_type: &'static str,
    decode: Decode,
}

impl Puller {
    /// Delivers batches until the stream ends, and closes the source if the reader is dropped before that.
    async fn run(mut self, reader: mpsc::Sender<Delivery>, hold: SharedHold) {
        let Either::First(()) = race(reader.closed(), self.deliver(&reader)).await else { return };
        if let Some(_last_hold) = Arc::into_inner(hold) {
            // If this fails, the source ends with its hold.
            let _ = self.send(Action::Close).await;
        }
    }

    /// Pulls a batch whenever the reader has taken the one before.
    async fn deliver(&mut self, reader: &mpsc::Sender<Delivery>) {
        while let Ok(place) = reader.reserve().await {
            let delivery = match self.pull_batch().await {
                Ok((bytes, summary)) => self.decode_batch(bytes, summary),
                Err(error) => Delivery { items: None, end: Some(Err(error)) },
            };
            let is_last = delivery.end.is_some();
            place.send(delivery);
            if is_last {
                return;
            }
        }
    }

    async fn pull_batch(&mut self) -> Result<(Bytes, Summary), SystemError> {
        let mut bytes = Vec::new();
        loop {
            let part = self.pull_part().await?;
            bytes.extend_from_slice(&part.bytes);
            let count = part.summary.as_ref().map_or(0, |summary| summary.count);
            if bytes.len() > BATCH_LENGTH_MAX + ITEM_LENGTH_MAX || count > BATCH_COUNT_MAX {
                return Err(self.bad_item("its batch is too large"));
            }
            if let Some(summary) = part.summary {
                return Ok((bytes.into(), summary));
            }
        }
    }

    async fn pull_part(&mut self) -> Result<Part, SystemError> {
        let number = self.next_number;
        self.next_number += 1;
        let reply = self.pull(number).await.map_err(|error| match error {
            SystemError::Network(_) => error,
            error => broken_off(error),
        })?;
        match Postcard::read_own(&reply) {
            Ok(Response::Part(part)) if part.number == number => Ok(part),
            Ok(Response::Part(part)) => {
                Err(broken_off(format_args!("expected part {number}, but got {}", part.number)))
            }
            Ok(Response::Closed) => Err(broken_off("its source has stopped")),
            Err(why) => Err(broken_off(format_args!("the actor system has changed the reply to a pull: {why}"))),
        }
    }

    /// Pulls a part, and again after a pause while a system is overloaded.
    async fn pull(&self, number: u64) -> Result<Bytes, SystemError> {
        let give_up_at = after(SILENCE_MAX);
        let mut pauses = Pauses::OF_CALLS;
        loop {
            let pull = Pull { number, timeout: self.port.pull_timeout() };
            match self.send(Action::Pull(pull)).await {
                Err(SystemError::Overloaded { .. }) if now() < give_up_at => {}
                reply => return reply,
            }
            self.port.sleep_until(after(pauses.take())).await;
        }
    }

    async fn send(&self, action: Action) -> Result<Bytes, SystemError> {
        let request = encode(&Request { secret: self.secret, reader: self.id, action });
        let timeout = self.port.pull_timeout();
        match race(self.port.send(request), self.port.sleep_until(after(timeout))).await {
            Either::First(reply) => reply,
            Either::Second(()) => Err(SystemError::Deadline { after: timeout, outcome: Outcome::Unknown }),
        }
    }

    fn decode_batch(&self, mut bytes: Bytes, Summary { count, end }: Summary) -> Delivery {
        let decoded = catch_panic(|| (self.decode)(&mut bytes, count, &self.context));
        let Ok(DecodedItems { items, outcome }) = decoded else {
            return Delivery { items: None, end: Some(Err(self.bad_item("a `Deserialize` impl panicked"))) };
        };
        let end = match outcome {
            Ok(()) if bytes.is_empty() => end,
            Ok(()) => Some(Err(self.bad_item("bytes follow it"))),
            Err(why) => Some(Err(self.bad_item(&why.to_string()))),
        };
        Delivery { items: Some(items), end }
    }

    fn bad_item(&self, why: &str) -> SystemError {
        SystemError::BadReply { method: format!("an item of type {}", self.item_type).into(), why: why.into() }
    }
}

fn broken_off(why: impl Display) -> SystemError {
    SystemError::Network(NetworkError::without_node(format!("the stream has broken off: {why}")))
}
