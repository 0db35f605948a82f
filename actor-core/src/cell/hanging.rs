//! Recognizes methods that hang, so that they neither pile up nor go unseen.
//!
//! A method runs on when its caller has left. A [`Finding`] is a sign that it *hangs*, and [`IfHanging`] says what follows.

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, Wake, Waker, ready},
    time::Duration,
};

use actor_wire::{FOR_EVER, Instant, LogLimit, after, later, lock, now};

use super::{ActorCell, CellCore};
use crate::{
    ActorSystem, CancelToken, MethodInfo,
    context::{
        header::Header,
        method_ending::{Caller, DelegatedReply, MethodEnding, ReplyLimit},
    },
    push_and_tidy,
    scheduler::deadline::Expiry,
    statistics::hanging_calls::Hang,
};

/// Follows the caller of a pending method, and then the method itself.
#[derive(Default)]
pub(crate) struct HangWatch {
    /// The end of the wait for the caller, and later the next time at which the method may hang.
    pub(crate) expiry: Expiry,
    /// For a method without a caller: when a caller would have left.
    waits_until: Option<Instant>,
    alone: Option<Box<Alone>>,
}

/// A pending method, as its watch sees it.
pub(crate) struct WatchedCall<'a, S: ActorSystem> {
    pub(crate) actor: &'a CellCore<S>,
    /// The cell whose calls may have to wait for the method.
    pub(crate) cell: &'a Weak<ActorCell<S>>,
    pub(crate) method: &'static MethodInfo,
    /// A local caller must have given up already.
    pub(crate) caller: Caller,
    pub(crate) cancel: Option<&'a CancelToken>,
    /// `None` for a plain message.
    pub(crate) times: Option<&'a Header>,
    pub(crate) if_hanging: IfHanging,
}

/// What is done about a method that hangs. One that is not dropped is also shown to tools.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum IfHanging {
    /// It is dropped after its caller's timeout. If a remote caller has left, it is also dropped when nothing wakes it.
    Drop,
    /// It is logged at those times. To drop it would leave its actor half changed.
    Warn,
    /// It may be a long job, so it is only logged, and not for its caller's timeout.
    WarnIfIdle,
    /// It has the option `complete`, which turns the log line off.
    Show,
}

/// Why a method seems to hang.
#[derive(Clone, Copy, PartialEq)]
enum Finding {
    /// It still runs the grace time after its caller's own timeout.
    Overdue,
    /// Nothing has woken it for the grace time.
    Idle,
    /// It is being woken, as by a loop that retries, while calls time out behind it.
    LetsCallsFail,
}

/// A method for which no caller waits.
struct Alone {
    since: Instant,
    /// When it hangs even if it is still being woken.
    overdue_at: Instant,
    woken_at: Instant,
    wakes: Arc<Wakes>,
    /// The time for which the timer was set.
    timer_at: Instant,
    /// Set while it hangs.
    hang: Option<Arc<Hang>>,
}

/// The waker of a method's own future. The task around it is also woken for other reasons.
struct Wakes {
    is_woken: AtomicBool,
    task: Mutex<Waker>,
}

impl IfHanging {
    #[inline]
    pub(crate) fn of_method(method: &MethodInfo, ending: MethodEnding, caller: Caller) -> Self {
        match (Self::of_reply(ending, caller), caller) {
            (Self::Drop, Caller::Remote) if method.is_exclusive() => Self::Warn,
            (Self::Drop, _) if method.is_exclusive() => Self::WarnIfIdle,
            (if_hanging, _) => if_hanging,
        }
    }

    /// Returns the rule for work that cannot change its actor's state.
    #[inline]
    fn of_reply(ending: MethodEnding, caller: Caller) -> Self {
        match (ending, caller) {
            (MethodEnding::Complete, _) => Self::Show,
            (MethodEnding::Cancellable, _) | (MethodEnding::Default, Caller::Absent) => Self::WarnIfIdle,
            (MethodEnding::Default, Caller::Local | Caller::Remote) => Self::Drop,
        }
    }

    fn follows_timeout(self) -> bool {
        matches!(self, Self::Drop | Self::Warn)
    }
}

impl HangWatch {
    /// Waits until the method has to be dropped.
    #[inline]
    pub(crate) fn poll<S: ActorSystem>(&mut self, call: &WatchedCall<'_, S>, cx: &mut Context<'_>) -> Poll<()> {
        if self.alone.is_none() {
            ready!(self.poll_caller(call, cx));
            self.begin_alone(call);
            // The method has to get the waker that notes its wakes.
            cx.waker().wake_by_ref();
        }
        self.poll_alone(call, cx)
    }

    /// Returns the waker with which `task` has to poll the method, once no caller waits for that.
    #[inline]
    pub(crate) fn method_waker(&self, task: &Waker) -> Option<Waker> {
        let wakes = &self.alone.as_ref()?.wakes;
        lock(&wakes.task).clone_from(task);
        Some(wakes.clone().into())
    }

    /// Waits until the caller has left. A method without one gets the time of a call.
    #[inline]
    fn poll_caller<S: ActorSystem>(&mut self, call: &WatchedCall<'_, S>, cx: &mut Context<'_>) -> Poll<()> {
        let system = &call.actor.system;
        let end = match call.caller {
            Caller::Local => return Poll::Ready(()),
            Caller::Remote if call.cancel.is_some_and(|cancel| cancel.poll(cx.waker())) => return Poll::Ready(()),
            Caller::Remote => call.times.and_then(Header::reply_deadline),
            // A method in a round gets a waker if it waits.
            Caller::Absent if cx.waker().will_wake(Waker::noop()) => None,
            Caller::Absent => Some(*self.waits_until.get_or_insert_with(|| after(system.settings().call_timeout))),
        };
        end.map_or(Poll::Pending, |end| self.expiry.poll(system, end, cx))
    }

    #[cold]
    fn begin_alone<S: ActorSystem>(&mut self, call: &WatchedCall<'_, S>) {
        if let Some(cancel) = call.token_of_shutdown()
            && let Some(statistics) = call.actor.system.statistics()
        {
            push_and_tidy(&mut lock(&statistics.hanging.abandoned), cancel.clone(), CancelToken::is_in_use);
        }
        let now = now();
        let overdue_at = match call.times {
            Some(times) if call.if_hanging.follows_timeout() => later(times.own_end(), call.time_after_timeout(times)),
            _ => later(now, FOR_EVER),
        };
        self.expiry = Expiry::Passed;
        self.alone = Some(Box::new(Alone {
            since: now,
            overdue_at,
            woken_at: now,
            wakes: Arc::new(Wakes { is_woken: AtomicBool::new(false), task: Mutex::new(Waker::noop().clone()) }),
            timer_at: now,
            hang: None,
        }));
    }

    #[cold]
    fn poll_alone<S: ActorSystem>(&mut self, call: &WatchedCall<'_, S>, cx: &mut Context<'_>) -> Poll<()> {
        let Some(alone) = &mut self.alone else { return Poll::Pending };
        if call.token_of_shutdown().is_some_and(|cancel| cancel.poll_abort(cx.waker())) {
            return Poll::Ready(());
        }
        if alone.wakes.is_woken.swap(false, Relaxed) {
            alone.woken_at = now();
            if call.lets_calls_fail(alone) {
                call.report(alone, Finding::LetsCallsFail);
            } else if alone.woken_at < alone.overdue_at {
                alone.hang = None;
            }
        }
        loop {
            // Wakes only put this time off, so the timer is not set again for each of them.
            let idle_at = later(alone.woken_at, call.time_to_finish());
            let is_idle_news = alone.hang.is_none() || call.is_dropped_for(Finding::Idle);
            let (due, finding) = if is_idle_news && idle_at < alone.overdue_at {
                (idle_at, Finding::Idle)
            } else if alone.hang.is_none() || call.is_dropped_for(Finding::Overdue) {
                (alone.overdue_at, Finding::Overdue)
            } else {
                return Poll::Pending;
            };
            if matches!(self.expiry, Expiry::Passed) || due < alone.timer_at {
                self.expiry = Expiry::Timer(call.actor.system.sleep_until(due));
                alone.timer_at = due;
            }
            ready!(self.expiry.poll_timer(cx));
            if alone.timer_at < due {
                continue;
            }
            if call.is_dropped_for(finding) {
                call.log(finding);
                return Poll::Ready(());
            }
            call.report(alone, finding);
        }
    }
}

impl<S: ActorSystem> WatchedCall<'_, S> {
    /// Returns the token by which a shutdown ends the call of a peer.
    fn token_of_shutdown(&self) -> Option<&CancelToken> {
        if self.caller == Caller::Remote && self.if_hanging.follows_timeout() { self.cancel } else { None }
    }

    /// Returns the grace time, or the timeout that the method has declared if that is longer.
    fn time_to_finish(&self) -> Duration {
        self.actor.system.settings().time_to_finish().max(self.method.timeout().unwrap_or_default())
    }

    /// Returns for how long the method may run after its caller's own timeout. It never hangs within the timeout that it has declared.
    fn time_after_timeout(&self, times: &Header) -> Duration {
        let grace = self.actor.system.settings().time_to_finish();
        let declared = self.method.timeout().unwrap_or_default();
        if times.own_timeout().saturating_add(grace) < declared { declared } else { grace }
    }

    /// A local caller that leaves early has chosen to, so its method keeps the whole time.
    fn is_dropped_for(&self, finding: Finding) -> bool {
        let counts = finding == Finding::Overdue || (finding == Finding::Idle && self.caller == Caller::Remote);
        counts && self.if_hanging == IfHanging::Drop
    }

    /// Returns the cell in whose mailbox calls wait for the method.
    fn queue(&self) -> Option<Arc<ActorCell<S>>> {
        let cell = self.cell.upgrade()?;
        Some(cell.owner().and_then(|owner| owner.front()).unwrap_or(cell))
    }

    /// Returns `true` if the method has been alone for the grace time, and a queued call has been given up within that time.
    fn lets_calls_fail(&self, alone: &Alone) -> bool {
        let Some(recently) = alone.woken_at.checked_sub(self.time_to_finish()) else { return false };
        alone.since <= recently && self.queue().is_some_and(|queue| queue.has_lost_call(recently))
    }

    /// Shows a method that is not dropped to tools, unless it is shown already. Logs it, unless its drop will do that.
    fn report(&self, alone: &mut Alone, finding: Finding) {
        if alone.hang.is_some() {
            return;
        }
        if self.if_hanging != IfHanging::Drop {
            self.log(finding);
        }
        let queue = self.queue();
        let actor = queue.as_ref().map_or(&self.actor.id, |queue| &queue.id).to_string();
        let (queue, since) = (queue.as_ref().map_or_else(Weak::new, Arc::downgrade), alone.since);
        let has_queue = move || queue.upgrade().is_some_and(|queue| queue.has_kept_waiting(since));
        let hang = alone.hang.insert(Arc::new(Hang { actor, method: self.method, has_queue: Box::new(has_queue) }));
        if let Some(statistics) = self.actor.system.statistics() {
            statistics.hanging.add(hang);
        }
    }

    /// Logs the method, once a minute.
    fn log(&self, finding: Finding) {
        static WITHOUT_STATISTICS: LogLimit = LogLimit::new();
        let advice = match self.if_hanging {
            IfHanging::Drop => {
                "so it is dropped; give its call a longer `timeout`, mark it `complete` to let it finish, or \
                 `cancellable` to end it with its caller"
            }
            IfHanging::Warn => {
                "and holds up its actor; give its waits a timeout, or mark it `cancellable` to end it with its caller"
            }
            IfHanging::WarnIfIdle => {
                "and may hang; it is not dropped, so give its waits a timeout, or mark it `complete` if it is a long job"
            }
            IfHanging::Show => return,
        };
        let name = self.method.name();
        let lines = self.actor.system.statistics().map_or(&WITHOUT_STATISTICS, |statistics| &statistics.hanging.lines);
        let Some(line) = lines.admit(name) else { return };
        let time = self.time_to_finish();
        let finding = match (finding, self.times) {
            (Finding::Overdue, Some(times)) => {
                format!("still runs {:?} after its caller's timeout", self.time_after_timeout(times))
            }
            (Finding::LetsCallsFail, _) => format!("has run for {time:?} without a caller while queued calls time out"),
            _ if self.if_hanging.follows_timeout() => {
                format!("still runs {time:?} after its caller has left and it was last woken")
            }
            _ => format!("has not been woken for {time:?}"),
        };
        tracing::warn!(target: "distributed_actor", actor = %self.actor.id, skipped = line.skipped, "`{name}` {finding}, {advice}");
    }
}

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Relaxed);
        // Not under the lock, because a waker may run any code.
        let task = lock(&self.task).clone();
        task.wake();
    }
}

/// The watch of a delegated reply, which holds up no other call of its actor.
pub(super) struct ReplyWatch<S: ActorSystem> {
    actor: CellCore<S>,
    reply: DelegatedReply,
    watch: HangWatch,
}

impl<S: ActorSystem> ReplyWatch<S> {
    pub(super) fn boxed(actor: &CellCore<S>, reply: DelegatedReply) -> Box<dyn ReplyLimit> {
        Box::new(Self { actor: actor.clone(), reply, watch: HangWatch::default() })
    }
}

impl<S: ActorSystem> ReplyLimit for ReplyWatch<S> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let DelegatedReply { method, ending, caller, ref cancel, ref times } = self.reply;
        let call = WatchedCall {
            actor: &self.actor,
            cell: &Weak::new(),
            method,
            caller,
            cancel: cancel.as_ref(),
            times: Some(times),
            if_hanging: IfHanging::of_reply(ending, caller),
        };
        self.watch.poll(&call, cx)
    }

    fn reply_waker(&self, task: &Waker) -> Option<Waker> {
        self.watch.method_waker(task)
    }
}
