//! QUIC transport: `quic://host:port`, over UDP, between machines.
//!
//! Connections are encrypted, with the same certificates as for TLS, and take one round trip to establish. Large
//! messages and small calls use separate streams, so that a lost packet of one does not delay the other.
//!
//! ```no_run
//! # use actor_node::Node;
//! # use transport_quic::{Identity, QuicTransport, Tls, Trust};
//! # async fn start() -> Result<(), Box<dyn std::error::Error>> {
//! let identity = Identity::from_pem_files("node0.pem", "node0.key")?;
//! let tls = Tls::mutual(identity, Trust::from_pem_file("ca.pem")?)?;
//! let node = Node::builder().transport(QuicTransport::new(tls)).listen("quic://0.0.0.0:5301").start().await?;
//! # Ok(())
//! # }
//! ```

mod closable;
mod config;
mod congestion;
mod connection;
mod drivers;
mod error;
mod halves;
#[cfg(any(target_os = "linux", target_os = "android"))]
mod linux;
mod peer_ports;
mod port;
mod reassembly;
mod resets;
mod revocable;
mod socket;
mod transport;

pub use transport_security::{Identity, Tls, Trust};

pub use self::transport::QuicTransport;
