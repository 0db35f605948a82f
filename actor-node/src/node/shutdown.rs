//! Ends a node, at once or gracefully.
//!
//! `lifecycle/shutdown.rs` of `actor-core` drains and stops the actors of any system. This file adds the steps of a
//! node between those stages. The node waits for each peer's receipt (`link/leaving.rs`), and reports the ends of
//! watched actors. It then says goodbye, and reads until the peer closes the connection.

use std::{
    pin::pin,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use actor_core::{
    ActorId, AnyLocal, BoxFuture, CallScope, Ending, Shutdown, ShutdownSteps, WeakAnyLocal, await_ready_work,
    await_stopped, in_method, later,
};
use actor_wire::{
    Instant, now,
    runtime::{self, Handle},
};

use super::{Inner, Node, NodeStage, PeerLink, extension::ShutdownStep, watchdog};
use crate::{
    link::{leaving, watches::tell_ends},
    protocol::{Goodbye, Session},
    runtime::before,
    server::{promise::await_promises, reply::NodeReply},
    streams::remote::has_unfinished_streams,
    waiting::HandOver,
};

/// Pause between checks whether the last accepted call has ended. This is the most by which a shutdown is late.
const DRAIN_POLL: Duration = Duration::from_millis(5);
/// Time for extensions to save their state, if slow calls have used up the drain time. What takes longer is saved while
/// the other actors stop.
const SAVE_TIME_MIN: Duration = Duration::from_secs(1);
/// Time for the states and tasks of the last actors to be dropped. One that blocks its thread is left behind.
const END_TIME_MAX: Duration = Duration::from_secs(1);
/// How many milliseconds a shutdown waits for another thread to begin the end of an actor whose last reference it has dropped.
const UNCOUNTED_POLLS_MAX: u32 = 100;

impl Inner {
    /// Begins a graceful shutdown, and waits for it unless the caller is one of the node's own actors.
    ///
    /// A clone of `handle` is kept until the end, so that dropping the other handles does not close the node meanwhile.
    pub(crate) async fn shutdown(self: &Arc<Self>, handle: &Node) {
        let running = NodeStage::Running as u8;
        let draining = NodeStage::Draining as u8;
        let _ = self.state.compare_exchange(running, draining, Ordering::AcqRel, Ordering::Acquire);
        self.actors.note_shutdown();
        let node = handle.clone();
        let actors = Shutdown::begin(Node::without_guard(self.clone()), &NodeSteps::of(self));
        let stages =
            Box::pin(async move { node.inner.runtimes.with_timers(node.inner.shut_down_in_stages(actors)).await });
        if self.is_called_by_own_actor() {
            // The shutdown waits for the calling method and for its actor's hook, so that method must not wait for it.
            drop(self.runtimes.run(stages));
            return;
        }
        // If the caller drops the shutdown, a task finishes it, on the runtime to which its timers belong. The shutdown
        // itself drops a task that belongs to one of the node's actors.
        let runtime = Handle::try_current().unwrap_or_else(|_| self.runtimes.actors.clone());
        let stages = HandOver::if_dropped(stages, move |stages| drop(runtime.spawn(stages)));
        if Handle::try_current().is_ok() {
            return stages.await;
        }
        // The caller has no runtime, so the node's runs the stages. If that is stalled or has ended, close at once.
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
    pub(super) fn is_called_by_own_actor(&self) -> bool {
        let is_own = |id: ActorId| id.node() == self.id || self.extensions.route(&id).is_some();
        let chain = CallScope::current().map(|scope| scope.to_links()).unwrap_or_default();
        // Hooks and plain `fn`s have no chain. They count as the node's own.
        in_method() && (chain.is_empty() || chain.iter().any(|link| link.actor.parse().is_ok_and(is_own)))
    }

    /// Runs the stages of a shutdown: stop listening, finish the accepted work, deliver what is queued, stop the actors, and
    /// say goodbye. Each stage has time of its own, so that a slow call takes none from the stages after it.
    async fn shut_down_in_stages(self: &Arc<Self>, mut actors: Shutdown<Node>) {
        if self.stage() == NodeStage::Closed {
            // Another shutdown may still be saying goodbye.
            let _parting = self.parting.lock().await;
            self.drop_connections().await;
            let ending: Vec<_> = self.actors.all().into_iter().filter(AnyLocal::is_stopping).collect();
            return self.last_ends(ending).await;
        }
        // These calls could wait for the whole drain time, and so could the messages behind them.
        for link in self.peers.links() {
            link.with(Session::release_paced_calls);
        }
        // Before anything stops, so that no other node starts something new with this one.
        self.take_step(ShutdownStep::Leave).await;
        self.connector.listening.stop(&self.runtimes);
        let deadline = later(now(), self.limits.drain_time_max);
        let mut awaited = leaving::AwaitedReceipts::default();
        // `ask_for_receipts` never ends. It runs beside the work, and is dropped when that is finished.
        let deadline = {
            let receipts = pin!(leaving::ask_for_receipts(self, &mut awaited));
            before(receipts, self.finish_work(deadline, &mut actors)).await.unwrap_or(deadline)
        };
        leaving::deliver(&self.peers.links(), deadline, &mut awaited).await;
        let _parting = self.parting.lock().await;
        // This time runs beside that of the last ends, so it does not add to the longest time of a shutdown.
        let deadline = awaited.parting_deadline(&self.peers.links(), deadline);
        let ending = self.actors.all();
        // Relayed links go first, because they need the others.
        let (relayed, direct): (Vec<_>, Vec<_>) = self.stop_all().into_iter().partition(|link| link.is_relayed());
        let mut ended = Some(self.last_ends(ending));
        // Watched actors have to end before the goodbye. Otherwise their watchers and linked actors would see the loss of
        // the node instead of their exit reasons.
        let watching: Vec<_> = relayed.iter().chain(&direct).filter(|link| link.watches.is_serving()).collect();
        if !watching.is_empty()
            && let Some(ended) = ended.take()
        {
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
    fn last_ends(self: &Arc<Self>, actors: Vec<AnyLocal<Node>>) -> BoxFuture<'static, ()> {
        let ended = await_stopped(actors);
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

    /// Returns the ends of actors without references, with their deadlines. A deadline counts from when the end was
    /// first seen, so repeated waits do not extend it.
    fn awaited_endings(&self) -> Vec<(Weak<Ending>, Instant)> {
        let endings = self.actors.endings().into_iter();
        let hook_time = Shutdown::<Node>::hook_time(&self.settings);
        let timed = endings.map(|(ending, begun_before)| (ending, later(begun_before, hook_time)));
        timed.filter(|(_, deadline)| now() < *deadline).collect()
    }

    /// Runs what was accepted, saves, and runs the hooks. Returns the deadline for what has to be delivered then.
    async fn finish_work(self: &Arc<Self>, deadline: Instant, actors: &mut Shutdown<Node>) -> Instant {
        // Peers that this node has told where an actor is may still send messages to it without asking again.
        let _ = runtime::timeout_at(deadline.into(), await_promises(self)).await;
        self.drain(deadline, actors, PeerLink::serves_calls).await;
        let time = self.limits.drain_time_max;
        if now() >= deadline && !time.is_zero() {
            tracing::warn!(
                "the shutdown stops waiting for accepted calls and messages after `Limits::drain_time_max` ({time:?})"
            );
        }
        let end = deadline.max(later(now(), SAVE_TIME_MIN));
        let is_saved = runtime::timeout_at(end.into(), self.take_step(ShutdownStep::Save)).await.is_ok();
        // Streams get their time before the actors stop, because actors may feed them. That comes after the saving, so that
        // entities can move to other nodes without waiting for streams.
        self.drain(deadline, actors, |link| link.serves_calls() || has_unfinished_streams(link)).await;
        // Unfinished streams are cut now. Otherwise one that ends because its actor stops would look complete to its reader.
        let spares_endless = true;
        for link in &self.peers.links() {
            link.with(|session| session.cut_streams(spares_endless));
        }
        actors.run_hooks(&NodeSteps { inner: self, is_saved }, deadline).await
    }

    /// Asks all extensions for their work for a step, and awaits it in their order.
    async fn take_step(self: &Arc<Self>, step: ShutdownStep) {
        let all_work: Vec<_> = self.extensions.iter().filter_map(|extension| extension.shut_down(self, step)).collect();
        for work in all_work {
            work.await;
        }
    }

    /// Returns `true` for a request of a peer that is served although the node is shutting down.
    #[cold]
    pub(crate) fn serves_while_leaving(&self, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        self.extensions.iter().any(|extension| extension.serves_while_leaving(self, instance, request, body))
    }

    /// Waits until no link `is_busy`, no interceptor runs, and the calls and messages that were accepted have run.
    async fn drain(self: &Arc<Self>, deadline: Instant, actors: &mut Shutdown<Node>, is_busy: fn(&PeerLink) -> bool) {
        let has_work = || self.intercepting.has_unfinished() || self.peers.links().iter().any(|link| is_busy(link));
        while now() < deadline && has_work() {
            runtime::sleep(DRAIN_POLL).await;
        }
        actors.drain(&NodeSteps::of(self), deadline).await;
    }

    /// Cancels the calls of peers that are left after the drain, if their actors have to stop in order.
    fn cancel_overdue_calls(&self) {
        for link in self.peers.links() {
            for (call, instance) in link.with(Session::running_calls) {
                // The calls that wait for a stored actor follow it to its next node.
                let actor = self.actors.get(instance).filter(|actor| !actor.is_stored());
                if actor.is_some_and(|actor| actor.has_on_stop() || actor.is_supervised()) {
                    link.abort_call(call);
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
            links.sort_by_key(|link| !link.is_relayed());
            for link in &links {
                link.say_goodbye(Goodbye::Done);
            }
            self.connector.listening.free_addresses(&links);
        } else {
            // A shutdown may still be saying goodbye.
            self.connector.listening.free_addresses(&[]);
        }
    }

    /// Marks the node as closed, and stops its actors at once. Returns its links, on which the caller says goodbye.
    fn stop_all(self: &Arc<Self>) -> Vec<Arc<PeerLink>> {
        self.state.store(NodeStage::Closed as u8, Ordering::Release);
        self.closed.notify_waiters();
        if let Some(sentinel) = self.sentinel.get() {
            sentinel.abort();
        }
        watchdog::forget(self);
        for extension in self.extensions.iter() {
            extension.closed();
        }
        self.kept.close();
        self.lent.close();
        let actors: Vec<_> = self.actors.steps().flatten().map(|(_, actor)| actor).collect();
        WeakAnyLocal::stop_all_now(&actors);
        self.peers.close()
    }
}

/// A node's part in the end of its actors.
struct NodeSteps<'a> {
    inner: &'a Arc<Inner>,
    /// `false` if the extensions have not saved their state in time, and go on with that while the actors stop.
    is_saved: bool,
}

impl<'a> NodeSteps<'a> {
    fn of(inner: &'a Arc<Inner>) -> Self {
        Self { inner, is_saved: true }
    }
}

impl ShutdownSteps<Node> for NodeSteps<'_> {
    fn actors(&self) -> Vec<AnyLocal<Node>> {
        self.inner.actors.all()
    }

    fn has_unreferenced(&self) -> bool {
        self.inner.actors.has_uncounted() || !self.inner.awaited_endings().is_empty()
    }

    fn await_unreferenced(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { self.inner.unless_closed(self.inner.await_unreferenced()).await == Some(true) })
    }

    /// Uses the caller's runtime, because that of the node may have ended.
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        Box::pin(runtime::sleep_until(deadline.into()))
    }

    fn beside_first_hooks(&self) -> Vec<BoxFuture<'static, ()>> {
        if self.is_saved {
            return Vec::new();
        }
        let extensions = self.inner.extensions.iter();
        extensions.filter_map(|extension| extension.shut_down(self.inner, ShutdownStep::Stop)).collect()
    }

    fn hooks_are_due(&self) {
        self.inner.cancel_overdue_calls();
    }

    /// The hooks may have sent messages that have to pass interceptors, or whose entities have to be found first.
    fn after_hooks(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            while self.inner.intercepting.has_unfinished() {
                runtime::sleep(DRAIN_POLL).await;
            }
            self.inner.take_step(ShutdownStep::Save).await;
        })
    }
}
