//! Runs constructors, for callers on this node or another one.

use std::{any::Any, fmt, future::poll_fn, pin::pin, sync::Arc, task::Poll, time::Duration};

use actor_wire::{after, decode_arguments, now, now_or_never};

use super::{context::panicked_in, options::SpawnOptions, spawn::UnstartedActor};
use crate::{
    ActorIdentity, ActorRef, ActorSystem, AnyLocal, BoxFuture, CallError, CallScope, CancelToken, Constructor, Context,
    DecoderOf, DistributedActor, ExitReason, FailureOf, HandlerOf, IncomingCall, MethodInfo, MethodTypes, Outcome,
    Reply, ResultHandler, SystemError, Terminated,
    call::{
        parts::Opened,
        scope::Named,
        spans::callee_span,
        surroundings::{Surroundings, within},
    },
    catch_panic,
    lifecycle::hooks,
    scheduler::{
        estimate::{Estimates, RunMode},
        round::free_thread,
        yielding::workers,
    },
    system::constructor::constructor_types,
};

/// A constructor that an actor system finds by name and runs for a remote caller.
pub struct ConstructorEntry<S: ActorSystem> {
    info: &'static MethodInfo,
    types: MethodTypes,
    construct: Construct<S>,
}

type Construct<S> = fn(
    &S,
    <S as ActorSystem>::Decoder,
    <S as ActorSystem>::ResultHandler,
    IncomingCall,
    &Pace,
    Keep<S>,
) -> Option<CancelToken>;

impl<S: ActorSystem> ConstructorEntry<S> {
    /// Creates the entry of the constructor `M`.
    #[must_use]
    pub const fn of<A: DistributedActor<System = S>, M: Constructor<A>>() -> Self {
        Self { info: M::INFO, types: constructor_types::<A, M>(), construct: construct::<A, M> }
    }

    /// Returns all constructors of this binary that make actors of this type of system, in no particular order.
    ///
    /// Two constructors may have the same name if two modules have the same path, or if items are defined inside
    /// functions.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        inventory::iter::<RegisteredConstructor>.into_iter().filter_map(|registered| registered.0.downcast_ref())
    }

    /// Returns the constructor's description.
    #[must_use]
    pub const fn info(&self) -> &'static MethodInfo {
        self.info
    }

    /// Returns the types of the constructor's arguments and results.
    #[must_use]
    pub const fn types(&self) -> MethodTypes {
        self.types
    }

    /// Decodes the arguments, runs the constructor, and passes the new actor's id to `handler`.
    ///
    /// Before that, `keep` has to keep the actor alive. If `keep` fails, the call fails and the actor ends. Every
    /// failure is reported to `handler` at once.
    ///
    /// The constructor runs on a task of its own. If `call` allows it and `pace` says that the constructor is short, it
    /// runs before this method returns. Returns the token that cancels the constructor, or `None` if it has already
    /// ended.
    pub fn execute(
        &self,
        system: &S,
        decoder: S::Decoder,
        handler: S::ResultHandler,
        call: IncomingCall,
        pace: &Pace,
        keep: impl FnOnce(AnyLocal<S>, &S::ActorId) -> Result<(), SystemError> + Send + 'static,
    ) -> Option<CancelToken> {
        (self.construct)(system, decoder, handler, call, pace, Box::new(keep))
    }
}

impl<S: ActorSystem> fmt::Debug for ConstructorEntry<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ConstructorEntry").field(&self.info.name()).finish()
    }
}

/// A constructor in the process-wide registry: the [`ConstructorEntry`] for its actor's system.
#[doc(hidden)]
pub struct RegisteredConstructor(pub &'static (dyn Any + Send + Sync));

impl fmt::Debug for RegisteredConstructor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RegisteredConstructor")
    }
}

inventory::collect!(RegisteredConstructor);

/// Keeps an actor that was made for a caller on another node, or returns why that is impossible.
pub(crate) type Keep<S> = Box<dyn FnOnce(AnyLocal<S>, &<S as ActorSystem>::ActorId) -> Result<(), SystemError> + Send>;

/// The measured run time of a constructor on one system. A constructor that has proved short may run on the task that
/// received its call.
#[derive(Debug, Clone, Default)]
pub struct Pace(Arc<Estimates>);

impl Pace {
    /// Creates the record of a constructor that has not run yet.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    fn record(&self, elapsed: Duration) {
        self.0.record(0, 1, elapsed);
    }
}

/// The result of starting an actor.
pub type Started<A, E> = Result<ActorRef<A>, CallError<E, FailureOf<A>>>;

pub(crate) type Building<A, E> = BoxFuture<'static, Result<(A, Context<A>), CallError<E, FailureOf<A>>>>;

/// Runs `M` for a caller on another node. It gets a task of its own unless it has proved short.
pub(crate) fn construct<A: DistributedActor, M: Constructor<A>>(
    system: &A::System,
    decoder: DecoderOf<A>,
    handler: HandlerOf<A>,
    call: IncomingCall,
    pace: &Pace,
    keep: Keep<A::System>,
) -> Option<CancelToken> {
    let (args, permit) = match decode_arguments::<M::Args, _>(M::INFO, decoder) {
        Ok(taken) => taken,
        Err(error) => {
            handler.on_failure(error);
            return None;
        }
    };
    let inline = call.inline;
    let mut opened = call.open();
    // A constructor always has a deadline, even if the peer has sent none.
    let limit = system.settings().call_timeout_max;
    opened.deadline.get_or_insert_with(|| after(limit));
    let mode = pace.0.judge(0, system.settings().inline_time_max);
    let measured = (mode != RunMode::Inline).then(|| pace.clone());
    let cancel = CancelToken::new();
    let cancelled = cancel.clone();
    let making = make::<A, M>(system.clone(), args, opened, Some(cancel.clone()), measured);
    let mut task: BoxFuture<'static, ()> = Box::pin(async move {
        let made = making.await.and_then(|made| match made {
            Ok(_) if cancelled.is_cancelled() => Err(SystemError::Cancelled),
            Ok(actor) => keep_made(&actor, keep).map(|()| Ok(actor.id().clone())),
            Err(error) => Ok(Err(error)),
        });
        match made {
            Ok(made) => M::Answer::answer(made, handler),
            Err(error) => handler.on_failure(error),
        }
        drop(permit);
    });
    let inline = inline && mode != RunMode::Schedule;
    if inline && now_or_never(task.as_mut()).is_some() {
        return None;
    }
    // Without a runtime the task is dropped. This drops the handler, which then replies.
    drop(system.execute(task));
    Some(cancel)
}

fn keep_made<A: DistributedActor>(actor: &ActorRef<A>, keep: Keep<A::System>) -> Result<(), SystemError> {
    match ActorRef::local(actor) {
        Some(local) => keep(local.erase(), actor.id()),
        None => Err(SystemError::UnknownActor { actor: actor.id().to_string().into() }),
    }
}

/// Runs `M` for a caller on this node, which polls it.
pub(crate) fn construct_here<A: DistributedActor, M: Constructor<A>>(
    system: &A::System,
    decoder: DecoderOf<A>,
    opened: Opened,
) -> BoxFuture<'static, Started<A, M::Error>> {
    let system = system.clone();
    Box::pin(async move {
        let failed = |error: SystemError| CallError::System(error.into());
        let (args, _) = decode_arguments::<M::Args, _>(M::INFO, decoder).map_err(failed)?;
        make::<A, M>(system, args, opened, None, None).await.map_err(failed)?.map_err(CallError::Actor)
    })
}

/// Runs `M` for an actor with this context, and returns the context with the actor.
pub(crate) fn build_here<A: DistributedActor, M: Constructor<A>>(
    decoder: DecoderOf<A>,
    opened: Opened,
    mut context: Context<A>,
) -> Building<A, M::Error> {
    Box::pin(async move {
        let failed = |error: SystemError| CallError::System(error.into());
        let (args, _) = decode_arguments::<M::Args, _>(M::INFO, decoder).map_err(failed)?;
        let built = build::<A, M>(&mut context, args, opened, None, None).await.map_err(failed)?;
        Ok((built.map_err(CallError::Actor)?, context))
    })
}

/// Runs a function instead of a constructor, and returns the context with the actor. Errors show `name` in place of a
/// constructor's name.
pub(super) fn build_with<A: DistributedActor, E: Send + 'static>(
    name: &'static str,
    make: BoxFuture<'static, Result<A, E>>,
    opened: Opened,
    mut context: Context<A>,
) -> Building<A, E> {
    Box::pin(async move {
        let failed = |error: SystemError| CallError::System(error.into());
        let span = tracing::Span::none();
        let built = run_constructor(&mut context, name, span, opened, None, None, |_| make).await.map_err(failed)?;
        Ok((built.map_err(CallError::Actor)?, context))
    })
}

/// Runs `M` and spawns the actor that it makes, or returns its error. Ends early if it is cancelled, or at its
/// deadline. `pace` records the time up to the end of `M` or its first await.
async fn make<A: DistributedActor, M: Constructor<A>>(
    system: A::System,
    args: M::Args,
    opened: Opened,
    cancel: Option<CancelToken>,
    pace: Option<Pace>,
) -> Result<Result<ActorRef<A>, M::Error>, SystemError> {
    let (deadline, timeout) = (opened.deadline, opened.timeout);
    let mut unstarted = UnstartedActor::<A>::new(&system);
    let actor = match build::<A, M>(&mut unstarted.context, args, opened, cancel.as_ref(), pace).await? {
        Ok(actor) => unstarted.spawn(actor, SpawnOptions::new()),
        Err(error) => return Ok(Err(error)),
    };
    if A::HAS_ON_START {
        let late = SystemError::Deadline { after: timeout, outcome: Outcome::Unknown };
        let expiry = system.sleep_until(deadline.unwrap_or_else(|| after(timeout)));
        started(&actor, cancel, expiry, late).await?;
    }
    Ok(Ok(actor))
}

/// Runs `M`, and returns the value that it makes or its own error.
async fn build<A: DistributedActor, M: Constructor<A>>(
    context: &mut Context<A>,
    args: M::Args,
    opened: Opened,
    cancel: Option<&CancelToken>,
    pace: Option<Pace>,
) -> Result<Result<A, M::Error>, SystemError> {
    let trace = opened.trace;
    let span = callee_span(context.system().settings(), M::INFO, context.id(), opened.parent.as_ref(), || trace)
        .unwrap_or_else(tracing::Span::none);
    run_constructor(context, M::INFO.name(), span, opened, cancel, pace, |context| {
        Box::pin(async move { M::construct(context, args).await })
    })
    .await
}

/// Polls what `construct` returns until its deadline, and contains its panics.
async fn run_constructor<A: DistributedActor, E>(
    context: &mut Context<A>,
    name: &'static str,
    span: tracing::Span,
    opened: Opened,
    cancel: Option<&CancelToken>,
    mut pace: Option<Pace>,
    construct: impl for<'a> FnOnce(&'a Context<A>) -> BoxFuture<'a, Result<A, E>>,
) -> Result<Result<A, E>, SystemError> {
    let Opened { deadline, timeout, parent, trace } = opened;
    let deadline = deadline.unwrap_or_else(|| after(timeout));
    if deadline <= now() {
        return Err(SystemError::Deadline { after: timeout, outcome: Outcome::NotExecuted });
    }
    let (id, system) = (context.id().clone(), context.system().clone());
    let call = system.mint_call_id();
    let scope = Some(CallScope::enter_method(call, Arc::new(FutureActor(id)), name, Some(deadline), trace, parent));
    context.scope.clone_from(&scope);
    let mut scope: Surroundings = scope.into();
    let panicked = |message| SystemError::Panicked { method: name.into(), message };
    let made = {
        let mut future = Some(construct(context));
        let mut expiry = None;
        let made = poll_fn(|cx| {
            if cancel.is_some_and(|cancel| cancel.poll(cx.waker())) {
                return Poll::Ready(Err(SystemError::Cancelled));
            }
            let Some(future) = &mut future else { return Poll::Pending };
            let pace = pace.take().map(|pace| {
                if workers() > 1 {
                    free_thread(&system);
                }
                (pace, now())
            });
            let polled = span.in_scope(|| within(&mut scope, || catch_panic(|| future.as_mut().poll(cx))));
            if let Some((pace, began)) = pace {
                pace.record(now().saturating_duration_since(began));
            }
            match polled {
                Ok(Poll::Ready(made)) => return Poll::Ready(Ok(made)),
                Ok(Poll::Pending) => {}
                Err(message) => return Poll::Ready(Err(panicked(message))),
            }
            let expiry = expiry.get_or_insert_with(|| system.sleep_until(deadline));
            let late = SystemError::Deadline { after: timeout, outcome: Outcome::Unknown };
            expiry.as_mut().poll(cx).map(|()| Err(late))
        })
        .await;
        // If the constructor was cancelled half-way, its locals are dropped now, as if it had returned.
        let dropped = span.in_scope(|| within(&mut scope, || catch_panic(|| future = None)));
        match dropped {
            Ok(()) => made,
            Err(message) => made.and_then(|_| Err(panicked(message))),
        }
    };
    context.scope = None;
    made
}

/// Waits until the actor has started. Stops it if the caller gives up waiting.
async fn started<A: DistributedActor>(
    actor: &ActorRef<A>,
    cancel: Option<CancelToken>,
    mut expiry: BoxFuture<'static, ()>,
    late: SystemError,
) -> Result<(), SystemError> {
    /// Stops the actor on drop, unless it has started.
    struct StopUnlessStarted<'a, A: DistributedActor>(Option<&'a ActorRef<A>>);
    impl<A: DistributedActor> Drop for StopUnlessStarted<'_, A> {
        fn drop(&mut self) {
            if let Some(actor) = self.0 {
                drop(actor.stop());
            }
        }
    }

    let mut stop = StopUnlessStarted(Some(actor));
    let mut late = Some(late);
    let mut started = pin!(actor.when_local(|_| ()));
    let is_alive = poll_fn(|cx| {
        if cancel.as_ref().is_some_and(|cancel| cancel.poll(cx.waker())) {
            return Poll::Ready(Err(SystemError::Cancelled));
        }
        if let Poll::Ready(started) = started.as_mut().poll(cx) {
            return Poll::Ready(Ok(started.is_some()));
        }
        expiry.as_mut().poll(cx).map(|()| Err(late.take().unwrap_or(SystemError::Cancelled)))
    })
    .await?;
    stop.0 = None;
    if is_alive {
        return Ok(());
    }
    let why = match actor.terminated().await {
        // The reference was not handed out yet, so no call can have panicked: it was the start.
        Terminated::Panicked if A::HAS_ON_START => panicked_in(hooks::ON_START),
        how => ExitReason::from(&how),
    };
    Err(SystemError::StartFailed { why: why.to_string().into() })
}

/// Names an actor that is being made.
struct FutureActor<I>(I);

impl<I: ActorIdentity> Named for FutureActor<I> {
    fn name(&self) -> String {
        self.0.to_string()
    }
}
