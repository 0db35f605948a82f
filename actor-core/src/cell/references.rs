//! Counts the program's references to an actor, apart from the `Arc`s by which the runtime holds its cell.
//!
//! The count decides whether a child ends with its parent (`children.rs`), and whether only its inputs keep an actor
//! busy (`input_calls.rs`). It can rise again from zero, while the actor still has work.
//!
//! Two kinds of references usually last only a moment: one that a method takes to its own actor, and one with which an
//! input or a tool *visits* the actor. So the [`Fate`] of a child is decided when that poll or that visit is over.

use crate::sync::{
    AtomicU64,
    Ordering::{AcqRel, Acquire, Relaxed},
};

const IS_CHILD: u64 = 1;
/// The parent of the child has ended.
const IS_ORPHAN: u64 = 2;
/// The method that is being polled has taken a reference to the child.
const IS_TAKEN_BY_METHOD: u64 = 4;
/// The orphan has references that last.
const IS_KEPT: u64 = 8;
/// The orphan has been without references.
const WAS_ABANDONED: u64 = 16;
/// One in the count of visits, which lies above the flags. A visit does not await, so there are at most a few for each thread.
const VISIT: u64 = 32;
/// One in the count of references, which lies above that of visits.
const REFERENCE: u64 = 1 << 24;
const ALL_VISITS: u64 = REFERENCE - VISIT;

/// The flags and counts share one number, so that each decision sees all of them at the same moment.
pub(crate) struct References(AtomicU64);

/// What becomes of a child whose parent has ended.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Fate {
    /// The parent has not ended, or a poll or a visit has to end first.
    Undecided,
    /// The child lives on.
    Kept,
    /// The child ends when its work has run.
    Abandoned,
    /// The child was abandoned, but has references again.
    Revived,
}

/// The methods that return `Option<Fate>` return the new fate, if they have changed it.
impl References {
    pub(super) fn new(is_child: bool) -> Self {
        Self(AtomicU64::new(if is_child { IS_CHILD } else { 0 }))
    }

    /// Counts a reference. Returns `true` if there was no other one.
    #[inline(always)]
    pub(super) fn add(&self) -> bool {
        self.0.fetch_add(REFERENCE, Relaxed) < REFERENCE
    }

    #[inline(always)]
    pub(super) fn remove(&self) -> Option<Fate> {
        let before = self.0.fetch_sub(REFERENCE, AcqRel);
        if before & IS_ORPHAN == 0 { None } else { self.decide_without(0) }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.load(Acquire) < REFERENCE
    }

    #[inline(always)]
    pub(crate) fn is_child(&self) -> bool {
        self.0.load(Relaxed) & IS_CHILD != 0
    }

    pub(crate) fn fate(&self) -> Fate {
        fate_of(self.0.load(Acquire))
    }

    /// Notes that the parent has ended, and has the fate decided anew.
    pub(super) fn ask_for_fate(&self) -> Option<Fate> {
        self.0.fetch_or(IS_ORPHAN, AcqRel);
        self.decide_without(IS_KEPT)
    }

    /// Notes that the method which is being polled is about to take a reference.
    pub(super) fn method_takes_one(&self) {
        self.0.fetch_or(IS_TAKEN_BY_METHOD, AcqRel);
    }

    /// Notes that a method has returned, or has reached an await.
    #[inline(always)]
    pub(super) fn end_poll(&self) -> Option<Fate> {
        let may_change = self.0.load(Relaxed) & (IS_TAKEN_BY_METHOD | WAS_ABANDONED) != 0;
        if may_change { self.decide_without(IS_TAKEN_BY_METHOD) } else { None }
    }

    pub(super) fn begin_visit(&self) {
        self.0.fetch_add(VISIT, AcqRel);
    }

    pub(super) fn end_visit(&self) -> Option<Fate> {
        let before = self.0.fetch_sub(VISIT, AcqRel);
        if before & IS_ORPHAN == 0 { None } else { self.decide_without(0) }
    }

    /// Clears `flags`, and decides the fate if that is possible now.
    #[cold]
    fn decide_without(&self, flags: u64) -> Option<Fate> {
        let before = self.0.try_update(AcqRel, Acquire, |bits| Some(decided(bits & !flags))).ok()?;
        let fate = fate_of(decided(before & !flags));
        if fate == fate_of(before) { None } else { Some(fate) }
    }
}

fn decided(bits: u64) -> u64 {
    if bits & IS_ORPHAN == 0 {
        return bits;
    }
    if bits < REFERENCE {
        return (bits & !IS_KEPT) | WAS_ABANDONED;
    }
    let may_be_momentary = bits & (IS_TAKEN_BY_METHOD | ALL_VISITS) != 0;
    if may_be_momentary { bits } else { bits | IS_KEPT }
}

fn fate_of(bits: u64) -> Fate {
    match (bits & WAS_ABANDONED != 0, bits & IS_KEPT != 0) {
        (false, false) => Fate::Undecided,
        (false, true) => Fate::Kept,
        (true, false) => Fate::Abandoned,
        (true, true) => Fate::Revived,
    }
}
