//! What a cell does without knowing its actor's type.

use std::sync::{Arc, OnceLock};

use crate::{
    ActorSystem, DeadLetter, ExitReason, MethodInfo, SystemError,
    lifecycle::ending::Ended,
    system::{CellCore, ListenersOf, report},
};

impl<S: ActorSystem> CellCore<S> {
    pub(crate) fn new(id: S::ActorId, system: S) -> Self {
        Self { id, system, listeners: OnceLock::new() }
    }

    pub(crate) fn listeners(&self) -> &Arc<ListenersOf<S>> {
        self.listeners.get_or_init(Arc::default)
    }

    pub(crate) fn ended(&self) -> Ended {
        Ended::new(self.listeners().clone())
    }

    /// Returns the error for a call of an actor that has ended. If that is because its node was dropped, it says so.
    #[cold]
    pub(super) fn unknown(&self) -> SystemError {
        let hint = " (its node was dropped; keep the `Node` while you use its actors)";
        let actor = format!("{}{}", self.id, if self.system.was_dropped() { hint } else { "" });
        SystemError::UnknownActor { actor: actor.into() }
    }

    /// Reports a failed job that has no caller.
    pub(crate) fn dead_letter(&self, method: Option<&'static MethodInfo>, error: SystemError) {
        let method = method.map_or("when_local", MethodInfo::name);
        report(&self.system, DeadLetter::new(self.id.to_string(), method, error));
    }

    /// Records the end of the actor, or of one of its states.
    pub(super) fn note_end(&self, type_name: &'static str, reason: &ExitReason) {
        if let Some(statistics) = self.system.statistics() {
            statistics.ended(&self.id, type_name, reason);
        }
    }
}
