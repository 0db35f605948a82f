//! What the routers of a node keep about each group, so that a choice need not go through all its actors.

use std::{
    collections::{BTreeMap, HashMap},
    iter::repeat_n,
    sync::Arc,
};

use actor_core::ActorId;
use actor_transport::cluster::{ClusterView, Member};

use super::{directory::Directory, packet::Kind};

#[derive(Default)]
pub(crate) struct Routing {
    /// The groups among which a router has chosen since they last changed.
    groups: HashMap<Arc<str>, Choices>,
    /// The groups whose rankings have each actor.
    ranked_in: HashMap<ActorId, Vec<Arc<str>>>,
    /// Jobs that routers of this node have assigned to each actor, and that have not ended.
    assigned: HashMap<ActorId, usize>,
}

/// The actors of one group, in the order of their ids.
pub(super) struct Choices {
    /// The members by which it was decided which actors are reachable.
    view: ClusterView,
    /// All actors, each once.
    pub(super) all: Arc<[ActorId]>,
    /// The actors that get work, each as often as it has joined: the reachable ones, or else all.
    pub(super) turns: Arc<[ActorId]>,
    /// Made when a router first asks for the least busy actor.
    ranking: Option<Ranking>,
}

/// Actors by their *level*: their pending jobs for each time that they have joined.
#[derive(Default)]
struct Ranking {
    levels: BTreeMap<usize, Vec<ActorId>>,
    places: HashMap<ActorId, Place>,
}

struct Place {
    joins: usize,
    level: usize,
    /// The position among the actors of that level.
    position: usize,
}

impl Routing {
    /// Returns the actors of a group, or `None` if it is empty.
    pub(super) fn choices(&mut self, directory: &Directory, group: &str, view: &ClusterView) -> Option<&Choices> {
        if self.groups.get(group).is_none_or(|choices| choices.view != *view) {
            self.forget(group);
            self.groups.insert(group.into(), Choices::new(directory, group, view)?);
        }
        let choices = self.groups.get_mut(group)?;
        // Two views are compared member by member, unless one is a clone of the other.
        choices.view = view.clone();
        Some(choices)
    }

    /// Assigns a job to the least busy actor among the group's [`choices`](Self::choices). `random` decides between equals.
    pub(super) fn assign(&mut self, group: &str, random: usize) -> Option<ActorId> {
        let choices = self.groups.get_mut(group)?;
        let ranking = choices.ranking.get_or_insert_with(|| {
            let group: Arc<str> = group.into();
            let mut ranking = Ranking::default();
            for joins in choices.turns.chunk_by(ActorId::eq) {
                let actor = joins[0];
                ranking.insert(actor, joins.len(), self.assigned.get(&actor).copied().unwrap_or(0));
                self.ranked_in.entry(actor).or_default().push(group.clone());
            }
            ranking
        });
        let (_, least_busy) = ranking.levels.first_key_value()?;
        let actor = least_busy[random % least_busy.len()];
        let jobs = self.assigned.get(&actor).copied().unwrap_or(0);
        self.set_jobs(actor, jobs + 1);
        Some(actor)
    }

    pub(super) fn end_job(&mut self, actor: ActorId) {
        if let Some(jobs) = self.assigned.get(&actor) {
            self.set_jobs(actor, jobs - 1);
        }
    }

    /// Assigns no more jobs of a group to an actor that has ended, although it is still in the group.
    pub(super) fn pass_over(&mut self, group: &str, actor: ActorId) {
        if let Some(ranking) = self.groups.get_mut(group).and_then(|choices| choices.ranking.as_mut()) {
            ranking.remove(actor);
        }
    }

    /// Drops what is kept about a group that has changed.
    pub(super) fn forget(&mut self, group: &str) {
        let Some(choices) = self.groups.remove(group).filter(|choices| choices.ranking.is_some()) else { return };
        for actor in &*choices.turns {
            if let Some(groups) = self.ranked_in.get_mut(actor) {
                groups.retain(|other| **other != *group);
                if groups.is_empty() {
                    self.ranked_in.remove(actor);
                }
            }
        }
    }

    fn set_jobs(&mut self, actor: ActorId, jobs: usize) {
        if jobs == 0 {
            self.assigned.remove(&actor);
        } else {
            self.assigned.insert(actor, jobs);
        }
        for group in self.ranked_in.get(&actor).into_iter().flatten() {
            if let Some(ranking) = self.groups.get_mut(group).and_then(|choices| choices.ranking.as_mut())
                && let Some(place) = ranking.remove(actor)
            {
                ranking.insert(actor, place.joins, jobs);
            }
        }
    }
}

impl Choices {
    fn new(directory: &Directory, group: &str, view: &ClusterView) -> Option<Self> {
        let mut actors: Vec<_> = directory.actors(Kind::Group, group).collect();
        if actors.is_empty() {
            return None;
        }
        let all = actors.iter().map(|(actor, _)| *actor).collect();
        // Calls to an unreachable worker fail at once, so it would always be the least busy one.
        let is_reachable = |(actor, _): &(ActorId, usize)| view.get(actor.node()).is_some_and(Member::is_alive);
        if actors.iter().any(is_reachable) {
            actors.retain(is_reachable);
        }
        let turns = actors.into_iter().flat_map(|(actor, joins)| repeat_n(actor, joins)).collect();
        Some(Self { view: view.clone(), all, turns, ranking: None })
    }
}

impl Ranking {
    fn insert(&mut self, actor: ActorId, joins: usize, jobs: usize) {
        // An actor that has joined twice gets twice as many jobs.
        let level = jobs / joins;
        let equals = self.levels.entry(level).or_default();
        self.places.insert(actor, Place { joins, level, position: equals.len() });
        equals.push(actor);
    }

    fn remove(&mut self, actor: ActorId) -> Option<Place> {
        let place = self.places.remove(&actor)?;
        let equals = self.levels.get_mut(&place.level)?;
        equals.swap_remove(place.position);
        if let Some(moved) = equals.get(place.position).and_then(|moved| self.places.get_mut(moved)) {
            moved.position = place.position;
        }
        if equals.is_empty() {
            self.levels.remove(&place.level);
        }
        Some(place)
    }
}
