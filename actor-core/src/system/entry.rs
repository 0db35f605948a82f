//! The entries of an actor's dispatch table. `cell/execute.rs` fills them.

use std::any::Any;

use super::{BeginMethod, Job, LocalActor, lend::Lend};
use crate::{
    ActorSystem, Callable, CancelToken, DecoderOf, FailureOf, HandlerOf, IncomingCall, MethodInfo, MethodTypes,
};

/// One entry of a dispatch table.
pub struct Entry<A: Callable> {
    pub(crate) info: &'static MethodInfo,
    pub(crate) types: MethodTypes,
    pub(crate) execute: Execute<A>,
    pub(crate) record: RecordArguments<A>,
    pub(crate) ready: Option<fn(&A) -> bool>,
    pub(crate) interleaves: bool,
    pub(crate) lend: fn() -> Option<LendOf<A>>,
    /// Set for a method of a protocol that interleaves in this actor. Makes its job of the arguments and the receiver
    /// of a job for the protocol's trait object.
    pub(crate) shared_job: Option<SharedJob<A>>,
    /// For a caller that runs the method on its own task.
    pub(crate) begin: BeginMethod<A::System>,
}

/// Proof that the state of `A` can be shared between threads.
#[doc(hidden)]
pub type LendOf<A> = Lend<A, <A as Callable>::Context>;

/// Records arguments that were [taken](Work::take_arguments) out of a job.
pub(crate) type RecordArguments<A> =
    fn(&mut dyn Any, &mut <<A as Callable>::System as ActorSystem>::Encoder) -> Result<(), FailureOf<A>>;

pub(crate) type SharedJob<A> = fn(args: &mut dyn Any, receiver: &mut dyn Any) -> Option<Box<Job<A>>>;

pub(crate) type Execute<A> = fn(&dyn LocalActor<A>, DecoderOf<A>, HandlerOf<A>, IncomingCall) -> Option<CancelToken>;

/// The kinds of methods that an actor has. The code for the other kinds is not compiled for it.
pub(crate) struct MethodKinds {
    pub(crate) has_async: bool,
    pub(crate) has_interleaving: bool,
    pub(super) has_conditions: bool,
}

impl MethodKinds {
    pub(crate) const fn of<A: Callable>(mut methods: &[Entry<A>]) -> Self {
        let mut kinds = Self { has_async: false, has_interleaving: false, has_conditions: false };
        while let [first, rest @ ..] = methods {
            kinds.has_async |= first.info.is_async();
            kinds.has_interleaving |= first.interleaves;
            kinds.has_conditions |= first.ready.is_some();
            methods = rest;
        }
        kinds
    }
}
