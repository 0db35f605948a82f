pub use actor_supervision::{
    ActorGroup, ActorGroupBuilder, AutoShutdown, Backoff, Child, ChildCount, ChildError, ChildInfo, ChildState,
    DynamicBuilder, IntoActor, IntoChild, Members, Notice, NoticeKind, Queued, Restart, Shutdown, Siblings, StartError,
    Strategy, SupervisionSystem, Supervisor, SupervisorBuilder, SupervisorCodec, SupervisorMethods, Tree, TreeOwner,
};
