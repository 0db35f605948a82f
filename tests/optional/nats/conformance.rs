//! The conformance suite, over a NATS server.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use actor_testkit::TransportUnderTest;
use actor_transport::Transport;
use transport_nats::NatsTransport;

use super::server::Server;

/// A node may have several listeners, and each needs a subject of its own.
struct Plain(Server, AtomicUsize);

impl TransportUnderTest for Plain {
    fn transport(&self, _node: &str) -> Arc<dyn Transport> {
        Arc::new(NatsTransport::new())
    }

    fn address(&self, node: &str) -> String {
        format!("nats://{}/{node}.{}", self.0.authority(), self.1.fetch_add(1, Ordering::Relaxed))
    }
}

actor_testkit::conformance!(
    #[ignore = "needs a NATS server: see .ci/servers"]
    fixture = Plain(Server::start(), AtomicUsize::new(0))
);
