//! Spawns actors without a node of the program.

use std::sync::Arc;

use actor_core::{ActorRef, DistributedActor, Settings, SpawnOptions};
use actor_wire::now_or_never;

use super::NodeBuilder;
use crate::{
    node::{Inner, Node, standalone},
    runtime::own_runtime::OwnRuntime,
};

/// Spawns an actor on the current tokio runtime, without a node.
///
/// This works wherever `tokio::spawn` does, also in a function that is not async. The actor ends when the last reference to it
/// is dropped, or with the runtime. Other nodes cannot reach it: for that, use [`Node::spawn`].
///
/// # Panics
/// Panics outside a tokio runtime.
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/standalone.md"))]
#[must_use = "an actor ends when the last reference to it is dropped"]
#[track_caller]
pub fn spawn<A: DistributedActor<System = Node>>(actor: A) -> ActorRef<A> {
    standalone::current(start).spawn(actor)
}

/// Spawns an actor without a node, with `options` in place of the defaults.
///
/// See [`spawn`] for where it runs, and when it ends.
///
/// # Panics
/// Panics outside a tokio runtime.
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/standalone_with.md"))]
#[must_use = "an actor ends when the last reference to it is dropped"]
#[track_caller]
pub fn spawn_with<A: DistributedActor<System = Node>>(actor: A, options: SpawnOptions<A>) -> ActorRef<A> {
    standalone::current(start).spawn_with(actor, options)
}

/// Starts the node that the standalone actors of a runtime share. It gets `timers` if that runtime has no time driver.
#[allow(clippy::expect_used, reason = "such a node waits for nothing, and needs only random bits for its id")]
fn start(timers: Option<OwnRuntime>) -> Arc<Inner> {
    let mut builder = NodeBuilder { timers, ..NodeBuilder::default() };
    builder.node.settings = Settings::new().standalone();
    let started = now_or_never(builder.begin()).expect("a node without a listener starts at once");
    started.expect("a node with the default settings can start")
}
