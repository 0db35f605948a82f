//! The conformance suite, over QUIC.
#![allow(clippy::expect_used, reason = "helpers of tests")]

use std::{sync::Arc, time::Duration};

use actor_testkit::TransportUnderTest;
use actor_transport::Transport;
use transport_quic::QuicTransport;
use transport_security::DevelopmentCa;

/// Each node has a certificate of its own.
struct Certified(DevelopmentCa);

impl Certified {
    fn new() -> Self {
        Self(DevelopmentCa::new().expect("there are random bits"))
    }
}

impl TransportUnderTest for Certified {
    fn transport(&self, node: &str) -> Arc<dyn Transport> {
        Arc::new(QuicTransport::new(self.0.tls(node).expect("it is a name")))
    }

    fn address(&self, _node: &str) -> String {
        "quic://127.0.0.1:0".into()
    }

    /// Where the system keeps the socket's buffer small, many handshakes overflow it. QUIC may then wait seconds to repeat them.
    fn patience(&self) -> Duration {
        Duration::from_secs(20)
    }
}

actor_testkit::conformance!(fixture = Certified::new());
