//! What a job does when it runs, and how it gets at its actor.

use std::any::Any;

use super::{AnyActor, Job, JobHead, MethodTable, access::Access};
use crate::{ActorSystem, BoxFuture, Callable};

/// Selects the part of a call that `AnyWork::part` returns. One function serves all parts, because each further
/// function would be compiled once for each method.
#[derive(Clone, Copy)]
pub(crate) enum WorkPart {
    /// The arguments, as a tuple.
    Arguments,
    /// The receiver of the result.
    Receiver,
    /// An `Option` of the arguments, if the work does nothing but invoke its method.
    Invocation,
}

/// The work of a job. `run` or `begin` is called once.
pub(crate) trait AnyWork<S: ActorSystem>: Send {
    /// Runs a `fn`.
    fn run(&mut self, _: &mut dyn AnyActor<S>) {}

    /// Begins an `async fn`, or a method that interleaves.
    fn begin<'a>(&mut self, _: &'a mut Access<S>) -> BoxFuture<'a, ()> {
        nothing()
    }

    /// Returns a part of the call, or `None` if this work does not offer it. For example, a method that interleaves
    /// offers no `Arguments`.
    fn part(&mut self, _: WorkPart) -> Option<&mut dyn Any> {
        None
    }

    /// Takes the arguments of a job that will not run here. They are in an `Option`.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        None
    }
}

/// An [`AnyWork`] that needs the actor as an `A`, which may be a protocol.
pub(crate) trait Work<A: ?Sized + Callable>: Send {
    fn run(&mut self, _: &mut A, _: &A::Context) {}

    fn begin<'a>(&mut self, _: &'a mut A, _: &'a A::Context) -> BoxFuture<'a, ()> {
        nothing()
    }

    /// Begins a method that interleaves with others.
    fn share<'a>(&mut self, _: &'a A, _: &'a A::Context) -> BoxFuture<'a, ()> {
        nothing()
    }

    fn part(&mut self, _: WorkPart) -> Option<&mut dyn Any> {
        None
    }

    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        None
    }
}

/// Returns the future of work that has nothing to begin.
pub(crate) fn nothing<'a>() -> BoxFuture<'a, ()> {
    Box::pin(std::future::ready(()))
}

/// How references of type `A` get at the actor in a cell. Implemented by the two types of contexts: an actor's own
/// references know its type, and those of a protocol carry a [`ProtocolView`].
#[doc(hidden)]
#[allow(private_interfaces, private_bounds, reason = "only this crate uses the items")]
pub trait Downcast<A: ?Sized + Callable> {
    /// Returns the actor and its context.
    fn open(view: ViewOf<A>, actor: &mut dyn AnyActor<A::System>) -> (&mut A, &Self);
    /// Creates a job.
    fn job(view: ViewOf<A>, head: JobHead, work: impl Work<A> + 'static) -> Box<Job<A::System>>;
    /// Gives an idle actor its next message.
    fn put_message(actor: &mut dyn AnyActor<A::System>, message: &mut Option<A::Message>);
}

/// `None` if `A` is the actor's own type.
pub(crate) type ViewOf<A> = Option<fn() -> ProtocolView<A>>;

/// One type of actor, as the protocol `P` sees it.
pub(crate) struct ProtocolView<P: ?Sized + Callable> {
    pub(crate) open: OpenAs<P>,
    pub(crate) job: JobOf<P>,
    pub(crate) methods: MethodTable<P::System>,
}

type OpenAs<P> = fn(&mut dyn AnyActor<<P as Callable>::System>) -> (&mut P, &<P as Callable>::Context);

type JobOf<P> = fn(JobHead, Box<dyn Work<P>>) -> Box<Job<<P as Callable>::System>>;
