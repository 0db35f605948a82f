//! Recognizes follow-ups, which an overloaded actor serves in place of new requests.
//!
//! A call is a *follow-up* if the method that makes it has had a reply of the same actor before. Its request has passed that
//! actor's queue already, so a refusal would waste the work and leave it half done. It does not expire at an inherited deadline either.

use std::{
    hash::{Hash, Hasher},
    sync::atomic::{AtomicU32, Ordering::Relaxed},
};

use actor_wire::SPLIT_MIX_STEP;

use super::{frame::with_open_scope, header::Header};

/// How many actors a method remembers. Further ones replace each other in the last place.
const ACTORS_MAX: usize = 8;
/// A method that makes more calls is an import or a loop. Its later calls are follow-ups only if they have its deadline.
const REQUEST_CALLS_MAX: u32 = 64;
const EMPTY: u32 = 0;

/// The actors that have replied to one running method, as hashes of their ids.
#[derive(Default)]
pub(crate) struct Repliers([AtomicU32; ACTORS_MAX]);

impl Repliers {
    fn add(&self, actor: u32) {
        self.place_of(actor).store(actor, Relaxed);
    }

    fn contains(&self, actor: u32) -> bool {
        self.place_of(actor).load(Relaxed) == actor
    }

    /// Returns the place that holds the actor, or that it would take.
    fn place_of(&self, actor: u32) -> &AtomicU32 {
        let [others @ .., last] = &self.0;
        others.iter().find(|place| [actor, EMPTY].contains(&place.load(Relaxed))).unwrap_or(last)
    }
}

/// Notes that an actor has replied to the running method, if there is one.
#[inline]
pub(crate) fn note_reply(actor: &impl Hash) {
    with_open_scope(|scope| scope.nested_calls().repliers.add(hash_of(actor)));
}

/// Counts a call that is just being made, and marks it if it is a follow-up.
#[inline]
pub(crate) fn mark_follow_up(header: &mut Header, actor: &impl Hash) {
    if header.parent.is_some() {
        mark_nested(header, hash_of(actor));
    }
}

#[inline(never)]
fn mark_nested(header: &mut Header, actor: u32) {
    let Some(caller) = &header.parent else { return };
    let calls = caller.nested_calls();
    let is_of_request = calls.count_made() < REQUEST_CALLS_MAX || caller.deadline() == header.deadline;
    if is_of_request && calls.repliers.contains(actor) {
        header.is_follow_up = true;
        header.may_begin_late = true;
    }
}

/// Returns a hash that is not [`EMPTY`].
#[inline]
fn hash_of(actor: &impl Hash) -> u32 {
    let mut hasher = IdHasher(0);
    actor.hash(&mut hasher);
    (hasher.finish() >> 32) as u32 | 1
}

/// A quick hasher whose upper bits are good. A collision only lets a call pass as a follow-up.
struct IdHasher(u64);

impl Hasher for IdHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.write_u64(u64::from_le_bytes(*word));
        }
        for byte in rest {
            self.write_u64(u64::from(*byte));
        }
    }

    #[inline]
    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0.rotate_left(29) ^ number).wrapping_mul(SPLIT_MIX_STEP);
    }

    #[inline]
    fn finish(&self) -> u64 {
        self.0
    }
}
