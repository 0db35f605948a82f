//! [`Node`], the actor system that runs in one process and talks to other nodes over any transport.
//!
//! Users depend on the facade crate, `distributed-actor`, which re-exports what they need.

#![cfg_attr(docsrs, feature(doc_cfg))]
#![cfg_attr(not(feature = "entities"), allow(dead_code, reason = "entities alone use some of what the layers offer"))]

// The layers, from the bottom. `ARCHITECTURE.md` explains them.
mod operation_names;
mod runtime;
mod waiting;
mod weak_table;

mod link;

mod connect;

mod actors;

mod message;

mod guests;
mod intercept;
mod streams;

mod client;
mod server;

mod operations;

mod node;

pub mod health;
pub mod snapshot;

#[cfg_attr(target_family = "wasm", allow(dead_code, reason = "a page joins no cluster"))]
mod extensions;

mod builder;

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
    client::here::EncodedCall,
    connect::{
        closure::Dial,
        given::{Accept, ConnectOver, PeerConnection},
        identity::PeerIdentity,
        peers::PeerInfo,
        refused::{RefusedConnection, RefusedReason},
        trust::named,
    },
    extensions::{
        cluster,
        foreign::table::{Foreign, ForeignCall},
        gateway::named_actor::NamedActor,
        services::servers::{IntoServers, Servers},
    },
    message::{
        encoded::{Encoded, EncodedItems, WrittenArguments},
        error_policy::ErrorPolicy,
    },
    node::Node,
    server::admission::Admission,
    streams::{
        publisher::{Publisher, SlowSubscriber},
        streaming::Streaming,
    },
};

/// Actors that need no node.
pub mod standalone {
    pub use crate::builder::standalone::{spawn, spawn_with};
}

#[doc(hidden)]
pub mod __private {
    pub use crate::connect::{
        login::LoginAnswer,
        logouts::{LogoutListener, listen_for_logouts},
    };

    #[cfg(feature = "entities")]
    pub use actor_entity::CursorError;

    #[cfg(feature = "entities")]
    pub use crate::extensions::entities::live::{
        shared::{LiveReads, LiveValue},
        subscriber::Subscriber,
        subscription::LiveSubscription,
    };
    pub use crate::{
        builder::env::DiscoveryFromEnv,
        extensions::{
            gateway::{error_text::text_for_stranger, named_actor::has_hooks},
            inspect::overload::overloaded_by_type,
            services::replicas::counts::{ReplicaCounts, replicas_by_name},
        },
        intercept::names::{NameSource, keep_name},
        message::encoded::{ErrorJudge, ErrorReport},
        server::{
            entry::LetIn,
            json::{GatewayForms, decode_base64},
        },
    };
}
