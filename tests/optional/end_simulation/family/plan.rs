//! What happens in one run.

use std::time::Duration;

use crate::{client_simulation::one_of, random::Random};

pub(super) const WORKERS: usize = 2;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan {
    /// `true` for four threads in real time, and `false` for one thread in virtual time.
    pub(super) has_threads: bool,
    pub(super) kind: Kind,
    /// The root, its children and its grandchildren.
    pub(super) generations: [Generation; 3],
    pub(super) peer: Peer,
    /// The units of time before the first end.
    pub(super) run_time: u32,
    pub(super) first: End,
    pub(super) second: Option<End>,
    /// The units of time between the beginnings of the two ends.
    pub(super) gap: u32,
}

/// How the root is spawned.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Plain,
    OnDispatcher,
    Pool,
    Cloned,
    Supervised,
    SupervisedPool,
    InGroup,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Generation {
    /// How many of them each parent has.
    pub(super) count: usize,
    pub(super) hook: Option<Hook>,
    pub(super) doing: Doing,
}

/// What a stop hook does before it takes some time.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Hook {
    Nothing,
    SpawnsChild,
    SpawnsStranger,
    CallsRoot,
}

/// What a child does from its start on.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Doing {
    Nothing,
    Method,
    Timer,
    Stopping,
    SendsToItself,
}

/// What another node does with the root.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Peer {
    Absent,
    Watches,
    Links,
    /// It calls a method that runs until its actor is stopping.
    Calls,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum End {
    Stop,
    Kill,
    Panic,
    /// Drops the reference to the root, or stops its supervisor or its actor group.
    Release,
    Shutdown,
    Close,
}

impl Plan {
    pub(crate) fn draw(seed: u64, has_threads: bool) -> Self {
        use {End::*, Kind::*};
        let random = &mut Random::seeded(seed);
        let kind = one_of(random, &[Plain, OnDispatcher, Pool, Cloned, Supervised, SupervisedPool, InGroup]);
        let hooks = [Hook::Nothing, Hook::Nothing, Hook::SpawnsChild, Hook::SpawnsStranger, Hook::CallsRoot];
        let generations = [(); 3].map(|()| Generation {
            count: one_of(random, &[0, 1, 1, 2]),
            hook: if random.below(3) == 0 { None } else { Some(one_of(random, &hooks)) },
            doing: one_of(
                random,
                &[Doing::Nothing, Doing::Nothing, Doing::Method, Doing::Timer, Doing::Stopping, Doing::SendsToItself],
            ),
        });
        let ends = [Stop, Kill, Panic, Release, Shutdown, Shutdown, Close];
        let first = one_of(random, &ends);
        let second = if random.below(3) == 0 { None } else { Some(one_of(random, &ends)) };
        let peers = [Peer::Absent, Peer::Watches, Peer::Links, Peer::Calls];
        Self {
            has_threads,
            kind,
            generations,
            peer: if first == Shutdown { one_of(random, &peers) } else { Peer::Absent },
            run_time: one_of(random, &[0, 1, 7]),
            first,
            second,
            gap: one_of(random, &[0, 1, 2, 4]),
        }
    }

    pub(super) fn time(&self, units: u32) -> Duration {
        Duration::from_millis(if self.has_threads { 1 } else { 20 }) * units
    }

    /// Returns how many roots exist at the same time.
    pub(super) fn roots(&self) -> usize {
        if matches!(self.kind, Kind::Pool | Kind::SupervisedPool) { WORKERS } else { 1 }
    }

    pub(super) fn is_supervised(&self) -> bool {
        matches!(self.kind, Kind::Supervised | Kind::SupervisedPool)
    }

    /// Returns `true` if calls wait in the mailbox of a root whose state has ended.
    pub(super) fn keeps_calls(&self) -> bool {
        !matches!(self.kind, Kind::Plain | Kind::OnDispatcher | Kind::Cloned)
    }

    pub(super) fn has(&self, end: End) -> bool {
        self.first == end || self.second == Some(end)
    }

    /// Returns `true` if no end skips a hook or cuts it short.
    pub(super) fn is_orderly(&self) -> bool {
        !self.has(End::Kill) && !self.has(End::Panic) && !self.has(End::Close)
    }
}
