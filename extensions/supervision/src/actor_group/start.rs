//! Starts an actor group. The engine of supervisors runs it, with a start in phases and without restarts.

use std::sync::Arc;

use actor_core::{Exit, ExitReason, RestartableActor, SpawnOptions, SpawnSystem, Tie, catch_panic};

use super::{
    builder::ActorGroupBuilder,
    handle::ActorGroup,
    member::Members,
    node_hook::NodeHook,
    notice::{Notice, NoticeKind},
    subgroups::Subgroups,
};
use crate::{
    builder::SupervisorBuilder,
    engine::{Engine, Plan},
    error::StartError,
    lifecycle::Urgency,
    named::Named,
    owner::{TreeOwner, tie_of},
    policy::{Spec, Strategy},
    report::ChildState,
    time_limit::either,
};

/// Decides what stops the actor group when the node shuts down.
pub(super) enum Above<'a, S> {
    /// The node, through a `NodeHook`. The group may also be tied to an actor.
    Node(Option<Tie>),
    Supervisor,
    /// Another actor group, which ends after this one.
    Parent(&'a Subgroups<S>),
}

impl<S: SpawnSystem> ActorGroupBuilder<S> {
    /// Starts all members, or none of them.
    ///
    /// First all members are made, then all are started, then all take calls. Calls that are sent earlier wait. If a
    /// member cannot be made, none is started. If a member cannot start, those that have started are stopped in reverse
    /// order, and none has handled a call.
    ///
    /// Pass a node, or the `ctx` of an actor with which the group has to end: see [`TreeOwner`].
    ///
    /// # Errors
    /// Returns the member that could not start and the reason, or the name that two members share. If the node is
    /// shutting down or has shut down, the error names the actor group itself, and the reason says so
    /// ([`SystemError::ShuttingDown`](actor_core::SystemError::ShuttingDown) in words).
    ///
    /// # Cancel safety
    /// If the future is dropped early, no member keeps running.
    pub async fn start<Kind>(self, owner: &impl TreeOwner<S, Kind>) -> Result<ActorGroup<S>, StartError> {
        let tie = tie_of(owner, &self.name)?;
        self.launch(Above::Node(tie), owner.tree_system()).await
    }

    /// Starts the group on a supervisor's engine, after tying it to what is `above` it, which stops it later.
    pub(super) async fn launch(self, above: Above<'_, S>, system: &S) -> Result<ActorGroup<S>, StartError> {
        let is_below = !matches!(above, Above::Node(_));
        let mut engine =
            Engine::new(system, SupervisorBuilder { is_below, ..SupervisorBuilder::new(Strategy::OneForAll) });
        let name = self.name.clone();
        let shared = engine.shared.clone();
        let subgroups = Arc::new(Subgroups::new());
        let tie = match above {
            Above::Node(tie) => {
                let hook = RestartableActor::of(system, NodeHook(shared.clone()), SpawnOptions::new().local_only());
                engine.set_own_actor(hook);
                tie
            }
            Above::Parent(siblings) if !siblings.add(&shared) => {
                return Err(StartError::new(&name, ExitReason::new(Exit::Shutdown, "its parent ends")));
            }
            Above::Parent(_) | Above::Supervisor => None,
        };
        let members = Members { shared: shared.clone(), resources: Vec::new() };
        let plan = AllOrNothing { builder: self, members, subgroups: subgroups.clone(), has_started: false };
        engine.launch(plan, tie).await?;
        Ok(ActorGroup { name, shared, subgroups, system: system.unguarded() })
    }
}

impl<S: SpawnSystem> ActorGroup<S> {
    /// Starts another actor group below this one. When this one ends, it first stops the other one, and then its own
    /// members.
    ///
    /// # Errors
    /// As [`ActorGroupBuilder::start`]. Also fails if this actor group has ended, or ends meanwhile.
    ///
    /// # Cancel safety
    /// If the future is dropped early, no member keeps running.
    pub async fn start_child(&self, child: ActorGroupBuilder<S>) -> Result<Self, StartError> {
        child.launch(Above::Parent(&self.subgroups), &self.system).await
    }
}

/// All members are made, then all are started, then all take calls.
struct AllOrNothing<S> {
    builder: ActorGroupBuilder<S>,
    /// Holds the resources until the last member has ended.
    members: Members<S>,
    subgroups: Arc<Subgroups<S>>,
    has_started: bool,
}

impl<S: SpawnSystem> Plan<S> for AllOrNothing<S> {
    const ENDS_TOGETHER: bool = true;

    fn name(&self) -> &str {
        &self.builder.name
    }

    async fn start(&mut self, engine: &mut Engine<S>) -> Result<(), StartError> {
        let shared = engine.shared.clone();
        let started = either(self.start_members(engine), shared.lifecycle.until_asked(Urgency::AfterQueue)).await;
        started.map_err(|()| StartError::new(self.name(), ExitReason::new(Exit::Shutdown, "it was stopped")))?
    }

    fn has_started(&mut self, engine: &mut Engine<S>) {
        self.has_started = true;
        self.notify(&engine.system, &NoticeKind::Registered);
        for entry in engine.entries.values_mut() {
            entry.driver.open();
        }
    }

    async fn stop(mut self, engine: &mut Engine<S>, reason: &ExitReason) {
        self.subgroups.stop(&engine.shared.lifecycle, engine.final_urgency()).await;
        engine.remove_all(reason).await;
        // A resource may panic when it is dropped. The panic hook has reported that.
        let _ = catch_panic(|| self.members.resources.clear());
        if self.has_started {
            self.notify(&engine.system, &NoticeKind::Deregistered { reason: reason.clone() });
        }
    }
}

impl<S: SpawnSystem> AllOrNothing<S> {
    /// Makes the resources and all members, and only then starts the members, one after the other.
    async fn start_members(&mut self, engine: &mut Engine<S>) -> Result<(), StartError> {
        let ActorGroupBuilder { name, members, resources, dispatcher, shutdown, .. } = &self.builder;
        self.members.resources = catch_panic(|| resources.iter().map(|make| make()).collect()).map_err(|_| {
            StartError::new(name, ExitReason::new(Exit::Panicked, "the function that makes a resource panicked"))
        })?;
        let spec = Arc::new(Spec { shutdown: *shutdown, ..Spec::default() });
        for (name, make) in members {
            if engine.shared.actors().contains_key(name) {
                return Err(StartError::new(name, ExitReason::new(Exit::StartFailed, "two members have this name")));
            }
            let made = make(&engine.system, &self.members, dispatcher.as_ref()).await;
            let member = made.map_err(|reason| StartError::new(name, reason))?;
            engine.shared.actors().extend(Named::of(&*member).map(|named| (name.clone(), named)));
            let key = engine.enter(Some(name.clone()), spec.clone(), member);
            // Its actor exists, so it has to be stopped even if it never starts.
            engine.entries.entry(key).and_modify(|entry| entry.state = ChildState::Running);
        }
        for (key, entry) in &mut engine.entries {
            entry.driver.start(&engine.system).await.map_err(|reason| StartError::new(&entry.name(*key), reason))?;
        }
        Ok(())
    }

    fn notify(&self, system: &S, kind: &NoticeKind) {
        for listener in &self.builder.listeners {
            listener.notify(system, Notice { cooperation: self.builder.name.clone(), kind: kind.clone() });
        }
    }
}
