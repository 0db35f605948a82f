//! Recognizes follow-ups, which an overloaded actor serves in place of new requests.
//!
//! A call is a *follow-up* if it inherits the deadline of the method that makes it, and that method has waited for a reply of the
//! same actor before. Its request has passed that actor's queue already, so a refusal would waste the work and leave it half done.

use std::{
    hash::{Hash, Hasher},
    sync::atomic::{AtomicU32, Ordering::Relaxed},
};

use actor_wire::SPLIT_MIX_STEP;

use super::{frame::with_open_scope, header::Header};

/// How many actors a method remembers. Further ones replace each other in the last place.
const ACTORS_MAX: usize = 8;
const EMPTY: u32 = 0;

/// The actors that have replied to one running method, as hashes of their ids.
#[derive(Default)]
pub(crate) struct Repliers([AtomicU32; ACTORS_MAX]);

/// The copies of a scope use the list of their original.
impl Clone for Repliers {
    fn clone(&self) -> Self {
        Self::default()
    }
}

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
pub(super) fn note_reply(actor: &impl Hash) {
    with_open_scope(|scope| scope.repliers().add(hash_of(actor)));
}

/// Returns `true` if the call with this header, which is just being made, is a follow-up.
#[inline]
pub(super) fn is_follow_up(header: &Header, actor: &impl Hash) -> bool {
    let Some(caller) = &header.parent else { return false };
    caller.deadline() == header.deadline && caller.repliers().contains(hash_of(actor))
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
