pub use actor_node::{Accept, ConnectOver, Dial, IntoServers, PeerConnection, SessionStats};
pub use actor_transport::{
    Address, Connection, DialTarget, IntoAddress, IntoAddresses, Listener, MessageConnection, Proof, Receiver, Refusal,
    Sender, Transport, TransportError, connect_to_any, handshake_connection, message_connection, stream_connection,
};
#[cfg(feature = "memory")]
pub use transport_memory::MemoryTransport;
#[cfg(all(feature = "nats", not(target_family = "wasm")))]
pub use transport_nats::NatsTransport;
#[cfg(all(feature = "quic", not(target_family = "wasm")))]
pub use transport_quic::QuicTransport;
#[cfg(all(feature = "tcp", not(target_family = "wasm")))]
pub use transport_tcp::TcpTransport;
#[cfg(all(feature = "tls", not(target_family = "wasm")))]
pub use transport_tls::TlsTransport;
#[cfg(all(feature = "unix", unix))]
pub use transport_unix::UnixTransport;
#[cfg(all(feature = "websocket", not(target_family = "wasm")))]
pub use transport_websocket::WebSocketTransport;
