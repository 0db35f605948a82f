//! Supertraits that stand for `Send` and `Sync`, and cost the compiler one step to prove.
//!
//! The compiler proves a trait's direct supertraits again wherever code names one of its items, as in `FailureOf<A>`. For
//! `Send` and `Sync` it visits each type inside a node, over a thousand, and so for each state that holds a reference.
//! Indirect supertraits are implied all the same, but are proved only once, at the impl.
//!
//! `__macro` exports them all, or the compiler's errors would call `ActorSystem` and `Callable` sealed.

use crate::{ActorSystem, Callable};

/// `Send + Sync`. Every [`ActorSystem`] implements it.
pub trait SendSyncSystem: Send + Sync {}

impl<S: ActorSystem> SendSyncSystem for S {}

/// `Send`. Every [`Callable`] type implements it.
pub trait SendActor: Send {}

impl<A: ?Sized + Callable> SendActor for A {}

/// The bound under which generated impls take an actor for `Send`. Only its impl of [`Callable`] reports if it is not.
///
/// The lifetime keeps the compiler from checking the supertrait where the bound is written. It stands here so that all
/// impls of an actor have the same bounds: the compiler reuses a proof only among those.
#[allow(clippy::extra_unused_lifetimes)]
pub trait AssumedSend: for<'any> SendActor {}

impl<A: ?Sized + Callable> AssumedSend for A {}
