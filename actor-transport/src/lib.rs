//! What a transport of distributed-actor implements: addresses, and connections that carry bytes in order.
//!
//! Users depend on the facade crate, `distributed-actor`, which re-exports these items in its module `transport`. To
//! write a transport, start at [`Transport`].

mod address;
#[cfg(not(target_family = "wasm"))]
mod bound;
#[cfg(target_family = "wasm")]
mod browser;
mod connection;
mod error;
mod handshake;
mod messages;
mod names;
mod open_files;
mod opening;
mod proof;
mod refusal;
mod registry;
mod sockets;
mod stream;
mod traits;

pub use self::{
    address::{Address, IntoAddress, IntoAddresses},
    connection::stream_connection,
    error::TransportError,
    handshake::handshake_connection,
    messages::{MessageConnection, message_connection},
    proof::{PeerCertificate, Proof},
    refusal::Refusal,
    registry::DefaultTransport,
    sockets::DialTarget,
    traits::{Connection, Listener, Receiver, Sender, Transport, connect_to_any},
};

/// Items for the node and the built-in transports. Do not use them directly.
#[doc(hidden)]
pub mod __private {
    pub use actor_session::LoopbackPorts;
    pub use actor_wire::PeerProcess;
    pub use inventory;

    #[cfg(not(target_family = "wasm"))]
    pub use crate::bound::BoundSocket;
    #[cfg(target_family = "wasm")]
    pub use crate::browser::BrowserTransport;
    pub use crate::{
        connection::{Carries, Proven, TlsProxy},
        messages::next_message,
        names::{covers, covers_host},
        open_files::{FileUser, warn_of_few_files},
        opening::Opening,
        registry::{TlsFiles, TlsFilesError, TransportFromEnv},
        sockets::{HEAD_START, IsExpected, first_success},
        stream::{Halves, stream_halves},
    };
}
