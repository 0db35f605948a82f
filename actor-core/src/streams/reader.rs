//! The end of a stream that reads it.

use std::{
    any::{Any, TypeId},
    cell::Cell,
    collections::BTreeMap,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};

use actor_wire::{after, lock, now};
use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};

use super::{
    message::{BATCH_COUNT_MAX, BATCH_LENGTH_MAX, ITEM_LENGTH_MAX, Message, Part, Request, Summary},
    port::{CALL_TIMEOUT, Either, OpenedPort, Port, race, send, start},
};
use crate::{CodecError, DecodeContext, Hold, NetworkError, Pauses, SystemError, catch_panic};

/// Opens a port, if a system of one type is decoding a message.
type OpenInContext = fn() -> Option<OpenedPort>;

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
        // The system's code runs without the lock.
        let systems = lock(&SYSTEMS).clone();
        let opened = systems.iter().find_map(|(_, open)| open());
        let OpenedPort { port, actor, requests, ended } = opened
            .ok_or_else(|| CodecError::new("this stream can only be read by the actor system that has sent it"))?;
        let mut context = port.context();
        if let Some(of_message) = DecodeContext::current() {
            context = context.with_limits(of_message.limits().clone());
        }
        let (is_decoding, decoded) = oneshot::channel();
        let arrivals = DecodeContext::of_scope::<Arrivals>().unwrap_or_default();
        let puller = Puller {
            _actor: actor,
            _source_hold: arrivals.hold(&*port, &source, is_decoding)?,
            address: port.address()?,
            port: port.clone(),
            requests,
            source,
            next_number: 0,
            context,
            item_type,
            decode,
        };
        let (sender, deliveries) = mpsc::channel(1);
        let work = async move {
            let _ = decoded.await;
            race(sender.closed(), puller.deliver(&sender)).await;
        };
        start(&port, ended, Box::pin(work))?;
        Ok(Self { deliveries, end: None })
    }

    /// Returns the items of the next batch, or the error with which the stream has ended.
    pub fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Box<dyn Any + Send>, SystemError>>> {
        loop {
            if let Some(end) = self.end.take() {
                self.end = Some(Ok(()));
                return Poll::Ready(end.err().map(Err));
            }
            // The task ends early only with its actor or with its runtime.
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
    hold: Option<Hold>,
    _is_decoding: oneshot::Sender<()>,
}

impl Arrivals {
    /// Returns the hold of a source, which its readers share.
    fn hold(
        &self,
        port: &dyn Port,
        source: &str,
        is_decoding: oneshot::Sender<()>,
    ) -> Result<Option<Hold>, CodecError> {
        let earlier = lock(&self.0).remove(source);
        let hold = match earlier {
            Some(earlier) => earlier.hold,
            None => port.hold(source)?,
        };
        lock(&self.0).insert(source.into(), Arrival { hold: hold.clone(), _is_decoding: is_decoding });
        Ok(hold)
    }
}

/// The task that pulls batches. It decodes each at once, because the system keeps the actors of references in items only for
/// a short time.
struct Puller {
    port: Arc<dyn Port>,
    _actor: Hold,
    address: String,
    requests: mpsc::Receiver<Request>,
    source: String,
    _source_hold: Option<Hold>,
    next_number: u64,
    context: DecodeContext,
    item_type: &'static str,
    decode: Decode,
}

impl Puller {
    /// Pulls a batch whenever the reader has taken the one before.
    async fn deliver(mut self, reader: &mpsc::Sender<Delivery>) {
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

    /// Once a part is there, the end of its pull is of no interest.
    async fn pull_part(&mut self) -> Result<Part, SystemError> {
        let number = self.next_number;
        self.next_number += 1;
        let pulled = pull(&*self.port, &self.source, &self.address, number);
        match race(receive_part(&mut self.requests, number), pulled).await {
            Either::First(part) => part.ok_or(SystemError::ShuttingDown),
            Either::Second(error @ SystemError::Network(_)) => Err(error),
            Either::Second(error) => {
                Err(SystemError::Network(NetworkError::without_node(format!("the stream has broken off: {error}"))))
            }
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

/// Pulls a part, and again after a pause while a system is overloaded. Returns the failure of the last pull.
async fn pull(port: &dyn Port, source: &str, reader: &str, number: u64) -> SystemError {
    let give_up_at = after(CALL_TIMEOUT);
    let mut pauses = Pauses::OF_CALLS;
    loop {
        match send(port, source, Message::Pull { reader: reader.into(), number }).await {
            SystemError::Overloaded { .. } if now() < give_up_at => port.sleep_until(after(pauses.take())).await,
            error => return error,
        }
    }
}

/// Waits for the part with this number. A system that repeats calls may bring an earlier one again.
async fn receive_part(requests: &mut mpsc::Receiver<Request>, number: u64) -> Option<Part> {
    loop {
        let Request { message, answer, .. } = requests.recv().await?;
        match message {
            Message::Put(part) if part.number == number => {
                answer.finish();
                return Some(part);
            }
            _ => answer.refuse(format_args!("the reader waits for part {number}")),
        }
    }
}
