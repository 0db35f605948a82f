//! The peer's casts that have not been processed, by actor (`docs/protocol.md`, section 6).
//!
//! Credit belongs to the whole connection, so casts that wait for one actor would stop those to all others. The receiver
//! therefore returns their credit in advance, and instead asks the peer to pause the casts to an actor that has many.

use std::collections::{BTreeMap, btree_map::Entry};

/// The most credit that is returned in advance, in multiples of the agreed number of casts and of request bytes.
const ADVANCED_CASTS_MAX: u64 = 64;
const ADVANCED_BYTES_MAX: u64 = 4;

/// A number of casts, and the bytes of credit that they cost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Load {
    pub(crate) casts: u64,
    pub(crate) bytes: u64,
}

impl Load {
    pub(crate) fn of_cast(bytes: u64) -> Self {
        Self { casts: 1, bytes }
    }

    /// Combines the casts of both loads, and their bytes.
    fn with(self, other: Self, combine: fn(u64, u64) -> u64) -> Self {
        Self { casts: combine(self.casts, other.casts), bytes: combine(self.bytes, other.bytes) }
    }

    fn add(&mut self, other: Self) {
        *self = self.with(other, u64::saturating_add);
    }

    /// Removes as much of `other` as there is, and returns that.
    fn take(&mut self, other: Self) -> Self {
        let taken = self.with(other, u64::min);
        *self = self.with(taken, u64::saturating_sub);
        taken
    }

    /// Returns `true` if either the casts or the bytes are at the limit.
    fn reaches(self, limit: Self) -> bool {
        self.casts >= limit.casts || self.bytes >= limit.bytes
    }
}

/// The load of each actor that has unprocessed casts, and the credit of those casts.
#[derive(Debug)]
pub(crate) struct Backlogs {
    /// The peer chooses the keys. A hash that resists that would cost each cast more than a search among a few actors.
    actors: BTreeMap<u64, Backlog>,
    /// The actors that have become full since the last call of [`next_to_pause`](Self::next_to_pause).
    full: Vec<u64>,
    /// An actor is paused when its load reaches the first one, and resumed when it is below the second one.
    pause_at: Load,
    resume_below: Load,
    /// Credit that the casts hold.
    held: Load,
    /// Credit that was returned although its casts have not been processed.
    advanced: Load,
    advanced_max: Load,
}

#[derive(Debug, Default)]
struct Backlog {
    load: Load,
    is_paused: bool,
}

impl Backlogs {
    /// Creates the table for a connection with this credit. One actor may have about as much as the connection.
    pub(crate) fn new(credit: Load) -> Self {
        // `without(all, 8)` is seven eighths of `all`. An actor resumes below three quarters of the load that pauses it.
        let without = |all: u64, part: u64| all.saturating_sub(all.checked_div(part).unwrap_or(0));
        let pause_at = Load { casts: credit.casts, bytes: without(credit.bytes, 8) };
        let factors = Load { casts: ADVANCED_CASTS_MAX, bytes: ADVANCED_BYTES_MAX };
        Self {
            actors: BTreeMap::new(),
            full: Vec::new(),
            pause_at,
            resume_below: pause_at.with(Load { casts: 4, bytes: 4 }, without),
            held: Load::default(),
            advanced: Load::default(),
            advanced_max: credit.with(factors, u64::saturating_mul),
        }
    }

    /// Counts a cast that has arrived completely.
    pub(crate) fn arrive(&mut self, instance: u64, cast: Load) {
        self.held.add(cast);
        let backlog = self.actors.entry(instance).or_default();
        backlog.load.add(cast);
        if backlog.load.reaches(self.pause_at) && !backlog.is_paused && !self.full.contains(&instance) {
            self.full.push(instance);
        }
    }

    /// Removes a cast that was processed. Returns the credit to give back, and `true` if the actor is to be resumed.
    pub(crate) fn done(&mut self, instance: u64, cast: Load) -> (Load, bool) {
        // Credit that is no longer held was returned in advance, and must not be returned twice.
        let returned = self.held.take(cast);
        let returned_before = cast.with(returned, u64::saturating_sub);
        self.advanced.take(returned_before);
        let Entry::Occupied(mut entry) = self.actors.entry(instance) else { return (returned, false) };
        let backlog = entry.get_mut();
        backlog.load.take(cast);
        let resumes = backlog.is_paused && (backlog.load.casts == 0 || !backlog.load.reaches(self.resume_below));
        if resumes {
            backlog.is_paused = false;
        }
        if backlog.load.casts == 0 {
            entry.remove();
            self.full.retain(|full| *full != instance);
        }
        (returned, resumes)
    }

    pub(crate) fn paused(&self) -> Vec<u64> {
        self.actors.iter().filter(|(_, backlog)| backlog.is_paused).map(|(instance, _)| *instance).collect()
    }

    /// Returns an actor that is still full, and counts it as paused.
    pub(crate) fn next_to_pause(&mut self) -> Option<u64> {
        loop {
            let instance = self.full.pop()?;
            if let Some(backlog) = self.actors.get_mut(&instance)
                && backlog.load.reaches(self.pause_at)
                && !backlog.is_paused
            {
                backlog.is_paused = true;
                return Some(instance);
            }
        }
    }

    /// Takes the credit that waiting casts hold, so that the caller can return it to the peer in advance. The total
    /// that is advanced never exceeds `advanced_max`.
    pub(crate) fn advance(&mut self) -> Load {
        let room = self.advanced_max.with(self.advanced, u64::saturating_sub);
        let returned = self.held.take(room);
        self.advanced.add(returned);
        returned
    }

    #[inline]
    pub(crate) fn advanced(&self) -> Load {
        self.advanced
    }

    /// Returns `true` if no cast waits or runs.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.actors.is_empty()
    }
}
