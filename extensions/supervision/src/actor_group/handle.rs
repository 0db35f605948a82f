//! The handle of an actor group.

use std::{fmt, sync::Arc};

use actor_core::{ActorRef, Callable, ExitReason, SpawnSystem};

use super::subgroups::Subgroups;
use crate::{error::ChildError, lifecycle::Urgency, shared::Shared};

/// A group of actors that start together, or not at all, and end together. When one of them ends, for whatever reason,
/// all others are stopped.
///
/// ```
/// # use distributed_actor::{ActorRef, Node, distributed_actor, supervision::ActorGroup};
/// # struct Store(u64);
/// # #[distributed_actor]
/// # impl Store {
/// #     #[distributed(spawn)]
/// #     fn open(first: u64) -> Self { Self(first) }
/// #     #[distributed]
/// #     fn next(&mut self) -> u64 { self.0 += 1; self.0 }
/// # }
/// # struct Clerk { store: ActorRef<Store> }
/// # #[distributed_actor]
/// # impl Clerk {
/// #     #[distributed]
/// #     async fn number(&mut self) -> u64 { self.store.next().await.unwrap_or_default() }
/// # }
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let node = Node::builder().start().await?;
/// let shop = ActorGroup::builder("shop")
///     .member("store", Store::spawn_open(41))
///     .member_with("clerk", |members| Ok::<_, String>(Clerk { store: members.get("store").map_err(|e| e.to_string())? }))
///     .listener(|notice| async move { println!("{notice:?}") })
///     .start(&node)
///     .await?;
/// let clerk: ActorRef<Clerk> = shop.member("clerk")?;
/// assert_eq!(clerk.number().await?, 42);
/// shop.stop().await;
/// # Ok(())
/// # }
/// ```
///
/// All members are created in order, then started in order, and only then take calls. So `#[on_start]` may send messages to
/// earlier members, but must not wait for their replies. When a group ends, its nested groups are stopped first.
///
/// After a supervisor has restarted a group, its members are new actors with new references. Find them with
/// [`Tree::actor_group`](crate::Tree::actor_group).
///
/// All clones refer to the same actor group. Dropping them does not stop it. It ends when it is [stopped](Self::stop),
/// when a member has ended, or with its node.
#[derive(Clone)]
pub struct ActorGroup<S> {
    pub(super) name: Arc<str>,
    pub(super) shared: Arc<Shared<S>>,
    pub(super) subgroups: Arc<Subgroups<S>>,
    pub(super) system: S,
}

impl<S: SpawnSystem> ActorGroup<S> {
    /// Returns the name of the actor group.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the member with that name.
    ///
    /// # Errors
    /// [`ChildError::Unknown`] if there is none; [`ChildError::WrongType`] if it is not an `A`; [`ChildError::Ended`]
    /// if the actor group has ended.
    pub fn member<A: ?Sized + Callable<System = S> + 'static>(&self, name: &str) -> Result<ActorRef<A>, ChildError> {
        self.shared.reference(name).map_err(|error| if self.shared.is_ending() { ChildError::Ended } else { error })
    }

    /// Stops the actor groups below this one, then its members, in reverse order. Each member first runs its queue, as in
    /// [`Tree::stop`](crate::Tree::stop). Waits until the group has ended, and returns the reason.
    ///
    /// # Cancel safety
    /// Once the future has been polled, the actor group stops even if the future is dropped.
    pub async fn stop(&self) -> ExitReason {
        self.shared.ask_to_stop(Urgency::AfterQueue);
        self.ended().await
    }

    /// Waits until the actor group has ended, and returns the reason.
    pub fn ended(&self) -> impl Future<Output = ExitReason> + Send + use<S> {
        self.shared.lifecycle.ended()
    }
}

impl<S> fmt::Debug for ActorGroup<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ActorGroup").field("name", &self.name).finish_non_exhaustive()
    }
}
