//! Timers: delayed and periodic work of an actor.

use std::{
    fmt,
    sync::{Arc, Mutex},
    task::Poll,
    time::Duration,
};

use actor_wire::{Instant, after, lock, now};

use super::{inputs::Input, owed_input::OwedInput};
use crate::{
    ActorRef, ActorSystem, Call, CancelToken, Context, DistributedActor, Local, Method, call::CallOptions,
    cell::OnFailure, context::cancel::Latch, later, system::instance::info_of,
};

/// Delayed or periodic work of an actor.
///
#[doc = include_str!("../examples/timer.md")]
#[derive(Clone)]
pub struct Timer(CancelToken);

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
    /// Calls a method of this actor after `delay`. Unlike the closure of [`after`](Self::after), the method may await.
    ///
    /// The call and the timer behave as described for [`pipe`](Self::pipe).
    ///
    /// # Panics
    /// In an entity, outside `#[on_start]`, if `delay` is longer than the time after which an idle entity is unloaded. Use
    /// [`remind`](Self::remind) there, which is saved with the state.
    ///
    #[doc = include_str!("../examples/call_every.md")]
    #[track_caller]
    pub fn call_after<M: Method<A>>(
        &self,
        delay: Duration,
        call: impl FnOnce(&ActorRef<A>) -> Call<'_, M, A> + Send + 'static,
    ) -> Timer {
        let token = CancelToken::new();
        let mut parts = Some((call, OwedInput::of(&self.me.0, info_of!(M, A).name(), delay, &token)));
        self.timer(token, delay, None, move |input| {
            let (call, owed) = parts.take()?;
            input.call(|me| {
                owed.settle();
                call(me)
            })
        })
    }

    /// Calls a method of this actor once every `period`. The first call is one period from now.
    ///
    /// If a call ends late, the missed ones are skipped: the method is never queued twice. The calls and the timer behave as
    /// described for [`attach`](Self::attach).
    ///
    #[doc = include_str!("../examples/call_every.md")]
    pub fn call_every<M: Method<A>>(
        &self,
        period: Duration,
        mut call: impl FnMut(&ActorRef<A>) -> Call<'_, M, A> + Send + 'static,
    ) -> Timer {
        self.timer(CancelToken::new(), period, Some(period), move |input| input.call(&mut call))
    }

    /// Runs `run` on the actor's state after `delay`, when the actor's turn comes.
    ///
    /// The usual timer is [`call_after`](Self::call_after). This one behaves alike, for a small change that needs no method.
    ///
    /// # Panics
    /// As `call_after` does.
    ///
    #[doc = include_str!("../examples/after.md")]
    #[track_caller]
    pub fn after(&self, delay: Duration, run: impl FnOnce(&mut A, &Context<A>) + Send + 'static) -> Timer {
        let token = CancelToken::new();
        let owed = OwedInput::of(&self.me.0, "after", delay, &token);
        let mut run = Some(move |actor: &mut A, context: &Self| {
            owed.settle();
            run(actor, context);
        });
        self.timer(token, delay, None, move |input| run_on_state(input, run.take()?))
    }

    /// Runs `run` on the actor's state once every `period`. The first run is one period from now.
    ///
    /// The usual timer is [`call_every`](Self::call_every). This one behaves alike, for a small change that needs no method.
    ///
    #[doc = include_str!("../examples/every.md")]
    pub fn every(&self, period: Duration, run: impl FnMut(&mut A, &Context<A>) + Send + 'static) -> Timer {
        let run = Arc::new(Mutex::new(run));
        self.timer(CancelToken::new(), period, Some(period), move |input| {
            let run = run.clone();
            run_on_state(input, move |actor: &mut A, context| lock(&run)(actor, context))
        })
    }

    /// Starts a task that calls `tick` after `delay`, and then once every `period`. `tick` queues a job, and returns a
    /// latch for its end, or `None` to end the timer. The task waits for that latch, so only one job is pending.
    fn timer(
        &self,
        token: CancelToken,
        delay: Duration,
        period: Option<Duration>,
        mut tick: impl FnMut(&Arc<Input<A::System>>) -> Option<Arc<Latch>> + Send + 'static,
    ) -> Timer {
        let repeats = period.is_some();
        let input = self.input(repeats);
        let mut at = after(delay);
        Timer(self.spawn_task_with(
            token,
            input.clone().contain(Box::pin(async move {
                loop {
                    input.core.system.sleep_until(at).await;
                    // The item is always there. `take` only ends or pauses the timer if the actor takes no input.
                    input.take(|_| Poll::Ready(())).await?;
                    tick(&input)?.wait().await;
                    // A timer without a period ends here.
                    at = next_tick(at, period?);
                }
            })),
        ))
    }
}

/// Queues the closure of a timer. Returns a latch that is set when its job has ended, or `None` if the actor's state
/// has ended.
fn run_on_state<A: DistributedActor>(
    input: &Arc<Input<A::System>>,
    run: impl FnOnce(&mut A, &Context<A>) + Send + 'static,
) -> Option<Arc<Latch>> {
    let job = |actor| Local::<A>::of_cell(actor).job(run, Arc::new(OnFailure(drop)));
    input.queue(None, |actor| Some((job(actor.clone()), CallOptions::default())))
}

/// Returns the first time after `at`, by whole periods, that has not passed yet.
fn next_tick(at: Instant, period: Duration) -> Instant {
    let late = now().saturating_duration_since(at).as_nanos();
    let period = period.max(Duration::from_millis(1));
    let periods = u32::try_from(late / period.as_nanos()).unwrap_or(u32::MAX).saturating_add(1);
    later(at, period.saturating_mul(periods))
}
