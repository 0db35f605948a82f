//! Keeps references that go round from keeping their actor alive forever.
//!
//! A node that passes a reference on keeps its own until the borrower has released it. If the reference comes back, the nodes
//! on its way would wait for each other. The node that closes such a cycle always gets a reference to an actor that it has
//! passed on. So a node that gets one stops borrowing from the sender.
//!
//! Its earlier lenders may not keep the actor alive, for example because they have made the reference from an id. So it first
//! asks the actor's own node to do that.

use std::{sync::Arc, time::Duration};

use actor_core::{ActorId, NodeId, Pauses, SystemError};
use actor_wire::runtime::sleep;

use super::references::{BATCH_MAX, HOLD};
use crate::node::Inner;

/// References that arrive within this time are dealt with together. Most of them are dropped before, and need nothing.
const GATHER_TIME: Duration = Duration::from_secs(1);
const RETRY_PAUSES: Pauses = Pauses::new(Duration::from_secs(1), Duration::from_secs(60));

/// Breaks the cycles of the actors that become suspect from now on, for a moment.
pub(super) async fn break_cycles(inner: Arc<Inner>) {
    sleep(GATHER_TIME).await;
    let mut suspects = inner.held.take_suspects();
    suspects.retain(|id| inner.held.is_suspect(id));
    // The actors are sorted by id, and so by node.
    for actors in suspects.chunk_by(|one, other| one.node() == other.node()) {
        let node = actors[0].node();
        let actors = actors.to_vec();
        inner.clone().run_until_closed(move |inner| break_cycles_at(inner, node, actors));
    }
}

/// Breaks the cycles of actors that run on `node`.
async fn break_cycles_at(inner: Arc<Inner>, node: NodeId, mut actors: Vec<ActorId>) {
    let mut pauses = RETRY_PAUSES;
    loop {
        // With one lender, the sender has most likely just repeated itself. That is not worth a connection.
        if inner.peers.attached(node).is_none() && actors.iter().any(|id| inner.held.lender_count(id) > 1) {
            inner.comes_back(node).await;
        }
        for batch in actors.chunks(BATCH_MAX) {
            borrow_directly(&inner, node, batch.to_vec()).await;
        }
        actors.retain(|id| inner.held.is_suspect(id));
        if actors.is_empty() {
            return;
        }
        sleep(pauses.take()).await;
    }
}

/// Borrows actors from their own node instead of their lenders. They stay suspect if that has to be tried again.
async fn borrow_directly(inner: &Arc<Inner>, node: NodeId, actors: Vec<ActorId>) {
    let Some(link) = inner.peers.attached(node) else { return rely_on_earlier_lenders(inner, &actors) };
    match HOLD.ask(&link, &actors).await {
        Ok(()) => {
            for id in &actors {
                let _held = inner.hold_from(node, id);
                // The node accepts a relayed connection only while the relay has references from it.
                if link.is_relayed() { inner.held.release_late(id) } else { inner.held.release_indirect(id) }
            }
        }
        Err(error) if error.may_have_moved() || matches!(error, SystemError::Deadline { .. }) => {}
        Err(_) => rely_on_earlier_lenders(inner, &actors),
    }
}

/// Breaks cycles without the actors' node, which refuses or cannot be reached.
fn rely_on_earlier_lenders(inner: &Inner, actors: &[ActorId]) {
    for id in actors {
        // A lender that is gone keeps nothing alive. If that is the actor's own node, no other lender has to.
        let is_reliable = |lender: &NodeId| *lender == id.node() || inner.peers.attached(*lender).is_some();
        if inner.held.lenders_before_late(id).is_none_or(|lenders| lenders.iter().any(is_reliable)) {
            inner.held.release_late(id);
        }
    }
}
