//! One workload of the grid.

use std::str::FromStr;

use crate::parse;

#[derive(Clone, Copy)]
pub(crate) struct Cell {
    pub(crate) shape: Shape,
    pub(crate) callers: usize,
    pub(crate) actors: usize,
    pub(crate) work: Work,
}

/// What each caller does, again and again.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Shape {
    /// Calls one of the actors. With as many actors as callers, each caller has its own.
    Ask,
    /// Computes for a moment before each call, as a web handler does.
    Handler,
    /// Calls from the thread of `block_on`.
    Main,
    /// Calls all actors with `join_all`.
    Fanout,
    /// Calls an actor that calls a second one, which calls a third.
    Chain,
    /// Sends seven one-way messages, and then calls.
    Tell,
    /// Calls once in a millisecond.
    Paced,
}

/// What the method does.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Work {
    Nothing,
    /// Computes so many steps.
    Compute(u64),
    /// Awaits a task that all actors share.
    Backend,
    /// Awaits that task, and then computes.
    BackendThenCompute,
    /// Awaits that task in every tenth call.
    Sometimes,
    /// Awaits an echo over the actor's own TCP connection.
    Socket,
    /// Sleeps for a millisecond.
    Timer,
    /// Awaits `spawn_blocking`.
    Blocking,
}

impl Cell {
    /// Returns `true` if a timer sets the rate, so that only the processor time tells the contenders apart.
    pub(crate) fn is_timed(self) -> bool {
        self.shape == Shape::Paced || self.work == Work::Timer
    }
}

impl FromStr for Cell {
    type Err = String;

    fn from_str(id: &str) -> Result<Self, String> {
        let parts: Vec<&str> = id.split('/').collect();
        let [_table, shape, callers, actors, work] = parts[..] else {
            return Err(format!("expected TABLE/SHAPE/CALLERS/ACTORS/WORK, not {id}"));
        };
        let shape = match shape {
            "ask" => Shape::Ask,
            "handler" => Shape::Handler,
            "main" => Shape::Main,
            "fanout" => Shape::Fanout,
            "chain" => Shape::Chain,
            "tell" => Shape::Tell,
            "paced" => Shape::Paced,
            _ => return Err(format!("there is no shape {shape}")),
        };
        let work = match work {
            "none" => Work::Nothing,
            "short" => Work::Compute(2_000),
            "long" => Work::Compute(40_000),
            "backend" => Work::Backend,
            "both" => Work::BackendThenCompute,
            "sometimes" => Work::Sometimes,
            "socket" => Work::Socket,
            "timer" => Work::Timer,
            "blocking" => Work::Blocking,
            _ => return Err(format!("there is no work {work}")),
        };
        Ok(Self { shape, callers: parse(callers)?, actors: parse(actors)?, work })
    }
}
