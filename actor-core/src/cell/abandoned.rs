//! What becomes of a method whose caller has given up.
//!
//! By default it runs to its end. So that calls which hang do not pile up, a method of a remote caller gets only a limited time
//! for that.

use std::{
    future::poll_fn,
    task::{Context, Poll, ready},
    time::Duration,
};

use actor_wire::{Instant, LogLimit, after, lock};

use crate::{
    ActorSystem, BoxFuture, CancelToken, MethodInfo, context::method_ending::RemoteCaller, push_and_tidy,
    scheduler::deadline::Expiry,
};

/// Follows a remote caller, and then the time that its method has to finish.
#[derive(Default)]
pub(crate) struct CallerWatch {
    /// The caller's deadline, and later the end of that time.
    pub(crate) expiry: Expiry,
    stage: Stage,
}

#[derive(Default, Clone, Copy, PartialEq)]
enum Stage {
    #[default]
    Waiting,
    Left,
    /// The time is over, and the method was not dropped.
    Reported,
}

/// What is done about a method that hangs.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum IfHanging {
    Drop,
    /// The method would leave its actor half changed.
    Warn,
}

impl CallerWatch {
    /// Waits until the caller has left. The first arguments are those of a [`RemoteCaller`].
    #[inline]
    pub(crate) fn poll_caller(
        &mut self,
        cancel: &CancelToken,
        waits_until: Option<Instant>,
        method: &MethodInfo,
        system: &impl ActorSystem,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        if self.stage != Stage::Waiting {
            return Poll::Ready(());
        }
        if !cancel.poll(cx.waker()) {
            let Some(end) = waits_until else { return Poll::Pending };
            ready!(self.expiry.poll(system, end, cx));
        }
        self.stage = Stage::Left;
        if let Some(statistics) = system.statistics() {
            push_and_tidy(&mut lock(&statistics.abandoned.tokens), cancel.clone(), CancelToken::is_in_use);
        }
        self.expiry = Expiry::Timer(system.sleep_until(after(time_to_finish(method, system))));
        Poll::Ready(())
    }

    /// Waits until `method`, whose caller has left, has to be dropped.
    #[cold]
    pub(crate) fn poll_limit(
        &mut self,
        cancel: &CancelToken,
        method: &'static MethodInfo,
        if_hanging: IfHanging,
        system: &impl ActorSystem,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        if cancel.poll_abort(cx.waker()) {
            return Poll::Ready(());
        }
        if self.stage == Stage::Reported {
            return Poll::Pending;
        }
        ready!(self.expiry.poll_timer(cx));
        report(system, method, if_hanging);
        if if_hanging == IfHanging::Warn {
            self.stage = Stage::Reported;
            return Poll::Pending;
        }
        Poll::Ready(())
    }
}

/// Returns a future that completes when a delegated reply of `method` has to be dropped.
pub(crate) fn limit_reply<S: ActorSystem>(
    system: S,
    method: &'static MethodInfo,
    caller: RemoteCaller,
) -> BoxFuture<'static, ()> {
    let mut watch = CallerWatch::default();
    Box::pin(poll_fn(move |cx| {
        ready!(watch.poll_caller(&caller.cancel, caller.waits_until, method, &system, cx));
        watch.poll_limit(&caller.cancel, method, IfHanging::Drop, &system, cx)
    }))
}

/// Returns for how long a method may run after its caller has left. One that has declared a longer timeout does not hang within that.
fn time_to_finish(method: &MethodInfo, system: &impl ActorSystem) -> Duration {
    system.settings().time_to_finish().max(method.timeout().unwrap_or_default())
}

/// Logs a method that hangs, once a minute for each method.
fn report(system: &impl ActorSystem, method: &'static MethodInfo, if_hanging: IfHanging) {
    static WITHOUT_STATISTICS: LogLimit = LogLimit::new();
    let lines = system.statistics().map_or(&WITHOUT_STATISTICS, |statistics| &statistics.abandoned.lines);
    let Some(line) = lines.admit(method.name()) else { return };
    let time = time_to_finish(method, system);
    let consequence = match if_hanging {
        IfHanging::Drop => "so it is dropped; mark it `complete` to let it finish, or",
        IfHanging::Warn => "and holds up its actor; give its waits a timeout, or mark it",
    };
    tracing::warn!(
        target: "distributed_actor",
        skipped = line.skipped,
        "`{}` still runs {time:?} after its caller has left, {consequence} `cancellable` to end it with its caller",
        method.name()
    );
}
