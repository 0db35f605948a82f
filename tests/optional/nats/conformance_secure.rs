//! The conformance suite, with certificates between the nodes.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use actor_testkit::TransportUnderTest;
use actor_transport::Transport;
use transport_nats::NatsTransport;
use transport_security::DevelopmentCa;

use super::server::Server;

/// Each node has a certificate of its own, with its name, which is also its subject.
struct Certified {
    server: Server,
    ca: DevelopmentCa,
    addresses: AtomicUsize,
}

impl Certified {
    fn new() -> Self {
        Self { server: Server::start(), ca: DevelopmentCa::new().unwrap(), addresses: AtomicUsize::new(0) }
    }
}

impl TransportUnderTest for Certified {
    fn transport(&self, node: &str) -> Arc<dyn Transport> {
        Arc::new(NatsTransport::secure(self.ca.tls(node).unwrap()))
    }

    fn address(&self, node: &str) -> String {
        // A node may have several listeners. The names in a certificate ignore case, and subjects do not.
        let number = self.addresses.fetch_add(1, Ordering::Relaxed);
        let in_case =
            |(at, letter): (usize, char)| if number >> at & 1 == 1 { letter.to_ascii_uppercase() } else { letter };
        let subject: String = node.chars().enumerate().map(in_case).collect();
        format!("nats://{}/{subject}", self.server.authority())
    }
}

actor_testkit::conformance!(
    #[ignore = "needs a NATS server: see .ci/servers"]
    fixture = Certified::new()
);
