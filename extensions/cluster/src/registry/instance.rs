//! The actor of a singleton on this node: how it keeps the name, and how it ends in time.

use std::{
    pin::Pin,
    task::{Context, Poll, Waker},
    time::{Duration, Instant},
};

use actor_core::{ActorId, ActorRef, DistributedActor, StopTime, Terminated, Termination, spawn_singleton};
use actor_node::{Node, cluster::Member};
use actor_wire::now;

use super::{claim::Claim, handle::Registry};

/// How long after a host's votes or lease have ended another node may start the singleton.
pub(super) const STOP_TIME: Duration = Duration::from_millis(1500);
/// How long another living member may have the name before this node yields. The name of a former host is gone sooner.
const RIVAL_TIME: Duration = Duration::from_secs(3);

/// An actor that this node has started as a singleton.
pub(super) struct Instance<A: DistributedActor<System = Node>> {
    registry: Registry,
    name: String,
    actor: ActorRef<A>,
    ended: Termination,
    claim: Option<Claim>,
    /// The actor of another member that has the name, and since when.
    rival: Option<(ActorId, Instant)>,
    /// When this actor was found to be one too many.
    yielded_at: Option<Instant>,
    is_killed: bool,
}

impl<A: DistributedActor<System = Node>> Instance<A> {
    pub(super) fn start(registry: &Registry, name: &str, actor: A) -> Self {
        let actor = spawn_singleton(registry.node(), actor);
        Self {
            registry: registry.clone(),
            name: name.into(),
            ended: actor.terminated(),
            claim: registry.claim(name, &actor).ok(),
            actor,
            rival: None,
            yielded_at: None,
            is_killed: false,
        }
    }

    /// Returns how the actor has ended, if it has.
    pub(super) fn end(&mut self) -> Option<Terminated> {
        match Pin::new(&mut self.ended).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(how) => Some(how),
            Poll::Pending => None,
        }
    }

    /// Claims the name again if it was lost. Returns the actor of another member that has kept it, to which this one has to yield.
    /// All members agree on who has a name, so exactly one actor stays.
    pub(super) fn keep_name(&mut self) -> Option<ActorId> {
        let held = self.claim.take().filter(Claim::holds);
        self.claim = held.or_else(|| self.registry.claim(self.name.as_str(), &self.actor).ok());
        let Some(rival) = running_elsewhere(&self.registry, &self.name) else {
            self.rival = None;
            return None;
        };
        let since = match self.rival {
            Some((known, since)) if known == rival => since,
            _ => now(),
        };
        self.rival = Some((rival, since));
        if now().saturating_duration_since(since) < RIVAL_TIME {
            return None;
        }
        self.yielded_at = Some(now());
        Some(rival)
    }

    /// Gives the name up, and asks the actor to stop after its running method.
    pub(super) fn stop(&mut self) {
        if let Some(claim) = self.claim.take() {
            claim.release();
        }
        drop(ActorRef::__stop_at(&self.actor, StopTime::AfterMethod));
    }

    /// Kills an actor that was asked to stop, before another one can start. `held_until` is the end of this node's votes or lease,
    /// or `None` if another node may have them already. Returns how long the caller may pause, which is at most `pause`.
    pub(super) fn kill_in_time(&mut self, held_until: Option<Instant>, pause: Duration) -> Duration {
        if self.is_killed {
            return pause;
        }
        let lost_at = held_until.map(|until| self.yielded_at.map_or(until, |yielded_at| yielded_at.min(until)));
        let time_left = lost_at.map_or(Duration::ZERO, |at| (at + STOP_TIME).saturating_duration_since(now()));
        if !time_left.is_zero() {
            return pause.min(time_left);
        }
        self.is_killed = true;
        tracing::warn!(
            name = self.name,
            "a singleton has not stopped in time, and is killed so that it does not run twice"
        );
        drop(ActorRef::kill(&self.actor));
        pause
    }
}

/// Returns the actor that has this name on another member, if that member is alive.
pub(super) fn running_elsewhere(registry: &Registry, name: &str) -> Option<ActorId> {
    let actor = registry.shared().with(|state| state.directory.named(name))?;
    let node = registry.node();
    let is_elsewhere =
        actor.node() != node.id() && node.cluster().view().get(actor.node()).is_some_and(Member::is_alive);
    if is_elsewhere { Some(actor) } else { None }
}
