use actor_core::{ActorSystem, SystemError};

use super::{BystanderCodec, ProbeActorCodec};

/// An actor system under test.
///
/// Each case creates its own subject with `Default`, so that cases do not affect each other.
pub trait SystemUnderTest: Default + 'static {
    /// The type of the system. Its requirement must be met by all types that support serde, or by all messages of the crate
    /// `prost`. The latter needs the feature `protobuf`.
    type System: ActorSystem<Requirement: ProbeActorCodec<Self::System> + BystanderCodec<Self::System>>;

    /// `true` if a system resolves its own actors to local references. A loopback system resolves them to proxies.
    const RESOLVES_LOCALLY: bool = true;

    /// `true` if a reference on another system can stop its actor and wait for its end.
    const ENDS_ACTORS_REMOTELY: bool = true;

    /// `true` if a link to an actor on another system works in both directions: see `ActorSystem::remote_link`.
    const LINKS_ACTORS_REMOTELY: bool = false;

    /// `true` if a reference that has come in a message keeps its actor alive: see `ActorSystem::hold`.
    const KEEPS_ACTORS_FOR_REFERENCES: bool = false;

    /// `true` if the system carries streams: see `ActorSystem::remote_pull`. By default, a system with holds has to.
    const CARRIES_STREAMS: bool = Self::KEEPS_ACTORS_FOR_REFERENCES;

    /// `true` if a full mailbox slows or refuses the senders of one-way messages on other systems: see `AnyLocal::room`.
    const SLOWS_SENDERS: bool = false;

    /// Creates two systems, each of which resolves the ids of the other to proxies.
    async fn pair(&self) -> (Self::System, Self::System);

    /// Creates a third system, connected to the second of a pair. It learns about the first only through references.
    async fn beyond(&self, second: &Self::System) -> Self::System;

    /// Creates a system that is unknown to all others.
    async fn stranger(&self) -> Self::System;

    /// Returns the error of the model for an error of the system, or `None` if only the system knows its meaning.
    fn cause(error: &<Self::System as ActorSystem>::Error) -> Option<SystemError>;
}
