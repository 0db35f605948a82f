//! Tells the other hosts that this member has lost a store, so that they run its entities until it has it again.
//!
//! The member keeps its place in the hash, and names the stand-in to nodes that look for an entity. So nodes that do not
//! know of stand-ins find the entity, too.

use std::{sync::Arc, time::Duration};

use actor_core::{NodeId, RemoteCall, SystemError};
use tokio::time::sleep;

use super::names::{can_stand_in, store_news};
use crate::{
    clock::now,
    node::{Inner, calls::operation::Operation},
};

/// How often the news is repeated, and for how long it counts.
const REPEAT_PERIOD: Duration = Duration::from_secs(1);
const NEWS_TIME_MAX: Duration = Duration::from_secs(4);

impl Inner {
    /// Returns the other members that can run this node's entities of a kind.
    pub(crate) fn stand_ins(&self, kind: &str) -> Vec<NodeId> {
        self.board.view().others().filter(|member| can_stand_in(member, kind)).map(|member| member.id()).collect()
    }

    pub(crate) fn set_has_store(self: &Arc<Self>, kind: &str, has_store: bool) {
        let moves = &self.entities.moves;
        if has_store {
            if moves.has_store_again(self.id, kind) {
                self.tell_of_store(kind, true);
            }
        } else if moves.has_lost_store(self.id, kind, None) {
            let kind = kind.to_owned();
            self.clone().run_until_closed(|inner| async move {
                while inner.entities.moves.lacks_store(inner.id, &kind) {
                    inner.tell_of_store(&kind, false);
                    sleep(REPEAT_PERIOD).await;
                }
            });
        }
        self.rebalance(kind);
    }

    fn tell_of_store(self: &Arc<Self>, kind: &str, has_store: bool) {
        for link in self.stand_ins(kind).into_iter().filter_map(|node| self.link_by_id(node).ok()) {
            let news = store_news(kind, has_store);
            self.run(Box::pin(async move {
                // News that is lost is repeated, or runs out.
                let _: Result<(), _> = link.ask_within(Operation::LookUp, &news, &RemoteCall::new(REPEAT_PERIOD)).await;
            }));
        }
    }

    /// Handles what a peer reports about its own store.
    pub(crate) fn hear_of_store(
        self: &Arc<Self>,
        peer: NodeId,
        kind: &str,
        has_store: bool,
    ) -> Result<(), SystemError> {
        if !self.stand_ins(kind).contains(&peer) {
            return Err(SystemError::UnknownNode { node: peer });
        }
        let moves = &self.entities.moves;
        if has_store {
            if moves.has_store_again(peer, kind) {
                self.rebalance(kind);
            }
        } else if moves.has_lost_store(peer, kind, Some(now() + NEWS_TIME_MAX)) {
            self.rebalance(kind);
            let kind = kind.to_owned();
            self.clone().run_until_closed(|inner| async move {
                while inner.entities.moves.lacks_store(peer, &kind) {
                    sleep(REPEAT_PERIOD).await;
                }
                inner.entities.moves.has_store_again(peer, &kind);
                inner.rebalance(&kind);
            });
        }
        Ok(())
    }

    fn rebalance(&self, kind: &str) {
        if let Some(host) = self.entities.host(kind) {
            host.rebalance();
        }
    }
}
