//! The names by which interceptors know an actor.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, Mutex, Weak},
};

use actor_core::{
    __intercept::{Directory, TargetName},
    ActorId,
};
use actor_wire::lock;

use crate::node::{Inner, Node};

/// Has names for actors beside those of the node: a gateway, or the registry of a cluster.
pub trait NameSource: Send + Sync {
    /// Returns `true` if the actor has this name. `key` is that of an entity.
    fn has_name(&self, actor: &ActorId, key: Option<&str>, name: &str) -> bool;
}

/// The sources of a node. They refer to the node, so it must not keep them.
#[derive(Default)]
pub(crate) struct NameSources(Mutex<Vec<Weak<dyn NameSource>>>);

/// All names that the living actors of a node have had, by instance number. A client keeps its reference when a name is removed,
/// so a guard by that name has to hold, too.
#[derive(Default)]
pub(crate) struct GivenNames(Mutex<HashMap<u64, BTreeSet<Box<str>>>>);

/// Has the interceptors of a node know one of its actors by this name, for as long as the actor lives.
pub fn keep_name(node: &Node, actor: &ActorId, name: &str) {
    node.inner.keep_name(actor, name);
}

/// The names for a call through a gateway, which include the one that its client has used.
pub(crate) struct ReachedAs {
    pub(crate) inner: Arc<Inner>,
    pub(crate) name: Arc<str>,
}

impl NameSources {
    pub(crate) fn add(&self, source: Weak<dyn NameSource>) {
        let mut sources = lock(&self.0);
        sources.retain(|source| source.strong_count() > 0);
        sources.push(source);
    }
}

impl Node {
    /// Lets interceptors know the names of a source, as long as that lives.
    #[doc(hidden)]
    pub fn add_names(&self, source: Weak<dyn NameSource>) {
        self.inner.intercepting.name_sources.add(source);
    }
}

impl Inner {
    pub(crate) fn keep_name(&self, actor: &ActorId, name: &str) {
        if !self.intercepting.is_used() || actor.node() != self.id || self.has_had_name(actor, name) {
            return;
        }
        lock(&self.intercepting.given_names.0).entry(actor.instance()).or_default().insert(name.into());
        // An actor that ends leaves the table first, and then has its names forgotten.
        if !self.actors.contains(actor.instance()) {
            self.forget_names(actor);
        }
    }

    /// Forgets the names of an actor of this node that has ended.
    #[inline]
    pub(crate) fn forget_names(&self, actor: &ActorId) {
        if self.intercepting.is_used() {
            lock(&self.intercepting.given_names.0).remove(&actor.instance());
        }
    }

    fn has_had_name(&self, actor: &ActorId, name: &str) -> bool {
        actor.node() == self.id
            && lock(&self.intercepting.given_names.0).get(&actor.instance()).is_some_and(|names| names.contains(name))
    }
}

impl Directory for Inner {
    fn name_of(&self, actor: &ActorId) -> TargetName {
        match self.extensions.route(actor) {
            Some(route) => route.name_of(actor),
            None if actor.node() == self.id => TargetName { names: self.kept.names_of(actor.instance()), key: None },
            None => TargetName::default(),
        }
    }

    fn has_further_name(&self, actor: &ActorId, key: Option<&str>, name: &str) -> bool {
        if self.has_had_name(actor, name) {
            return true;
        }
        // A worker has the names of its pool.
        let worker = if actor.node() == self.id { self.actors.get(actor.instance()) } else { None };
        if let Some(pool) = worker.and_then(|worker| worker.pool_id())
            && (self.kept.id(name) == Some(pool) || self.has_further_name(&pool, key, name))
        {
            return true;
        }
        // A source may run the program's code, so it is asked without the lock.
        let sources = lock(&self.intercepting.name_sources.0).clone();
        let has_name = sources.iter().filter_map(Weak::upgrade).any(|source| source.has_name(actor, key, name));
        if has_name {
            self.keep_name(actor, name);
        }
        has_name
    }
}

impl Directory for ReachedAs {
    fn name_of(&self, actor: &ActorId) -> TargetName {
        self.inner.name_of(actor)
    }

    fn has_further_name(&self, actor: &ActorId, key: Option<&str>, name: &str) -> bool {
        *self.name == *name || self.inner.has_further_name(actor, key, name)
    }
}
