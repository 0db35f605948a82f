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
    port::{CALL_TIMEOUT, Either, OpenedPort, OpensPorts, Port, race, send, start},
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
    let source = Source { port: port.clone(), items, as_message, reader: None, unsent: None, sent: None };
    start(&port, ended, Box::pin(source.serve(requests)))?;
    Ok((address, port))
}

struct Source {
    port: Arc<dyn Port>,
    items: Box<dyn ItemSource>,
    as_message: AsMessage,
    /// The address of the end that has pulled first.
    reader: Option<String>,
    unsent: Option<Batch>,
    /// The last part, which the reader may pull again.
    sent: Option<Part>,
}

/// The encoded items that are not sent yet.
struct Batch {
    bytes: Bytes,
    summary: Summary,
}

impl Source {
    /// Answers each pull with one part, until the stream has ended.
    async fn serve(mut self, mut requests: mpsc::Receiver<Request>) {
        while let Some(Request { message, timeout, answer }) = requests.recv().await {
            let (reader, number) = match self.admit(message) {
                Ok(pull) => pull,
                Err(why) => {
                    answer.refuse(why);
                    continue;
                }
            };
            let part = match self.sent.take() {
                Some(part) if part.number == number => part,
                // The rest of the time is for the ways of the pull and of the part.
                _ => self.next_part(number, timeout.min(CALL_TIMEOUT) / 3).await,
            };
            let failure = send(&*self.port, &reader, Message::Put(part.clone())).await;
            let is_over = match failure {
                // The reader pulls again. Waiting here would keep the place of its pull, which another stream's part may need.
                SystemError::Overloaded { .. } => false,
                SystemError::Deadline { .. } | SystemError::UnknownActor { .. } | SystemError::UnknownNode { .. } => {
                    true
                }
                _ => part.is_last(),
            };
            answer.pass_on(failure);
            if is_over {
                return;
            }
            self.sent = Some(part);
        }
    }

    /// Returns the reader's address and the part's number, if the stream's only reader pulls the last part or the next one.
    fn admit(&mut self, message: Message) -> Result<(String, u64), CodecError> {
        let Message::Pull { reader, number } = message else { return Err(CodecError::new("a source takes no items")) };
        match &self.reader {
            Some(first) if *first != reader => return Err(CodecError::new("the stream has another reader")),
            Some(_) => {}
            None => {
                // The reader keeps its own actor alive.
                drop(self.port.hold(&reader)?);
                self.reader = Some(reader.clone());
            }
        }
        let is_in_order = match &self.sent {
            Some(sent) => number == sent.number || number == sent.number + 1,
            None => number == 0,
        };
        if !is_in_order {
            return Err(CodecError::new(format_args!("the pull of part {number} is out of order")));
        }
        Ok((reader, number))
    }

    /// Returns an empty part if the source is quiet for `patience`.
    async fn next_part(&mut self, number: u64, patience: Duration) -> Part {
        let batch = match self.unsent.take() {
            Some(batch) => Some(batch),
            None => self.next_batch(patience).await,
        };
        let Some(mut batch) = batch else { return Part { number, bytes: Bytes::new(), summary: None } };
        if batch.bytes.len() <= PART_LENGTH_MAX {
            return Part { number, bytes: batch.bytes, summary: Some(batch.summary) };
        }
        let bytes = batch.bytes.split_to(PART_LENGTH_MAX);
        self.unsent = Some(batch);
        Part { number, bytes, summary: None }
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
