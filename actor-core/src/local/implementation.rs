//! Implementations of protocols by actors. Calls through a protocol reach the same actor and the same mailbox.

use std::{
    any::{Any, TypeId},
    collections::BTreeMap,
    fmt,
    sync::{Arc, OnceLock},
};

use super::actor_cell::ActorCell;
use crate::{
    BoxFuture, Callable, Context, DistributedActor, Entry, Local, MethodInfo, Protocol, ProtocolContext, SystemError,
    enqueue::{EnqueueMode, Tried, WhenFull},
    system::{Change, Enqueued, Envelope, Job, LocalActor, OpenCall, Refused, RunNow, Work},
};

/// The implementation of one protocol by `A`.
#[doc(hidden)]
pub struct Implementation<A: DistributedActor> {
    protocol: fn() -> TypeId,
    methods: &'static [Entry<A>],
    /// Returns a boxed `Local` of the protocol.
    local: fn(Arc<ActorCell<A>>) -> Box<dyn Any>,
}

impl<A: DistributedActor> Implementation<A> {
    /// Describes how `A` implements `P`.
    #[must_use]
    pub const fn of<P: ?Sized + Protocol<A>>() -> Self {
        Self {
            protocol: TypeId::of::<P>,
            methods: P::METHODS,
            local: |cell| Box::new(Local::<P>(cell as Arc<dyn LocalActor<P>>)),
        }
    }

    /// Returns the entry of the protocol's method with this hash, if `A` implements that protocol.
    pub(crate) fn method(hash: u64) -> Option<&'static Entry<A>> {
        Methods { next: &[], ..Self::methods() }.find(|entry| entry.info.hash() == hash)
    }

    /// Returns the methods of `A`, and of all protocols that `A` implements.
    pub(crate) fn methods() -> Methods<A> {
        Methods { next: A::METHODS, more: implementations(TypeId::of::<Self>()) }
    }

    /// Returns the actor as a boxed `Local` of the protocol with this type, if `A` implements it.
    pub(crate) fn local(cell: Arc<ActorCell<A>>, protocol: TypeId) -> Option<Box<dyn Any>> {
        for known in implementations(TypeId::of::<Self>()) {
            if let Some(implementation) = known.downcast_ref::<Self>()
                && (implementation.protocol)() == protocol
            {
                return Some((implementation.local)(cell));
            }
        }
        None
    }
}

/// The methods of an actor. Written without the adapters of the standard library, which take long to compile, because
/// each type of actors has its own copy.
pub(crate) struct Methods<A: DistributedActor> {
    next: &'static [Entry<A>],
    more: &'static [AnyStatic],
}

impl<A: DistributedActor> Iterator for Methods<A> {
    type Item = &'static Entry<A>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((next, rest)) = self.next.split_first() {
                self.next = rest;
                return Some(next);
            }
            let (implementation, more) = self.more.split_first()?;
            self.more = more;
            self.next = implementation.downcast_ref::<Implementation<A>>()?.methods;
        }
    }
}

type AnyStatic = &'static (dyn Any + Send + Sync);

/// Returns the registered implementations of this type, from any crate of this binary.
fn implementations(of: TypeId) -> &'static [AnyStatic] {
    static INDEX: OnceLock<BTreeMap<TypeId, Vec<AnyStatic>>> = OnceLock::new();
    let index = INDEX.get_or_init(|| {
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for registered in inventory::iter::<RegisteredImplementation> {
            index.entry(registered.0.type_id()).or_default().push(registered.0);
        }
        index
    });
    index.get(&of).map_or(&[], Vec::as_slice)
}

impl<A: DistributedActor> fmt::Debug for Implementation<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Implementation").field(&self.methods).finish()
    }
}

/// An [`Implementation`] in the process-wide registry.
#[doc(hidden)]
pub struct RegisteredImplementation(pub &'static (dyn Any + Send + Sync));

impl fmt::Debug for RegisteredImplementation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RegisteredImplementation")
    }
}

inventory::collect!(RegisteredImplementation);

impl<A: DistributedActor> Local<A> {
    /// Returns a reference through which the protocol's methods can be called.
    pub(crate) fn through<P: ?Sized + Protocol<A>>(&self) -> Option<Local<P>> {
        Some(Local(self.cell()? as Arc<dyn LocalActor<P>>))
    }

    pub(super) fn cell(&self) -> Option<Arc<ActorCell<A>>> {
        self.0.clone().into_cell().downcast().ok()
    }
}

impl<A: DistributedActor, P: ?Sized + Protocol<A>> LocalActor<P, ProtocolContext> for ActorCell<A> {
    #[inline]
    fn try_run(&self, method: &'static MethodInfo, open: OpenCall<'_>, run: RunNow<'_, P>) -> Tried {
        LocalActor::<A>::try_run(self, method, open, &mut |actor, context| run(P::of(actor), context))
    }

    fn enqueue(&self, job: Envelope<P>, entry: EnqueueMode) -> Result<Enqueued<A::System>, Refused<P>> {
        match LocalActor::<A>::enqueue(self, of_actor(job), entry) {
            Ok(enqueued) => Ok(enqueued),
            Err(Refused { mut job, error }) => {
                Err(Refused { job: Job::without_work(job.method(), job.take_call()).into(), error })
            }
        }
    }

    fn send(&self, message: Envelope<P>, full: WhenFull) -> Option<Box<SystemError>> {
        LocalActor::<A>::send(self, of_actor(message), full)
    }

    fn notify(&self, job: Box<Job<P>>) {
        LocalActor::<A>::notify(self, job.through());
    }
}

impl<A: ?Sized + Callable> Job<A> {
    /// Returns the job of a protocol as a job of an actor that implements it.
    fn through<B: DistributedActor>(mut self: Box<Self>) -> Box<Job<B>>
    where
        A: Protocol<B>,
    {
        let (method, kind, call) = (self.method, self.kind, self.call.take());
        Box::new(Job { method, kind, call, shared: None, work: Through(self) })
    }
}

/// Returns the work as the actor's mailbox holds it.
fn of_actor<A: DistributedActor, P: ?Sized + Protocol<A>>(envelope: Envelope<P>) -> Envelope<A> {
    match envelope {
        Envelope::Message(never) => match never {},
        Envelope::Job(job) => job.through().into(),
    }
}

/// The work of a job for a protocol's implementation.
struct Through<P: ?Sized + Callable>(Box<Job<P>>);

impl<A: DistributedActor, P: ?Sized + Protocol<A>> Work<A> for Through<P> {
    fn run(&mut self, actor: &mut A, context: &Context<A>) {
        self.0.work.run(P::of(actor), context);
    }

    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a Context<A>) -> BoxFuture<'a, ()> {
        self.0.work.begin(P::of(actor), context)
    }

    fn with_arguments(&mut self, change: Change<'_>) {
        self.0.work.with_arguments(change);
    }
}
