//! Starts a supervisor.

use std::{mem, sync::Arc};

use actor_core::{DescribeSupervisor, Exit, ExitReason, RestartableActor, SpawnOptions, Tie};

use crate::{
    added::LostChildren,
    builder::SupervisorBuilder,
    child::Child,
    child_entry::Key,
    engine::{Engine, Plan},
    error::{ChildError, StartError},
    owner::{TreeOwner, tie_of},
    policy::Restart,
    supervisor::{SupervisionSystem, Supervisor},
    tree::Tree,
};

impl<S: SupervisionSystem> SupervisorBuilder<S> {
    /// Starts the supervisor and its children in order, and waits until all of them have started.
    ///
    /// Pass a node, or the `ctx` of an actor with which the tree has to end: see [`TreeOwner`].
    ///
    /// # Errors
    /// Returns the child that could not start and the reason, or the name that two children share. Children that had
    /// already started are stopped. If the node is shutting down or has shut down, no child is started, and the reason
    /// says so ([`SystemError::ShuttingDown`](actor_core::SystemError::ShuttingDown) in words). The method under
    /// `#[on_start]` of a singleton has to pass its `ctx`.
    ///
    /// # Cancel safety
    /// If the future is dropped early, no child keeps running.
    pub async fn start<Kind>(self, owner: &impl TreeOwner<S, Kind>) -> Result<Tree<S>, StartError> {
        let tie = tie_of(owner, "")?;
        self.launch(owner.tree_system(), tie).await
    }

    pub(crate) async fn launch(mut self, system: &S, tie: Option<Tie>) -> Result<Tree<S>, StartError> {
        let Self { is_below, strategy, .. } = self;
        let options = SpawnOptions::new();
        let options = if is_below { options.supervised() } else { options };
        let options = if self.is_open_to_peers { options } else { options.local_only() };
        let plan = OneByOne { children: mem::take(&mut self.children), first_added: Key::MAX, lost: self.lost.take() };
        let mut engine = Engine::new(system, self);
        let actor = RestartableActor::of(system, Supervisor::new(engine.shared.clone()), options);
        let tree = Tree { shared: engine.shared.clone(), actor: actor.actor_ref() };
        engine.set_own_actor(actor);
        tree.shared.shown.identify(tree.actor.id().to_string(), format!("{strategy:?}"));
        // Only roots are registered. A nested supervisor appears in the report of its parent.
        if let Some(statistics) = system.statistics()
            && !is_below
        {
            let described: Arc<dyn DescribeSupervisor> = tree.shared.clone();
            statistics.supervisors().add(Arc::downgrade(&described));
        }
        engine.launch(plan, tie).await.map(|()| tree)
    }
}

/// The plan of a supervisor: each child has started before the next one starts.
struct OneByOne<S> {
    children: Vec<Child<S>>,
    /// The children from this key on were added after the start.
    first_added: Key,
    /// The added children that ended with the previous run of this supervisor. A restart logs a warning about them.
    lost: Option<LostChildren>,
}

impl<S: SupervisionSystem> Plan<S> for OneByOne<S> {
    const ENDS_TOGETHER: bool = false;

    fn name(&self) -> &str {
        ""
    }

    async fn start(&mut self, engine: &mut Engine<S>) -> Result<(), StartError> {
        if let Some(lost) = &self.lost {
            lost.warn();
        }
        let mut entered = Vec::new();
        for child in mem::take(&mut self.children) {
            let name = child.name.clone();
            let key = engine.insert(child).map_err(|error| match error {
                ChildError::NotStarted { reason, .. } => StartError::new(&name, reason),
                _ => StartError::new(&name, ExitReason::new(Exit::StartFailed, "two children have this name")),
            })?;
            entered.push((key, name));
        }
        self.first_added = engine.next_key;
        // References come before any start, so that a wired child can refer to later siblings.
        for (key, _) in &entered {
            engine.reserve(*key);
        }
        for (key, name) in entered {
            if engine.shared.lifecycle.asked_to_stop().is_some() || engine.is_too_late_to_start() {
                return Err(StartError::new(&name, ExitReason::new(Exit::Shutdown, "it was stopped")));
            }
            engine.start_child(key).await.map_err(|reason| StartError::new(&name, reason))?;
        }
        Ok(())
    }

    async fn stop(self, engine: &mut Engine<S>, _: &ExitReason) {
        if let Some(lost) = &self.lost {
            // A temporary child never comes back.
            let added =
                engine.entries.range(self.first_added..).filter(|(_, entry)| entry.spec.restart != Restart::Temporary);
            lost.note(added.map(|(key, entry)| entry.name(*key)));
        }
        engine.remove_all(&ExitReason::new(Exit::Shutdown, "its supervisor has ended")).await;
    }
}
