//! The end of a stream that has its source.

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use actor_wire::{after, now};
use bytes::Bytes;
use tokio::sync::mpsc;

use super::{
    message::{BATCH_COUNT_MAX, BATCH_LENGTH_MAX, ITEM_LENGTH_MAX, Message, PART_LENGTH_MAX, Part, Request, Summary},
    port::{Either, OpenedPort, OpensPorts, Port, race, send, start},
};
use crate::{CodecError, EncodeBuffer, SystemError, catch_panic, system::abilities::lacks_holds};

/// How long an item waits for further ones from a source that is always ready, but slow.
const BATCH_TIME_MAX: Duration = Duration::from_millis(1);

/// The items of a stream, whatever their type.
pub trait ItemSource: Send {
    /// Polls the next item, and passes it to `writer`. Returns `None` at the end of the stream.
    fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        writer: &mut ItemWriter<'_>,
    ) -> Poll<Option<Result<(), SystemError>>>;

    /// Returns the type of the stream, for messages about errors.
    fn name(&self) -> &'static str;
}

/// Runs a function that encodes a message of a system.
type AsMessage = fn(&dyn OpensPorts, &mut dyn FnMut());

/// Adds items to a batch.
#[allow(missing_debug_implementations, reason = "users never see it")]
pub struct ItemWriter<'a> {
    system: &'a dyn OpensPorts,
    as_message: AsMessage,
    bytes: EncodeBuffer,
}

impl ItemWriter<'_> {
    /// Has `encode` append one item, which may hold further streams.
    ///
    /// # Errors
    /// Returns the error of `encode`.
    pub fn write(&mut self, encode: &dyn Fn(&mut EncodeBuffer) -> Result<(), CodecError>) -> Result<(), CodecError> {
        let mut written = Ok(());
        (self.as_message)(self.system, &mut || written = encode(&mut self.bytes));
        written
    }
}

/// Spawns the end that serves `items`, and has the system keep it for a reader. Returns its address, and its port.
pub(super) fn offer(
    system: &dyn OpensPorts,
    items: Box<dyn ItemSource>,
    as_message: AsMessage,
) -> Result<(String, Arc<dyn Port>), CodecError> {
    // When this reference is dropped, only the system's holds keep the actor.
    let OpenedPort { port, actor: _actor, requests, ended } = OpenedPort::on(system);
    let address = port.address()?;
    if !port.lend() {
        return Err(CodecError::new(lacks_holds()));
    }
    let source = Source { port: port.clone(), items, as_message, reader: None };
    start(&port, ended, Box::pin(source.serve(requests)))?;
    Ok((address, port))
}

struct Source {
    port: Arc<dyn Port>,
    items: Box<dyn ItemSource>,
    as_message: AsMessage,
    /// The address of the end that has pulled first.
    reader: Option<String>,
}

/// The encoded items that are not sent yet.
struct Batch {
    bytes: Bytes,
    summary: Summary,
}

impl Source {
    /// Answers each pull with one part, until the stream has ended.
    async fn serve(mut self, mut requests: mpsc::Receiver<Request>) {
        let mut unsent = None;
        while let Some(Request { message, timeout, answer }) = requests.recv().await {
            let reader = match self.admit(message) {
                Ok(reader) => reader,
                Err(why) => {
                    answer.refuse(why);
                    continue;
                }
            };
            let batch = match unsent.take() {
                Some(batch) => Some(batch),
                // The rest of the time is for the ways of the call and of its answer.
                None => self.next_batch(timeout / 3).await,
            };
            let Some(mut batch) = batch else {
                answer.confirm();
                continue;
            };
            let part = if batch.bytes.len() > PART_LENGTH_MAX {
                let bytes = batch.bytes.split_to(PART_LENGTH_MAX);
                unsent = Some(batch);
                Part { bytes, summary: None }
            } else {
                Part { bytes: batch.bytes, summary: Some(batch.summary) }
            };
            let is_last = part.summary.as_ref().is_some_and(|summary| summary.end.is_some());
            if let Err(error) = send(&*self.port, &reader, Message::Put(part)).await {
                return answer.refuse(error);
            }
            answer.confirm();
            if is_last {
                return;
            }
        }
    }

    /// Returns the address of the reader, if the message is a pull of the stream's only reader.
    fn admit(&mut self, message: Message) -> Result<String, CodecError> {
        let Message::Pull { reader } = message else { return Err(CodecError::new("a source takes no items")) };
        match &self.reader {
            Some(first) if *first != reader => return Err(CodecError::new("the stream has another reader")),
            Some(_) => {}
            None => {
                // The reader keeps its own actor alive.
                drop(self.port.hold(&reader)?);
                self.reader = Some(reader.clone());
            }
        }
        Ok(reader)
    }

    /// Returns the next batch, or `None` if the source is quiet for `patience`.
    async fn next_batch(&mut self, patience: Duration) -> Option<Batch> {
        let quiet = self.port.sleep_until(after(patience));
        match race(poll_fn(|cx| self.poll_batch(cx)), quiet).await {
            Either::First(batch) => Some(batch),
            Either::Second(()) => None,
        }
    }

    /// Returns the items that are ready, as soon as there is one.
    fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<Batch> {
        let began = now();
        let mut writer = ItemWriter { system: &*self.port, as_message: self.as_message, bytes: EncodeBuffer::new() };
        let mut summary = Summary { count: 0, end: None };
        while summary.end.is_none() {
            let before = writer.bytes.len();
            let polled = catch_panic(|| self.items.poll_write(cx, &mut writer)).unwrap_or_else(|message| {
                let message = if self.port.settings().send_panic_text { message } else { None };
                Poll::Ready(Some(Err(SystemError::Panicked { method: self.items.name().into(), message })))
            });
            let written = match polled {
                Poll::Pending if summary.count == 0 => return Poll::Pending,
                Poll::Pending => break,
                Poll::Ready(None) => {
                    summary.end = Some(Ok(()));
                    break;
                }
                Poll::Ready(Some(written)) => written.and_then(|()| check_length(writer.bytes.len() - before)),
            };
            match written {
                Ok(()) => summary.count += 1,
                Err(error) => {
                    // An item that has failed may be there in part.
                    writer.bytes.truncate(before);
                    summary.end = Some(Err(error));
                }
            }
            let is_full = summary.count == BATCH_COUNT_MAX || writer.bytes.len() >= BATCH_LENGTH_MAX;
            if is_full || now().saturating_duration_since(began) >= BATCH_TIME_MAX {
                break;
            }
        }
        Poll::Ready(Batch { bytes: writer.bytes.into_bytes(), summary })
    }
}

fn check_length(length: usize) -> Result<(), SystemError> {
    if length > ITEM_LENGTH_MAX {
        return Err(SystemError::MessageTooLarge { length: length as u64, limit: ITEM_LENGTH_MAX as u64 });
    }
    Ok(())
}
