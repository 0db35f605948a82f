//! Ends all actors of a system in order.

use std::{
    collections::HashSet, future::poll_fn, pin::pin, sync::atomic::Ordering::Relaxed, task::Poll, time::Duration,
};

use actor_wire::{Instant, after, later, now};
use tokio::sync::oneshot;

use super::draining::Drain;
use crate::{
    ActorSystem, AnyLocal, BoxFuture, CallScope, Settings, WeakAnyLocal,
    cell::{
        plain_ends::{await_plain_ends, has_other_ends, retain_plain_ends},
        resigned::await_resigned,
    },
    in_method,
    lifecycle::stop_order::stop_parents_first,
    poll_without_budget,
    scheduler::pool::ReadyPool,
};

/// Time for the messages that hooks have sent, if the drain time is used up.
const LAST_MESSAGES_TIME_MIN: Duration = Duration::from_secs(1);
/// Time for the states and tasks of the last actors to be dropped. One that blocks its thread is left behind.
const END_TIME_MAX: Duration = Duration::from_secs(1);
/// To which depth a shutdown follows ends that cause further ends, as when a hook spawns an actor with a hook.
const END_DEPTH_MAX: u32 = 8;
/// Lets a hook that uses all of its time end by its own limit.
const HOOK_MARGIN: Duration = Duration::from_millis(100);

/// Ends all actors of `system` in order, as `Node::shutdown` does. This is for actor systems of your own.
///
/// `actors` returns what is in the system's table now: each actor that is [ready](ActorSystem::actor_ready), and has not
/// [resigned](ActorSystem::resign_id) its id. Include those that cannot be upgraded, because their hooks may still run.
///
/// 1. [`Context::is_stopping`](crate::Context::is_stopping) returns `true`, and timers and inputs take nothing new.
/// 2. Accepted calls and messages, and those that follow from them, may finish within `drain_time`.
/// 3. The methods under `#[on_stop]` run, parents before their children. They have their own time,
///    [`hook_time_max`](crate::Settings::hook_time_max).
/// 4. All actors that are left are stopped at their next await.
///
/// The system should refuse new calls from other nodes with [`ShuttingDown`](crate::SystemError::ShuttingDown) before it calls
/// this, and close its connections afterwards.
///
/// In a method or hook of one of these actors, this begins the shutdown and returns at once.
///
/// # Cancel safety
/// If the future is dropped after its first poll, the shutdown goes on in a task.
pub async fn shutdown<S: ActorSystem>(
    system: &S,
    drain_time: Duration,
    actors: impl Fn() -> Vec<WeakAnyLocal<S>> + Send + Sync + 'static,
) {
    let steps = PlainSystem { system: system.clone(), actors: Box::new(actors) };
    if let Some(ended) = steps.begin(drain_time) {
        // Fails if the runtime ends first, which ends the actors, too.
        let _ = ended.await;
    }
}

/// A system that adds no steps to a shutdown, and the function that lists its actors.
struct PlainSystem<S: ActorSystem> {
    system: S,
    actors: Box<dyn Fn() -> Vec<WeakAnyLocal<S>> + Send + Sync>,
}

impl<S: ActorSystem> PlainSystem<S> {
    /// Starts the shutdown. Returns its end, unless the caller must not wait for that.
    fn begin(self, drain_time: Duration) -> Option<oneshot::Receiver<()>> {
        let actors = self.actors();
        let system = self.system.clone();
        let shutdown = Shutdown::begin(system.clone(), &self);
        let (done, ended) = oneshot::channel();
        let task = Box::pin(async move {
            self.end_all(shutdown, drain_time).await;
            let _ = done.send(());
        });
        let started = match actors.first() {
            Some(actor) => actor.0.execute(task),
            None => system.execute(task),
        };
        if started.is_err() {
            // Without a task, no orderly shutdown is possible.
            for actor in &actors {
                actor.stop_now();
            }
        }
        // A method that waited for the shutdown would keep it from ending.
        if is_called_by(&actors) { None } else { Some(ended) }
    }

    /// Drains the actors, runs their stop hooks, and then stops the remaining ones at their next await.
    async fn end_all(&self, mut shutdown: Shutdown<S>, drain_time: Duration) {
        let deadline = after(drain_time);
        shutdown.drain(self, deadline).await;
        if now() >= deadline && !drain_time.is_zero() {
            tracing::warn!(
                target: "distributed_actor",
                "the shutdown stops waiting for accepted calls and messages after {drain_time:?}"
            );
        }
        shutdown.run_hooks(self, deadline).await;
        let actors = self.actors();
        for actor in &actors {
            actor.stop_now();
        }
        let deadline = after(END_TIME_MAX);
        until(self, deadline, await_stopped(actors)).await;
        until(self, deadline, self.await_unreferenced()).await;
        self.await_drops(deadline).await;
    }

    /// Waits for the actors that have only their `Drop` left. Many of them get more time while they make progress.
    async fn await_drops(&self, mut deadline: Instant) {
        let latest = after(Shutdown::<S>::hook_time(self.system.settings()));
        let mut actors = (self.actors)();
        retain_plain_ends(&mut actors);
        while !actors.is_empty() {
            let before = actors.len();
            until(self, deadline, await_plain_ends(&actors)).await;
            retain_plain_ends(&mut actors);
            if actors.len() == before || now() >= latest {
                return;
            }
            deadline = after(END_TIME_MAX);
        }
    }
}

impl<S: ActorSystem> ShutdownSteps<S> for PlainSystem<S> {
    /// Also marks each actor as leaving, so that one which is spawned during the shutdown learns of it.
    fn actors(&self) -> Vec<AnyLocal<S>> {
        let actors: Vec<_> = (self.actors)().iter().filter_map(WeakAnyLocal::upgrade).collect();
        for actor in &actors {
            actor.0.listeners().is_leaving.store(true, Relaxed);
        }
        actors
    }

    fn has_unreferenced(&self) -> bool {
        has_other_ends(&self.actors)
    }

    fn await_unreferenced(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            if !self.has_unreferenced() {
                return false;
            }
            // The wait is limited to the time of one hook, because further actors may lose their references all the time.
            let deadline = after(Shutdown::<S>::hook_time(self.system.settings()));
            until(self, deadline, await_resigned(|| self.has_unreferenced())).await;
            true
        })
    }

    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        self.system.sleep_until(deadline)
    }
}

/// Returns `true` if this thread runs a method of one of `actors`, or one that such a method waits for.
fn is_called_by<S: ActorSystem>(actors: &[AnyLocal<S>]) -> bool {
    if !in_method() {
        return false;
    }
    let chain = CallScope::current().map(|scope| scope.to_links()).unwrap_or_default();
    let is_in_chain = |actor: &AnyLocal<S>| {
        let id = actor.0.id.to_string();
        chain.iter().any(|link| link.actor == id)
    };
    // Hooks and plain `fn`s have no chain. They count as the system's own.
    chain.is_empty() || actors.iter().any(is_in_chain)
}

/// What a shutdown needs of its system, and what a node does between its stages.
#[doc(hidden)]
pub trait ShutdownSteps<S: ActorSystem>: Sync {
    /// Returns all actors that have references.
    fn actors(&self) -> Vec<AnyLocal<S>>;

    /// Returns `true` if an actor without references is ending.
    fn has_unreferenced(&self) -> bool;

    /// Waits for the actors without references that are ending now. Returns `false` if there are none.
    fn await_unreferenced(&self) -> BoxFuture<'_, bool>;

    /// Waits until the deadline.
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()>;

    /// Returns further work that runs together with the first round of stop hooks. A node stops its extensions here.
    fn beside_first_hooks(&self) -> Vec<BoxFuture<'static, ()>> {
        Vec::new()
    }

    /// Called in each round, once the actors with hooks were asked to stop. A node cancels its overdue calls here.
    fn hooks_are_due(&self) {}

    /// Runs after the messages that hooks have sent.
    fn after_hooks(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

/// The stages in which the actors of a system end.
#[doc(hidden)]
#[derive(Debug)]
pub struct Shutdown<S: ActorSystem>(Drain<S>);

impl<S: ActorSystem> Shutdown<S> {
    /// From now on, inputs take nothing new, except for a single item that a delegated reply may wait for.
    /// `Context::is_stopping` returns `true`, and the pending methods are polled again.
    #[must_use]
    pub fn begin(system: S, steps: &dyn ShutdownSteps<S>) -> Self {
        if let Some(pool) = own_pool(&system) {
            pool.is_leaving.store(true, Relaxed);
        }
        for actor in &steps.actors() {
            actor.0.wake_running();
        }
        Self(Drain::new(system))
    }

    /// Waits until the calls and messages that were accepted have run.
    ///
    /// The hook of an actor without references counts as accepted work: it may still call its children, and other actors.
    pub async fn drain(&mut self, steps: &dyn ShutdownSteps<S>, deadline: Instant) {
        let has_drained = now() < deadline && self.drain_until(steps, deadline).await;
        if !has_drained && let Some(pool) = own_pool(&self.0.system) {
            pool.has_missed_drain.store(true, Relaxed);
        }
    }

    /// Returns `false` if the deadline comes first.
    async fn drain_until(&mut self, steps: &dyn ShutdownSteps<S>, deadline: Instant) -> bool {
        if let Some(pool) = own_pool(&self.0.system) {
            pool.is_draining.store(true, Relaxed);
        }
        let drained = async {
            for _ in 0..END_DEPTH_MAX {
                self.0.wait(&|| steps.actors()).await;
                if !steps.await_unreferenced().await {
                    break;
                }
            }
        };
        until(steps, deadline, drained).await.is_some()
    }

    /// Runs the `on_stop` hooks, and what they send and spawn. Supervisors stop their own children.
    ///
    /// Returns the deadline, which is later if the messages of hooks need time.
    pub async fn run_hooks(&mut self, steps: &dyn ShutdownSteps<S>, mut deadline: Instant) -> Instant {
        let system = self.0.system.clone();
        let settings = system.settings();
        let hook_time = Self::hook_time(settings);
        // All rounds together get the time of the parents' hooks, and that of their children's.
        let hooks_end = later(deadline.max(now()), hook_time.saturating_mul(2));
        let mut awaited = HashSet::new();
        for round in 0..END_DEPTH_MAX {
            let hooks = async {
                let (mut running, has_waited) = running_actors(steps).await;
                // An actor that has outlasted its round gets no second one. A new actor may be stopping already, too.
                running.retain(|actor| !(actor.is_stopping() && awaited.contains(&actor.0.id)));
                let with_hooks = running.iter().filter(|actor| actor.has_on_stop());
                awaited.extend(with_hooks.map(|actor| actor.0.id.clone()));
                if let Some(statistics) = system.statistics() {
                    statistics.hanging.abort_abandoned();
                }
                let ends = if round == 0 { steps.beside_first_hooks() } else { Vec::new() };
                let has_stopped = stop_with_hooks(steps, running, ends, deadline, settings).await;
                // Those of actors without references are left.
                let has_long_hooks = await_long_hooks(settings).await;
                has_waited || has_stopped || has_long_hooks
            };
            let has_run_hooks = until_hooks_end(steps, settings, hooks_end, hooks).await.unwrap_or(true);
            if !has_run_hooks {
                break;
            }
            deadline = deadline.max(after(LAST_MESSAGES_TIME_MIN));
            self.0.hooks_have_run();
            self.drain(steps, deadline).await;
            until(steps, deadline, steps.after_hooks()).await;
            if now() >= hooks_end {
                break;
            }
        }
        deadline
    }

    /// Returns how long a shutdown waits for one hook of a system with these settings.
    #[must_use]
    pub fn hook_time(settings: &Settings) -> Duration {
        settings.hook_time_max.saturating_add(HOOK_MARGIN)
    }
}

/// Returns the pool of ready actors if the system is a node. Another system may share its settings with others, so its
/// shutdown must not mark their pool.
fn own_pool(system: &impl ActorSystem) -> Option<&ReadyPool> {
    if system.internals().is_some() { system.settings().pool.as_deref() } else { None }
}

/// Returns all actors, once those without references have ended. Also returns `true` if it has waited for any of these.
async fn running_actors<S: ActorSystem>(steps: &dyn ShutdownSteps<S>) -> (Vec<AnyLocal<S>>, bool) {
    let mut has_waited = false;
    for _ in 0..END_DEPTH_MAX {
        // Listed first, so that an actor which loses its last reference now is found in one of the two ways.
        let running = steps.actors();
        if !steps.has_unreferenced() {
            return (running, has_waited);
        }
        drop(running);
        steps.await_unreferenced().await;
        has_waited = true;
    }
    (steps.actors(), has_waited)
}

/// Stops the unsupervised `actors` that have stop hooks, parents first, and waits for them and for `ends`. Returns
/// `false` if there is no such actor.
async fn stop_with_hooks<S: ActorSystem>(
    steps: &dyn ShutdownSteps<S>,
    actors: Vec<AnyLocal<S>>,
    mut ends: Vec<BoxFuture<'static, ()>>,
    deadline: Instant,
    settings: &Settings,
) -> bool {
    let hook_time = Shutdown::<S>::hook_time(settings);
    let [first, children] = stop_parents_first(&actors);
    let has_hooks = !first.is_empty() || !children.is_empty();
    ends.extend([all_ended(&first), all_ended(&children)]);
    let children: Vec<_> = children.into_iter().map(|child| child.downgrade()).collect();
    drop(actors);
    drop(first);
    steps.hooks_are_due();
    let ended = poll_fn(|cx| {
        ends.retain_mut(|end| end.as_mut().poll(cx).is_pending());
        if ends.is_empty() { Poll::Ready(()) } else { Poll::Pending }
    });
    if until_hooks_end(steps, settings, deadline.max(after(hook_time)), ended).await.is_none() {
        // A slow parent does not cost its children their hooks.
        let children: Vec<_> = children.iter().filter_map(WeakAnyLocal::upgrade).collect();
        for child in &children {
            child.stop_at(crate::StopTime::AfterMethod);
        }
        until_hooks_end(steps, settings, after(hook_time), all_ended(&children)).await;
    }
    has_hooks
}

/// Waits for the ends of actors that a shutdown has stopped, without keeping them alive.
#[doc(hidden)]
pub fn await_stopped<S: ActorSystem>(mut actors: Vec<AnyLocal<S>>) -> BoxFuture<'static, ()> {
    // An actor that can get another state ends forever only if a supervisor sees to that.
    actors.retain(|actor| !actor.may_return() || (actor.is_supervised() && !actor.is_stored()));
    all_ended(&actors)
}

/// Waits for the ends of these actors, without keeping them alive.
fn all_ended<S: ActorSystem>(actors: &[AnyLocal<S>]) -> BoxFuture<'static, ()> {
    let ends: Vec<_> = actors.iter().map(AnyLocal::terminated).collect();
    Box::pin(async {
        for end in ends {
            end.await;
        }
    })
}

/// Waits for `hooks` like [`until`]. The deadline moves while a hook runs whose actor has given it more time.
async fn until_hooks_end<S: ActorSystem, T>(
    steps: &dyn ShutdownSteps<S>,
    settings: &Settings,
    mut deadline: Instant,
    hooks: impl Future<Output = T>,
) -> Option<T> {
    let mut hooks = pin!(hooks);
    loop {
        let output = until(steps, deadline, hooks.as_mut()).await;
        if output.is_some() || !await_long_hooks(settings).await {
            return output;
        }
        deadline = after(Shutdown::<S>::hook_time(settings));
    }
}

/// Waits for the running hooks that have more time than `hook_time_max`. Returns `false` if there are none.
async fn await_long_hooks(settings: &Settings) -> bool {
    let hooks = settings.pool.as_ref().and_then(|pool| pool.long_hooks.get());
    let Some(hooks) = hooks.filter(|hooks| !hooks.is_closed()) else { return false };
    hooks.closed().await;
    true
}

/// Returns the output of `work`, or `None` if the deadline comes first.
async fn until<S: ActorSystem, T>(
    steps: &dyn ShutdownSteps<S>,
    deadline: Instant,
    work: impl Future<Output = T>,
) -> Option<T> {
    let mut work = pin!(work);
    let mut timer = steps.sleep_until(deadline);
    poll_fn(|cx| match work.as_mut().poll(cx) {
        Poll::Ready(output) => Poll::Ready(Some(output)),
        Poll::Pending => poll_without_budget(timer.as_mut(), cx).map(|()| None),
    })
    .await
}
