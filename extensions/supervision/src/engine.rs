//! The task that runs a supervisor or an actor group. It handles one event after the other.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    future::poll_fn,
    mem,
    ops::{Bound, RangeInclusive},
    sync::Arc,
    task::{Context, Poll, Waker},
};

use actor_core::{
    ChildReport, Dispatcher, DistributedActor, Exit, ExitReason, OneLine, RestartableActor, SpawnSystem, Tie,
    WokenQueue, in_actor, later,
};
use actor_wire::now;
use tokio::sync::{mpsc, oneshot};

use crate::{
    builder::SupervisorBuilder,
    child::{Child, Make},
    child_driver::ChildDriver,
    child_entry::{ChildEntry, Key},
    error::{ChildError, StartError},
    factory::Factory,
    intensity::Intensity,
    lifecycle::Urgency,
    named::Named,
    policy::{AfterEnd, AutoShutdown, EndedBy, Queued, Shutdown, Spec, Strategy},
    report::{ChildInfo, ChildState},
    shared::{Command, Shared},
    siblings::Siblings,
    stopping::stop_children,
    time_limit::either,
};

/// How the children start and stop. This is all that tells an actor group from a supervisor.
pub(crate) trait Plan<S>: Send + 'static {
    /// `true` if the end of one child ends all of them.
    const ENDS_TOGETHER: bool;

    /// Returns the name in errors that no child has caused.
    fn name(&self) -> &str;

    /// Adds the first children to the engine, and starts them.
    fn start(&mut self, engine: &mut Engine<S>) -> impl Future<Output = Result<(), StartError>> + Send;

    /// Called once the start can no longer fail.
    fn has_started(&mut self, _engine: &mut Engine<S>) {}

    /// Stops and removes all children, also after a start that has failed.
    fn stop(self, engine: &mut Engine<S>, reason: &ExitReason) -> impl Future<Output = ()> + Send;
}

pub(crate) struct Engine<S> {
    pub(crate) system: S,
    strategy: Strategy,
    auto_shutdown: AutoShutdown,
    pub(crate) dispatcher: Option<Dispatcher>,
    intensity: Intensity,
    /// The children, in the order in which they are started.
    pub(crate) entries: BTreeMap<Key, ChildEntry<S>>,
    by_name: HashMap<Arc<str>, Key>,
    /// Makes the children of a dynamic supervisor, which have no names.
    pub(crate) factory: Option<Factory<S>>,
    pub(crate) next_key: Key,
    /// The significant child that was last found not to have stopped.
    significant: Key,
    /// `true` if a child may ask for its siblings, which then need their references before they start.
    has_wired_child: bool,
    /// The children whose restart waits for an earlier sibling. They are polled again after each event.
    held_up: BTreeSet<Key>,
    woken: Arc<WokenQueue>,
    pub(crate) shared: Arc<Shared<S>>,
    commands: mpsc::Receiver<Command<S>>,
    /// The actor through which the node stops this engine. An actor group below another engine has none.
    own_actor: Option<Box<dyn ChildDriver<S>>>,
    /// `true` if another engine stops this one when the node shuts down.
    is_below: bool,
    /// The least urgency with which children stop for good.
    least_urgency: Urgency,
    _guard: TaskGuard<S>,
}

/// Reports the end of the engine if its task is dropped together with the runtime.
struct TaskGuard<S>(Arc<Shared<S>>);

impl<S> Drop for TaskGuard<S> {
    fn drop(&mut self) {
        self.0.is_gone();
    }
}

enum Event<S> {
    Command(Command<S>),
    Ended(Key, ExitReason),
    Retry(Key),
}

impl<S: SpawnSystem> Engine<S> {
    /// Creates an engine with the settings of `builder`, and without children.
    pub(crate) fn new(system: &S, builder: SupervisorBuilder<S>) -> Self {
        let (shared, commands) = Shared::new();
        let shared = Arc::new(shared);
        Self {
            system: system.unguarded(),
            strategy: builder.strategy,
            auto_shutdown: builder.auto_shutdown,
            dispatcher: builder.dispatcher,
            intensity: Intensity::new(builder.restarts_max, builder.within),
            entries: BTreeMap::new(),
            by_name: HashMap::new(),
            factory: builder.factory,
            next_key: 0,
            significant: 0,
            has_wired_child: false,
            held_up: BTreeSet::new(),
            woken: Arc::default(),
            _guard: TaskGuard(shared.clone()),
            shared,
            commands,
            own_actor: None,
            is_below: builder.is_below,
            least_urgency: Urgency::AfterQueue,
        }
    }

    pub(crate) fn set_own_actor<A: DistributedActor<System = S>>(&mut self, actor: RestartableActor<A>) {
        actor.hook_only_stops_others();
        self.own_actor = Some(Box::new(actor));
    }

    /// Runs the engine, and waits until its children have started, or until it has ended instead.
    pub(crate) async fn launch<P: Plan<S>>(mut self, mut plan: P, tie: Option<Tie>) -> Result<(), StartError> {
        let system = self.system.clone();
        let shared = self.shared.clone();
        let is_of_actor = tie.is_some() || in_actor();
        if tie.as_ref().is_some_and(Tie::is_of_singleton) {
            self.least_urgency = Urgency::AfterMethod;
        }
        let (report, started) = oneshot::channel();
        let running = async move {
            if let Err(error) = self.begin(&mut plan).await {
                let reason = ExitReason::new(Exit::StartFailed, "it could not start").caused_by(error.reason());
                self.finish(plan, reason).await;
                drop(report.send(Err(error)));
                return;
            }
            let reason = match report.send(Ok(())) {
                Ok(()) => self.run(P::ENDS_TOGETHER).await,
                Err(_) => ExitReason::new(Exit::Shutdown, "its start was cancelled"),
            };
            // No parent handles this failure, and the program may not await `ended`.
            if !self.is_below && reason.exit() == Exit::Escalated {
                tracing::error!(
                    target: "distributed_actor",
                    reason = %OneLine(&reason),
                    "a supervisor has failed, and stops all its children"
                );
                if !is_of_actor && !P::ENDS_TOGETHER && !self.own_actor.as_ref().is_some_and(|actor| actor.is_watched())
                {
                    self.shared.lifecycle.report_unless_watched(&self.system, &reason);
                }
            }
            self.finish(plan, reason).await;
        };
        // A separate task: if the caller no longer waits, it stops everything that it has started.
        drop(system.execute(Box::pin(async move {
            let _ = either(shared.follow(tie), running).await;
        })));
        let no_runtime = |_| StartError::new("", ExitReason::new(Exit::Shutdown, "there is no runtime to run it"));
        started.await.map_err(no_runtime)?
    }

    /// Starts the children. Fails if the node has begun to shut down before that, or has closed meanwhile.
    async fn begin(&mut self, plan: &mut impl Plan<S>) -> Result<(), StartError> {
        // The engine's actor exists by now. If the node starts to shut down after this check, it finds the actor and
        // stops it.
        if self.is_too_late_to_start() {
            return Err(StartError::shutting_down(plan.name()));
        }
        plan.start(self).await?;
        if self.has_node_closed(&mut Context::from_waker(Waker::noop())) {
            return Err(StartError::shutting_down(plan.name()));
        }
        plan.has_started(self);
        Ok(())
    }

    /// Returns `true` if the node is shutting down. Always `false` below another engine, which stops this one itself.
    pub(crate) fn is_too_late_to_start(&self) -> bool {
        !self.is_below && self.system.is_shutting_down()
    }

    /// Returns `true` if the node has closed. The end of the engine's actor gives notice of that, but may follow that of a child.
    fn has_node_closed(&mut self, cx: &mut Context<'_>) -> bool {
        self.system.internals().is_some_and(|node| node.was_dropped() || node.was_closed())
            || self.own_actor.as_mut().is_some_and(|actor| actor.poll_ended(cx).is_ready())
    }

    /// Runs until the engine is asked to stop, or has to. Returns the reason.
    async fn run(&mut self, ends_together: bool) -> ExitReason {
        while self.shared.lifecycle.asked_to_stop().is_none() {
            let ends = match self.next().await {
                Event::Command(command) => {
                    self.handle(command).await;
                    None
                }
                Event::Ended(key, reason) if ends_together => self.entries.get(&key).map(|entry| {
                    let why = format!("member `{}` has ended", entry.name(key));
                    ExitReason::new(reason.exit(), why).caused_by(&reason)
                }),
                Event::Ended(key, reason) => self.ended(key, reason),
                Event::Retry(key) => self.restart(key).await,
            };
            if let Some(reason) = ends {
                return reason;
            }
            for key in mem::take(&mut self.held_up) {
                if let Some(entry) = self.entries.get(&key) {
                    std::task::Wake::wake_by_ref(&entry.waker);
                }
            }
        }
        ExitReason::new(Exit::Shutdown, "it was stopped")
    }

    /// Stops all children, and then the engine's own actor.
    async fn finish(mut self, plan: impl Plan<S>, reason: ExitReason) {
        // Queued and new commands fail at once. The engine's actor stops last, and would otherwise wait for their
        // replies.
        self.commands.close();
        while self.commands.recv().await.is_some() {}
        if !reason.is_normal() {
            self.least_urgency = Urgency::AfterMethod;
        }
        plan.stop(&mut self, &reason).await;
        self.shared.has_stopped();
        if let Some(mut actor) = self.own_actor.take() {
            actor.stop_because(&reason);
            poll_fn(|cx| actor.poll_ended(cx)).await;
            actor.end(&reason);
        }
        self.shared.lifecycle.end(reason);
    }

    /// Returns the urgency for children that stop for good.
    pub(crate) fn final_urgency(&self) -> Urgency {
        self.shared.lifecycle.asked_to_stop().map_or(self.least_urgency, |asked| asked.max(self.least_urgency))
    }

    /// Stops and removes all children, in reverse order. Those of a dynamic supervisor have no order, and stop at the
    /// same time.
    pub(crate) async fn remove_all(&mut self, reason: &ExitReason) {
        if let Some(factory) = &self.factory {
            self.stop_range(Key::MIN..=Key::MAX, factory.spec.shutdown, self.final_urgency()).await;
        }
        let mut are_killed = false;
        while let Some(key) = self.entries.last_key_value().map(|(key, _)| *key) {
            // The earlier children must not work on while the end of this one is awaited.
            if !are_killed && self.shared.lifecycle.asked_to_stop() == Some(Urgency::AtOnce) {
                are_killed = true;
                for entry in self.entries.values_mut().rev().filter(|entry| entry.state == ChildState::Running) {
                    entry.driver.kill();
                }
            }
            self.stop_child(key, self.final_urgency()).await;
            self.remove(key, reason);
        }
    }

    /// Waits for the next event: a child that has ended, a restart that is due, or a command.
    async fn next(&mut self) -> Event<S> {
        poll_fn(|cx| {
            if self.has_node_closed(cx) {
                self.shared.ask_to_stop(Urgency::AtOnce);
                return Poll::Ready(Event::Command(Command::End));
            }
            // Handle ended children before commands, so that replies show the current state.
            while self.woken.listen(Some(cx.waker())) > 0
                && let Some(key) = self.woken.pop()
            {
                if let Some(event) = self.poll_child(key) {
                    return Poll::Ready(event);
                }
            }
            match self.commands.poll_recv(cx) {
                Poll::Ready(Some(command)) => Poll::Ready(Event::Command(command)),
                // `self.shared` holds a sender, so the channel stays open while the supervisor runs.
                Poll::Ready(None) | Poll::Pending => Poll::Pending,
            }
        })
        .await
    }

    /// Polls a child that has woken the supervisor.
    fn poll_child(&mut self, key: Key) -> Option<Event<S>> {
        let waker = self.entries.get(&key)?.waker.for_poll();
        if self.is_held_up(key) {
            self.held_up.insert(key);
            return None;
        }
        let entry = self.entries.get_mut(&key)?;
        let cx = &mut Context::from_waker(&waker);
        match (entry.state, entry.past.as_mut().and_then(|past| past.retry.as_mut())) {
            (ChildState::Running, _) => match entry.driver.poll_ended(cx) {
                Poll::Ready(reason) => Some(Event::Ended(key, reason)),
                Poll::Pending => None,
            },
            (ChildState::Waiting, Some(retry)) => retry.as_mut().poll(cx).is_ready().then_some(Event::Retry(key)),
            _ => None,
        }
    }

    /// Returns `true` if this child's restart has to be put off, because its start needs an earlier sibling that is
    /// down. The supervisor starts one child at a time, so it could not restart that sibling while the start waits.
    fn is_held_up(&self, key: Key) -> bool {
        let Some(entry) = self.entries.get(&key).filter(|entry| entry.state == ChildState::Waiting) else {
            return false;
        };
        let needed = entry.driver.needed_to_start();
        let earlier = needed.iter().filter_map(|name| self.by_name.get(name)).filter(|sibling| **sibling < key);
        earlier.filter_map(|sibling| self.entries.get(sibling)).any(ChildEntry::is_down)
    }

    /// Handles a child that has ended by itself. Returns a reason if the supervisor has to end, too.
    fn ended(&mut self, key: Key, reason: ExitReason) -> Option<ExitReason> {
        let entry = self.entries.get_mut(&key)?;
        entry.past().last_exit = Some(reason.clone());
        let ended_by = EndedBy::Itself { reason: &reason, wants_restart: entry.driver.wants_restart() };
        let after = entry.spec.restart.after(&ended_by);
        if after == AfterEnd::Restart {
            return self.crashed(key, &reason);
        }
        let name = entry.name(key);
        let is_significant = entry.spec.is_significant;
        self.retire(key, &reason, after);
        let ends = is_significant
            && match self.auto_shutdown {
                AutoShutdown::Never => false,
                AutoShutdown::AnySignificant => true,
                AutoShutdown::AllSignificant => !self.has_significant_child(),
            };
        if !ends {
            return None;
        }
        Some(ExitReason::new(Exit::Shutdown, format_args!("its significant child `{name}` has ended")))
    }

    /// Returns `true` if a significant child has not stopped. The search goes on where the last one has ended, so that it
    /// does not pass the same stopped children again and again.
    fn has_significant_child(&mut self) -> bool {
        let mut entries = self.entries.range(self.significant..).chain(self.entries.range(..self.significant));
        let found = entries.find(|(_, entry)| entry.spec.is_significant && entry.state != ChildState::Stopped);
        if let Some((key, _)) = found {
            self.significant = *key;
        }
        found.is_some()
    }

    /// Schedules the restart of a child. Returns a reason if there have been too many restarts.
    fn crashed(&mut self, key: Key, reason: &ExitReason) -> Option<ExitReason> {
        let now = now();
        let allows = self.intensity.allows(now);
        let random = self.random();
        let words = self.intensity.in_words();
        self.wait(key, ChildState::Waiting);
        let entry = self.entries.get_mut(&key)?;
        if !allows {
            return Some(ExitReason::new(Exit::Escalated, words).caused_by(&of_child(&entry.name(key), reason)));
        }
        let started = entry.started;
        let backoff = entry.spec.backoff;
        let past = entry.past();
        // A child that has run for longer than its last pause starts its backoff afresh.
        if now.saturating_duration_since(started) > past.pause {
            past.crashes = 0;
        }
        past.crashes = past.crashes.saturating_add(1);
        past.pause = backoff.pause(past.crashes, random);
        past.retry = Some(if past.pause.is_zero() {
            Box::pin(std::future::ready(()))
        } else {
            self.system.sleep_until(later(now, past.pause))
        });
        std::task::Wake::wake_by_ref(&entry.waker);
        None
    }

    /// Restarts a waiting child, and the siblings that the strategy includes. Returns a reason if the supervisor has to
    /// end.
    async fn restart(&mut self, key: Key) -> Option<ExitReason> {
        self.entries.get_mut(&key)?.past().retry = None;
        let behind = (Bound::Excluded(key), Bound::Unbounded);
        let siblings: Vec<_> = match self.strategy {
            Strategy::OneForOne => Vec::new(),
            Strategy::OneForAll => self.entries.keys().copied().filter(|other| *other != key).collect(),
            Strategy::RestForOne => self.entries.range(behind).map(|(other, _)| *other).collect(),
        };
        for sibling in siblings.iter().rev() {
            self.stop_sibling(*sibling).await;
        }
        let mut all = siblings;
        all.push(key);
        all.sort_unstable();
        // All references exist before the first start, so that a child can refer to a later sibling.
        for key in &all {
            self.reserve(*key);
        }
        for key in all {
            let Some(entry) = self.entries.get_mut(&key).filter(|entry| entry.state != ChildState::Running) else {
                continue;
            };
            if self.shared.lifecycle.asked_to_stop().is_some() {
                return None;
            }
            entry.past().retry = None;
            entry.past().restarts += 1;
            if let Err(reason) = self.start_child(key).await {
                if let Some(entry) = self.entries.get_mut(&key) {
                    entry.past().last_exit = Some(reason.clone());
                }
                return self.crashed(key, &reason);
            }
        }
        None
    }

    /// Puts a child that has ended into `state` until its next start.
    pub(crate) fn wait(&mut self, key: Key, state: ChildState) {
        let Some(entry) = self.entries.get_mut(&key) else { return };
        entry.state = state;
        entry.forget_retry();
        if entry.spec.queued == Queued::Refused {
            entry.driver.refuse_calls();
        }
        self.show(key);
    }

    /// Stops a child because a sibling restarts. A temporary child is removed.
    async fn stop_sibling(&mut self, key: Key) {
        self.stop_child(key, Urgency::AfterMethod).await;
        let Some(entry) = self.entries.get_mut(&key) else { return };
        if entry.spec.restart.after(&EndedBy::Sibling) == AfterEnd::Remove {
            self.remove(key, &ExitReason::new(Exit::Shutdown, "its siblings were restarted"));
        } else {
            self.wait(key, ChildState::Waiting);
        }
    }

    /// Gives a child that is about to start its reference, if a sibling may ask for that.
    pub(crate) fn reserve(&mut self, key: Key) {
        if self.has_wired_child
            && let Some(entry) = self.entries.get_mut(&key)
        {
            entry.driver.reserve(&self.system);
            entry.driver.set_supervisor(&self.shared.lifecycle.waits);
            self.publish(key);
        }
    }

    /// Lets handles and siblings find a child by its name.
    fn publish(&self, key: Key) {
        if let Some(entry) = self.entries.get(&key)
            && let Some(name) = entry.found_by(key)
            && let Some(named) = Named::of(&*entry.driver)
        {
            self.shared.actors().insert(name, named);
        }
    }

    /// Starts a child, and waits until it runs. Fails if its start does, or if the supervisor is killed meanwhile.
    pub(crate) async fn start_child(&mut self, key: Key) -> Result<(), ExitReason> {
        self.reserve(key);
        let Some(entry) = self.entries.get_mut(&key) else { return Ok(()) };
        let stopped = self.shared.lifecycle.until_asked(Urgency::AtOnce);
        let started = either(entry.driver.start(&self.system), stopped).await;
        started.unwrap_or_else(|()| Err(ExitReason::new(Exit::Killed, "its supervisor was killed")))?;
        entry.driver.set_supervisor(&self.shared.lifecycle.waits);
        entry.state = ChildState::Running;
        entry.forget_retry();
        entry.started = now();
        std::task::Wake::wake_by_ref(&entry.waker);
        self.publish(key);
        self.show(key);
        Ok(())
    }

    /// Updates the child's report for tools, or removes the report if the child is gone.
    fn show(&self, key: Key) {
        let Some(entry) = self.entries.get(&key) else { return self.shared.shown.remove(key) };
        self.shared.shown.update(key, || {
            let ChildInfo { name, actor, state, restarts, last_exit, .. } = entry.info(key);
            let actor = if state == ChildState::Running { actor } else { None };
            let state = state.to_string();
            (ChildReport { name, actor, state, restarts, last_exit, supervisor: None }, entry.driver.below())
        });
    }

    /// Stops a running child within its time limit.
    pub(crate) async fn stop_child(&mut self, key: Key, urgency: Urgency) {
        let Some(entry) = self.entries.get_mut(&key).filter(|entry| entry.state == ChildState::Running) else { return };
        let shutdown = entry.spec.shutdown;
        self.stop_range(key..=key, shutdown, urgency).await;
        self.show(key);
    }

    /// Stops the running children with these keys at the same time.
    async fn stop_range(&mut self, keys: RangeInclusive<Key>, shutdown: Option<Shutdown>, urgency: Urgency) {
        let entries = self.entries.range_mut(keys).map(|(_, entry)| entry);
        let running = entries.filter(|entry| entry.state == ChildState::Running).collect();
        stop_children(&self.system, &self.shared.lifecycle, running, shutdown, urgency).await;
    }

    /// Adds a named child after the others, without starting it.
    pub(crate) fn insert(&mut self, child: Child<S>) -> Result<Key, ChildError> {
        let Child { name, spec, dispatcher, options, make } = child;
        if self.by_name.contains_key(&*name) {
            return Err(ChildError::NameTaken { name });
        }
        let name: Arc<str> = name.into();
        let mut driver = match make {
            Make::Alone(make) => make(),
            Make::Wired(make) => {
                self.has_wired_child = true;
                make(Siblings::new(self.shared.clone()))
            }
        };
        if let Some(options) = &options {
            driver.set_options(options).map_err(|reason| ChildError::not_started(&name, reason))?;
        }
        if let Some(dispatcher) = dispatcher.below(self.dispatcher.as_ref()) {
            driver.bind(dispatcher);
        }
        let key = self.enter(Some(name.clone()), Arc::new(spec), driver);
        self.by_name.insert(name, key);
        Ok(key)
    }

    /// Gives a child its key and its entry. Unlike `insert`, this does not list it by name.
    pub(crate) fn enter(&mut self, name: Option<Arc<str>>, spec: Arc<Spec>, driver: Box<dyn ChildDriver<S>>) -> Key {
        driver.set_supervisor(&self.shared.lifecycle.waits);
        let key = self.next_key;
        self.next_key += 1;
        let waker = self.woken.waker(key);
        // So that the child is polled for the first time.
        std::task::Wake::wake_by_ref(&waker);
        self.entries.insert(key, ChildEntry::new(name, spec, driver, waker, now()));
        key
    }

    /// Finds a child by its name. An unnamed child of a dynamic supervisor goes by its key, as a decimal number.
    pub(crate) fn named(&self, name: &str) -> Result<Key, ChildError> {
        let unnamed = || {
            let key = name.parse().ok()?;
            let is_unnamed = self.factory.is_some() && self.entries.get(&key).is_some_and(|entry| entry.name.is_none());
            is_unnamed.then_some(key)
        };
        self.by_name.get(name).copied().or_else(unnamed).ok_or_else(|| ChildError::Unknown { name: name.into() })
    }

    /// Ends the references of a child that is not restarted, and removes the child if it is temporary.
    pub(crate) fn retire(&mut self, key: Key, reason: &ExitReason, after: AfterEnd) {
        if after == AfterEnd::Remove {
            return self.remove(key, reason);
        }
        let Some(entry) = self.entries.get_mut(&key) else { return };
        entry.state = ChildState::Stopped;
        entry.forget_retry();
        entry.driver.end(reason);
        self.shared.actors().remove(&*entry.name(key));
        self.show(key);
    }

    /// Removes a child.
    pub(crate) fn remove(&mut self, key: Key, reason: &ExitReason) {
        let Some(mut entry) = self.entries.remove(&key) else { return };
        self.show(key);
        entry.driver.end(reason);
        if let Some(name) = entry.found_by(key) {
            self.by_name.remove(&name);
            self.shared.actors().remove(&name);
        }
    }

    /// Returns a number from 0 to 1. A simulated run can repeat it.
    fn random(&self) -> f64 {
        let mixed = self.system.mint_call_id().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (mixed >> 11) as f64 / (1_u64 << 53) as f64
    }
}

/// Returns the exit reason of a child, with its name in front.
///
/// The root cause keeps its text. Any other reason gets the name in its own text, so that the chain of causes does not
/// grow.
fn of_child(name: &str, reason: &ExitReason) -> ExitReason {
    if reason.causes().is_empty() {
        return ExitReason::new(reason.exit(), format_args!("child `{name}`")).caused_by(reason);
    }
    let link = ExitReason::new(reason.exit(), format_args!("child `{name}`: {}", reason.why()));
    reason.causes().iter().fold(link, |chain, cause| chain.caused_by(&ExitReason::new(cause.exit(), cause.why())))
}
