//! Ends a node, at once or gracefully.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    task::Poll,
    time::Duration,
};

use actor_core::{ActorId, AnyLocal, BoxFuture, CallScope, Drain, in_method, later, stop_parents_first};
use actor_wire::{
    Instant, now,
    runtime::{self, Handle},
    sort_by_key,
};

use super::{
    Inner, Link, Node, NodeStage, calls::reply::NodeReply, extension::ShutdownStep, forwarder::promise::await_promises,
    link::leaving, runtimes::before, streams::remote::has_unfinished_streams, watchdog,
};
use crate::{
    protocol::{Goodbye, Session},
    waiting::HandOver,
};

/// Pause between checks whether the last accepted call has ended. This is the most by which a shutdown is late.
const DRAIN_POLL: Duration = Duration::from_millis(5);
/// Time for extensions to save their state, if slow calls have used up the drain time. What takes longer is saved while
/// the other actors stop.
const SAVE_TIME_MIN: Duration = Duration::from_secs(1);
/// Time for the messages that hooks have sent, if the drain time is used up.
const LAST_MESSAGES_TIME_MIN: Duration = Duration::from_secs(1);
/// Time for the states and tasks of the last actors to be dropped. One that blocks its thread is left behind.
const END_TIME_MAX: Duration = Duration::from_secs(1);
/// Lets a hook that uses all of its time end by its own limit.
const HOOK_MARGIN: Duration = Duration::from_millis(100);

impl Inner {
    /// `handle` keeps the node from being closed by the drop of other handles meanwhile.
    pub(crate) async fn shutdown(self: &Arc<Self>, handle: &Node) {
        let (running, draining) = (NodeStage::Running as u8, NodeStage::Draining as u8);
        let _ = self.state.compare_exchange(running, draining, Ordering::AcqRel, Ordering::Acquire);
        let node = handle.clone();
        let stages = Box::pin(async move { node.inner.shut_down_in_stages().await });
        if self.is_called_by_own_actor() {
            // The shutdown waits for this method, and for its actor's hook.
            return drop(self.runtimes.run(stages));
        }
        // If the caller drops the shutdown, a task finishes it, on the runtime to which its timers belong. The shutdown
        // itself drops a task that belongs to one of the node's actors.
        let runtime = Handle::try_current().unwrap_or_else(|_| self.runtimes.actors.clone());
        let stages = HandOver::if_dropped(stages, move |stages| drop(runtime.spawn(stages)));
        if Handle::try_current().is_ok() {
            return stages.await;
        }
        let stages = Box::pin(async move {
            stages.await;
            Ok(())
        });
        let hooks = self.limits.hook_time_max.saturating_mul(2);
        let time = self.limits.drain_time_max.saturating_add(hooks).saturating_add(SAVE_TIME_MIN * 4);
        if self.runtimes.on_runtime(time, stages).await.is_err() {
            self.close();
        }
    }

    /// Returns `true` if this thread runs a method of one of this node's actors, or one that such a method waits for.
    fn is_called_by_own_actor(&self) -> bool {
        let is_own = |id: ActorId| id.node() == self.id || self.extensions.route(&id).is_some();
        let chain = CallScope::current().map(|scope| scope.to_links()).unwrap_or_default();
        // Hooks and plain `fn`s have no chain. They count as the node's own.
        in_method() && (chain.is_empty() || chain.iter().any(|link| link.actor.parse().is_ok_and(is_own)))
    }

    /// Each stage has time of its own, so that a slow call takes none from the stages after it.
    async fn shut_down_in_stages(self: &Arc<Self>) {
        if self.stage() == NodeStage::Closed {
            let _parting = self.parting.lock().await;
            return self.drop_connections().await;
        }
        let mut actors = Drain::new(Node::without_guard(self.clone()));
        // Before anything stops, so that no other node starts something new with this one.
        self.take_step(ShutdownStep::Leave).await;
        self.connector.listening.stop(&self.runtimes);
        let deadline = later(now(), self.limits.drain_time_max);
        let receipts = pin!(leaving::ask_for_receipts(self));
        let deadline = before(receipts, self.finish_work(deadline, &mut actors)).await.unwrap_or(deadline);
        leaving::deliver(&self.peers.links(), deadline).await;
        let _parting = self.parting.lock().await;
        let ending = Vec::from_iter(self.actors.all().into_iter().filter(|actor| !actor.may_return()));
        let ended = runtime::timeout(END_TIME_MAX, all_ended(&ending));
        // Relayed links go first, because they need the others.
        let (relayed, direct): (Vec<_>, Vec<_>) = self.stop_all().into_iter().partition(|link| link.is_relayed());
        drop((ending, actors));
        leaving::part(&relayed, deadline).await;
        leaving::part(&direct, deadline).await;
        self.drop_connections().await;
        let _ = ended.await;
        leaving::await_reports(self).await;
    }

    /// Runs what was accepted, saves, and runs the hooks. Returns the deadline for what has to be delivered then.
    async fn finish_work(self: &Arc<Self>, deadline: Instant, actors: &mut Drain<Node>) -> Instant {
        let _ = runtime::timeout_at(deadline.into(), await_promises(self)).await;
        self.drain(deadline, actors, Link::serves_calls).await;
        let time = self.limits.drain_time_max;
        if now() >= deadline && !time.is_zero() {
            tracing::warn!(
                "the shutdown stops waiting for accepted calls and messages after `Limits::drain_time_max` ({time:?})"
            );
        }
        let end = deadline.max(later(now(), SAVE_TIME_MIN));
        let is_saved = runtime::timeout_at(end.into(), self.take_step(ShutdownStep::Save)).await.is_ok();
        // Streams end before the actors do, which may feed them. Entities need not wait for that to move on.
        self.drain(deadline, actors, |link| link.serves_calls() || has_unfinished_streams(link)).await;
        // Otherwise the end of an actor could look like the end of its stream.
        self.peers.links().iter().for_each(|link| link.with(|session| session.cut_streams(true)));
        self.stop_in_order(deadline, is_saved, actors).await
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
        self.extensions.iter().any(|extension| extension.serves_while_leaving(self, instance, request, body))
    }

    /// Waits until no link `is_busy`, and the calls and messages that were accepted have run.
    async fn drain(self: &Arc<Self>, deadline: Instant, actors: &mut Drain<Node>, is_busy: fn(&Link) -> bool) {
        while now() < deadline && self.peers.links().iter().any(|link| is_busy(link)) {
            runtime::sleep(DRAIN_POLL).await;
        }
        self.drain_actors(deadline, actors).await;
    }

    async fn drain_actors(self: &Arc<Self>, deadline: Instant, actors: &mut Drain<Node>) {
        if now() < deadline {
            let _ = runtime::timeout_at(deadline.into(), actors.wait(&|| self.actors.all())).await;
        }
    }

    /// Runs the `on_stop` hooks, and what they send. Supervisors stop their own children.
    ///
    /// Returns the deadline, which is later if the messages of hooks need time.
    async fn stop_in_order(self: &Arc<Self>, deadline: Instant, is_saved: bool, actors: &mut Drain<Node>) -> Instant {
        let [first, children] = stop_parents_first(&self.actors.all());
        let has_hooks = !first.is_empty() || !children.is_empty();
        let mut ends = vec![all_ended(&first), all_ended(&children)];
        drop(first);
        if !is_saved {
            ends.extend(self.extensions.iter().filter_map(|extension| extension.shut_down(self, ShutdownStep::Stop)));
        }
        self.cancel_overdue_calls();
        let hook_time = self.limits.hook_time_max.saturating_add(HOOK_MARGIN);
        let ended = poll_fn(|cx| {
            ends.retain_mut(|end| end.as_mut().poll(cx).is_pending());
            if ends.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        });
        if runtime::timeout_at(deadline.max(later(now(), hook_time)).into(), ended).await.is_err() {
            // A slow parent does not cost its children their hooks.
            children.iter().for_each(AnyLocal::stop);
            let _ = runtime::timeout_at(later(now(), hook_time).into(), all_ended(&children)).await;
        }
        if !has_hooks {
            return deadline;
        }
        let deadline = deadline.max(later(now(), LAST_MESSAGES_TIME_MIN));
        self.drain_actors(deadline, actors).await;
        // The hooks may have sent messages to entities, which have to be found first.
        let _ = runtime::timeout_at(deadline.into(), self.take_step(ShutdownStep::Save)).await;
        deadline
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
            self.connector.listening.stop(&self.runtimes);
            let mut links = self.stop_all();
            // Relayed links go first, because they need the others.
            sort_by_key(&mut links, |link| !link.is_relayed());
            links.iter().for_each(|link| link.say_goodbye(Goodbye::Done));
            self.connector.listening.free_addresses(&links);
        } else {
            // A shutdown may still be saying goodbye.
            self.connector.listening.free_addresses(&[]);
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
        self.peers.close()
    }
}

/// Waits for the ends of these actors.
fn all_ended(actors: &[AnyLocal<Node>]) -> BoxFuture<'static, ()> {
    let ends: Vec<_> = actors.iter().map(AnyLocal::terminated).collect();
    Box::pin(async {
        for end in ends {
            end.await;
        }
    })
}
