//! The names whose actors have ended, so that errors and the log can say why nothing is registered.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use actor_core::{ActorId, AnyLocal, OneLine, SystemError, Terminated};
use actor_wire::lock;

use crate::node::{Inner, Node};

/// Maximum number of names that are remembered. When it is reached, all are forgotten.
const NAMES_MAX: usize = 1024;

/// For each name, the actor that had it, and how that has ended.
#[derive(Default)]
pub(crate) struct EndedNames(Mutex<HashMap<String, (ActorId, &'static str)>>);

impl EndedNames {
    /// Notes that the actor with this name has ended. `report_end` adds later whether it has panicked or failed.
    pub(super) fn add(&self, name: &str, actor: ActorId) {
        let mut names = lock(&self.0);
        if names.len() >= NAMES_MAX {
            names.clear();
        }
        names.insert(name.into(), (actor, "has ended"));
    }

    pub(super) fn remove(&self, name: &str) {
        lock(&self.0).remove(name);
    }

    /// Returns the error for a name whose actor has ended. It leaves out the text of a failure, because peers see it.
    pub(crate) fn error_for(&self, name: &str) -> Option<SystemError> {
        let (actor, how) = *lock(&self.0).get(name)?;
        Some(SystemError::UnknownActor { actor: format!("{actor} (it was registered as `{name}`, and {how})").into() })
    }
}

impl Inner {
    /// Notes and logs why a registered actor ends, as soon as that is known.
    pub(crate) fn report_end(self: &Arc<Self>, id: ActorId, actor: &AnyLocal<Node>, names: Vec<String>) {
        let inner = self.clone();
        let ended = actor.terminated();
        self.runtimes.run(Box::pin(async move {
            let (reason, how) = match ended.await {
                Terminated::Panicked => ("it has panicked".into(), "has ended with a panic"),
                Terminated::Failed(reason) => (reason.to_string(), "has ended with a failure"),
                _ => return tracing::debug!(actor = %id, ?names, "a registered actor has ended"),
            };
            for name in names {
                if let Some((known_actor, known_how)) = lock(&inner.kept.ended.0).get_mut(&name)
                    && *known_actor == id
                {
                    *known_how = how;
                }
                let name = OneLine(name);
                let reason = OneLine(&reason);
                tracing::warn!(%name, actor = %id, %reason, "a registered actor has ended, so calls to its name fail");
            }
        }));
    }
}
