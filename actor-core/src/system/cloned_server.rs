//! The types that can be cloned servers. Each call runs on a clone, so a change to the value itself would be lost.

use super::bare::Flag;
use crate::DistributedActor;

/// An actor that [`spawn_cloned`](crate::spawn_cloned) accepts: it is `Clone` and `Sync`, and its methods take `&self`.
///
/// Every such actor implements this trait. Name it as a bound in generic code.
pub trait ClonedServer: DistributedActor + Clone + Sync {}

impl<A: DistributedActor<__IsExclusive: TakesSharedSelf<A>> + Clone + Sync> ClonedServer for A {}

/// Holds for the flag of an actor `A` without a method that takes `&mut self`.
#[diagnostic::on_unimplemented(
    message = "`{A}` cannot be a cloned server, because one of its methods takes `&mut self`",
    label = "each call runs on a clone, which would lose its changes",
    note = "take `&self`, and keep what changes in an `Arc`; or use `spawn`, which runs all calls on one value",
    note = "only the hooks `#[on_start]` and `#[on_stop]` may take `&mut self`",
    note = "in generic code, add the bound `distributed_actor::system::ClonedServer`"
)]
pub trait TakesSharedSelf<A> {}

impl<A> TakesSharedSelf<A> for Flag<false> {}

/// Panics for an actor with a `&mut self` method that the compiler could not see, as in a generic impl of a protocol.
#[cold]
#[track_caller]
pub(crate) fn refuse_as_cloned_server(actor: &str) -> ! {
    panic!(
        "`{actor}` cannot be a cloned server, because one of its methods takes `&mut self`, and would lose its changes; \
         take `&self`, and keep what changes in an `Arc`; or use `spawn`, which runs all calls on one value"
    )
}
