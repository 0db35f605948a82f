//! [`Node`], the actor system that runs in one process and talks to other nodes over any transport.
//!
//! Users depend on the facade crate, `distributed-actor`, which re-exports what they need.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod builder;

#[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a page joins no cluster"))]
mod extensions;
pub mod health;

#[cfg_attr(not(feature = "entities"), allow(dead_code, reason = "entities alone use some of what it offers"))]
mod node;

pub mod snapshot;
mod waiting;
mod weak_table;

#[doc(inline)]
pub use actor_session::{
    self as protocol, SessionStats,
    limits::{Limits, LimitsError},
};
#[cfg(feature = "compression")]
#[doc(inline)]
pub use actor_wire::compression::Compression;

#[cfg(not(target_family = "wasm"))]
pub use self::builder::test_context::TestContext;
#[cfg(feature = "entities")]
pub use self::builder::test_post::TestPost;
#[cfg(feature = "entities")]
pub use self::extensions::entities::{live::values::Live, stored::StoredEntities};
pub use self::{
    builder::{NodeBuilder, env::EnvError},
    extensions::{
        cluster,
        foreign::table::{Foreign, ForeignCall},
        gateway::named_actor::NamedActor,
        services::servers::{IntoServers, Servers},
    },
    node::{
        Node,
        calls::{
            admission::Admission,
            encoded::{Encoded, EncodedItems, WrittenArguments},
            error_policy::ErrorPolicy,
            here::EncodedCall,
        },
        connect::{
            closure::Dial,
            given::{Accept, ConnectOver, PeerConnection},
            identity::PeerIdentity,
            peers::PeerInfo,
            refused::{RefusedConnection, RefusedReason},
            trust::named,
        },
        streams::{
            publisher::{Publisher, SlowSubscriber},
            streaming::Streaming,
        },
    },
};

/// Actors that need no node.
pub mod standalone {
    pub use crate::builder::standalone::{spawn, spawn_with};
}

#[doc(hidden)]
pub mod __private {
    pub use crate::node::connect::login::LoginAnswer;

    #[cfg(feature = "entities")]
    pub use actor_entity::CursorError;

    #[cfg(feature = "entities")]
    pub use crate::extensions::entities::live::shared::{LiveRequest, LiveSubscription, LiveValue};
    pub use crate::{
        builder::env::DiscoveryFromEnv,
        extensions::gateway::error_text::text_for_stranger,
        extensions::inspect::overload::overloaded_by_type,
        extensions::services::replicas::counts::{ReplicaCounts, replicas_by_name},
        node::calls::{
            encoded::{ErrorJudge, ErrorReport},
            json::{GatewayForms, decode_base64},
        },
        node::intercept::{entry::LetIn, names::NameSource},
    };
}
