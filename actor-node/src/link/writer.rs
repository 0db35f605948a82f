//! The task that sends data. Each link has one from its beginning. It runs no user code, so that pings are sent in
//! time.

use std::{future::poll_fn, pin::pin, sync::Arc, task::Poll, time::Duration};

use actor_core::{later, yield_now};
use actor_wire::{
    Instant, now,
    runtime::{self, timeout},
};

use super::{
    abandoned,
    guard::{LinkGuard, LinkTask},
    shared_session::{Flushed, SentBy},
};
use crate::{
    link::{origin::MadeBy, watches::tell_ends},
    node::PeerLink,
    protocol::{
        CloseReason, Session,
        message_buffer::{self, KeepsBuffers},
    },
};

/// How often the writer lets other tasks run while callers are expected to append calls. This bounds the delay if a
/// caller does not call again.
const YIELDS_MAX: u32 = 3;

/// Time for the reader to read what the peer has sent before a write has failed.
const READ_TIME: Duration = Duration::from_millis(100);

/// How often the watchdog wakes a writer in vain before it starts another one.
const REMINDERS_MAX: u32 = 2;

/// Starts the writer of a link. An earlier one ends when it runs again.
pub(crate) fn start(link: &Arc<PeerLink>) {
    let number = link.writer_turns.replace_writer();
    let task = link.inner.runtimes.serve(Box::pin(write(LinkGuard::new(link, LinkTask::Writer), number)));
    link.set_writer(task.abort_handle());
}

/// Wakes the writer if it has work, and replaces it if it does not run. tokio keeps the task that was woken last for the
/// thread that has woken it, even while that thread is blocked.
pub(crate) fn remind(link: &Arc<PeerLink>) {
    let has_work = |session: &Session| session.wants_transmit() || session.next_timeout().is_some_and(|at| at <= now());
    if link.is_closed() {
        return;
    }
    let should_run = link.writer_turns.is_awaited() || link.session.peek(has_work);
    if !should_run {
        return;
    }
    let earlier_reminders = link.writer_turns.remind();
    if earlier_reminders < REMINDERS_MAX { link.session.writer.notify_one() } else { start(link) }
}

/// Sends data and handles timeouts until the link ends, or until this writer is replaced. `number` identifies it.
async fn write(guard: LinkGuard, number: u32) {
    let link = &guard.link;
    // Only writers free unused buffers, so none may stay after the last writer. A reference can keep its link longer.
    let _buffers = KeepsBuffers::default();
    let mut wake_at = None;
    let mut woken_by = WokenBy::Work;
    // Since when the transport has been stalled, and how often it had taken data by then.
    let mut stalled: Option<(Instant, u64)> = None;
    // `true` if the link has closed and all its data was sent.
    let is_flushed = loop {
        let is_timer = woken_by == WokenBy::Timer;
        // Callers that are ready to run append their calls first, so that one write sends all of them.
        let yields = if is_batch_complete(link) || is_timer { 0 } else { YIELDS_MAX };
        for _ in 0..yields {
            yield_now().await;
            if !link.session.expects_callers() {
                break;
            }
        }
        if !link.writer_turns.begin_turn(number) {
            // This task may have taken a wake-up that was meant for the new writer.
            link.session.writer.notify_one();
            return guard.release();
        }
        tell_ends(link);
        link.enforce_outbound_limit();
        // Read once: if the process is paused during this turn, the next one notices that it is late.
        let began = now();
        // The time by which this task is late does not count as a stall of the transport.
        if let Some((since, _)) = &mut stalled
            && let Some(planned) = wake_at
        {
            *since = later(*since, began.saturating_duration_since(planned));
        }
        // A connection that has carried only pings for a while begins to rest, unless something depends on it.
        if is_timer && link.session.peek(Session::can_rest) && !is_depended_on(link) {
            link.session.update(SentBy::NextOperation, Session::rest);
            // The link now rests, which means that it pings less often. Undo that if a watch has begun meanwhile.
            if link.watches.waiting() > 0 {
                link.with(Session::end_rest);
            }
        }
        let is_due = link.next_timeout().is_some_and(|timeout| timeout <= began);
        if is_due || is_timer {
            message_buffer::free_unused(began);
            abandoned::check(link);
        }
        let mut has_timed_out = false;
        if is_due && let Err(why) = link.session.handle_timeout(began) {
            link.end(&why);
            has_timed_out = true;
        }
        // Checked before the flush, so that the flush includes everything up to the goodbye. If another task was
        // sending when the goodbye was added, it may have missed it.
        let is_closed = link.is_closed();
        let flushed = poll_fn(|cx| Poll::Ready(link.session.poll_flush(cx))).await;
        // A transport that has taken all bytes shows the progress of its flush only by its wakes.
        let has_flushed_some = || woken_by == WokenBy::Transport && link.session.outbox().len() == 0;
        match flushed {
            Flushed::Done => stalled = None,
            // A slow transport that takes some bytes now and then is not stalled, even if there are always more. Once
            // the link is closed, progress no longer extends the time.
            Flushed::Stalled { taken }
                if stalled.is_none_or(|(_, before)| (before != taken || has_flushed_some()) && !is_closed) =>
            {
                stalled = Some((now(), taken));
            }
            Flushed::Stalled { .. } => {}
            Flushed::Failed(error) => {
                // The peer may have said goodbye before it closed the connection. Then the reader ends the link.
                let _ = timeout(READ_TIME, link.closed()).await;
                link.end(&CloseReason::TransportError(error.to_string().into()));
                break false;
            }
        }
        // After a timeout, do not wait any longer for the peer to take the remaining data.
        if has_timed_out {
            break false;
        }
        if is_closed && stalled.is_none() {
            break true;
        }
        let stall_end = stalled.map(|(since, _)| later(since, stall_max(link)));
        if stall_end.is_some_and(|end| end <= began) {
            link.end(&CloseReason::write_stalled(stall_max(link)));
            break false;
        }
        wake_at = link.session.plan_turn(stall_end);
        // While the transport is stalled, it also wakes this task when it is ready: the flush above has registered the
        // waker.
        woken_by = wait(link, wake_at, stalled.is_some()).await;
    };
    link.inner.peers.lost(link);
    // A close may have to send something, as in TLS. A transport that has failed or stalled is polled only once.
    let closed = poll_fn(|cx| match link.session.outbox().poll_close(cx) {
        Poll::Pending if is_flushed => Poll::Pending,
        _ => Poll::Ready(()),
    });
    let _ = timeout(link.inner.limits.write_stall_max, closed).await;
    // This also records that the writer has ended.
    drop(guard);
}

/// Returns `true` if the writer should not yield to tasks that might add to its write.
fn is_batch_complete(link: &PeerLink) -> bool {
    let has_last_reply = link.writer_turns.take_hurry();
    // With several workers, a yield wakes another one, which costs about as much as a write.
    let is_yield_wasted = || link.inner.runtimes.has_workers && link.has_full_batch();
    (has_last_reply || is_yield_wasted()) && !link.session.expects_callers()
}

/// Returns how long the transport may take no bytes. An open link may have a limit of its own, but a closed one
/// always has the node's.
fn stall_max(link: &PeerLink) -> Duration {
    if link.is_closed() {
        link.inner.limits.write_stall_max
    } else {
        link.session.peek(|session| session.limits().write_stall_max)
    }
}

/// Returns `true` if this node would lose more than an idle connection if the link ended. Such a link does not rest,
/// which means that it keeps pinging at the usual rate.
fn is_depended_on(link: &PeerLink) -> bool {
    let inner = &link.inner;
    // Without an address, this node cannot be reached by a peer that calls it back.
    let is_called_back = inner.connector.shown_to_trusted.is_empty() && inner.lent.has(link.key());
    // A connection that the program has made is costly to replace, or cannot be replaced at all.
    is_called_back
        || link.made_by() != MadeBy::Node
        || link.watches.waiting() > 0
        || inner.extensions.iter().any(|extension| extension.depends_on(link))
}

/// Why the writer has begun a turn.
#[derive(Clone, Copy, PartialEq)]
enum WokenBy {
    Work,
    Timer,
    Transport,
}

/// Waits for work, for `wake_at` or, while stalled, for any wake-up.
async fn wait(link: &PeerLink, wake_at: Option<Instant>, stalled: bool) -> WokenBy {
    let mut work = pin!(link.session.writer.notified());
    let mut sleep = pin!(wake_at.map(|at| runtime::sleep_until(at.into())));
    let mut polled = false;
    poll_fn(|cx| {
        if work.as_mut().poll(cx).is_ready() {
            return Poll::Ready(WokenBy::Work);
        }
        if sleep.as_mut().as_pin_mut().is_some_and(|sleep| sleep.poll(cx).is_ready()) {
            return Poll::Ready(WokenBy::Timer);
        }
        // If neither work nor time has caused the second poll, the transport is ready again.
        if stalled && polled {
            return Poll::Ready(WokenBy::Transport);
        }
        polled = true;
        Poll::Pending
    })
    .await
}
