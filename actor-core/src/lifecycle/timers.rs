//! Timers: delayed and periodic work of an actor.

use std::{
    fmt,
    future::poll_fn,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use actor_wire::{after, lock, now};

use crate::{
    ActorSystem, Callable, CancelToken, Context, DistributedActor, Local, Never, SystemError,
    call::{parts::Purpose, reply_cell::ReplyCell},
    later,
};

/// Delayed or periodic work of an actor.
///
#[doc = include_str!("../examples/timer.md")]
#[derive(Clone)]
pub struct Timer(pub(super) CancelToken);

impl Timer {
    /// Cancels the work, unless it is in the actor's queue already. Dropping a timer changes nothing.
    pub fn cancel(&self) {
        self.0.cancel();
    }
}

impl fmt::Debug for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Timer")
    }
}

impl<A: DistributedActor> Context<A> {
    /// Runs `run` on the actor's state after `delay`, when the actor's turn comes.
    ///
    /// The usual timer is [`call_after`](Self::call_after). Use this one for a small change that deserves no method.
    ///
    /// The timer does not keep the actor alive. It ends with the actor, or with its state if that is replaced. It
    /// does not keep an entity loaded either, and ends when that is unloaded.
    ///
    #[doc = include_str!("../examples/after.md")]
    pub fn after(&self, delay: Duration, run: impl FnOnce(&mut A, &Context<A>) + Send + 'static) -> Timer {
        let mut run = Some(run);
        self.tick(after(delay), None, move |actor, context| {
            if let Some(run) = run.take() {
                run(actor, context);
            }
        })
    }

    /// Runs `run` on the actor's state once every `period`. The first run is one period from now.
    ///
    /// The usual timer is [`call_every`](Self::call_every). Use this one for a small change that deserves no method.
    ///
    /// If the actor is late, or the work takes longer than a period, the missed runs are skipped: the work is never
    /// queued twice.
    ///
    #[doc = include_str!("../examples/every.md")]
    pub fn every(&self, period: Duration, run: impl FnMut(&mut A, &Context<A>) + Send + 'static) -> Timer {
        self.tick(after(period), Some(period), run)
    }

    fn tick(
        &self,
        first: Instant,
        period: Option<Duration>,
        mut run: impl FnMut(&mut A, &Context<A>) + Send + 'static,
    ) -> Timer {
        let cancel = CancelToken::new();
        self.keep_token(cancel.clone());
        let (system, me, token) = (self.system().clone(), self.me.clone(), cancel.clone());
        let state = self.state_mark();
        let run = Arc::new(Mutex::new(move |actor: &mut A, context: &Context<A>| {
            if !state.has_ended() {
                run(actor, context);
            }
        }));
        let ticks = async move {
            let mut next = Some(first);
            while let Some(at) = next {
                if token.or_cancelled(system.sleep_until(at)).await.is_none() {
                    break;
                }
                let run = run.clone();
                let tick = move |actor: &mut A, context: &Context<A>| lock(&run)(actor, context);
                // The timer does not keep the actor alive while it waits. Queued work does.
                let Some(ran) = me.upgrade().map(|me| me.run_in_turn(Purpose::Timer, tick)) else { break };
                if ran.await.is_err() {
                    break;
                }
                next = period.map(|period| next_tick(at, period));
            }
            // The context can forget this timer.
            token.cancel();
        };
        drop(self.system().execute(Box::pin(ticks)));
        Timer(cancel)
    }
}

impl<A: ?Sized + Callable> Local<A> {
    /// Queues `run`, however full the mailbox is. The result waits until it has run, and does not keep the actor alive.
    pub(crate) fn run_in_turn<F: FnOnce(&mut A, &A::Context) + Send + 'static>(
        &self,
        purpose: Purpose,
        run: F,
    ) -> impl Future<Output = Result<(), SystemError>> + use<A, F> {
        let cell = Arc::new(ReplyCell::<(), Never, SystemError>::new());
        let reply_to = cell.clone();
        let work = move |actor: &mut A, context: &A::Context| {
            run(actor, context);
            reply_to.fill(Ok(()));
        };
        self.0.notify(self.job(work, cell.clone()).meant_as(purpose));
        poll_fn(move |cx| cell.poll(cx.waker()).map_err(SystemError::from))
    }
}

/// Returns the first time after `at`, by whole periods, that has not passed yet.
pub(super) fn next_tick(at: Instant, period: Duration) -> Instant {
    let late = now().saturating_duration_since(at).as_nanos();
    let period = period.max(Duration::from_millis(1));
    let periods = u32::try_from(late / period.as_nanos()).unwrap_or(u32::MAX).saturating_add(1);
    later(at, period.saturating_mul(periods))
}
