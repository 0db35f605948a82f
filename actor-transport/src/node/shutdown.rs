//! Ends a node, at once or gracefully.

use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use actor_core::{AnyLocal, later};

use super::{Inner, Link, NodeStage, reply::NodeReply};
use crate::{clock::now, lock::lock, protocol::Goodbye};

/// Pause between checks whether the last accepted call has ended. This is the most by which a shutdown is late.
const DRAIN_POLL: Duration = Duration::from_millis(5);
/// Pause between checks whether a connection has a moment without calls, in which the node can say goodbye.
const GOODBYE_POLL: Duration = Duration::from_millis(1);
/// Time to send the goodbyes. Then the connections are cut.
const GOODBYE_TIME: Duration = Duration::from_millis(100);

impl Inner {
    pub(super) async fn shutdown(self: &Arc<Self>) {
        let _ = self.state.compare_exchange(
            NodeStage::Running as u8,
            NodeStage::Draining as u8,
            Ordering::AcqRel,
            Ordering::Acquire,
        );
        if self.stage() == NodeStage::Closed {
            return;
        }
        // Leave before anything stops, so that no other member starts something new with this node.
        self.leave_cluster().await;
        self.stop_listening();
        let deadline = later(now(), self.limits.drain_time_max);
        #[cfg(feature = "entities")]
        let _ = tokio::time::timeout_at(deadline.into(), self.await_last_messages()).await;
        self.drain(deadline).await;
        #[cfg(feature = "entities")]
        {
            let _ = tokio::time::timeout_at(deadline.into(), self.save_entities()).await;
            self.drain(deadline).await;
        }
        self.stop_in_order(deadline).await;
        let links = self.stop_all();
        let _ = tokio::time::timeout(GOODBYE_TIME, async {
            for link in &links {
                while !link.is_closed() && !link.say_goodbye_if_idle(&Goodbye::ShuttingDown) {
                    tokio::time::sleep(GOODBYE_POLL).await;
                }
            }
        })
        .await;
        self.close_links(&links, &Goodbye::ShuttingDown);
        let _ = tokio::time::timeout(GOODBYE_TIME, async {
            for link in &links {
                link.gone().await;
            }
        })
        .await;
        for link in links {
            link.abort();
        }
    }

    /// Returns `true` for a request of a peer that is served although the node is shutting down.
    #[cold]
    #[cfg_attr(not(feature = "entities"), allow(unused_variables, reason = "only entities need this"))]
    pub(super) fn serves_while_leaving(&self, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        #[cfg(feature = "entities")]
        if self.concerns_moving_entity(instance, request, body) {
            return true;
        }
        false
    }

    /// Waits until the calls of peers that were accepted have ended.
    async fn drain(&self, deadline: Instant) {
        while now() < deadline && self.peers.links().iter().any(|link| link.serves_calls()) {
            tokio::time::sleep(DRAIN_POLL).await;
        }
    }

    /// Stops the actors that have an `on_stop` hook, and waits for them until the deadline.
    async fn stop_in_order(&self, deadline: Instant) {
        let mut actors = self.actors.all();
        // Supervisors stop their own children.
        actors.retain(|actor| actor.has_on_stop() && !actor.is_supervised());
        let ends: Vec<_> = actors.iter().map(AnyLocal::terminated).collect();
        for actor in actors {
            actor.stop();
        }
        let all = async {
            for end in ends {
                end.await;
            }
        };
        let _ = tokio::time::timeout_at(deadline.into(), all).await;
    }

    /// Closes the node at once.
    pub(super) fn close(self: &Arc<Self>) {
        if self.stage() != NodeStage::Closed {
            self.stop_listening();
            let links = self.stop_all();
            self.close_links(&links, &Goodbye::Done);
        }
    }

    /// Stops everything but the connections, and returns those.
    fn stop_all(self: &Arc<Self>) -> Vec<Arc<Link>> {
        self.state.store(NodeStage::Closed as u8, Ordering::Release);
        self.closed.notify_waiters();
        self.membership_queue.close();
        self.board.close();
        self.retained.close();
        self.spawned.close();
        #[cfg(feature = "entities")]
        self.entities.close();
        self.lent.close();
        for actor in self.actors.all() {
            actor.stop_now();
        }
        let mut links = self.peers.close();
        // Relayed links go first, because they need the others.
        links.sort_by_key(|link| !link.is_relayed());
        links
    }

    fn close_links(&self, links: &[Arc<Link>], goodbye: &Goodbye) {
        for link in links {
            link.say_goodbye(goodbye.clone());
        }
        self.tunnels.close();
    }

    fn stop_listening(&self) {
        for task in lock(&self.tasks).drain(..) {
            task.abort();
        }
    }
}
