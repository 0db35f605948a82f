//! Remembers which values with names are known to come back, so that the sender need not read each one itself.
//!
//! A type that says what it expects of each part reads all values alike that are written alike: with the same kinds, fields
//! and variants at the same places. Each of these is a *fact*. When such a value has come back, its facts are proven, and so
//! is each later value that has no other facts. Such a type can still convert or reject what it reads, as in the compact
//! encoding. Nothing is proven for a type that asks what comes next, because its choice may depend on the data.

use std::sync::{
    OnceLock,
    atomic::{AtomicU64, Ordering},
};

use crate::{
    codec::stack::SHALLOW,
    hash::{SPLIT_MIX_STEP, mix_bits},
};

/// The number of facts that are kept for a type, and the number of slots in which one is looked for.
const SLOTS: usize = 4096;
const PROBES: usize = 8;

/// The encodings in which a value is known to come back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::codec) enum Proven {
    Nothing,
    /// The binary dialect of the encoding with names.
    Named,
    /// The compact encoding, too.
    Both,
}

/// The proven facts of one type. Each is a hash, whose lowest bit is set for [`Proven::Both`].
#[derive(Default)]
pub(in crate::codec) struct Proofs(OnceLock<Box<[AtomicU64; SLOTS]>>);

impl Proofs {
    /// Returns a trail that finds out what is proven of a value, unless nothing can be.
    pub(in crate::codec) fn check(&'static self) -> Option<Trail> {
        self.0.get().map(|slots| Trail::new(slots, Proven::Both, false))
    }

    /// Returns a trail that notes the facts of a value as `proven`.
    pub(in crate::codec) fn learn(&'static self, proven: Proven) -> Trail {
        Trail::new(self.0.get_or_init(|| Box::new([const { AtomicU64::new(0) }; SLOTS])), proven, true)
    }
}

/// Follows a value while it is written.
pub(in crate::codec) struct Trail {
    slots: &'static [AtomicU64; SLOTS],
    pub(super) proven: Proven,
    is_learning: bool,
    at: Position,
    outer: Vec<Position>,
}

/// Hashes of the paths from the whole value.
#[derive(Clone, Copy, Default)]
struct Position {
    /// The value with parts that is being written, and its next part.
    whole: u64,
    part: u64,
    /// Its latest field.
    field: u64,
}

impl Trail {
    fn new(slots: &'static [AtomicU64; SLOTS], proven: Proven, is_learning: bool) -> Self {
        Self { slots, proven, is_learning, at: Position::default(), outer: Vec::with_capacity(8) }
    }

    /// Notes what is written at the current place.
    #[inline]
    pub(super) fn value(&mut self, what: u64) {
        self.note(step(self.at.part, what));
    }

    /// Begins a value with parts. Whether a deep one has room on the stack is not proven once.
    pub(super) fn enter(&mut self, what: u64) {
        let whole = step(self.at.part, what);
        self.note(whole);
        self.outer.push(std::mem::replace(&mut self.at, Position { whole, part: whole, field: 0 }));
        if self.outer.len() > SHALLOW as usize {
            self.proven = Proven::Nothing;
        }
    }

    /// Begins a field. The fact is that it follows the latest one, so a gap is another fact.
    pub(super) fn field(&mut self, name: u64) {
        self.at.part = step(self.at.whole, name);
        let latest = std::mem::replace(&mut self.at.field, name);
        self.note(step(!self.at.part, latest));
    }

    /// Begins the next field of a tuple.
    pub(super) fn next(&mut self) {
        self.field(self.at.field.wrapping_add(1));
    }

    /// Begins a key or a value of a map.
    #[inline]
    pub(super) fn side(&mut self, is_key: bool) {
        self.at.part = step(self.at.whole, is_key.into());
    }

    pub(super) fn leave(&mut self) {
        self.field(u64::MAX);
        self.at = self.outer.pop().unwrap_or_default();
    }

    #[inline]
    fn note(&mut self, fact: u64) {
        let fact = fact | 3;
        let known = self.slot(fact, 0).map_or(0, |slot| slot.load(Ordering::Relaxed));
        if known != fact && (known != fact ^ 1 || self.proven == Proven::Both) {
            self.look_up(fact);
        }
    }

    #[inline]
    fn slot(&self, fact: u64, probe: usize) -> Option<&'static AtomicU64> {
        self.slots.get(((fact >> 52) as usize).wrapping_add(probe) % SLOTS)
    }

    #[inline(never)]
    fn look_up(&mut self, fact: u64) {
        let slots = (0..PROBES).filter_map(|probe| self.slot(fact, probe));
        let found =
            slots.map(|slot| (slot, slot.load(Ordering::Relaxed))).find(|(_, known)| *known == 0 || known | 1 == fact);
        match found {
            Some((_, known)) if known == fact => {}
            // In a full table, the fact takes the place of another one.
            _ if self.is_learning => {
                let slot = found.map(|(slot, _)| slot).or_else(|| self.slot(fact, mix_bits(fact) as usize % PROBES));
                let learned = if self.proven == Proven::Both { fact } else { fact ^ 1 };
                slot.into_iter().for_each(|slot| slot.store(learned, Ordering::Relaxed));
            }
            Some((_, 1..)) => self.proven = self.proven.min(Proven::Named),
            _ => self.proven = Proven::Nothing,
        }
    }
}

#[inline]
fn step(from: u64, what: u64) -> u64 {
    (from.rotate_left(29).wrapping_add(SPLIT_MIX_STEP) ^ what).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}
