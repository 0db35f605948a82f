//! The errors for calls of an actor that ends. They name the cause if a caller could not guess it.

use super::ActorCell;
use crate::{ActorSystem, Exit, ExitReason, Outcome, SystemError, system::internals};

impl<S: ActorSystem> ActorCell<S> {
    /// Returns the error for jobs that will not run, because the actor stops.
    #[cold]
    pub(crate) fn stopped(&self) -> SystemError {
        self.start_failure().unwrap_or(SystemError::ActorStopped { outcome: Outcome::NotExecuted })
    }

    /// Returns the error for jobs that are not accepted: the actor has ended, or is without a state.
    #[cold]
    pub(super) fn gone_for_now(&self) -> SystemError {
        if self.may_return() {
            return self.stopped();
        }
        let explained = self.unexpected_end().or_else(|| self.abnormal_end());
        explained.unwrap_or_else(|| SystemError::UnknownActor { actor: self.id.to_string().into() })
    }

    /// Returns an error if the actor could not start, or has lost its node or its runtime.
    #[cold]
    pub(super) fn unexpected_end(&self) -> Option<SystemError> {
        if let Some(error) = self.start_failure() {
            return Some(error);
        }
        if let Some(error) = self.lost_runtime() {
            return Some(error);
        }
        let dropped = "its node was dropped; keep the `Node` while you use its actors";
        if internals::was_dropped(&self.system) { Some(SystemError::ended_because(&self.id, &dropped)) } else { None }
    }

    /// Returns an error if the runtime of the actor's node has ended.
    pub(crate) fn lost_runtime(&self) -> Option<SystemError> {
        let has_ended = self.system.internals()?.has_lost_runtime();
        let cause = "the runtime that it was spawned on has ended";
        if has_ended { Some(SystemError::ended_because(&self.id, &cause)) } else { None }
    }

    /// Lets callers read why the actor has not started. If it can get another state, their calls wait for that instead.
    pub(crate) fn note_start_failure(&self, reason: &ExitReason) {
        if self.may_return() {
            return;
        }
        let error = SystemError::ended_because(&self.id, &format_args!("it could not start: {reason}"));
        self.explain_to_peers(&error);
        self.listeners().start_failure.get_or_init(|| error);
    }

    /// Lets later callers read that the actor has failed. The reason's text is left out, because it is not for every peer.
    #[cold]
    pub(super) fn note_abnormal_end(&self, reason: &ExitReason) {
        if self.may_return() || self.start_failure().is_some() {
            return;
        }
        self.listeners().abnormal_exit.get_or_init(|| reason.exit());
        if let Some(error) = self.abnormal_end() {
            self.explain_to_peers(&error);
        }
    }

    /// Keeps the error for callers on other nodes, whose references do not keep the cell.
    fn explain_to_peers(&self, error: &SystemError) {
        if let Some(statistics) = self.system.statistics()
            && !self.is_local_only()
        {
            statistics.explain_end(self.id.to_string(), error.clone());
        }
    }

    fn start_failure(&self) -> Option<SystemError> {
        self.listeners.get()?.start_failure.get().cloned()
    }

    fn abnormal_end(&self) -> Option<SystemError> {
        let cause = match self.listeners.get()?.abnormal_exit.get()? {
            Exit::Panicked => "it has panicked",
            Exit::Killed => "it was killed",
            Exit::Linked => "it has ended with a linked actor",
            _ => "it has failed",
        };
        Some(SystemError::ended_because(&self.id, &cause))
    }
}
