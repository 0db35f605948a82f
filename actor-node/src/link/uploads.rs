//! Lets large calls wait for room when the node's memory for received data runs short.
//!
//! The reader pauses, so the rest of the message stays in the transport and at its sender.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use actor_core::BoxFuture;
use actor_wire::{
    Instant,
    runtime::{sleep, timeout},
};

use super::memory::{MemoryShare, Parked, Reservation, patience};
use crate::{node::PeerLink, protocol::Session, runtime::before};

/// What a reader knows of the peer's incomplete calls and casts. It is empty while memory is plentiful.
#[derive(Default)]
pub(crate) struct Uploads(Option<Box<Upload>>);

struct Upload {
    /// The bytes that were still to come at the latest read.
    left: u64,
    permit: UploadPermit,
}

enum UploadPermit {
    Awaited(Wait),
    Reserved(Reservation),
    /// The connection is refused as soon as it holds more than its part.
    Denied,
}

struct Wait {
    parked: Parked,
    /// Ends with `None` if the wait is given up.
    turn: BoxFuture<'static, Option<Reservation>>,
    /// Ends when the reader reads once more, so that neither node takes the other for lost. `None` if it need not pause.
    pause: Option<BoxFuture<'static, ()>>,
}

impl Uploads {
    /// Notes what a read has left incomplete, and asks for room for that.
    #[inline]
    pub(crate) fn note_read(&mut self, link: &PeerLink, session: &Session) {
        if self.0.is_some() || (session.has_unread_data() && !link.session.inbound.is_plentiful()) {
            self.update(link, session);
        }
    }

    #[cold]
    fn update(&mut self, link: &PeerLink, session: &Session) {
        let share = &link.session.inbound;
        // The peer's credit lets an honest connection hold this much. With more, it is not worth searching its many calls.
        let window = session.agreed().inbound_bytes_max / 2;
        let incomplete = if share.held() <= window { session.incomplete_requests() } else { None };
        let Some(incomplete) = incomplete else {
            self.0 = None;
            return;
        };
        // If more is left than before, another message has begun.
        self.0.take_if(|upload| incomplete.left > upload.left);
        let upload = self.0.get_or_insert_with(|| {
            let permit = ask_for_room(share, incomplete.received, incomplete.left, incomplete.deadline_if_alone);
            // The arguments take memory once more when they are decoded.
            share.set_allowance(if matches!(permit, UploadPermit::Denied) { 0 } else { 2 * window });
            Box::new(Upload { left: incomplete.left, permit })
        });
        upload.left = incomplete.left;
        match &mut upload.permit {
            UploadPermit::Awaited(wait) => {
                wait.parked.set(incomplete.received);
                wait.pause = pause_of(session).map(|time| Box::pin(sleep(time)) as BoxFuture<'static, ()>);
            }
            UploadPermit::Reserved(reservation) => {
                reservation.shrink_to(incomplete.left);
                share.note_progress();
            }
            UploadPermit::Denied => {}
        }
    }

    /// Returns `true` if the reader has to pause. Its task is then woken when it may read again.
    #[inline]
    pub(crate) fn pauses(&mut self, link: &PeerLink, cx: &mut Context<'_>) -> bool {
        self.0.as_mut().is_some_and(|upload| upload.pauses(link, cx))
    }
}

impl Upload {
    #[cold]
    fn pauses(&mut self, link: &PeerLink, cx: &mut Context<'_>) -> bool {
        let UploadPermit::Awaited(wait) = &mut self.permit else { return false };
        match wait.turn.as_mut().poll(cx) {
            Poll::Ready(Some(reservation)) => self.permit = UploadPermit::Reserved(reservation),
            Poll::Ready(None) => {
                link.session.inbound.set_allowance(0);
                self.permit = UploadPermit::Denied;
            }
            Poll::Pending => {
                wait.pause.take_if(|pause| !link.may_be_held_up() || pause.as_mut().poll(cx).is_ready());
                return wait.pause.is_some();
            }
        }
        false
    }
}

/// A peer's only call waits for most of its time. A peer with further requests waits only while the queue moves, because those wait, too.
fn ask_for_room(
    share: &Arc<MemoryShare>,
    received: u64,
    left: u64,
    deadline_if_alone: Option<Instant>,
) -> UploadPermit {
    let Some(parked) = share.park(received) else { return UploadPermit::Denied };
    if let Some(reservation) = share.try_reserve(left, received) {
        return UploadPermit::Reserved(reservation);
    }
    let share = share.clone();
    let turn = Box::pin(async move {
        let reservation = share.reserve(left, received);
        match deadline_if_alone {
            Some(deadline) => timeout(patience(deadline), reservation).await.ok(),
            None => before(pin!(share.standstill()), reservation).await,
        }
    });
    UploadPermit::Awaited(Wait { parked, turn, pause: None })
}

/// Returns how long the reader may pause. It must not while this node waits for replies, or for reports of its own chunks.
fn pause_of(session: &Session) -> Option<Duration> {
    if session.has_lanes() || session.stats().calls_out > 0 {
        return None;
    }
    let limits = session.limits();
    Some(limits.silence_max.min(limits.write_stall_max).min(limits.message_stall_max) / 4)
}
