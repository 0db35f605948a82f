//! Networking for distributed actors: the [`Transport`] traits, the session protocol, and [`Node`], the actor system
//! built on both.
//!
//! Users depend on the facade crate, `distributed-actor`, which re-exports what they need. To write a transport, start
//! at [`Transport`].

mod clock;
pub mod cluster;
pub mod health;
mod limits;
mod lock;
mod message_buffer;
mod node;
pub mod protocol;
pub mod snapshot;
mod transport;

#[cfg(feature = "proofs")]
pub use self::transport::PeerCertificate;
pub use self::{
    limits::{Limits, LimitsError},
    node::{
        DefaultTransport, Encoded, EncodedCall, EncodedItems, EnvError, ErrorPolicy, Foreign, ForeignCall, NamedActor,
        Node, NodeBuilder, PeerIdentity, PeerInfo, Publisher, RefusedConnection, RefusedReason, SlowSubscriber,
        Streaming, WrittenArguments,
    },
    protocol::SessionStats,
    transport::{
        Address, Connection, DialTarget, IntoAddress, Listener, Proof, Receiver, Refusal, Sender, Transport,
        TransportError, connect_to_any, stream_connection,
    },
};

#[doc(hidden)]
pub mod __private {
    pub use inventory;

    pub use crate::node::{DiscoveryFromEnv, ErrorJudge, ErrorReport, TlsFiles, TlsFilesError, TransportFromEnv};
}
