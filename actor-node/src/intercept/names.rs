//! The names by which interceptors know an actor.

use std::sync::{Arc, Mutex, Weak};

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

impl Directory for Inner {
    fn name_of(&self, actor: &ActorId) -> TargetName {
        match self.extensions.route(actor) {
            Some(route) => route.name_of(actor),
            None if actor.node() == self.id => TargetName { names: self.kept.names_of(actor.instance()), key: None },
            None => TargetName::default(),
        }
    }

    fn has_further_name(&self, actor: &ActorId, key: Option<&str>, name: &str) -> bool {
        // A worker has the names of its pool.
        let worker = if actor.node() == self.id { self.actors.get(actor.instance()) } else { None };
        if let Some(pool) = worker.and_then(|worker| worker.pool_id())
            && (self.kept.id(name) == Some(pool) || self.has_further_name(&pool, key, name))
        {
            return true;
        }
        // A source may run the program's code, so it is asked without the lock.
        let sources = lock(&self.intercepting.name_sources.0).clone();
        sources.iter().filter_map(Weak::upgrade).any(|source| source.has_name(actor, key, name))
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
