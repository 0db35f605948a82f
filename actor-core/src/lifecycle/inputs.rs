//! Inputs: streams, futures and timers that call methods of their actor.

use std::{
    fmt,
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use actor_wire::{after, lock, now};
use futures_core::Stream;

use super::{
    context::StateMark,
    tasks::contained,
    timers::{Timer, next_tick},
};
use crate::{
    ActorRef, ActorSystem, AnyLocal, BoxFuture, Call, Callable, CancelToken, Context, DistributedActor, Exit,
    ExitReason, Local, Method, MethodInfo, Outcome, SystemError, WeakAnyLocal,
    call::{
        CallOptions,
        cancel::Latch,
        enqueue::{EnqueueMode, WhenFull},
        parts::{CallParts, Purpose},
        reply_cell::ReplyReceiver,
        result_to::Receiver,
    },
    cell::{ActorCell, Job},
};

impl<A: DistributedActor> Context<A> {
    /// Calls a method of this actor for each item of a stream. The next item is taken when that call has ended.
    ///
    /// `call` returns the call, without awaiting it. The call waits for its turn like a one-way message: it has no deadline
    /// unless `call` sets one, its result is dropped, and it becomes a dead letter if it fails. A full mailbox accepts it.
    /// Use [`Attachment::on_end`] to learn that the stream has ended.
    ///
    /// The stream does not keep the actor alive or an entity loaded, although a call that is queued or running does. The
    /// stream is dropped with the actor's state. After a restart, an item that was still queued becomes a dead letter, and
    /// the method under `#[on_start]` has to attach a new stream. In a constructor, the actor cannot be called yet.
    ///
    /// If the stream or `call` panics, the actor fails.
    ///
    #[doc = include_str!("../examples/attach.md")]
    pub fn attach<T: Send, M: Method<A>>(
        &self,
        stream: impl Stream<Item = T> + Send + 'static,
        mut call: impl FnMut(&ActorRef<A>, T) -> Call<'_, M, A> + Send + 'static,
    ) -> Attachment<A> {
        let (input, end) = (self.input(), Arc::new(Mutex::new(Some(Vec::new()))));
        let (feeding, reached) = (input.clone(), end.clone());
        let token = self.spawn_task(input.contain(Box::pin(async move {
            {
                let mut stream = pin!(stream);
                while let Some(item) = poll_fn(|cx| stream.as_mut().poll_next(cx)).await {
                    if !feeding.queue(|me| call(me, item)).ended().await {
                        return;
                    }
                }
            }
            let calls = lock(&reached).take();
            for calling in calls.unwrap_or_default() {
                calling.await;
            }
        })));
        Attachment { input, token, end }
    }

    /// Calls a method of this actor with the output of a future. The actor takes other calls meanwhile.
    ///
    /// This is [`attach`](Self::attach) for one item. The token drops the future early; dropping the token changes nothing.
    ///
    #[doc = include_str!("../examples/pipe.md")]
    pub fn pipe<T: Send, M: Method<A>>(
        &self,
        future: impl IntoFuture<Output = T, IntoFuture: Send + 'static>,
        call: impl FnOnce(&ActorRef<A>, T) -> Call<'_, M, A> + Send + 'static,
    ) -> CancelToken {
        let (input, future) = (self.input(), future.into_future());
        self.spawn_task(input.clone().contain(Box::pin(async move {
            let output = future.await;
            input.queue(|me| call(me, output));
        })))
    }

    /// Calls a method of this actor after `delay`. Unlike the closure of [`after`](Self::after), the method may await.
    ///
    /// The call and the timer behave as described for [`attach`](Self::attach).
    ///
    #[doc = include_str!("../examples/call_every.md")]
    pub fn call_after<M: Method<A>>(
        &self,
        delay: Duration,
        call: impl FnOnce(&ActorRef<A>) -> Call<'_, M, A> + Send + 'static,
    ) -> Timer {
        let (system, at) = (self.system().clone(), after(delay));
        Timer(self.pipe(async move { system.sleep_until(at).await }, move |me, ()| call(me)))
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
        let (input, mut at) = (self.input(), after(period));
        Timer(self.spawn_task(input.clone().contain(Box::pin(async move {
            loop {
                input.system.sleep_until(at).await;
                if !input.queue(&mut call).ended().await {
                    return;
                }
                at = next_tick(at, period);
            }
        }))))
    }

    fn input(&self) -> Arc<Input<A::System>> {
        Arc::new(Input {
            system: self.system().clone(),
            actor: WeakAnyLocal(self.me.0.clone()),
            state: self.state_mark(),
        })
    }
}

/// A stream that calls its actor: see [`Context::attach`]. Dropping this changes nothing.
pub struct Attachment<A: Callable> {
    input: Arc<Input<A::System>>,
    token: CancelToken,
    end: Arc<CallsAtEnd>,
}

impl<A: DistributedActor> Attachment<A> {
    /// Calls a method of the actor when the stream has ended, after the call for its last item.
    ///
    /// The method is not called if the stream is [cancelled](Self::cancel), or dropped with the actor's state.
    ///
    #[doc = include_str!("../examples/attach.md")]
    pub fn on_end<M: Method<A>>(self, call: impl FnOnce(&ActorRef<A>) -> Call<'_, M, A> + Send + 'static) -> Self {
        let input = self.input.clone();
        let calling = Box::pin(async move { drop(input.queue(call)) });
        if let Some(calls) = &mut *lock(&self.end) {
            calls.push(calling);
        } else {
            drop(self.input.system.execute(self.input.contain(calling)));
        }
        self
    }

    /// Drops the stream. An item that is in the actor's queue already is still delivered.
    pub fn cancel(&self) {
        self.token.cancel();
    }
}

impl<A: Callable> fmt::Debug for Attachment<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Attachment")
    }
}

/// The calls to make at the end of a stream. `None` once the stream has ended.
type CallsAtEnd = Mutex<Option<Vec<BoxFuture<'static, ()>>>>;

/// The state of an actor that an input belongs to.
struct Input<S: ActorSystem> {
    system: S,
    actor: WeakAnyLocal<S>,
    state: StateMark<S>,
}

impl<S: ActorSystem> Input<S> {
    /// Makes the actor fail if `task` panics. Otherwise it would wait for its input forever.
    fn contain(self: &Arc<Self>, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let this = self.clone();
        Box::pin(async move {
            let ran = contained(task).await;
            if let (Err(text), Some(actor)) = (ran, this.living()) {
                let text = text.filter(|_| this.system.settings().send_panic_text);
                let detail = text.map(|text| format!(": {text}")).unwrap_or_default();
                actor.0.stop_because(ExitReason::new(Exit::Failed, format_args!("one of its inputs panicked{detail}")));
            }
        })
    }

    /// Returns the actor, unless this state has ended.
    fn living(&self) -> Option<AnyLocal<S>> {
        self.actor.upgrade().filter(|_| !self.state.has_ended())
    }

    /// Queues the call that `call` returns.
    fn queue<A: DistributedActor<System = S>, M: Method<A>>(
        self: &Arc<Self>,
        call: impl FnOnce(&ActorRef<A>) -> Call<'_, M, A>,
    ) -> Queued<S> {
        let queued = Queued { input: self.clone(), progress: Arc::default() };
        let Some(actor) = self.living() else { return queued.refused() };
        let me = ActorRef::<A>::of_local(Local(actor.0.clone(), None));
        let Call { target, args: Some(args), options, .. } = call(&me) else { return queued.refused() };
        assert!(target.id() == me.id(), "an input has to call its own actor");
        queued.send(&actor.0, Job::invoke::<M, A>(None, args, Receiver::OneWay, None), &options)
    }
}

/// A call of an input, as the input's task waits for it.
struct Queued<S: ActorSystem> {
    input: Arc<Input<S>>,
    progress: Arc<Progress>,
}

#[derive(Default)]
struct Progress {
    has_ended: Latch,
    has_failed: AtomicBool,
}

impl<S: ActorSystem> Queued<S> {
    fn refused(self) -> Self {
        self.progress.has_ended.set();
        self
    }

    fn send(self, actor: &ActorCell<S>, mut job: Box<Job<S>>, options: &CallOptions) -> Self {
        let mut answer = self.answer(job.head.method);
        let header = match options.open_one_way(&actor.system) {
            Ok(header) => header,
            Err(error) => {
                answer.fail(error);
                return self;
            }
        };
        answer.deadline = header.deadline.map(|deadline| (deadline, header.timeout));
        job.head.call = Some(CallParts::of_call(Arc::new(answer), header));
        // Each input has one call at most, which limits their number.
        let mode = EnqueueMode { inline: false, full: WhenFull::Ignore };
        if let Err(refused) = actor.enqueue(job.meant_as(Purpose::Timer), mode) {
            refused.answer.inspect(|answer| answer.fail(refused.error));
        }
        self
    }

    fn answer(&self, method: Option<&'static MethodInfo>) -> Answer<S> {
        Answer { input: self.input.clone(), progress: self.progress.clone(), method, deadline: None }
    }

    /// Waits until the call has ended. Returns `false` if the actor takes no more calls from this input.
    async fn ended(mut self) -> bool {
        self.progress.has_ended.wait().await;
        // A call fails before its panic ends the state. The next item must not be taken for that state, and then be lost.
        if self.progress.has_failed.load(Ordering::Relaxed) {
            self.progress = Arc::default();
            let Some(actor) = self.input.living() else { return false };
            actor.0.notify(Job::empty(Arc::new(self.answer(None))).meant_as(Purpose::Mark));
            drop(actor);
            self.progress.has_ended.wait().await;
        }
        self.input.living().is_some_and(|actor| actor.0.mailbox.is_open())
    }
}

/// Stands for the caller of an input's call. It is dropped when the call has ended.
struct Answer<S: ActorSystem> {
    input: Arc<Input<S>>,
    progress: Arc<Progress>,
    /// `None` for a mark.
    method: Option<&'static MethodInfo>,
    /// The deadline, and the timeout that it comes from.
    deadline: Option<(Instant, Duration)>,
}

impl<S: ActorSystem> ReplyReceiver for Answer<S> {
    fn begin(&self) -> bool {
        let outcome = Outcome::NotExecuted;
        match self.deadline {
            _ if self.input.state.has_ended() => self.fail(SystemError::ActorStopped { outcome }),
            Some((deadline, after)) if deadline <= now() => self.fail(SystemError::Deadline { after, outcome }),
            _ => return self.method.is_some(),
        }
        false
    }

    fn fail(&self, error: SystemError) {
        self.progress.has_failed.store(true, Ordering::Relaxed);
        if let Some(actor) = self.input.actor.upgrade().filter(|_| self.method.is_some()) {
            actor.0.dead_letter(self.method, error);
        }
    }
}

impl<S: ActorSystem> Drop for Answer<S> {
    fn drop(&mut self) {
        self.progress.has_ended.set();
    }
}
