//! Hooks: methods that run when an actor starts or stops, or when an actor that it watches has ended.

use std::{error::Error, fmt, future::poll_fn, mem::DropGuard, pin::pin};

use crate::{
    ActorRef, ActorSystem, BoxFuture, Callable, CancelToken, Context, DistributedActor, Exit, ExitReason,
    cell::{Job, access::TypedActor, panics::despite_panic, stop_hook::name_of_limit},
    scheduler::deadline::within_limit,
    system::{HookStage, abilities, context_state::panicked_in},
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
    let unless_returned = DropGuard::new((), |()| {
        if std::thread::panicking() {
            note_start_failure(context, &panicked_in(ON_START));
        }
    });
    set_starting(context, true);
    let started = within_limit(context.system(), limit, named(ON_START, context, actor.__on_start(context))).await;
    set_starting(context, false);
    DropGuard::dismiss(unless_returned);
    let reason = match started {
        Some(Ok(())) => {
            if A::HAS_ON_STOP {
                context.shared().set_hook_stage(HookStage::Started);
            }
            return true;
        }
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
        let unless_done = DropGuard::new((), |()| context.panics_in(hook));
        let polled = run.as_mut().poll(cx);
        DropGuard::dismiss(unless_done);
        polled
    })
    .await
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
