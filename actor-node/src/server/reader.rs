//! The task that receives data, one for each connection.

use std::{
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use actor_core::{wake_later, yield_now};
use actor_transport::{__private::Carries, Receiver, TransportError};
use actor_wire::{Instant, now};
use bytes::BytesMut;

use super::reader_state::ReaderState;
use crate::{
    link::{shared_session::ReaderStage, uploads::Uploads},
    node::PeerLink,
    protocol::{CloseReason, Session},
    server::{
        serve::{self, AfterServing},
        serving::ServingBudget,
    },
};

/// A reader that has more to read lets other tasks run after this time, whatever it has read. Other connections,
/// including new ones, wait for it.
const TURN_TIME_MAX: Duration = Duration::from_micros(200);

/// Why a task begins to read.
#[derive(Clone, Copy, PartialEq)]
enum ReaderStart {
    NewConnection,
    /// The former task was blocked while it served calls, so this one serves the rest of them first.
    Takeover,
}

/// Starts the reader of a new connection. `rest` is what has arrived behind the handshake.
pub(crate) fn start(link: &Arc<PeerLink>, receiver: Box<dyn Receiver>, rest: BytesMut, carries: Carries) {
    link.set_receiver(receiver);
    spawn(ReaderState::new(link, rest, carries), ReaderStart::NewConnection);
}

/// Goes on reading in a new task, because a method blocks the thread of the old one.
pub(crate) fn take_over(mut reader: Box<ReaderState>) {
    let link = &reader.guard.link;
    link.inner.runtimes.stalls.reader_blocked();
    // The blocked task cannot end its turn, for which a newer session of the peer would wait.
    link.session_order.end_turn();
    reader.budget.spend();
    spawn(reader, ReaderStart::Takeover);
}

fn spawn(reader: Box<ReaderState>, start: ReaderStart) {
    let link = reader.guard.link.clone();
    let task = link.inner.runtimes.serve(Box::pin(async move {
        read(reader, start).await;
    }));
    link.set_reader(task.abort_handle());
}

/// Reads until the link ends, or until another task takes over. The result is always `None`: it only lets `?` end the task.
async fn read(mut reader: Box<ReaderState>, start: ReaderStart) -> Option<()> {
    let link = &reader.guard.link.clone();
    let mut turn = Turn::begin();
    match start {
        // The calls of an earlier connection of this peer must not run after those of this one.
        ReaderStart::NewConnection => link.session_order.comes().await,
        ReaderStart::Takeover => reader = finish_batch(link, serve_turn(link, reader), &mut turn).await?,
    }
    loop {
        if !reader.incoming().bytes.is_empty() {
            reader = finish_batch(link, take(link, reader), &mut turn).await?;
            if reader.incoming().has_more {
                continue;
            }
        }
        if reader.retry_bulk_stream() {
            continue;
        }
        let received = poll_fn(|cx| poll_receive(link, &mut reader, &mut turn, cx)).await;
        // The woken callers run first. Otherwise, they would wait until all further data is processed.
        if turn.has_woken {
            yield_now().await;
            turn = Turn::begin();
        }
        if !matches!(received, Ok(1..))
            && let Some(why) = why_ended(link, &mut reader, received.err())
        {
            link.end(&why);
            return None;
        }
    }
}

/// Wakes the callers whose replies have arrived, and serves the requests that are left. Returns `None` if this task has to end.
async fn finish_batch(link: &Arc<PeerLink>, served: AfterServing, turn: &mut Turn) -> Option<Box<ReaderState>> {
    let (mut reader, mut taken) = served?;
    let news = &mut reader.news;
    // Also wake callers whose replies came before an invalid frame.
    if !news.is_empty() {
        // The reader of a stream can wait until all was read. Yielding to it would wake another thread.
        if news.has_deliveries() {
            link.session.send_chunks(news);
            turn.has_woken = true;
        }
        let callers = link.session.deliver(news, || link.inner.statistics.late_reply());
        wake(link, callers).await;
    }
    while taken.is_ok() && !reader.serving.has_nothing() {
        yield_now().await;
        reader.budget.begin_turn();
        (reader, taken) = serve_turn(link, reader)?;
    }
    if let Err(why) = taken {
        link.end(&why);
        // A peer that has left reports the last messages. A transport may take no more once its receiver is gone.
        link.session.flush_now();
        return None;
    }
    if reader.incoming().has_more || turn.is_over() {
        link.session.send_chunks(&mut reader.news);
        yield_now().await;
        turn.began = now();
    }
    Some(reader)
}

/// Waits for data on any stream, and makes that stream the current one. Returns the number of bytes, which is 0 at its end.
#[inline]
fn poll_receive(
    link: &PeerLink,
    reader: &mut ReaderState,
    turn: &mut Turn,
    cx: &mut Context<'_>,
) -> Poll<Result<usize, TransportError>> {
    let polled = if reader.uploads.pauses(link, cx) { Poll::Pending } else { reader.inputs.poll_receive(cx) };
    let Poll::Ready((stream, received)) = polled else {
        link.session.send_chunks(&mut reader.news);
        turn.is_waiting = true;
        return Poll::Pending;
    };
    reader.stream = stream;
    if turn.is_waiting {
        *turn = Turn::begin();
    }
    Poll::Ready(received)
}

/// Returns why the link ends now that the current stream has ended or failed, or `None` if more data can come.
#[cold]
fn why_ended(link: &PeerLink, reader: &mut ReaderState, error: Option<TransportError>) -> Option<CloseReason> {
    let why = match error {
        Some(error) => CloseReason::TransportError(error.to_string().into()),
        None if reader.incoming().bytes.is_empty() => CloseReason::EndOfStream,
        // The stream has ended in the middle of a frame.
        None => CloseReason::Truncated,
    };
    let goodbye = link.session.peek(|session| session.goodbye_heard().cloned());
    // Streams that are still open may have more data.
    if why == CloseReason::EndOfStream {
        reader.incoming().open = false;
        let streams = &reader.inputs;
        if streams.main.open || (goodbye.is_some() && streams.bulk.iter().any(|bulk| bulk.open)) {
            return None;
        }
    }
    Some(goodbye.map_or(why, CloseReason::PeerGoodbye))
}

/// Passes what was read to the session, serves the peer's requests in it, and sends their replies in one write.
///
/// Callers whose replies have arrived run afterwards, and send their next calls themselves: see `SentBy::LastCaller`.
fn take(link: &Arc<PeerLink>, mut reader: Box<ReaderState>) -> AfterServing {
    let ReaderState { inputs, stream, serving, budget, news, uploads, .. } = &mut *reader;
    let stream = *stream;
    let incoming = inputs.get(stream);
    *budget = ServingBudget::new();
    link.has_arrived(budget.arrived);
    let received = link.session.receive(news, |session| {
        let received = session.receive_some(budget.arrived, stream, &mut incoming.bytes);
        incoming.has_more = received == Ok(true);
        let received = received.and_then(|_| keep_to_share(link, session, uploads));
        incoming.waits = stream.is_some_and(|stream| session.bulk_waits(stream));
        if session.is_quiet() && incoming.bytes.is_empty() {
            // An idle connection keeps no large buffer.
            incoming.bytes = BytesMut::new();
        }
        serving.take_events(session);
        received
    });
    // A woken caller may immediately call an actor that its reply refers to.
    serving.learn();
    if serving.has_nothing() {
        if news.has_chunks_late {
            link.session.send_chunks(news);
        }
        return Some((reader, received));
    }
    if received.is_ok() { serve_turn(link, reader) } else { Some((reader, received)) }
}

/// Discards incomplete messages if the peer holds more of the node's memory than it may. Fails if that is not enough.
fn keep_to_share(link: &PeerLink, session: &mut Session, uploads: &mut Uploads) -> Result<(), CloseReason> {
    link.session.inbound.report(session.buffered_bytes());
    uploads.note_read(link, session);
    if link.session.inbound.is_used_up() || link.session.outbound.is_used_up() {
        session.check_unread_answers()?;
    }
    if link.session.inbound.is_exceeded() { session.refuse_incomplete() } else { Ok(()) }
}

/// Serves what was read, or as much of it as fits into one turn.
fn serve_turn(link: &Arc<PeerLink>, reader: Box<ReaderState>) -> AfterServing {
    link.session.set_reader(ReaderStage::Serving);
    let served = serve::serve(link, reader)?;
    link.session.set_reader(ReaderStage::Reading);
    Some(served)
}

/// Wakes the callers whose replies came in one read, all of them together, and has their next calls sent once they have
/// run.
///
/// If a worker thread wakes tasks one by one, it wakes another worker for the first of them. That worker takes the
/// task, finds no more, and sleeps again, and this repeats for later tasks. Tasks that yield are instead woken
/// together, in reverse order, once the worker has run what was ready before. So this function wakes the callers as if
/// each of them had yielded. The reader yields before all of them, and therefore runs last.
///
/// With one thread, they are simply woken in order. That saves the system call which tokio makes for tasks that yield.
async fn wake(link: &PeerLink, callers: &mut Vec<Waker>) {
    // One task may wait for several replies, as in `join_all`.
    callers.dedup_by(|next, before| next.will_wake(before));
    if let [caller] = &mut callers[..] {
        caller.wake_by_ref();
        callers.clear();
        return;
    }
    link.session.set_reader(ReaderStage::Waking);
    poll_fn(|cx| {
        if callers.is_empty() {
            return Poll::Ready(());
        }
        callers.push(cx.waker().clone());
        if link.inner.runtimes.has_workers {
            wake_later(callers.drain(..).rev());
        } else {
            for caller in callers.drain(..) {
                caller.wake();
            }
        }
        Poll::Pending
    })
    .await;
    link.session.set_reader(ReaderStage::Reading);
}

/// The time since a reader last let other tasks run.
struct Turn {
    began: Instant,
    /// `true` if callers were woken for their replies since the latest read.
    has_woken: bool,
    /// `true` while the reader waits for data, which lets other tasks run.
    is_waiting: bool,
}

impl Turn {
    fn begin() -> Self {
        Self { began: now(), has_woken: false, is_waiting: false }
    }

    fn is_over(&self) -> bool {
        now().saturating_duration_since(self.began) > TURN_TIME_MAX
    }
}
