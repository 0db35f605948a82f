//! Waits for the work that a system has accepted, and for the work that follows from it.
//!
//! A drain puts a mark behind the work of each busy actor. What that work sends on is one level deeper, and gets the next
//! marks. So no message has to carry its depth, or be counted.

use std::{collections::HashSet, sync::Arc, time::Duration};

use actor_wire::{Instant, after, now};

use crate::{
    ActorIdentity, ActorSystem, AnyLocal, BoxFuture,
    context::cancel::Latch,
    scheduler::{deadline::within_limit, pool::RunOnce, round::submit_elsewhere},
};

/// To which depth a drain follows any work. Without a limit, it would never end while actors keep each other busy, or tasks keep
/// calling them.
const DEPTH_MAX: usize = 32;
/// To which depth it follows work within `QUICK_TIME`, such as a batch that an actor works off by messages to itself.
const QUICK_DEPTH_MAX: usize = 4096;
const QUICK_TIME: Duration = Duration::from_secs(1);
/// To which depth a later wait follows the work of restless actors, which may have accepted new messages, too.
const RESTLESS_DEPTH_MAX: usize = 2;

/// Returns all actors of a system.
type ListActors<'a, S> = &'a (dyn Fn() -> Vec<AnyLocal<S>> + Sync);

/// Waits for the actors of a system that shuts down.
#[derive(Debug)]
pub(super) struct Drain<S: ActorSystem> {
    pub(super) system: S,
    /// Where work has gone on beyond the limits. Later waits do not follow that work as far.
    restless: HashSet<Place<S::ActorId>>,
    follows_hooks_until: Instant,
}

/// Where work waits or runs.
#[derive(Debug, PartialEq, Eq, Hash)]
enum Place<Id> {
    Actor(Id),
    DelegatedReplies,
    /// Rounds also run work that has no mailbox, such as the `Drop` of an actor.
    Rounds,
}

/// The work at one depth.
struct Level<Id> {
    places: HashSet<Place<Id>>,
    /// All of them are set when the work has run.
    marks: Vec<Arc<Latch>>,
    /// The waits for work that main tasks have been handed.
    backlogs: Vec<BoxFuture<'static, ()>>,
}

impl<S: ActorSystem> Drain<S> {
    pub(super) fn new(system: S) -> Self {
        Self { system, restless: HashSet::new(), follows_hooks_until: now() }
    }

    /// Notes that stop hooks may have sent new work, also to restless actors.
    pub(super) fn hooks_have_run(&mut self) {
        self.follows_hooks_until = after(QUICK_TIME);
    }

    /// Waits until the actors have run what they have accepted, and what follows from it.
    pub(super) async fn wait(&mut self, actors: ListActors<'_, S>) {
        let quick_until = if self.restless.is_empty() { after(QUICK_TIME) } else { now() };
        let mut deep_places = HashSet::from([Place::Rounds]);
        for depth in 0..QUICK_DEPTH_MAX {
            if depth >= DEPTH_MAX && now() >= quick_until {
                break;
            }
            let level = self.mark_level(actors);
            for mark in &level.marks {
                mark.wait().await;
            }
            for backlog in level.backlogs {
                backlog.await;
            }
            // What a hook has sent may pass through each restless place once.
            let may_carry_hooks_work = depth < self.restless.len() && now() < self.follows_hooks_until;
            let is_only_restless =
                depth >= RESTLESS_DEPTH_MAX && !may_carry_hooks_work && level.places.is_subset(&self.restless);
            if level.places.is_empty() || is_only_restless {
                return;
            }
            if depth >= DEPTH_MAX / 2 {
                deep_places.extend(level.places);
            }
        }
        self.restless.extend(deep_places);
    }

    /// Marks all work that there is now.
    ///
    /// This holds the states of idle actors meanwhile. Otherwise a message could slip from an actor that is not checked yet
    /// through one that is.
    fn mark_level(&self, list_actors: ListActors<'_, S>) -> Level<S::ActorId> {
        let mut level = Level { places: HashSet::new(), marks: Vec::new(), backlogs: Vec::new() };
        let actors = list_actors();
        let mut idle = Vec::new();
        for actor in actors.iter().filter(|actor| !actor.is_stored()) {
            match actor.0.mailbox.take_unless_needed() {
                Some(state) => idle.push((actor, state)),
                None => level.mark_actor(actor),
            }
        }
        self.mark_other_work(&actors, &mut level);
        // An actor may have spawned another one just before it became idle.
        if level.places.is_empty() {
            let known: HashSet<_> = actors.iter().map(|actor| Arc::as_ptr(&actor.0)).collect();
            for actor in list_actors().iter().filter(|actor| !known.contains(&Arc::as_ptr(&actor.0))) {
                level.mark_actor(actor);
            }
        }
        for (actor, state) in idle {
            // A call does not count: if it follows from accepted work, its caller is marked.
            if actor.0.mailbox.holds_any(|job| !job.has_local_caller()) {
                level.mark_actor(actor);
            }
            actor.0.give_back(state);
        }
        level
    }

    /// Marks the work of main tasks, the delegated replies, and the work of rounds.
    fn mark_other_work(&self, actors: &[AnyLocal<S>], level: &mut Level<S::ActorId>) {
        for actor in actors {
            if let Some(backlog) = actor.0.main_backlog() {
                level.places.insert(Place::Actor(actor.0.id.clone()));
                level.backlogs.push(backlog);
            }
        }
        let pool = self.system.settings().pool.as_deref();
        let replies: Vec<_> = match pool {
            Some(pool) => pool.delegated.cohort.close().into_iter().collect(),
            None => actors.iter().filter_map(|actor| actor.0.delegations().cohort.close()).collect(),
        };
        if !replies.is_empty() {
            level.places.insert(Place::DelegatedReplies);
            level.marks.extend(replies);
        }
        if level.places.is_empty() && pool.is_some_and(|pool| !pool.is_idle()) {
            let passed = Arc::<Latch>::default();
            level.places.insert(Place::Rounds);
            level.marks.push(passed.clone());
            submit_elsewhere(&self.system, Box::new(RunOnce(move || passed.set())));
        }
    }
}

impl<Id: ActorIdentity> Level<Id> {
    fn mark_actor<S: ActorSystem<ActorId = Id>>(&mut self, actor: &AnyLocal<S>) {
        if actor.takes_jobs() && !actor.is_stored() {
            self.places.insert(Place::Actor(actor.0.id.clone()));
            self.marks.extend(actor.passed());
        }
    }
}

/// Waits until the system has no ready work, but at most the time of a hook.
///
/// That work includes the `Drop` of plain actors without references, which are not counted as [`Ending`](crate::Ending).
#[doc(hidden)]
pub async fn await_ready_work<S: ActorSystem>(system: &S) {
    let Some(pool) = &system.settings().pool else { return };
    within_limit(system, system.settings().hook_time_max, pool.idle()).await;
}
