/// The former name of [`ActorGroup`].
#[doc(hidden)]
pub type Cooperation<S> = ActorGroup<S>;

/// The former name of [`ActorGroupBuilder`].
#[doc(hidden)]
pub type CooperationBuilder<S> = ActorGroupBuilder<S>;
pub use actor_supervision::{
    ActorGroup, ActorGroupBuilder, AutoShutdown, Backoff, Child, ChildCount, ChildError, ChildInfo, ChildState,
    DynamicBuilder, IntoActor, IntoChild, Members, Notice, NoticeKind, Queued, Restart, Shutdown, Siblings, StartError,
    Strategy, SupervisionSystem, Supervisor, SupervisorBuilder, SupervisorCodec, SupervisorMethods, Tree,
};
