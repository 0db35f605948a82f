//! Hooks: methods that run when an actor starts or stops, or when an actor that it watches has ended.

use std::{
    error::Error,
    fmt,
    future::poll_fn,
    mem,
    pin::pin,
    sync::Arc,
    task::{Poll, Waker},
    time::Duration,
};

use actor_wire::{OnDrop, drop_safely, now_or_never};
use tokio::sync::watch;

use super::{context::panicked_in, tasks::contained};
use crate::{
    ActorRef, ActorSystem, BoxFuture, CallScope, Callable, CancelToken, Context, DistributedActor, Exit, ExitReason,
    Settings, Terminated, catch_panic,
    cell::{ActorCell, ActorType, CellState, Job, access::TypedActor, enqueue::Stop, named::WeakNamed},
    context::frame::{MethodFrame, within},
    scheduler::{deadline::within_limit, next_task::begin_long_method},
    system::abilities,
};

/// The return type of a method under `#[on_start]`: nothing, or a `Result` of nothing.
#[diagnostic::on_unimplemented(
    message = "a method under `#[on_start]` returns nothing, or a `Result` of nothing",
    label = "write `Result<(), E>`, where `E` is an error or a text"
)]
pub trait StartOutcome {
    /// Converts the returned value to a result.
    ///
    /// # Errors
    /// The reason why the actor has not started.
    fn outcome(self) -> Result<(), ExitReason>;
}

impl StartOutcome for () {
    fn outcome(self) -> Result<(), ExitReason> {
        Ok(())
    }
}

impl<E: Into<Box<dyn Error + Send + Sync>>> StartOutcome for Result<(), E> {
    fn outcome(self) -> Result<(), ExitReason> {
        self.map_err(|error| ExitReason::of_error(Exit::StartFailed, &*error.into()))
    }
}

/// An actor with a method under `#[on_terminated]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no method under `#[on_terminated]`",
    label = "needs a method to call when the other actor ends",
    note = "add `#[on_terminated] fn ended(&mut self, who: ActorId, how: Terminated)`, or await `ctx.watch(..)` instead"
)]
pub trait TerminationHandler {}

/// An actor with a method under `#[on_reminder]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no method under `#[on_reminder]`",
    label = "needs a method to call at that time",
    note = "add `#[on_reminder] fn reminded(&mut self, name: &str)`"
)]
pub trait ReminderHandler {}

/// A handle to a monitor, which reports the end of another actor to a method under `#[on_terminated]`.
#[derive(Clone)]
pub struct Monitor(CancelToken);

impl Monitor {
    /// Stops the monitor. A report that is already queued is still delivered.
    ///
    /// Dropping a monitor does not stop it.
    pub fn cancel(&self) {
        self.0.cancel();
    }
}

impl fmt::Debug for Monitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Monitor")
    }
}

/// Returns the job that starts an actor: the first one in its mailbox.
pub(crate) fn start<A: DistributedActor>() -> Box<Job<A::System>> {
    unattended(|actor: &mut A, context| {
        Box::pin(async move {
            run_start(actor, context).await;
        })
    })
}

/// Runs the start hook. Returns `false` if the actor could not start; it then ends.
pub(crate) async fn run_start<A: DistributedActor>(actor: &mut A, context: &Context<A>) -> bool {
    let settings = context.system().settings();
    let limit = context.me.0.upgrade().map_or(settings.hook_time_max, |me| me.hook_time_max());
    let unless_returned = OnDrop(|| {
        if std::thread::panicking() {
            note_start_failure(context, &panicked_in(ON_START));
        }
    });
    set_starting(context, true);
    let started = within_limit(context.system(), limit, named(ON_START, context, actor.__on_start(context))).await;
    set_starting(context, false);
    mem::forget(unless_returned);
    let reason = match started {
        Some(Ok(())) => return true,
        Some(Err(reason)) => reason,
        None => ExitReason::new(
            Exit::StartFailed,
            format_args!("it did not start within {} ms (see `{}`)", limit.as_millis(), name_of_limit(settings)),
        ),
    };
    note_start_failure(context, &reason);
    context.end(reason);
    false
}

/// Returns the setting by which the program can give hooks more time.
fn name_of_limit(settings: &Settings) -> &'static str {
    if settings.is_standalone { "SpawnOptions::call_timeout" } else { "Limits::hook_time_max" }
}

/// Records whether the start hook is running. A restarted actor's joins during that hook take over those of its earlier
/// states: see `StartJoins`.
fn set_starting<A: Callable>(context: &Context<A>, is_starting: bool) {
    if let Some(me) = context.me.0.upgrade() {
        me.set_starting(is_starting);
    }
}

/// Keeps the reason in the cell, so that callers learn why the actor could not start, unless it may be restarted.
fn note_start_failure<A: Callable>(context: &Context<A>, reason: &ExitReason) {
    if let Some(me) = context.me.0.upgrade() {
        me.note_start_failure(reason);
    }
}

/// What a stop hook needs of its actor, whose cell may be gone when it runs.
pub(crate) struct StopHookRun<S: ActorSystem> {
    actor: Arc<WeakNamed<S>>,
    actor_type: &'static ActorType<S>,
    limit: Duration,
    /// Set if a shutdown has to wait longer than for other hooks.
    _long: Option<watch::Receiver<()>>,
}

impl<S: ActorSystem> StopHookRun<S> {
    pub(crate) fn of(cell: &ActorCell<S>) -> Self {
        let settings = cell.system.settings();
        let limit = cell.hook_time_max();
        let long = match &settings.pool {
            Some(pool) if limit > settings.hook_time_max => {
                Some(pool.long_hooks.get_or_init(watch::Sender::default).subscribe())
            }
            _ => None,
        };
        Self { actor: Arc::new(WeakNamed::of(cell)), actor_type: cell.actor_type, limit, _long: long }
    }

    /// Runs the hook until `given_up` returns `true`. An actor that could not start skips the hook, unless its type has
    /// `stops_always`.
    pub(crate) async fn run(self, state: &mut CellState<S>, given_up: &(dyn Fn(&Waker) -> bool + Sync)) {
        let actor = &self.actor.core;
        let actor_type = self.actor_type;
        let reason = state.exit_reason().unwrap_or_else(|| ExitReason::new(Exit::Stopped, "it was stopped"));
        // A hook under `#[on_stop(always)]` gets its first poll even if the actor was killed.
        let mut has_to_begin = actor_type.stops_always;
        if has_to_begin {
            // Mark the hook as run. Otherwise `finish` would run it again, through `stop_anyway`.
            state.shared().stop_hook.get_or_init(|| ());
        }
        let Some(on_stop) = actor_type.on_stop else { return };
        if !has_to_begin && reason.exit() == Exit::StartFailed {
            return;
        }
        let mut hook = on_stop(&mut *state.actor, &reason);
        let mut frame = MethodFrame::from(Some(self.scope()));
        let guarded = poll_fn(|cx| {
            let is_given_up = given_up(cx.waker());
            // The panic hook has reported a panic; the actor ends all the same.
            let mut polled = Poll::Ready(());
            if mem::take(&mut has_to_begin) || !is_given_up {
                let _hook = begin_long_method();
                drop(within(&mut frame, || catch_panic(|| polled = hook.as_mut().poll(cx))));
            }
            if is_given_up { Poll::Ready(()) } else { polled }
        });
        let limit = self.limit;
        if within_limit(&actor.system, limit, guarded).await.is_none() {
            tracing::warn!(
                target: "distributed_actor",
                "the method of actor {} under `#[on_stop]` was cut short after {limit:?} (see `{}`)",
                actor.id,
                name_of_limit(actor.system.settings())
            );
        }
        // Dropping an unfinished hook may panic, too.
        drop_safely(hook);
    }

    /// Returns the hook's scope, by which an end that waits for this actor sees what the hook waits for.
    fn scope(&self) -> CallScope {
        let actor = self.actor.clone();
        if actor.is_child {
            CallScope::of_childs_stop_hook(actor.core.system.mint_call_id(), actor)
        } else {
            CallScope::of_stop_hook(actor)
        }
    }
}

/// Runs the method under `#[on_stop(always)]` of an actor that does not stop in order, and then ends the actor.
#[cold]
pub(crate) fn stop_anyway<S: ActorSystem>(cell: Arc<ActorCell<S>>, mut state: Box<CellState<S>>, how: Terminated) {
    /// Ends the actor, also if its runtime ends before the hook does.
    struct FinishOnDrop<S: ActorSystem>(Arc<ActorCell<S>>, Option<Box<CellState<S>>>, Terminated);
    impl<S: ActorSystem> Drop for FinishOnDrop<S> {
        fn drop(&mut self) {
            self.0.finish(self.1.take(), self.2.clone());
        }
    }

    cell.return_messages(&mut state);
    // Only sets `is_stopping`, because the state is here.
    cell.mailbox.stop(Stop::AfterCurrent);
    if !cell.may_return() {
        cell.refuse_waiting();
    }
    let outside = cell.listeners.get().and_then(|listeners| listeners.link_state().links.outside_reason());
    if let Some(reason) = outside {
        state.shared().note_exit(reason);
    } else if how != Terminated::Stopped {
        state.shared().note_exit(ExitReason::from(&how));
    }
    let mut ending = FinishOnDrop(cell.clone(), Some(state), how);
    let mut stopping: BoxFuture<'static, ()> = Box::pin(async move {
        if let FinishOnDrop(cell, Some(state), _) = &mut ending {
            StopHookRun::of(cell).run(state, &|waker| cell.mailbox.poll_stop_now(waker)).await;
        }
    });
    // A hook without an await needs no task, and so runs even while the runtime shuts down.
    if now_or_never(stopping.as_mut()).is_none() {
        cell.run_task(stopping);
    }
}

impl<A: DistributedActor> Context<A> {
    /// Calls this actor's method under `#[on_terminated]` once, when `other` has ended. If it has ended already, the
    /// method is called at once.
    ///
    /// Several monitors of one actor each cause a call. A monitor keeps neither actor alive. It ends with this actor's
    /// state: a restarted actor gets no reports from earlier monitors.
    ///
    #[doc = include_str!("../examples/monitor.md")]
    pub fn monitor<B: Callable<System = A::System> + ?Sized>(&self, other: &ActorRef<B>) -> Monitor
    where
        // Here and not on the impl, so that rustc reports what is missing.
        A: TerminationHandler,
    {
        let ended = other.terminated();
        let id = other.id().clone();
        let me = self.me.clone();
        let state = self.state_mark();
        Monitor(self.spawn_task(async move {
            let how = ended.await;
            if abilities::is_unwatched(&how) {
                return abilities::warn_of_unwatched("monitor", &id, &how);
            }
            let Some(me) = me.0.upgrade() else { return };
            let resumes = me.resumes_after_panic();
            me.notify(unattended(move |actor: &mut A, context| {
                if state.has_ended() {
                    return Box::pin(async {});
                }
                let hook: BoxFuture<'_, ()> = Box::pin(actor.__on_terminated(context, id, how));
                if resumes { despite_panic(hook) } else { Box::pin(named("on_terminated", context, hook)) }
            }));
        }))
    }
}

pub(super) const ON_START: &str = "on_start";

/// Returns the output of `run`. If it panics, the actor's exit reason names the hook.
pub(crate) async fn named<A: DistributedActor, T>(
    hook: &'static str,
    context: &Context<A>,
    run: impl Future<Output = T>,
) -> T {
    let mut run = pin!(run);
    poll_fn(|cx| {
        // The guard is dropped only if the poll panics.
        let unless_done = OnDrop(|| context.panics_in(hook));
        let polled = run.as_mut().poll(cx);
        mem::forget(unless_done);
        polled
    })
    .await
}

/// Runs a hook whose panic does not end its actor. The panic hook reports it.
pub(crate) fn despite_panic(hook: BoxFuture<'_, ()>) -> BoxFuture<'_, ()> {
    Box::pin(async move { drop(contained(hook).await) })
}

/// Creates a job without a waiting caller, which is not reported as a dead letter if it does not run.
pub(crate) fn unattended<A: DistributedActor>(
    begin: impl for<'a> FnOnce(&'a mut A, &'a Context<A>) -> BoxFuture<'a, ()> + Send + 'static,
) -> Box<Job<A::System>> {
    Job::unattended(move |actor| {
        let (actor, context) = TypedActor::<A>::open(actor);
        begin(actor, context)
    })
}
