//! Streams of items between nodes: the task that sends one, and the end that reads one.
//!
//! In a message, a stream is written as its position among the message's streams. Behind the last value comes a *list*:
//! the session's number for each stream, and then their count, each as 8 bytes in little-endian order.

use std::{
    any::type_name,
    borrow::Cow,
    cell::Cell,
    mem,
    pin::Pin,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
};

use actor_core::{CodecError, DecodeContext, EncodeBuffer, Schema, SystemError, catch_panic};
use actor_wire::{Instant, lock, now, runtime};
use bytes::Bytes;

use crate::{
    connect::logouts::{Login, StreamNumber, UserStream},
    link::shared_session::SentBy,
    message::{
        encoded::EncodedItems,
        passing::{
            Arriving, BATCH_TIME_MAX, Departing, ItemBatch, ItemSource, Passed, SentStream, StreamInput, is_noting,
            note, note_departing, noting_for,
        },
        stream_list::{in_list, is_stream_list},
    },
    node::PeerLink,
    protocol::{InboundItems, ItemsPermit, OutgoingItems, Session},
};

/// Number of batches of items that are sent together.
const TOGETHER: u32 = 8;

/// Number of items that are decoded together, in one loop. A call for each item costs more than decoding a number.
const DECODED_MAX: u32 = 512;

thread_local! {
    /// Set when the source that is being polled turns out to be endless. This is seen through any adapter of streams.
    static IS_ENDLESS: Cell<bool> = const { Cell::new(false) };
}

/// Notes that the source which is being polled has no end of its own, so that a shutdown does not wait for one.
pub(super) fn note_endless() {
    IS_ENDLESS.set(true);
}

/// Counts the streams that are arguments of a link's pending calls. A goodbye would cancel such a call, even if all of
/// its items have arrived.
#[derive(Default)]
struct Uploads(AtomicUsize);

/// Returns `true` if the link has streams to the peer that a shutdown waits for.
pub(crate) fn has_unfinished_streams(link: &PeerLink) -> bool {
    link.session.peek(Session::sends_streams) || link.state::<Uploads>().0.load(Ordering::Relaxed) > 0
}

/// Stays in a `Streaming` that was sent, and is dropped with it. For an argument, that happens when the call has ended. The
/// drop then ends the stream unless the peer reads it, and stops counting it among the `Uploads`.
pub(crate) struct StreamTicket(Arc<SentStream>);

impl Departing {
    /// Adds a stream to the message that is being encoded. Returns its position among the message's streams, or `None`
    /// if there is no message.
    pub(crate) fn depart(source: Box<dyn ItemSource>) -> Option<(usize, StreamTicket)> {
        let sent = Arc::new(SentStream::default());
        let stream = Self { source, sent: sent.clone() };
        note_departing(stream).map(|position| (position, StreamTicket(sent)))
    }
}

/// Notes that these streams are arguments of a call, which drops them when it has ended.
#[inline]
pub(crate) fn end_with_call(passed: &[Passed]) {
    for passed in passed {
        if let Passed::Departing(stream) = passed {
            stream.sent.ends_with_call.store(true, Ordering::Relaxed);
        }
    }
}

impl Drop for StreamTicket {
    fn drop(&mut self) {
        if let Some((link, number)) = self.0.on.get()
            && self.0.ends_with_call.load(Ordering::Relaxed)
        {
            link.with(|session| session.abandon_items(*number));
            link.state::<Uploads>().0.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Begins to send the streams of a message, and appends the list of their numbers to it.
///
/// # Errors
/// Fails if too many streams are open, or if the link is closed.
pub(crate) fn send_streams(
    link: &PeerLink,
    streams: Vec<Passed>,
    body: &mut EncodeBuffer,
    login: Option<Login<'_>>,
) -> Result<(), Box<str>> {
    let mut count = 0_u64;
    for passed in streams {
        if let Passed::Departing(stream) = passed
            && let Some(this) = link.this()
        {
            let Departing { source, sent } = *stream;
            let number = link.with(|session| session.open_items(now())).map_err(|error| error.to_string())?;
            // The ticket holds the other reference, and its drop lowers the count. If it is gone already, nothing would.
            if sent.ends_with_call.load(Ordering::Relaxed) && Arc::strong_count(&sent) > 1 {
                link.state::<Uploads>().0.fetch_add(1, Ordering::Relaxed);
            }
            let _ = sent.on.set((this.clone(), number));
            let sending = ItemSender {
                link: this,
                number,
                user: login.and_then(|login| link.end_at_logout(StreamNumber::Sent(number), login)),
                source,
                items: OutgoingItems::default(),
                is_over: false,
                is_endless: false,
                is_dry: false,
            };
            link.inner.runtimes.run(Box::pin(sending));
            body.put_slice(&number.to_le_bytes());
            count += 1;
        }
    }
    if count > 0 {
        body.put_slice(&count.to_le_bytes());
    }
    Ok(())
}

/// Begins to read a stream from a message that was just decoded. `rest` is what is left of the message.
pub(crate) fn claim_stream(link: &PeerLink, stream: &Arc<Arriving>, rest: &[u8], login: Option<Login<'_>>) {
    let Some(this) = link.this() else { return };
    let Some(number) = in_list(rest, stream.position) else { return };
    let claimed = link.with(|session| session.claim_items(now(), number));
    let is_claimed = claimed.is_ok();
    let user = || link.end_at_logout(StreamNumber::Received(number), login?);
    let _ = stream.from.set(claimed.map(|()| StreamInput::Peer(this, number, user())));
    // The value may have been dropped already, for example because a later part of the message is invalid.
    if is_claimed && Arc::strong_count(stream) == 1 {
        link.with(|session| session.close_items(number));
    }
}

/// The task that sends the items of a stream.
struct ItemSender {
    link: Arc<PeerLink>,
    number: u64,
    user: Option<UserStream>,
    source: Box<dyn ItemSource>,
    /// Items that the reader had no room for.
    items: OutgoingItems,
    /// `true` once the session takes no more items for this stream.
    is_over: bool,
    /// `true` once the source has called `note_endless`.
    is_endless: bool,
    /// `true` if the source had no item ready in this poll, and all earlier ones are queued.
    is_dry: bool,
}

impl Future for ItemSender {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let began = now();
        loop {
            let queued = self.poll_queue(cx, began);
            let has_items = !mem::take(&mut self.is_dry);
            // This update also sends the queued batches, from this task. Waking the writer for them would take longer.
            self.link.session.update(SentBy::ThisTask, |session| {
                // A shutdown waits for an endless stream only until its source has no item ready.
                if self.is_endless {
                    session.note_endless(self.number, has_items);
                }
            });
            match queued {
                Poll::Ready(true) if now().saturating_duration_since(began) < BATCH_TIME_MAX => {}
                Poll::Ready(true) => {
                    cx.waker().wake_by_ref();
                    return Poll::Pending;
                }
                Poll::Ready(false) => return Poll::Ready(()),
                Poll::Pending => return Poll::Pending,
            }
        }
    }
}

impl ItemSender {
    /// Queues items until there is no room, or none is ready, or until it is time to send them. Returns `true` if there may
    /// be more, and `false` if the stream has ended.
    fn poll_queue(&mut self, cx: &mut Context<'_>, began: Instant) -> Poll<bool> {
        for _ in 0..TOGETHER {
            let now = now();
            let number = self.number;
            let items = &mut self.items;
            let sent = self
                .link
                .session
                .update(SentBy::NextOperation, |session| session.poll_send_items(now, number, items, cx.waker()));
            let Some(room) = ready!(sent) else {
                self.is_over = true;
                return Poll::Ready(false);
            };
            // Items of a slow source do not wait for more of them.
            if now.saturating_duration_since(began) > BATCH_TIME_MAX {
                break;
            }
            IS_ENDLESS.set(false);
            let filled = self.fill(cx, room, now);
            self.is_dry = filled.is_pending() && self.items.count == 0;
            if IS_ENDLESS.get() {
                self.is_endless = true;
            }
            if self.is_dry {
                return Poll::Pending;
            }
        }
        Poll::Ready(true)
    }

    /// Takes items that are ready, as many as there is room for.
    fn fill(&mut self, cx: &mut Context<'_>, mut room: ItemsPermit, now: Instant) -> Poll<()> {
        // The names of entities follow the items, and have to fit into a message with them.
        room.bytes = room.bytes.min(room.item_bytes_max.div_ceil(8));
        let Self { source, items, link, user, .. } = self;
        let mut references = None;
        let mut long_items = link.long_items();
        let filled = noting_for(link.audience(), &mut references, || {
            ItemBatch::fill(items, &mut **source, cx, room, now, &mut long_items)
        });
        let filled = filled.unwrap_or_else(|message| {
            let message = if link.inner.settings.send_panic_text { message } else { None };
            items.end = Some(Err(SystemError::Panicked { method: source.name().into(), message }));
            Poll::Ready(())
        });
        if let Some(Err(error)) = &mut items.end {
            *error = link.as_shown(error.clone());
        }
        if let Err(what) = link.pass(references, &mut items.body, user.as_ref().map(UserStream::login)) {
            *items = OutgoingItems { end: Some(Err(SystemError::Overloaded { what })), ..OutgoingItems::default() };
        }
        link.compress_items(long_items, &mut items.body);
        filled
    }
}

impl Drop for ItemSender {
    /// Ends the stream if its task is dropped, because the runtime has ended.
    fn drop(&mut self) {
        if !self.is_over {
            self.link.with(|session| session.end_items(self.number, Err(SystemError::ShuttingDown)));
        }
    }
}

impl Arriving {
    /// Connects this stream to its items, which it takes from the `streams` of a local call with encoded arguments.
    pub(crate) fn read_here(&self, streams: &mut [Option<EncodedItems>], context: &DecodeContext) {
        if let Some(items) = streams.get_mut(self.position).and_then(Option::take) {
            let _ = self.from.set(Ok(StreamInput::Here(Mutex::new(items), context.clone())));
        }
    }
}

/// The end of a stream that reads it on another node than its source.
pub(crate) struct Reading {
    stream: Arc<Arriving>,
    /// The items that were decoded last. They count as part of the peer's share of memory until the next ones follow.
    items: Option<InboundItems>,
    /// The structure in which the items are written, if the peer has another version of their type.
    written: Option<Arc<Schema>>,
    /// The error that follows the items that were decoded last.
    failed: Option<SystemError>,
    is_over: bool,
}

/// Decodes this many items, and appends them to the list. Those before an invalid item are good.
pub(crate) type DecodeItems<T> = fn(&mut Bytes, usize, &DecodeContext, &mut Vec<T>) -> Result<(), CodecError>;

impl Reading {
    /// Reads the stream at this position of the message that is being decoded. Returns `None` if there is no message.
    pub(crate) fn arrive(position: usize, written: Option<Arc<Schema>>) -> Option<Self> {
        if !is_noting() {
            return None;
        }
        let stream = Arc::new(Arriving { position, from: OnceLock::new() });
        note(Passed::Arriving(stream.clone()));
        Some(Self { stream, items: None, written, failed: None, is_over: false })
    }

    /// Returns the next item, or the end.
    ///
    /// Items that have arrived together are decoded together. Those after the returned one are left in `more`, in reverse
    /// order. The caller takes them from there, and calls this again only when `more` is empty.
    pub(crate) fn poll_next<T>(
        &mut self,
        cx: &mut Context<'_>,
        decode: DecodeItems<T>,
        more: &mut Vec<T>,
    ) -> Poll<Option<Result<T, SystemError>>> {
        if let Some(error) = self.failed.take() {
            return Poll::Ready(Some(Err(error)));
        }
        if self.is_over {
            return Poll::Ready(None);
        }
        let (link, number, user) = match self.stream.from.get() {
            Some(Ok(StreamInput::Peer(link, number, user))) => (link, *number, user),
            Some(Ok(StreamInput::Here(items, context))) => {
                let next = lock(items).as_mut().poll_next(cx);
                let item = ready!(next).map(|item| {
                    let mut item = item?;
                    let context = context.clone().with_written(self.written.clone());
                    match why_undecodable(catch_panic(|| decode(&mut item, 1, &context, more))) {
                        Some(why) => Err(bad_item::<T>(why)),
                        None => more.pop().ok_or_else(|| bad_item::<T>("it is missing".into())),
                    }
                });
                self.is_over = !matches!(item, Some(Ok(_)));
                return Poll::Ready(item);
            }
            Some(Err(error)) => {
                self.is_over = true;
                return Poll::Ready(Some(Err(error.clone())));
            }
            None => {
                self.is_over = true;
                return Poll::Ready(Some(Err(bad_item::<T>("the message does not say which stream it is".into()))));
            }
        };
        if self.items.as_ref().is_none_or(|items| items.count == 0) {
            // A reader that always finds items must let other tasks run.
            ready!(runtime::coop::poll_proceed(cx)).made_progress();
            let polled = link.session.update(SentBy::ThisTask, |session| {
                if session.is_endless(number) {
                    note_endless();
                }
                session.poll_items(now(), number, cx.waker())
            });
            match ready!(polled) {
                Some(Ok(mut items)) => {
                    if let Err(error) = items.decompress() {
                        self.close();
                        return Poll::Ready(Some(Err(bad_item::<T>(error.to_string().into()))));
                    }
                    self.items = Some(items);
                }
                end => {
                    self.is_over = true;
                    return Poll::Ready(end.and_then(Result::err).map(Err));
                }
            }
        }
        let Some(items) = &mut self.items else { return Poll::Ready(None) };
        let context = match &self.written {
            None => Cow::Borrowed(&link.context),
            written => Cow::Owned(link.context.clone().with_written(written.clone())),
        };
        let count = items.count.min(DECODED_MAX);
        items.count -= count;
        let login = user.as_ref().map(UserStream::login);
        let decoded =
            link.decode(&mut items.body, login, |body| catch_panic(|| decode(body, count as usize, &context, more)));
        let mut why = why_undecodable(decoded);
        if why.is_none() && items.count == 0 && !items.body.is_empty() && !is_stream_list(&items.body) {
            // The last item was not read to its end.
            more.pop();
            why = Some("bytes follow it".into());
        }
        if let Some(why) = why {
            self.close();
            self.failed = Some(bad_item::<T>(why));
        }
        // The items before a bad one are good.
        more.reverse();
        Poll::Ready(more.pop().map(Ok).or_else(|| self.failed.take().map(Err)))
    }

    /// Tells the peer that no more items are wanted, unless the stream has ended already.
    fn close(&mut self) {
        let was_over = mem::replace(&mut self.is_over, true);
        if !was_over && let Some(Ok(StreamInput::Peer(link, number, _))) = self.stream.from.get() {
            self.items = None;
            link.with(|session| session.close_items(*number));
        }
    }
}

/// Returns why an item could not be decoded. The outer error is a panic.
fn why_undecodable(decoded: Result<Result<(), CodecError>, Option<Box<str>>>) -> Option<Box<str>> {
    match decoded {
        Ok(decoded) => decoded.err().map(|error| error.to_string().into()),
        Err(_) => Some("a `Deserialize` impl panicked".into()),
    }
}

fn bad_item<T>(why: Box<str>) -> SystemError {
    SystemError::BadReply { method: format!("an item of type {}", type_name::<T>()).into(), why }
}

impl Drop for Reading {
    fn drop(&mut self) {
        self.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_streams_is_found_at_the_end_of_a_message() {
        let list = |numbers: &[u64]| numbers.iter().flat_map(|number| number.to_le_bytes()).collect::<Vec<_>>();
        let message = [b"arguments".to_vec(), list(&[70, 80, 2])].concat();
        assert_eq!([0, 1, 2].map(|position| in_list(&message, position)), [Some(70), Some(80), None]);
        assert!(is_stream_list(&message[9..]) && !is_stream_list(&message) && !is_stream_list(&message[10..]));
        for wrong in [&[][..], &[0], &[1], &[1, 1, 3], &[u64::MAX, u64::MAX]] {
            assert!(!is_stream_list(&list(wrong)), "{wrong:?}");
            assert!(in_list(&list(wrong), 5).is_none(), "{wrong:?}");
        }
    }
}
