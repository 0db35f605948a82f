//! Ends a node, at once or gracefully.

use std::{
    future::poll_fn,
    sync::{Arc, atomic::Ordering},
    task::Poll,
    time::{Duration, Instant},
};

use actor_core::{AnyLocal, BoxFuture, later};
use actor_wire::now;
use tokio::runtime::Handle;

use super::{Inner, Link, NodeStage, calls::reply::NodeReply, extension::ShutdownStep, watchdog};
use crate::protocol::{Goodbye, Session};

/// Pause between checks whether the last accepted call has ended. This is the most by which a shutdown is late.
const DRAIN_POLL: Duration = Duration::from_millis(5);
/// Pause between checks whether a connection has a moment without calls, in which the node can say goodbye.
const GOODBYE_POLL: Duration = Duration::from_millis(1);
/// Time for extensions to save their state, if slow calls have used up the drain time. What takes longer is saved while
/// the other actors stop.
const SAVE_TIME_MIN: Duration = Duration::from_secs(1);
/// Time to send the goodbyes. Then the connections are cut.
const GOODBYE_TIME: Duration = Duration::from_millis(100);

impl Inner {
    pub(crate) async fn shutdown(self: &Arc<Self>) {
        if Handle::try_current().is_ok() {
            return self.shut_down_in_stages().await;
        }
        let inner = self.clone();
        let stages = Box::pin(async move {
            inner.shut_down_in_stages().await;
            Ok(())
        });
        let time =
            self.limits.drain_time_max.saturating_add(self.limits.hook_time_max).saturating_add(SAVE_TIME_MIN * 3);
        if self.runtimes.on_runtime(time, stages).await.is_err() {
            self.close();
        }
    }

    /// Each stage has time of its own, so that a slow call takes none from the stages after it.
    async fn shut_down_in_stages(self: &Arc<Self>) {
        let _ = self.state.compare_exchange(
            NodeStage::Running as u8,
            NodeStage::Draining as u8,
            Ordering::AcqRel,
            Ordering::Acquire,
        );
        if self.stage() == NodeStage::Closed {
            return;
        }
        // Before anything stops, so that no other node starts something new with this one.
        self.take_step(ShutdownStep::Leave).await;
        self.connector.stop_listening();
        let deadline = later(now(), self.limits.drain_time_max);
        let _ = tokio::time::timeout_at(deadline.into(), self.take_step(ShutdownStep::Drain)).await;
        self.drain(deadline).await;
        let end = deadline.max(later(now(), SAVE_TIME_MIN));
        let is_saved = tokio::time::timeout_at(end.into(), self.take_step(ShutdownStep::Save)).await.is_ok();
        self.drain(deadline).await;
        let mut ends = self.stop_in_order();
        if !is_saved {
            ends.extend(self.extensions.iter().filter_map(|extension| extension.shut_down(self, ShutdownStep::Stop)));
        }
        self.cancel_overdue_calls();
        // The margin lets a hook that uses all of its time end by its own limit.
        let end = deadline.max(later(now(), self.limits.hook_time_max.saturating_add(GOODBYE_TIME)));
        let all_ended = poll_fn(|cx| {
            ends.retain_mut(|end| end.as_mut().poll(cx).is_pending());
            if ends.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        });
        let _ = tokio::time::timeout_at(end.into(), all_ended).await;
        let links = self.stop_all();
        let _ = tokio::time::timeout(GOODBYE_TIME, async {
            for link in &links {
                while !link.is_closed() && !link.say_goodbye_if_idle(&Goodbye::ShuttingDown) {
                    tokio::time::sleep(GOODBYE_POLL).await;
                }
            }
        })
        .await;
        links.iter().for_each(|link| link.say_goodbye(Goodbye::ShuttingDown));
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

    async fn take_step(self: &Arc<Self>, step: ShutdownStep) {
        let work: Vec<_> = self.extensions.iter().filter_map(|extension| extension.shut_down(self, step)).collect();
        for work in work {
            work.await;
        }
    }

    /// Returns `true` for a request of a peer that is served although the node is shutting down.
    #[cold]
    pub(crate) fn serves_while_leaving(&self, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        self.stage() == NodeStage::Draining
            && self.extensions.iter().any(|extension| extension.serves_while_leaving(self, instance, request, body))
    }

    /// Waits until the calls of peers that were accepted have ended.
    async fn drain(&self, deadline: Instant) {
        while now() < deadline && self.peers.links().iter().any(|link| link.serves_calls()) {
            tokio::time::sleep(DRAIN_POLL).await;
        }
    }

    /// Stops the actors that have an `on_stop` hook. Returns what waits for their ends.
    fn stop_in_order(&self) -> Vec<BoxFuture<'static, ()>> {
        let mut actors = self.actors.all();
        // Supervisors stop their own children.
        actors.retain(|actor| actor.has_on_stop() && !actor.is_supervised());
        let ends: Vec<_> = actors.iter().map(AnyLocal::terminated).collect();
        for actor in actors {
            actor.stop();
        }
        vec![Box::pin(async {
            for end in ends {
                end.await;
            }
        })]
    }

    /// Cancels the calls of peers that are left after the drain, if their actors have to stop in order.
    fn cancel_overdue_calls(&self) {
        for link in self.peers.links() {
            for (call, instance) in link.with(Session::running_calls) {
                // The calls that wait for a stored actor follow it to its next node.
                let actor = self.actors.get(instance).filter(|actor| !actor.is_stored());
                if actor.is_some_and(|actor| actor.has_on_stop() || actor.is_supervised()) {
                    link.cancel(call);
                }
            }
        }
    }

    /// Closes the node at once.
    pub(crate) fn close(self: &Arc<Self>) {
        if self.stage() != NodeStage::Closed {
            self.connector.stop_listening();
            self.stop_all().iter().for_each(|link| link.say_goodbye(Goodbye::Done));
        }
    }

    /// Stops everything but the connections, and returns those.
    fn stop_all(self: &Arc<Self>) -> Vec<Arc<Link>> {
        self.state.store(NodeStage::Closed as u8, Ordering::Release);
        self.closed.notify_waiters();
        watchdog::forget(self);
        self.extensions.iter().for_each(|extension| extension.closed());
        self.kept.close();
        self.lent.close();
        for actor in self.actors.all() {
            actor.stop_now();
        }
        // Relayed links go first, because they need the others.
        let (relayed, direct): (Vec<_>, Vec<_>) = self.peers.close().into_iter().partition(|link| link.is_relayed());
        [relayed, direct].concat()
    }
}
