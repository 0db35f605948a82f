//! The task that receives data, one for each connection.

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

use actor_core::{wake_later, yield_now};
use bytes::BytesMut;

use super::{
    Link,
    link::Carries,
    link_guard::{LinkGuard, LinkTask},
    serve::{Budget, Serving},
    shared_session::{Notifications, ReaderStage},
};
use crate::{
    clock::now,
    protocol::{ByteStreamId, CloseReason, Session},
    transport::{Receiver, TransportError},
};

/// A reader that has more to read lets other tasks run after this time, whatever it has read. Other connections,
/// including new ones, wait for it.
const TURN_TIME_MAX: Duration = Duration::from_micros(200);

pub(super) fn start(link: &Arc<Link>, receiver: Box<dyn Receiver>, rest: BytesMut, carries: Carries) {
    let incoming = |bytes| Incoming { open: true, bytes, waits: false, has_more: false };
    let bulk = (0..carries.bulk_streams).map(|_| incoming(BytesMut::new())).collect();
    let streams = Inputs { receiver, main: incoming(rest), bulk, turn: 0 };
    let task = link.inner.serve(Box::pin(read(LinkGuard::new(link, LinkTask::Reader), streams)));
    link.set_reader(task.abort_handle());
}

/// The streams of a connection.
struct Inputs {
    receiver: Box<dyn Receiver>,
    main: Incoming,
    /// The streams for large messages.
    bulk: Vec<Incoming>,
    /// The stream to look at first. It changes each time, so that all streams make progress.
    turn: usize,
}

struct Incoming {
    /// `true` until the stream has ended.
    open: bool,
    /// Data that has arrived, and was not processed yet.
    bytes: BytesMut,
    /// `true` if the data must wait for something that has not arrived yet on the first stream.
    waits: bool,
    /// `true` if `bytes` has complete frames left that can be processed.
    has_more: bool,
}

impl Inputs {
    fn get(&mut self, stream: ByteStreamId) -> &mut Incoming {
        stream.and_then(|stream| self.bulk.get_mut(stream)).unwrap_or(&mut self.main)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<(ByteStreamId, Result<usize, TransportError>)> {
        for _ in 0..=self.bulk.len() {
            let stream = self.turn.checked_sub(1);
            self.turn = if self.turn == self.bulk.len() { 0 } else { self.turn + 1 };
            let polled = match stream {
                None if self.main.open => self.receiver.poll_receive(cx, &mut self.main.bytes),
                None => Poll::Pending,
                Some(number) => match self.bulk.get_mut(number).filter(|bulk| bulk.open && !bulk.waits) {
                    Some(bulk) => self.receiver.poll_receive_bulk(cx, number, &mut bulk.bytes),
                    None => Poll::Pending,
                },
            };
            if let Poll::Ready(received) = polled {
                return Poll::Ready((stream, received));
            }
        }
        Poll::Pending
    }
}

async fn read(guard: LinkGuard, mut streams: Inputs) {
    let link = &guard.link;
    let mut serving = Serving::new(link.clone());
    let mut news = Notifications::default();
    let mut has_woken = false;
    let mut turn = TimeSlice::begin();
    link.session_order.comes().await;
    let mut stream: ByteStreamId = None;
    // Number of streams for large messages that were checked for waiting data since the first stream has last received
    // something.
    let mut looked = 0;
    loop {
        let incoming = streams.get(stream);
        if !incoming.bytes.is_empty() {
            let mut budget = Budget::new();
            let mut taken = take(link, &mut serving, &mut news, incoming, stream, &mut budget);
            // Also wake callers whose replies came before an invalid frame.
            if !news.is_empty() {
                // The reader of a stream can wait until all was read. Yielding to it would wake another thread.
                if news.has_replies() {
                    link.session.send_chunks(&mut news);
                    has_woken = true;
                }
                wake(link, link.session.deliver(&mut news, || link.inner.statistics.late_reply())).await;
            }
            while taken.is_ok() && !serving.has_nothing() {
                yield_now().await;
                budget.begin_turn();
                taken = serve(link, &mut serving, &mut budget);
            }
            if let Err(why) = taken {
                return link.end(&why);
            }
            if streams.get(stream).has_more || turn.is_over() {
                link.session.send_chunks(&mut news);
                yield_now().await;
                turn = TimeSlice::begin();
            }
            if streams.get(stream).has_more {
                continue;
            }
        }
        if stream.is_none() {
            looked = 0;
        }
        if let Some(waits) = streams.bulk.iter().skip(looked).position(|bulk| bulk.waits) {
            stream = Some(looked + waits);
            looked += waits + 1;
            continue;
        }
        looked = streams.bulk.len();
        let mut waits = false;
        let received = poll_fn(|cx| {
            let received = streams.poll_receive(cx);
            if received.is_pending() {
                link.session.send_chunks(&mut news);
                waits = true;
            }
            received
        })
        .await;
        stream = received.0;
        // If more data is already there, the woken callers run first. Otherwise, they would wait until all of it is
        // processed.
        if std::mem::take(&mut has_woken) && !waits {
            yield_now().await;
            waits = true;
        }
        if waits {
            turn = TimeSlice::begin();
        }
        let why = match received.1 {
            Ok(0) if streams.get(stream).bytes.is_empty() => CloseReason::EndOfStream,
            Ok(0) => CloseReason::Truncated,
            Ok(_) => continue,
            Err(error) => CloseReason::TransportError(error.to_string().into()),
        };
        let goodbye = link.session.peek(|session| session.goodbye_heard().cloned());
        // Streams that are still open may have more data.
        if why == CloseReason::EndOfStream {
            streams.get(stream).open = false;
            if streams.main.open || (goodbye.is_some() && streams.bulk.iter().any(|bulk| bulk.open)) {
                continue;
            }
        }
        return link.end(&goodbye.map_or(why, CloseReason::PeerGoodbye));
    }
}

/// Processes what was read, and sends the answers to the peer's calls in one write.
///
/// Callers whose replies have arrived run afterwards, and send their next calls themselves: see `SentBy::LastCaller`.
fn take(
    link: &Arc<Link>,
    serving: &mut Serving,
    news: &mut Notifications,
    incoming: &mut Incoming,
    stream: ByteStreamId,
    budget: &mut Budget,
) -> Result<(), CloseReason> {
    link.has_arrived(budget.arrived);
    let received = link.session.receive(news, |session| {
        let received = session.receive_some(budget.arrived, stream, &mut incoming.bytes);
        incoming.has_more = received == Ok(true);
        let received = received.and_then(|_| keep_to_share(link, session));
        incoming.waits = stream.is_some_and(|stream| session.bulk_waits(stream));
        serving.take_events(session);
        received
    });
    // A woken caller may immediately call an actor that its reply refers to.
    serving.learn();
    if serving.has_nothing() {
        if news.has_chunks_late {
            link.session.send_chunks(news);
        }
        return received;
    }
    received.and_then(|()| serve(link, serving, budget))
}

/// Discards incomplete messages if the peer holds more of the node's memory than it may. Fails if that is not enough.
fn keep_to_share(link: &Link, session: &mut Session) -> Result<(), CloseReason> {
    link.session.inbound.report(session.buffered_bytes());
    if link.session.inbound.is_exceeded() { session.refuse_incomplete() } else { Ok(()) }
}

/// Serves what was read, or as much of it as fits into one turn.
fn serve(link: &Link, serving: &mut Serving, budget: &mut Budget) -> Result<(), CloseReason> {
    link.session.set_reader(ReaderStage::Serving);
    let served = serving.serve(budget);
    link.session.set_reader(ReaderStage::Reading);
    served
}

/// Wakes the callers whose replies came in one read, all of them together, and has their next calls sent once they have
/// run.
///
/// If a worker thread wakes tasks one by one, it wakes another worker for the first of them. That worker takes the
/// task, finds no more, and sleeps again: with 1,024 calls in flight, once for every 23 of them. Tasks that yield are
/// instead woken together, in reverse order, once the worker has run what was ready before. So this function wakes the
/// callers as if each of them had yielded. The reader yields before all of them, and therefore runs last.
///
/// With one thread, they are simply woken in order. That saves the system call which tokio makes for tasks that yield.
async fn wake(link: &Link, callers: &mut Vec<Waker>) {
    if let [caller] = &mut callers[..] {
        caller.wake_by_ref();
        return callers.clear();
    }
    link.session.set_reader(ReaderStage::Waking);
    poll_fn(|cx| {
        if callers.is_empty() {
            return Poll::Ready(());
        }
        callers.push(cx.waker().clone());
        if link.inner.has_workers {
            wake_later(callers.drain(..).rev());
        } else {
            callers.drain(..).for_each(Waker::wake);
        }
        Poll::Pending
    })
    .await;
    link.session.set_reader(ReaderStage::Reading);
}

/// The time since a reader last let other tasks run.
struct TimeSlice(Instant);

impl TimeSlice {
    fn begin() -> Self {
        Self(now())
    }

    fn is_over(&self) -> bool {
        now().saturating_duration_since(self.0) > TURN_TIME_MAX
    }
}
