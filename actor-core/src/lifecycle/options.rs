//! Options for spawning one actor.

use std::{
    any::Any,
    fmt,
    num::{NonZeroU32, NonZeroUsize},
    sync::Arc,
    time::Duration,
};

use crate::{
    ActorRef, Callable, MethodInfo,
    cell::{OverflowAction, OverflowPolicy, options::CellOptions},
    scheduler::dispatcher::Dispatcher,
};

/// Options for spawning one actor, beside the settings of its system.
///
/// Pass them to `Node::spawn_with`, `Node::spawn_cloned_with`, `Node::spawn_pool_with`,
/// [`Context::spawn_with`](crate::Context::spawn_with), or a supervisor's `Child::options`.
///
#[doc = include_str!("../examples/options.md")]
pub struct SpawnOptions<A: ?Sized + Callable> {
    pub(crate) mailbox_length_max: Option<NonZeroU32>,
    pub(crate) overflow: Overflow<A>,
    pub(crate) concurrency: Option<NonZeroUsize>,
    pub(crate) dispatcher: Option<Dispatcher>,
    pub(crate) is_supervised: bool,
    pub(crate) is_local_only: bool,
    call_timeout: Option<Duration>,
    resumes_after_panic: bool,
    /// `None` for the default of a pool or a cloned server.
    is_blocking: Option<bool>,
}

impl<A: ?Sized + Callable> SpawnOptions<A> {
    /// Creates options that follow the system's settings.
    #[must_use]
    pub fn new() -> Self {
        Self {
            mailbox_length_max: None,
            overflow: Overflow::Wait,
            concurrency: None,
            dispatcher: None,
            is_supervised: false,
            is_local_only: false,
            call_timeout: None,
            resumes_after_panic: false,
            is_blocking: None,
        }
    }

    /// Limits how many messages may wait for the actor, at least 1. For a reentrant actor, this also limits how many
    /// methods interleave, unless you set its [`concurrency`](Self::concurrency).
    #[doc(alias("backpressure", "capacity"))]
    #[must_use]
    pub fn mailbox(mut self, length_max: u32) -> Self {
        self.mailbox_length_max = NonZeroU32::new(length_max.max(1));
        self
    }

    /// Lets any number of messages wait for the actor, so that a `send` on its node is never refused for lack of room.
    ///
    /// Nothing then slows down a sender that is faster than the actor, and its messages can use up all memory. This replaces
    /// [`mailbox`](Self::mailbox). For all actors of a node, use `NodeBuilder::unbounded_mailboxes`.
    #[must_use]
    pub fn unbounded_mailbox(self) -> Self {
        self.mailbox(u32::MAX)
    }

    /// Sets what happens to a message if the mailbox is full.
    #[must_use]
    pub fn overflow(mut self, overflow: Overflow<A>) -> Self {
        self.overflow = overflow;
        self
    }

    /// Limits how many calls of a cloned server, a reentrant actor or a pool run at once. The others wait in the mailbox.
    ///
    /// Set it to what the methods can really do at once, such as the number of database connections or of cores. Calls
    /// then wait where the actor sees them, so that it can refuse the excess under overload.
    ///
    /// - One-way messages, timers and `urgent` calls need a place, too.
    /// - A place is free when its method returns, so it does not cover a returned stream or a delegated reply.
    /// - A running method may call its own server, also through other actors or nodes. Such calls need no place, however many they
    ///   are. In a pool they still need a free worker. A task that the method has spawned counts as any other caller.
    /// - **Two servers that call each other can fill all their places with calls that wait for the other one.** Those calls
    ///   then fail at their deadlines. Limit only one of the two.
    ///
    /// This is only a limit: any other actor still runs one method at a time.
    ///
    /// # Panics
    /// If `calls_max` is 0.
    ///
    #[doc = include_str!("../examples/concurrency.md")]
    #[doc(alias = "concurrency_limit")]
    #[must_use]
    #[track_caller]
    pub fn concurrency(mut self, calls_max: usize) -> Self {
        assert!(calls_max > 0, "`concurrency` has to be at least 1");
        self.concurrency = NonZeroUsize::new(calls_max);
        self
    }

    /// Lets the methods of a cloned server block their threads, or compute for long. This is the default of a pool.
    ///
    /// A call has one of tokio's threads for blocking work while it runs, and none while it awaits. That keeps the workers free
    /// for connections and other calls, but makes short calls slower. If all those threads are taken, calls wait for one.
    ///
    /// The hooks get such a thread, too. Closures of timers, delegated replies and returned streams do not. A method without an await may
    /// call `block_on`, as some drivers do. Like any blocking work, a running call outlasts the timers at the end of its runtime.
    ///
    /// On a runtime with one thread, the option has no effect. Spawning any other actor with it panics: give that a
    /// [`dispatcher`](Self::dispatcher).
    ///
    #[doc = include_str!("../examples/blocking.md")]
    #[doc(alias("spawn_blocking", "SyncArbiter"))]
    #[must_use]
    pub fn blocking(mut self) -> Self {
        self.is_blocking = Some(true);
        self
    }

    /// Runs the calls of a pool as plain tokio tasks, which is faster. This is the default of a cloned server, and of other actors.
    ///
    /// Use it if the methods only await. A method that blocks holds up its worker thread, as everywhere in tokio.
    ///
    #[doc = include_str!("../examples/never_blocks.md")]
    #[must_use]
    pub fn never_blocks(mut self) -> Self {
        self.is_blocking = Some(false);
        self
    }

    /// Sets the timeout of local calls of this actor, in place of the node's default (10 s). `Duration::MAX` means none.
    ///
    /// - A caller's own [`timeout`](crate::Call::timeout) takes precedence, whether it is shorter or longer. It may exceed
    ///   `Limits::call_deadline_max`, up to this timeout. The same holds for a method's `#[distributed(timeout = ..)]`.
    /// - A call that a method makes never gets more time than that method has left.
    /// - Calls from other nodes keep the timeout that they have there. Calls that this actor makes are not affected either.
    /// - A standalone actor also has this time for `#[on_start]` and for `#[on_stop]`, if it is above their 10 s.
    ///
    #[doc = include_str!("../examples/call_timeout.md")]
    #[must_use]
    pub fn call_timeout(mut self, timeout: Duration) -> Self {
        self.call_timeout = Some(timeout);
        self
    }

    /// Lets the actor go on with its state after a panic. Only the call that has panicked fails, with `Panicked`.
    ///
    /// **The state may be half changed.** The actor keeps its queue, timers, inputs, tasks and links. Linked actors and
    /// monitors are not notified. A one-way message that panics becomes a dead letter.
    ///
    /// This covers all methods, the closures of timers and of `when_local`, and `#[on_terminated]`. The actor still ends after a
    /// panic under `#[on_start]`, in its [main work](crate::Context::spawn_main), or in the stream or future of an input,
    /// because none of these can go on. The option has no effect where panics abort, as in a web page.
    ///
    #[doc = include_str!("../examples/resume_after_panic.md")]
    #[must_use]
    pub fn resume_after_panic(mut self) -> Self {
        self.resumes_after_panic = true;
        self
    }

    /// Assigns the actor to a dispatcher: it runs there, and never at the same time as other actors of that dispatcher.
    ///
    /// Without a dispatcher, an actor runs independently of others, wherever it is called and a thread is free.
    #[must_use]
    pub fn dispatcher(mut self, dispatcher: &Dispatcher) -> Self {
        self.dispatcher = Some(dispatcher.clone());
        self
    }

    /// Makes system shutdown skip this actor, because its supervisor stops it in its turn. Only has an effect
    /// on a [`RestartableActor`](crate::RestartableActor).
    #[must_use]
    pub fn supervised(mut self) -> Self {
        self.is_supervised = true;
        self
    }

    /// Closes the actor to other nodes: they cannot call, stop, link or watch it, even with a reference.
    #[must_use]
    pub fn local_only(mut self) -> Self {
        self.is_local_only = true;
        self
    }

    /// Refuses [`supervised`](Self::supervised), for a function whose actor has no supervisor.
    #[track_caller]
    pub(crate) fn assert_unsupervised(&self) {
        assert!(!self.is_supervised, "the option `supervised` is only for a `RestartableActor`");
    }

    /// Returns the options of an actor that is neither a pool nor a cloned server.
    #[track_caller]
    pub(crate) fn for_single_actor(self) -> CellOptions<A::System>
    where
        A: Sized + 'static,
    {
        assert!(
            self.is_blocking != Some(true),
            "the option `blocking` is only for a cloned server or a pool; give this actor a `dispatcher` with a thread"
        );
        self.into()
    }
}

/// Returns the options of a supervised child. It runs on its supervisor's `dispatcher`, unless its options name one.
#[doc(hidden)]
#[must_use]
pub fn options_of_child<A: Callable>(
    own: Option<&SpawnOptions<A>>,
    dispatcher: Option<&Dispatcher>,
) -> SpawnOptions<A> {
    let mut options = own.cloned().unwrap_or_default().supervised();
    if options.dispatcher.is_none() {
        options.dispatcher = dispatcher.cloned();
    }
    options
}

impl<A: Callable + 'static> From<SpawnOptions<A>> for CellOptions<A::System> {
    fn from(options: SpawnOptions<A>) -> Self {
        let SpawnOptions {
            mailbox_length_max,
            overflow,
            concurrency,
            dispatcher,
            is_local_only,
            call_timeout,
            resumes_after_panic,
            is_blocking,
            ..
        } = options;
        let evicts = matches!(overflow, Overflow::DropOldest | Overflow::Decide(_) | Overflow::Transform(_));
        let overflow: Option<OverflowPolicy<A::System>> = match overflow {
            Overflow::Wait => None,
            overflow => Some(Box::new(move |method, arguments| match &overflow {
                Overflow::Decide(decide) => decide(method).action(),
                Overflow::Transform(transform) => transform(&mut Overflowed { method, arguments }).action(),
                overflow => overflow.action(),
            })),
        };
        Self {
            mailbox_length_max,
            overflow,
            evicts,
            concurrency,
            dispatcher,
            is_local_only,
            call_timeout,
            resumes_after_panic,
            is_blocking,
            is_child: false,
        }
    }
}

impl<A: ?Sized + Callable> Clone for SpawnOptions<A> {
    fn clone(&self) -> Self {
        Self { overflow: self.overflow.copy(), dispatcher: self.dispatcher.clone(), ..*self }
    }
}

impl<A: ?Sized + Callable> Default for SpawnOptions<A> {
    fn default() -> Self {
        Self::new()
    }
}

impl<A: ?Sized + Callable> fmt::Debug for SpawnOptions<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SpawnOptions")
            .field("mailbox_length_max", &self.mailbox_length_max)
            .field("overflow", &self.overflow)
            .field("concurrency", &self.concurrency)
            .field("dispatcher", &self.dispatcher)
            .field("call_timeout", &self.call_timeout)
            .field("resumes_after_panic", &self.resumes_after_panic)
            .field("is_blocking", &self.is_blocking)
            .finish()
    }
}

/// What happens to a message if the actor's mailbox is full.
///
#[doc = include_str!("../examples/overflow.md")]
#[non_exhaustive]
pub enum Overflow<A: ?Sized + Callable> {
    /// The message waits for room, in order, until its deadline. This is the default.
    Wait,
    /// The message fails with `Overloaded`.
    Reject,
    /// A call fails with `Overloaded`. A one-way call is dropped and counted as a dead letter.
    DropNewest,
    /// The oldest waiting message is removed to make room. If it is a call, it fails with `Overloaded`; a one-way call
    /// becomes a dead letter.
    DropOldest,
    /// Another local actor of the same type receives the message. Acts like `Reject` if that actor is remote.
    Redirect(ActorRef<A>),
    /// A function decides for each message. It receives the called method, or `None` for `when_local`.
    Decide(Decide<A>),
    /// A function changes the message, and decides what happens to it then: see [`transform`](Self::transform).
    ///
    /// It may also send something else in its place, and return [`DropNewest`](Self::DropNewest).
    ///
    #[doc = include_str!("../examples/transform.md")]
    Transform(Transform<A>),
}

impl<A: ?Sized + Callable> Overflow<A> {
    /// Returns [`Transform`](Self::Transform) with this function.
    pub fn transform(transform: impl Fn(&mut Overflowed<'_>) -> Self + Send + Sync + 'static) -> Self {
        Self::Transform(Arc::new(transform))
    }

    fn copy(&self) -> Self {
        match self {
            Self::Wait => Self::Wait,
            Self::Reject => Self::Reject,
            Self::DropNewest => Self::DropNewest,
            Self::DropOldest => Self::DropOldest,
            Self::Redirect(other) => Self::Redirect(other.clone()),
            Self::Decide(decide) => Self::Decide(decide.clone()),
            Self::Transform(transform) => Self::Transform(transform.clone()),
        }
    }

    fn action(&self) -> OverflowAction<A::System> {
        match self {
            Self::Wait => OverflowAction::Wait,
            Self::DropNewest => OverflowAction::DropNewest,
            Self::DropOldest => OverflowAction::DropOldest,
            Self::Redirect(other) => match ActorRef::local(other) {
                Some(other) => OverflowAction::Redirect(other.erase()),
                None => OverflowAction::Reject,
            },
            // Only one decision is allowed: a function that returns functions could go on forever.
            Self::Reject | Self::Decide(_) | Self::Transform(_) => OverflowAction::Reject,
        }
    }
}

/// A function that decides what happens to a message if the actor's mailbox is full.
pub type Decide<A> = Arc<dyn Fn(Option<&'static MethodInfo>) -> Overflow<A> + Send + Sync>;

/// A function that changes a message that found the actor's mailbox full.
pub type Transform<A> = Arc<dyn Fn(&mut Overflowed<'_>) -> Overflow<A> + Send + Sync>;

/// A message that found the mailbox of its actor full.
pub struct Overflowed<'a> {
    pub(crate) method: Option<&'static MethodInfo>,
    pub(crate) arguments: Option<&'a mut dyn Any>,
}

impl Overflowed<'_> {
    /// Returns the called method, or `None` for `when_local`.
    #[must_use]
    pub fn method(&self) -> Option<&'static MethodInfo> {
        self.method
    }

    /// Returns the arguments, which can be changed, as a tuple: `(String,)` for a method with one `String`.
    ///
    /// Returns `None` if they have other types, or if the method is one of a reentrant actor and takes `&self`.
    pub fn arguments<T: 'static>(&mut self) -> Option<&mut T> {
        self.arguments.as_deref_mut()?.downcast_mut()
    }
}

impl fmt::Debug for Overflowed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Overflowed").field("method", &self.method.map(MethodInfo::name)).finish_non_exhaustive()
    }
}

impl<A: ?Sized + Callable> fmt::Debug for Overflow<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Wait => f.write_str("Wait"),
            Self::Reject => f.write_str("Reject"),
            Self::DropNewest => f.write_str("DropNewest"),
            Self::DropOldest => f.write_str("DropOldest"),
            Self::Redirect(other) => f.debug_tuple("Redirect").field(other).finish(),
            Self::Decide(_) => f.write_str("Decide"),
            Self::Transform(_) => f.write_str("Transform"),
        }
    }
}
