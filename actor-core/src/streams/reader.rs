//! The end of a stream that reads it.

use std::{
    any::{Any, TypeId},
    cell::Cell,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};

use actor_wire::lock;
use bytes::Bytes;
use tokio::sync::mpsc;

use super::{
    message::{BATCH_COUNT_MAX, BATCH_LENGTH_MAX, ITEM_LENGTH_MAX, Message, Part, Request, Summary},
    port::{Either, OpenedPort, Port, race, send, start},
};
use crate::{CodecError, DecodeContext, Hold, SystemError, catch_panic};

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
        let puller = Puller {
            _actor: actor,
            _source_hold: port.hold(&source)?,
            address: port.address()?,
            port: port.clone(),
            requests,
            source,
            context,
            item_type,
            decode,
        };
        let (sender, deliveries) = mpsc::channel(1);
        let work = async move {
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

/// The task that pulls batches. It decodes each at once, because the system keeps the actors of references in items only for
/// a short time.
struct Puller {
    port: Arc<dyn Port>,
    _actor: Hold,
    address: String,
    requests: mpsc::Receiver<Request>,
    source: String,
    _source_hold: Option<Hold>,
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
            let Some(part) = self.pull_part().await? else { continue };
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

    /// Returns `None` if the source was quiet. Once a part is there, the answer to its pull is of no interest.
    async fn pull_part(&mut self) -> Result<Option<Part>, SystemError> {
        let pull = send(&*self.port, &self.source, Message::Pull { reader: self.address.clone() });
        match race(self.requests.recv(), pull).await {
            Either::First(Some(request)) => self.accept(request).map(Some),
            Either::First(None) => Err(SystemError::ShuttingDown),
            Either::Second(answered) => answered.map(|()| None),
        }
    }

    fn accept(&self, request: Request) -> Result<Part, SystemError> {
        let Message::Put(part) = request.message else { return Err(self.bad_item("the source has sent a pull")) };
        request.answer.confirm();
        Ok(part)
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
