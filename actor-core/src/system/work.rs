//! The items of a mailbox. Their methods are in `cell/job.rs`.

use std::{any::Any, marker::PhantomData};

use crate::{BoxFuture, Callable, MethodInfo, call::parts::CallParts};

/// An item in an actor's mailbox.
pub(crate) enum Envelope<A: ?Sized + Callable> {
    /// A short one-way message.
    Message(A::Message),
    /// Any other work.
    Job(Box<Job<A>>),
}

/// A piece of work that waits for its actor's turn, with the arguments of its call. Always boxed, because it is moved
/// often.
pub(crate) struct Job<A: ?Sized + Callable, W: ?Sized = dyn Work<A>> {
    /// `None` for work that is not a method call.
    pub(crate) method: Option<&'static MethodInfo>,
    pub(crate) kind: JobKind,
    /// `None` for a one-way message with neither a deadline nor a trace, as most have.
    pub(crate) call: Option<Box<CallParts>>,
    pub(crate) actor: PhantomData<fn(&A)>,
    pub(crate) work: W,
}

/// How a job runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JobKind {
    /// To its end, as a `fn`.
    Now,
    /// As an `async fn`.
    Async,
    /// Interleaved with others of its kind.
    Shared,
}

/// What a [`Work`] holds of its call. One function returns both, because each method has a copy of it.
#[derive(Clone, Copy)]
pub(crate) enum WorkPart {
    /// The arguments, as a tuple.
    Arguments,
    /// The receiver of the result.
    Receiver,
}

/// The work of a job. `run`, `begin` or `share` is called once.
pub(crate) trait Work<A: ?Sized + Callable>: Send {
    /// Runs a `fn`.
    fn run(&mut self, actor: &mut A, context: &A::Context) {
        let _ = (actor, context);
    }

    /// Begins an `async fn`.
    fn begin<'a>(&mut self, actor: &'a mut A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        let _ = (actor, context);
        Box::pin(std::future::ready(()))
    }

    /// Begins a method that interleaves with others.
    fn share<'a>(&mut self, actor: &'a A, context: &'a A::Context) -> BoxFuture<'a, ()> {
        let _ = (actor, context);
        Box::pin(std::future::ready(()))
    }

    /// Returns a part of the call, or `None` if it is out of reach.
    fn part(&mut self, part: WorkPart) -> Option<&mut dyn Any> {
        let _ = part;
        None
    }

    /// Takes the arguments of a job that will not run here. They are in an `Option`.
    fn take_arguments(&mut self) -> Option<Box<dyn Any + Send>> {
        None
    }
}
