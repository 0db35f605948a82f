//! Ends a node, at once or gracefully.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Arc, Weak, atomic::Ordering},
    task::Poll,
    time::Duration,
};

use actor_core::{
    ActorId, AnyLocal, BoxFuture, CallScope, Drain, Ending, WeakAnyLocal, await_ready_work, in_method, later,
    stop_parents_first,
};
use actor_wire::{
    Instant, now,
    runtime::{self, Handle},
    sort_by_key,
};

use super::{
    Inner, Link, Node, NodeStage, actors::watch::tell_ends, calls::reply::NodeReply, extension::ShutdownStep,
    forwarder::promise::await_promises, link::leaving, runtimes::before, streams::remote::has_unfinished_streams,
    watchdog,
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
/// How often a shutdown looks for actors that have appeared or begun to end meanwhile, such as those that hooks spawn.
const ROUNDS_MAX: u32 = 8;
/// Checks, a millisecond apart, whether another thread has begun the end of an actor whose last reference it has dropped.
const UNCOUNTED_POLLS_MAX: u32 = 100;
/// Lets a hook that uses all of its time end by its own limit.
const HOOK_MARGIN: Duration = Duration::from_millis(100);

impl Inner {
    /// `handle` keeps the node from being closed by the drop of other handles meanwhile.
    pub(crate) async fn shutdown(self: &Arc<Self>, handle: &Node) {
        let (running, draining) = (NodeStage::Running as u8, NodeStage::Draining as u8);
        let _ = self.state.compare_exchange(running, draining, Ordering::AcqRel, Ordering::Acquire);
        self.actors.note_shutdown();
        let node = handle.clone();
        let actors = Drain::new(Node::without_guard(self.clone()), &|| self.actors.all());
        let stages = Box::pin(async move { node.inner.shut_down_in_stages(actors).await });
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
    async fn shut_down_in_stages(self: &Arc<Self>, mut actors: Drain<Node>) {
        if self.stage() == NodeStage::Closed {
            let _parting = self.parting.lock().await;
            self.drop_connections().await;
            let ending: Vec<_> = self.actors.all().into_iter().filter(AnyLocal::is_stopping).collect();
            return self.last_ends(ending).await;
        }
        // Before anything stops, so that no other node starts something new with this one.
        self.take_step(ShutdownStep::Leave).await;
        self.connector.listening.stop(&self.runtimes);
        let deadline = later(now(), self.limits.drain_time_max);
        let receipts = pin!(leaving::ask_for_receipts(self));
        let deadline = before(receipts, self.finish_work(deadline, &mut actors)).await.unwrap_or(deadline);
        leaving::deliver(&self.peers.links(), deadline).await;
        let _parting = self.parting.lock().await;
        let ending = self.actors.all();
        // Relayed links go first, because they need the others.
        let (relayed, direct): (Vec<_>, Vec<_>) = self.stop_all().into_iter().partition(|link| link.is_relayed());
        let mut ended = Some(self.last_ends(ending));
        // After the goodbye, watchers and linked actors would take these ends for the loss of the node.
        let watching: Vec<_> = relayed.iter().chain(&direct).filter(|link| link.watches.is_serving()).collect();
        if let Some(ended) = ended.take_if(|_| !watching.is_empty()) {
            ended.await;
        }
        for link in watching {
            link.watches.wake_all();
            tell_ends(link);
        }
        leaving::part(&relayed, deadline).await;
        leaving::part(&direct, deadline).await;
        self.drop_connections().await;
        if let Some(ended) = ended {
            ended.await;
        }
        leaving::await_reports(self).await;
    }

    /// Waits for these actors of a closed node, and for those without references. The time counts from this call.
    fn last_ends(self: &Arc<Self>, mut actors: Vec<AnyLocal<Node>>) -> BoxFuture<'static, ()> {
        // An actor that can get another state ends forever only if a supervisor sees to that.
        actors.retain(|actor| !actor.may_return() || (actor.is_supervised() && !actor.is_stored()));
        let ended = all_ended(&actors);
        let deadline = later(now(), END_TIME_MAX);
        let inner = self.clone();
        Box::pin(async move {
            let _ = runtime::timeout_at(deadline.into(), ended).await;
            let _ = runtime::timeout_at(deadline.into(), inner.await_unreferenced()).await;
            let _ = runtime::timeout_at(deadline.into(), await_ready_work(&Node::without_guard(inner))).await;
        })
    }

    /// Waits for the actors without references that are ending now. Returns `false` if there are none.
    async fn await_unreferenced(&self) -> bool {
        for _ in 0..UNCOUNTED_POLLS_MAX {
            if !self.actors.has_uncounted() {
                break;
            }
            runtime::sleep(Duration::from_millis(1)).await;
        }
        let endings = self.awaited_endings();
        for (ending, deadline) in &endings {
            let _ = runtime::timeout_at((*deadline).into(), self.actors.ended(ending)).await;
        }
        !endings.is_empty()
    }

    /// Returns the ends of actors without references, with their deadlines. Each has the time of a hook only once.
    fn awaited_endings(&self) -> Vec<(Weak<Ending>, Instant)> {
        let endings = self.actors.endings().into_iter();
        let timed = endings.map(|(ending, begun_before)| (ending, later(begun_before, self.hook_time())));
        timed.filter(|(_, deadline)| now() < *deadline).collect()
    }

    fn hook_time(&self) -> Duration {
        self.limits.hook_time_max.saturating_add(HOOK_MARGIN)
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

    /// The hook of an actor without references counts as accepted work: it may still call its children, and other actors.
    async fn drain_actors(self: &Arc<Self>, deadline: Instant, actors: &mut Drain<Node>) {
        let drained = async {
            for _ in 0..ROUNDS_MAX {
                actors.wait(&|| self.actors.all()).await;
                if self.unless_closed(self.await_unreferenced()).await != Some(true) {
                    break;
                }
            }
        };
        if now() < deadline {
            let _ = runtime::timeout_at(deadline.into(), drained).await;
        }
    }

    /// Runs the `on_stop` hooks, and what they send and spawn. Supervisors stop their own children.
    ///
    /// Returns the deadline, which is later if the messages of hooks need time.
    async fn stop_in_order(
        self: &Arc<Self>,
        mut deadline: Instant,
        is_saved: bool,
        actors: &mut Drain<Node>,
    ) -> Instant {
        // All rounds together get the time of the parents' hooks, and that of their children's.
        let hooks_end = later(deadline.max(now()), self.hook_time().saturating_mul(2));
        for round in 0..ROUNDS_MAX {
            let hooks = async {
                let (mut running, has_waited) = self.running_actors().await;
                let mut ends = Vec::new();
                if round > 0 {
                    // These have had their time.
                    running.retain(|actor| !actor.is_stopping());
                } else if !is_saved {
                    ends.extend(self.extensions.iter().filter_map(|it| it.shut_down(self, ShutdownStep::Stop)));
                }
                self.run_hooks(running, ends, deadline).await || has_waited
            };
            let has_run_hooks = runtime::timeout_at(hooks_end.into(), hooks).await.unwrap_or(true);
            if !has_run_hooks {
                break;
            }
            deadline = deadline.max(later(now(), LAST_MESSAGES_TIME_MIN));
            self.drain_actors(deadline, actors).await;
            // The hooks may have sent messages to entities, which have to be found first.
            let _ = runtime::timeout_at(deadline.into(), self.take_step(ShutdownStep::Save)).await;
            if now() >= hooks_end {
                break;
            }
        }
        deadline
    }

    /// Returns all actors, once those without references have ended. Also returns `true` if it has waited for any of these.
    async fn running_actors(&self) -> (Vec<AnyLocal<Node>>, bool) {
        let mut has_waited = false;
        for _ in 0..ROUNDS_MAX {
            // Listed first, so that an actor which loses its last reference now is found in one of the two ways.
            let running = self.actors.all();
            if !self.actors.has_uncounted() && self.awaited_endings().is_empty() {
                return (running, has_waited);
            }
            drop(running);
            self.unless_closed(self.await_unreferenced()).await;
            has_waited = true;
        }
        (self.actors.all(), has_waited)
    }

    /// Stops those of `actors` that have hooks, and waits for them and for `ends`. Returns `false` if there are none.
    async fn run_hooks(
        &self,
        actors: Vec<AnyLocal<Node>>,
        mut ends: Vec<BoxFuture<'static, ()>>,
        deadline: Instant,
    ) -> bool {
        let [first, children] = stop_parents_first(&actors);
        let has_hooks = !first.is_empty() || !children.is_empty();
        ends.extend([all_ended(&first), all_ended(&children)]);
        let children: Vec<_> = children.into_iter().map(|child| child.downgrade()).collect();
        drop((actors, first));
        self.cancel_overdue_calls();
        let ended = poll_fn(|cx| {
            ends.retain_mut(|end| end.as_mut().poll(cx).is_pending());
            if ends.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        });
        if runtime::timeout_at(deadline.max(later(now(), self.hook_time())).into(), ended).await.is_err() {
            // A slow parent does not cost its children their hooks.
            let children: Vec<_> = children.iter().filter_map(WeakAnyLocal::upgrade).collect();
            children.iter().for_each(AnyLocal::stop);
            let _ = runtime::timeout_at(later(now(), self.hook_time()).into(), all_ended(&children)).await;
        }
        has_hooks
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
