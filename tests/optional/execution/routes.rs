//! The routes that need an optional part.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use distributed_actor::{ActorRef, MemoryStore, Node, NodeBuilder};

use super::{probe::Probe, way::Route};

pub(super) const ROUTES: [Route; 2] = [Route::Member, Route::Entity];

pub(super) fn builder(route: Route) -> NodeBuilder {
    match route {
        Route::Entity => Node::builder().entities::<Probe>("Probe", MemoryStore::new()),
        _ => Node::builder().trust(|_| true).join(None::<&str>),
    }
}

pub(super) fn spawn(node: &Node, route: Route) -> ActorRef<Probe> {
    static KEYS: AtomicU32 = AtomicU32::new(0);
    match route {
        Route::Entity => node.entity(KEYS.fetch_add(1, Relaxed).to_string()),
        _ => node.spawn(Probe::default()),
    }
}
