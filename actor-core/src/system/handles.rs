//! The handles to an actor that systems, proxies and methods hold.
//!
//! Their methods are in `target.rs`, `context_state.rs`, `cell/local_actor.rs` and `cell/any_local.rs`. What users call on a
//! `Context` begins in `lifecycle/context.rs`.

use std::{
    any::Any,
    sync::{Arc, Mutex, OnceLock, Weak, atomic::AtomicBool},
};

use crate::{
    ActorSystem, CallScope, Callable, CancelToken, ExitReason, Hold, IdOf, MainBacklog, Presence,
    cell::{ActorCell, Counted, ViewOf, ties::Ties},
    scheduler::{actor_runtime::ActorRuntime, cohort::Cohort},
    system::target::ReferenceOptions,
};

/// The context of a running method: its actor, its system and its caller.
///
/// A method gets it through a `#[ctx] ctx: &Context<Self>` parameter.
///
/// # Methods by topic
/// | to | use |
/// |---|---|
/// | refer to this actor and its system | [`id`](Self::id), [`actor_ref`](Self::actor_ref), [`system`](Self::system) |
/// | learn about the running call | [`caller`](Self::caller), [`user`](Self::user), [`peer`](Self::peer), [`deadline`](Self::deadline), [`metadata`](Self::metadata), [`trace_parent`](Self::trace_parent), [`trace_state`](Self::trace_state) |
/// | get a value that the node or a hook provides | [`get`](Self::get), [`try_get`](Self::try_get) |
/// | set a timer | [`call_after`](Self::call_after), [`call_every`](Self::call_every), [`after`](Self::after), [`every`](Self::every) |
/// | take input from a stream or a future | [`attach`](Self::attach), [`pipe`](Self::pipe) |
/// | spawn a child or a task | [`spawn`](Self::spawn), [`spawn_with`](Self::spawn_with), [`spawn_task`](Self::spawn_task), [`spawn_main`](Self::spawn_main) |
/// | end this actor | [`stop`](Self::stop), [`fail`](Self::fail), [`is_stopping`](Self::is_stopping), [`want_restart`](Self::want_restart) |
/// | learn of another actor's end | [`monitor`](Self::monitor), [`watch`](Self::watch) |
/// | end together with another actor | [`link`](Self::link), [`depend_on`](Self::depend_on), [`unlink`](Self::unlink), [`trap`](Self::trap) |
/// | learn about this entity | [`key`](Self::key), [`is_new`](Self::is_new), [`present`](Self::present) |
/// | reach other actors from an entity | [`entity`](Self::entity), [`service`](Self::service), [`post`](Self::post), [`post_id`](Self::post_id) |
/// | set an entity's reminders | [`remind`](Self::remind), [`cancel_reminder`](Self::cancel_reminder) |
/// | delete this entity | [`delete`](Self::delete), [`expire_after`](Self::expire_after) |
///
#[doc = include_str!("../examples/context.md")]
pub struct Context<A: ?Sized + Callable> {
    pub(crate) system: A::System,
    pub(crate) id: IdOf<A>,
    pub(crate) me: WeakLocal<A>,
    /// The running call. Set only if its method uses the context.
    pub(crate) scope: Option<CallScope>,
    /// State that the contexts of all calls share. Created when it is needed, and for the first call with a context of
    /// its own.
    pub(crate) shared: OnceLock<Arc<SharedContext<A::System>>>,
    /// `true` for the context that is dropped with the actor's state.
    pub(crate) is_own: bool,
    /// `true` if the actor may move to another node, as entities do.
    pub(crate) can_move: bool,
    /// `true` while the method under `#[on_start]` is put off.
    pub(crate) is_unstarted: bool,
    /// `true` in a unit test, where no actor runs.
    pub(crate) is_detached: bool,
}

/// What all contexts of one state share.
pub(crate) struct SharedContext<S: ActorSystem> {
    /// The child actors, which this list keeps alive.
    pub(crate) children: Mutex<Vec<AnyLocal<S>>>,
    /// The exit reason, if the actor ends itself.
    pub(crate) exit: Mutex<Option<ExitReason>>,
    /// Kept only for an actor with a method under `#[on_stop]`.
    pub(crate) hook_stage: Mutex<HookStage>,
    /// See [`await_backlog_at_end`](crate::await_backlog_at_end).
    pub(crate) main_backlog: OnceLock<Arc<dyn MainBacklog>>,
    /// The last value passed to `want_restart`.
    pub(crate) wants_restart: Mutex<Option<bool>>,
    /// The tokens of the actor's tasks. `None` once the state has ended.
    pub(crate) tokens: Mutex<Option<Vec<CancelToken>>>,
    /// The tasks that have not been dropped yet.
    pub(crate) tasks: Cohort,
    /// Set once work has been tied to the state.
    pub(crate) ties: OnceLock<Ties>,
    pub(crate) is_singleton: AtomicBool,
    /// `true` once an entity has deleted itself, so that nothing waits for its timers.
    pub(crate) is_deleted: AtomicBool,
    /// What only the contexts of entities have.
    pub(crate) entity: OnceLock<Box<dyn Any + Send + Sync>>,
}

/// How far a state has come, for its stop hook.
#[derive(Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HookStage {
    /// No start hook has returned.
    #[default]
    Unstarted,
    Started,
    /// The stop hook has been polled.
    Begun,
    /// The stop hook has returned, has panicked, or has run out of time.
    Over,
}

/// The actor that a proxy calls: its id, its system and, if it lives in this process, its local handle.
pub struct Target<A: ?Sized + Callable>(pub(crate) TargetPlace<A>);

/// Only two words long, because there may be many references to local actors. The local actor knows the rest.
pub(crate) enum TargetPlace<A: ?Sized + Callable> {
    Local(Local<A>),
    Remote(Arc<RemoteTarget<A>>),
}

pub(crate) struct RemoteTarget<A: ?Sized + Callable> {
    pub(crate) id: IdOf<A>,
    pub(crate) system: A::System,
    pub(crate) hold: Option<Hold>,
    /// The local handle of an actor that can move, and may run here at times. A local actor whose reference has
    /// interceptors has one, too, which is never present.
    pub(crate) home: Option<(Local<A>, Arc<Presence>)>,
    pub(crate) options: Option<Arc<ReferenceOptions>>,
    /// Created when it is first needed, and shared with the weak references that are made from this one.
    pub(crate) notes: OnceLock<Arc<RemoteNotes>>,
    /// The runtime on which the reference was made, unless the system has its own.
    pub(crate) runtime: Option<Arc<ActorRuntime>>,
}

/// What a reference has learned of an actor on another node.
#[derive(Default)]
pub(crate) struct RemoteNotes {
    /// Begun by the first [`is_alive`](crate::ActorRef::is_alive).
    pub(crate) watch: Mutex<Option<crate::Termination>>,
    /// Set once a refused message was logged.
    pub(crate) has_refused: AtomicBool,
}

/// A reference to an actor in this process. Keeps the actor alive.
pub struct Local<A: ?Sized + Callable>(pub(crate) Counted<A::System>, pub(crate) ViewOf<A>);

/// A weak reference to an actor in this process. Does not keep the actor alive.
pub struct WeakLocal<A: ?Sized + Callable>(pub(crate) Weak<ActorCell<A::System>>, pub(crate) ViewOf<A>);

/// A reference to an actor of any type on this system. Keeps the actor alive.
#[derive(Clone)]
pub struct AnyLocal<S: ActorSystem>(pub(crate) Counted<S>);

/// A weak reference to an actor of any type on this system. Does not keep the actor alive.
#[derive(Clone)]
pub struct WeakAnyLocal<S: ActorSystem>(pub(crate) Weak<ActorCell<S>>);
