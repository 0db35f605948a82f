//! The actor that represents an actor group on its node, so that a shutdown of the node ends the actor group in order.

use std::sync::Arc;

use actor_core::{Context, SpawnSystem, distributed_actor};

use crate::shared::Shared;

pub(super) struct NodeHook<S>(pub(super) Arc<Shared<S>>);

#[distributed_actor(system = S, crate = actor_core, name = "actor_supervision::ActorGroup")]
impl<S: SpawnSystem> NodeHook<S> {
    #[on_stop]
    async fn end(&mut self, #[ctx] ctx: &Context<Self>) {
        self.0.stop_within_hook(ctx.system()).await;
    }
}
