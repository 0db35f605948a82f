//! Lets a call wait for room for its reply, if its method's replies are long.
//!
//! Once a method has run, its reply takes memory or is lost. So the call waits before that, and the node has to guess the length
//! from the method's earlier replies. The peer's later requests wait behind the call, which keeps their order.
//!
//! The guess may be wrong, so the wait for it is short: it ends if the method does not reply, as a long poll does not.

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_core::{BoxFuture, MethodTypes};
use actor_wire::{
    Instant, later, lock, now,
    runtime::{sleep_until, timeout},
};

use super::serving::ArrivedCall;
use crate::node::{
    PeerLink,
    link::memory::{MemoryShare, Reservation, STANDSTILL, patience},
    runtimes::before,
};

/// Replies of at most this many bytes need no reservation.
const SHORT_MAX: u32 = 64 * 1024;
/// How many methods are remembered. Of two with the same place, the one with long replies has it.
const PLACES: usize = 256;
/// How long calls wait for the first reply of their method. Most methods have short replies, so this must not be noticeable.
const FIRST_REPLY_WAIT_MAX: Duration = Duration::from_millis(100);

/// The lengths that a node expects of its methods' replies.
#[derive(Default)]
pub(crate) struct ReplyLengths {
    /// A place has the upper half of a method's hash, and the expected length in its lower half. It is 0 until a method takes it.
    /// A node that serves no calls needs no places.
    places: OnceLock<Box<[AtomicU64; PLACES]>>,
    /// For each place, since when calls have waited without a reply of their method.
    silent_since: Mutex<BTreeMap<usize, Instant>>,
}

/// Stands for each length up to [`SHORT_MAX`].
const SHORT: u32 = 1;
/// Marks the length of a method that has not replied yet.
const ASSUMED: u32 = 1 << 31;

/// Kept by a call until it has replied, so that the length of the reply is noted.
#[derive(Default)]
pub(crate) struct ReplyRoom(Option<Reservation>);

/// A wait for room. It ends without a reservation if the call has to run regardless.
pub(super) type RoomWait = BoxFuture<'static, Box<ReplyRoom>>;

impl ReplyLengths {
    /// Returns `true` if a call of the method with this hash needs no room.
    #[inline]
    pub(super) fn are_short(&self, method: u64) -> bool {
        self.place(method).load(Relaxed) as u32 == SHORT
    }

    /// Returns the expected length with its mark, or `None` if the method's place is free.
    fn get(&self, method: u64) -> Option<u32> {
        let entry = self.place(method).load(Relaxed);
        if entry == 0 {
            return None;
        }
        Some(if entry >> 32 == method >> 32 { entry as u32 } else { SHORT })
    }

    fn set(&self, method: u64, length: u32) {
        let length = if length & !ASSUMED <= SHORT_MAX { SHORT } else { length };
        self.place(method).store((method >> 32 << 32) | u64::from(length), Relaxed);
    }

    /// Returns how many bytes a call of the method has to reserve, if its peer has this many other calls.
    fn bytes(&self, method: u64, others: usize) -> u64 {
        match self.get(method) {
            None | Some(SHORT) => 0,
            // Less is assumed for each further call, or the first batch of each method would wait.
            Some(length) if length & ASSUMED != 0 => u64::from(length & !ASSUMED) / (others as u64 + 1),
            Some(length) => u64::from(length),
        }
    }

    /// Notes a reply. The expected length rises at once, and falls slowly.
    fn note(&self, method: u64, length: u32) {
        let known = self.get(method).filter(|known| known & ASSUMED == 0).unwrap_or(0);
        if known != SHORT || length > SHORT_MAX {
            self.set(method, length.max(known - known / 8));
            self.end_silence(method);
        }
    }

    /// Waits until calls of the method need no room. The node forgets the expected length if the method is silent although
    /// memory is plentiful: it may wait for an event, or for the very calls that wait here.
    async fn until_short(&self, method: u64, share: &MemoryShare, first_reply_wait: Duration) {
        while let Some(length) = self.get(method)
            && length != SHORT
        {
            let is_assumed = length & ASSUMED != 0;
            let since = *lock(&self.silent_since).entry(index_of(method)).or_insert_with(now);
            let end = later(since, if is_assumed { first_reply_wait } else { STANDSTILL });
            if now() < end {
                sleep_until(end.into()).await;
                continue;
            }
            if is_assumed || share.is_plentiful() {
                self.set(method, SHORT);
            }
            self.end_silence(method);
        }
    }

    /// Notes that memory is short. A method with long replies is then silent because its calls cannot begin.
    fn excuse_silence(&self, method: u64) {
        if self.get(method).is_some_and(|length| length & ASSUMED == 0) {
            self.end_silence(method);
        }
    }

    fn end_silence(&self, method: u64) {
        lock(&self.silent_since).remove(&index_of(method));
    }

    #[inline]
    fn place(&self, method: u64) -> &AtomicU64 {
        let places = self.places.get_or_init(|| Box::new([const { AtomicU64::new(0) }; PLACES]));
        &places[index_of(method)]
    }
}

#[inline]
fn index_of(method: u64) -> usize {
    method as usize % PLACES
}

/// Reserves room for the reply of a call whose method may have long ones. Returns the wait for it, if there is no room now.
#[cold]
pub(super) fn reserve(link: &Arc<PeerLink>, types: MethodTypes, call: &mut ArrivedCall) -> Option<RoomWait> {
    let lengths = &link.inner.reply_lengths;
    let method = call.reply.method().hash;
    let length = lengths.get(method).unwrap_or_else(|| {
        let length = if types.has_bounded_value(&link.context) { SHORT } else { ASSUMED | longest(link) };
        lengths.set(method, length);
        length
    });
    if length == SHORT || call.reply.key().is_none() || call.reply.room.is_some() {
        return None;
    }
    let others = link.running_calls();
    link.session.outbound.end_old_reservations();
    let reservation = link.session.outbound.try_reserve(lengths.bytes(method, others), 0);
    if reservation.is_some() || !link.may_be_held_up() {
        call.reply.room = Some(Box::new(ReplyRoom(reservation)));
        return None;
    }
    let inner = link.inner.clone();
    let share = link.session.outbound.clone();
    let deadline = call.header.end();
    Some(Box::pin(async move {
        let lengths = &inner.reply_lengths;
        let patience = patience(deadline);
        let bytes = || {
            share.end_old_reservations();
            if !share.is_plentiful() {
                lengths.excuse_silence(method);
            }
            lengths.bytes(method, others)
        };
        let needless = pin!(lengths.until_short(method, &share, FIRST_REPLY_WAIT_MAX.min(patience / 8)));
        let reservation = before(needless, async {
            share.until_within_part().await;
            share.reserve(bytes, 0).await
        });
        let reservation = timeout(patience, before(pin!(share.standstill()), reservation)).await;
        Box::new(ReplyRoom(reservation.ok().flatten().flatten()))
    }))
}

/// Notes the length of a method's reply. Returns `true` if the node has the memory for it.
#[inline]
pub(super) fn admit(link: &PeerLink, method: u64, room: Option<&ReplyRoom>, length: usize) -> bool {
    let is_usual = room.is_none() && length <= SHORT_MAX as usize && link.session.outbound.has_room(length as u64);
    is_usual || admit_unusual(link, method, room, length)
}

#[cold]
fn admit_unusual(link: &PeerLink, method: u64, room: Option<&ReplyRoom>, length: usize) -> bool {
    let noted = u32::try_from(length).unwrap_or(u32::MAX).min(longest(link));
    link.inner.reply_lengths.note(method, noted);
    let share = &link.session.outbound;
    let is_modest = share.holds_little() || matches!(room, Some(ReplyRoom(Some(_))));
    share.has_room(length as u64) || (is_modest && share.has_room_for_modest(length as u64))
}

/// Returns the length of the longest reply, which is at most 64 MiB.
fn longest(link: &PeerLink) -> u32 {
    link.inner.limits.message_length_max as u32
}
