//! What happens in one run.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{client_simulation::one_of, random::Random};

pub(super) const WORKERS: usize = 3;

#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    /// `true` for four threads in real time, and `false` for one thread in virtual time.
    pub(super) has_threads: bool,
    pub(super) kind: Kind,
    pub(super) shape: Shape,
    pub(super) end: End,
    pub(super) streams: usize,
    pub(super) timers: usize,
    pub(super) closure_timers: usize,
    pub(super) futures: usize,
    pub(super) tasks: usize,
    pub(super) children: usize,
    /// The method that the inputs call.
    pub(super) method: Method,
    /// How many units of time a method takes. With 0 it does not wait.
    pub(super) method_time: u32,
    /// The units of time before the end.
    pub(super) run_time: u32,
    /// The messages that are sent just before the end.
    pub(super) backlog: usize,
    pub(super) overflow: Full,
    /// `true` if every third call of the work panics, and the actor resumes.
    pub(super) resumes: bool,
    /// `true` if the actor's calls have no timeout, so that only its end can answer one that waits.
    pub(super) has_no_timeout: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Plain,
    Pool,
    Reserved,
    Supervised,
    SupervisedPool,
    OnDispatcher,
    Entity,
    Standalone,
    /// A supervised child in a cycle with an earlier sibling.
    Wired,
}

/// The type of the actor.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Shape {
    Bare,
    /// It has a stop hook, and a method with a condition.
    Guarded,
    Reentrant,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) enum End {
    Stop,
    StopAfterQueue,
    Kill,
    Fail,
    Panic,
    FailedStart,
    Link,
    LastReference,
    Shutdown,
    DroppedNode,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Method {
    Ordinary,
    Urgent,
    Delegated,
    /// Its condition holds from the middle of the backlog on.
    Conditional,
}

/// What a full mailbox does. Except with `Roomy`, two messages fill it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Full {
    Roomy,
    Wait,
    Reject,
    DropNewest,
    DropOldest,
}

pub(super) const METHODS: [Method; 4] = [Method::Urgent, Method::Ordinary, Method::Delegated, Method::Conditional];

impl Plan {
    pub(super) fn draw(seed: u64, has_threads: bool) -> Self {
        use {End::*, Kind::*};
        let random = &mut Random::seeded(seed);
        let kind = one_of(
            random,
            &[Plain, Plain, Pool, Reserved, Supervised, SupervisedPool, OnDispatcher, Entity, Standalone, Wired],
        );
        let shapes = [Shape::Bare, Shape::Guarded, Shape::Reentrant];
        let ends = [Stop, StopAfterQueue, Kill, Fail, Panic, FailedStart, Link, Shutdown, DroppedNode, LastReference];
        let is_supervised = matches!(kind, Supervised | SupervisedPool | Wired);
        let has_options = matches!(kind, Plain | OnDispatcher | Standalone);
        let end = one_of(random, &ends[..ends.len() - usize::from(is_supervised)]);
        let fulls = [Full::Roomy, Full::Wait, Full::Reject, Full::DropNewest, Full::DropOldest];
        // These ends begin with a call, which must not be refused.
        let fulls = if matches!(end, Fail | Panic | Link) { &fulls[..2] } else { &fulls };
        // Urgent inputs of workers would keep them from all calls of their pool.
        let methods = if matches!(kind, Pool | SupervisedPool) { &METHODS[1..] } else { &METHODS };
        let [streams, timers, closure_timers, futures, tasks, children] =
            [(); 6].map(|()| one_of(random, &[0, 0, 1, 2, 3]));
        let method = if random.below(2) == 0 { Method::Ordinary } else { one_of(random, methods) };
        // Endless urgent inputs would keep a call waiting, and its reference would keep them going.
        let may_starve = method == Method::Urgent && end == LastReference;
        Self {
            has_threads,
            kind,
            // An entity cannot be reentrant, and a supervisor keeps a reference.
            shape: one_of(random, &shapes[..shapes.len() - usize::from(kind == Entity)]),
            end,
            streams,
            timers,
            closure_timers,
            futures,
            tasks,
            children,
            method,
            method_time: one_of(random, &[0, 1, 3]),
            run_time: one_of(random, &[0, 1, 2, 7]),
            backlog: one_of(random, &[0, 0, 1, 8]),
            overflow: if has_options { one_of(random, fulls) } else { Full::Roomy },
            resumes: has_options && end != Panic && random.below(2) == 0,
            has_no_timeout: has_options && !may_starve && random.below(2) == 0,
        }
    }

    pub(super) fn time(&self, units: u32) -> Duration {
        Duration::from_millis(if self.has_threads { 1 } else { 20 }) * units
    }

    /// Returns how many states exist at the same time.
    pub(super) fn states(&self) -> usize {
        if matches!(self.kind, Kind::Pool | Kind::SupervisedPool) { WORKERS } else { 1 }
    }

    /// Returns the number of inputs that call a method, in all of these states.
    pub(super) fn inputs(&self) -> usize {
        (self.streams + self.timers + self.futures) * self.states()
    }

    pub(super) fn has_delegated(&self) -> bool {
        self.method == Method::Delegated || self.backlog > 1
    }

    /// Returns `true` if the end concerns only one worker.
    pub(super) fn ends_one_worker(&self) -> bool {
        self.states() > 1 && matches!(self.end, End::Fail | End::Panic | End::Link)
    }

    /// Returns `true` if another state follows the end.
    pub(super) fn returns(&self) -> bool {
        let has_owner = matches!(self.kind, Kind::Supervised | Kind::SupervisedPool | Kind::Wired | Kind::Entity);
        has_owner || self.ends_one_worker()
    }
}
