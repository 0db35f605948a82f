//! What an actor is doing, for tools.

use actor_wire::Instant;

use crate::MethodInfo;

/// What an actor is doing.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ActorState<I> {
    /// The number of calls and messages that wait for the actor.
    pub queue: usize,
    /// Identifies the oldest of them. If it stays the same, the actor does not make progress.
    pub oldest: Option<u64>,
    /// The number of calls and messages that the mailbox accepts.
    pub mailbox_length_max: u32,
    /// The methods that are running. A reentrant actor can run several.
    pub running: Vec<RunningCall>,
    /// The oldest waiting calls.
    pub waiting: Vec<WaitingJob>,
    /// The ids of linked actors.
    pub links: Vec<I>,
}

/// A method that runs.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RunningCall {
    /// The method.
    pub method: &'static MethodInfo,
    /// When it began. `None` for a method that has not waited for anything yet, and has run for less than a second.
    pub since: Option<Instant>,
    /// The calls that led to it, as `method of actor`, the outermost first.
    pub callers: Vec<String>,
}

/// A call or a message that waits for its turn.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct WaitingJob {
    /// The name of the method; empty for other work.
    pub method: &'static str,
    /// The calls that led to it, as `method of actor`, the outermost first.
    pub callers: Vec<String>,
}
