//! Inputs: streams, futures and timers that call methods of their actor.
//!
//! An input is a task. It queues one job for an item, and takes the next item only when that job has ended. A timer is
//! an input whose items are times (`timers.rs`).

use std::{
    fmt,
    future::poll_fn,
    pin::pin,
    sync::{Arc, Mutex, Weak, atomic::Ordering::Relaxed},
    task::{Context as TaskContext, Poll, ready},
    time::Duration,
};

use actor_wire::lock;
use futures_core::Stream;

use super::owed_input::OwedInput;
use crate::{
    ActorRef, ActorSystem, BoxFuture, Call, Callable, CancelToken, Context, DistributedActor, Exit, ExitReason, Local,
    Method, MethodInfo, Outcome, SystemError,
    call::{CallOptions, CallStage, begun_already},
    cell::{
        ActorCell, CellCore, Job,
        enqueue::{EnqueueMode, WhenFull},
        panics::contained,
        parts::{CallParts, Purpose},
        reply_cell::ReplyReceiver,
        result_to::Receiver,
    },
    context::cancel::Latch,
    system::{context_state::StateMark, instance::info_of},
};

const STOPPED: SystemError = SystemError::ActorStopped { outcome: Outcome::NotExecuted };

impl<A: DistributedActor> Context<A> {
    /// Calls a method of this actor for each item of a stream. The next item is taken when that call has ended.
    ///
    /// `call` returns the call, without awaiting it. The call waits for its turn like a one-way message: it has no deadline
    /// unless `call` sets one, its result is dropped, and it becomes a dead letter if it fails. A full mailbox accepts it,
    /// and never evicts it. Use [`Attachment::on_end`] to learn that the stream has ended.
    ///
    /// The stream does not keep the actor alive or an entity loaded, although a chain of messages that its calls start does. No
    /// item is taken once the actor has begun to end, or its node to shut down. The stream is dropped like a
    /// [task](Self::spawn_task). Attach it under `#[on_start]`, which runs again after a restart, and not in a constructor.
    ///
    /// If the stream or `call` panics, the actor fails.
    ///
    #[doc = include_str!("../examples/attach.md")]
    pub fn attach<T: Send, M: Method<A>>(
        &self,
        stream: impl Stream<Item = T> + Send + 'static,
        mut call: impl FnMut(&ActorRef<A>, T) -> Call<'_, M, A> + Send + 'static,
    ) -> Attachment<A> {
        let repeats = true;
        let input = self.input(repeats);
        let end = Arc::new(Mutex::new(Some(CallsAtEnd::<A::System>::new())));
        let feeding = input.clone();
        let reached = end.clone();
        let token = self.spawn_task(input.contain(Box::pin(async move {
            {
                let mut stream = pin!(stream);
                while let Some(item) = feeding.take(|cx| stream.as_mut().poll_next(cx)).await? {
                    let has_ended = feeding.call(|me| call(me, item)).or_else(|| feeding.lose(info_of!(M, A)))?;
                    has_ended.wait().await;
                }
            }
            let calls = lock(&reached).take()?;
            for call in calls {
                call(&feeding);
            }
            None
        })));
        Attachment { input, token, end }
    }

    /// Calls a method of this actor with the output of a future. The actor takes other calls meanwhile.
    ///
    /// This is [`attach`](Self::attach) for one item. The token drops the future early; dropping the token changes nothing.
    /// During a shutdown, the future is polled only while a [delegated](crate::Delegated) reply is pending, which may need it.
    ///
    /// If an entity is unloaded first, the call is a dead letter, unless it was cancelled, comes from `#[on_start]`, or the entity has
    /// deleted itself.
    ///
    #[doc = include_str!("../examples/pipe.md")]
    pub fn pipe<T: Send, M: Method<A>>(
        &self,
        future: impl IntoFuture<Output = T, IntoFuture: Send + 'static>,
        call: impl FnOnce(&ActorRef<A>, T) -> Call<'_, M, A> + Send + 'static,
    ) -> CancelToken {
        let repeats = false;
        let input = self.input(repeats);
        let future = future.into_future();
        let token = CancelToken::new();
        let owed = OwedInput::of(&self.me.0, info_of!(M, A).name(), Duration::ZERO, &token);
        self.spawn_task_with(
            token,
            input.clone().contain(Box::pin(async move {
                let mut future = pin!(future);
                let output = input.take(|cx| future.as_mut().poll(cx)).await?;
                owed.settle();
                input.call(|me| call(me, output)).or_else(|| input.lose(info_of!(M, A))).map(drop)
            })),
        )
    }

    /// Creates an input that is tied to the actor's present state, and does not keep the actor alive.
    pub(super) fn input(&self, repeats: bool) -> Arc<Input<A::System>> {
        let core = CellCore::new(self.id.clone(), self.system.clone());
        let actor = self.me.0.clone();
        Arc::new(Input { core, actor, state: self.state_mark(), repeats })
    }
}

/// A stream that calls its actor: see [`Context::attach`]. Dropping this changes nothing.
pub struct Attachment<A: Callable> {
    input: Arc<Input<A::System>>,
    token: CancelToken,
    /// `None` once the stream has ended.
    end: Arc<Mutex<Option<CallsAtEnd<A::System>>>>,
}

impl<A: DistributedActor> Attachment<A> {
    /// Calls a method of the actor when the stream has ended, after the call for its last item.
    ///
    /// The method is not called if the stream is [cancelled](Self::cancel), or if the actor or its node begins to end first.
    ///
    #[doc = include_str!("../examples/attach.md")]
    pub fn on_end<M: Method<A>>(self, call: impl FnOnce(&ActorRef<A>) -> Call<'_, M, A> + Send + 'static) -> Self {
        let mut calls: CallsAtEnd<A::System> = vec![Box::new(|input| drop(input.call(call)))];
        if let Some(at_end) = &mut *lock(&self.end) {
            at_end.append(&mut calls);
        }
        // The call is still here if the stream has ended already.
        for call in calls {
            if self.input.wanted().is_some() {
                call(&self.input);
            }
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

/// The calls that `on_end` has registered.
type CallsAtEnd<S> = Vec<Box<dyn FnOnce(&Arc<Input<S>>) + Send>>;

/// Lets an input call the state that has started it.
pub(super) struct Input<S: ActorSystem> {
    /// Reports dead letters, even when the cell is gone.
    pub(super) core: CellCore<S>,
    actor: Weak<ActorCell<S>>,
    state: StateMark<S>,
    /// `true` for a stream or a periodic timer. Those end at a shutdown, while a single item may still be needed.
    repeats: bool,
}

impl<S: ActorSystem> Input<S> {
    /// Makes the actor fail if `task` panics. Otherwise it would wait for its input forever.
    pub(super) fn contain(self: &Arc<Self>, task: BoxFuture<'static, Option<()>>) -> BoxFuture<'static, ()> {
        let this = self.clone();
        Box::pin(async move {
            if let (Err(text), Some(actor)) = (contained(task).await, this.living()) {
                actor.stop_because(ExitReason::new(Exit::Failed, actor.describe_panic("one of its inputs", text)));
            }
        })
    }

    /// Waits for the next item of `source`. Returns `None` instead of polling it if the actor takes nothing new.
    pub(super) async fn take<T>(&self, mut source: impl FnMut(&mut TaskContext<'_>) -> Poll<T>) -> Option<T> {
        let mut pause = None;
        poll_fn(|cx| {
            let Some(actor) = self.wanted() else { return Poll::Ready(None) };
            // During a shutdown, the source is polled only while a delegated reply may need its item.
            if actor.is_leaving() {
                ready!(actor.delegations().poll_any(cx.waker()));
            }
            // Inputs pause if the actor has no references, so that it can become idle and end.
            while let Some(resumed) = pause.take().or_else(|| actor.input_calls().pause(&actor.system)) {
                ready!(pause.insert(resumed).as_mut().poll(cx));
                pause = None;
            }
            drop(actor);
            source(cx).map(Some)
        })
        .await
    }

    /// Returns the actor, if it takes a further item.
    fn wanted(&self) -> Option<Arc<ActorCell<S>>> {
        let actor = self.living()?;
        let is_over = self.repeats && actor.is_leaving();
        if !is_over && actor.takes_input() { Some(actor) } else { None }
    }

    /// Returns the actor, unless this state has ended.
    fn living(&self) -> Option<Arc<ActorCell<S>>> {
        let actor = self.actor.upgrade()?;
        if self.state.has_ended() { None } else { Some(actor) }
    }

    /// Queues the call that `call` returns. Returns a latch that is set when the call has ended, or `None` if nothing was
    /// queued.
    pub(super) fn call<A: DistributedActor<System = S>, M: Method<A>>(
        self: &Arc<Self>,
        call: impl FnOnce(&ActorRef<A>) -> Call<'_, M, A>,
    ) -> Option<Arc<Latch>> {
        self.queue(Some(info_of!(M, A)), |actor| {
            let me = ActorRef::<A>::of_local(Local::of_cell(actor.clone()));
            let Call { target, args, options, stage: CallStage::New, .. } = call(&me) else {
                self.core.dead_letter(Some(info_of!(M, A)), begun_already(info_of!(M, A)));
                return None;
            };
            assert!(target.id() == me.id(), "an input has to call its own actor");
            Some((Job::invoke::<M, A>(None, args?, Receiver::OneWay, None), options))
        })
    }

    /// Queues the job that `job` returns. If that calls a `method` and does not run, it becomes a dead letter.
    pub(super) fn queue(
        self: &Arc<Self>,
        method: Option<&'static MethodInfo>,
        job: impl FnOnce(&Arc<ActorCell<S>>) -> Option<(Box<Job<S>>, CallOptions)>,
    ) -> Option<Arc<Latch>> {
        let actor = self.living()?;
        let has_ended = Arc::<Latch>::default();
        let visit = actor.visit();
        let (job, options) = job(&actor)?;
        drop(visit);
        let caller = InputCaller { input: self.clone(), has_ended: has_ended.clone(), method };
        caller.send(&actor, job, &options);
        Some(has_ended)
    }

    /// Reports an item whose actor has ended since it was taken.
    fn lose<T>(&self, method: &'static MethodInfo) -> Option<T> {
        self.core.dead_letter(Some(method), STOPPED);
        None
    }
}

/// Stands for the caller of an input's call. It is dropped when the call has ended.
struct InputCaller<S: ActorSystem> {
    input: Arc<Input<S>>,
    has_ended: Arc<Latch>,
    /// `None` for the closure of a timer.
    method: Option<&'static MethodInfo>,
}

impl<S: ActorSystem> InputCaller<S> {
    /// Queues `job` with `self` as its caller, so that the input learns when the job has ended.
    fn send(self, actor: &ActorCell<S>, mut job: Box<Job<S>>, options: &CallOptions) {
        let header = match options.open_one_way(&actor.system) {
            Ok(header) => header,
            Err(error) => return self.fail(error),
        };
        job.head.call = Some(CallParts::of_call(Arc::new(self), header));
        actor.input_calls().has_any.store(true, Relaxed);
        // The mailbox needs no limit for these calls, because each input has at most one.
        let mode = EnqueueMode { inline: false, full: WhenFull::Ignore };
        if let Err(refused) = actor.enqueue(job.meant_as(Purpose::Input), mode) {
            refused.fail();
        }
    }
}

impl<S: ActorSystem> ReplyReceiver for InputCaller<S> {
    fn begin(&self) -> bool {
        // An input that was left behind at a restart must not reach the next state.
        if self.input.state.has_ended() {
            self.fail(STOPPED);
            return false;
        }
        true
    }

    fn fail(&self, error: SystemError) {
        if self.method.is_some() {
            self.input.core.dead_letter(self.method, error);
        }
    }
}

impl<S: ActorSystem> Drop for InputCaller<S> {
    fn drop(&mut self) {
        self.has_ended.set();
    }
}
