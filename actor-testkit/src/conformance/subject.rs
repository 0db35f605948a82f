use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_transport::Transport;

/// A transport under test in the [conformance suite](crate::conformance!), for transports that need more than a single
/// value, such as a directory for sockets, or certificates.
///
/// Each test creates its own subject, so that tests do not affect each other.
///
/// ```
/// use std::sync::Arc;
/// use actor_testkit::TransportUnderTest;
/// use actor_transport::Transport;
/// use transport_memory::MemoryTransport;
///
/// /// Each node has a transport of its own.
/// #[derive(Default)]
/// struct Places(MemoryTransport);
///
/// impl TransportUnderTest for Places {
///     fn transport(&self, _node: &str) -> Arc<dyn Transport> {
///         Arc::new(self.0.clone())
///     }
///
///     fn address(&self, node: &str) -> String {
///         format!("mem://{node}")
///     }
/// }
///
/// actor_testkit::conformance!(fixture = Places::default());
/// # fn main() {}
/// ```
pub trait TransportUnderTest: Send + Sync + 'static {
    /// Returns the transport of the node with this name. If nodes use certificates, they must contain the name.
    fn transport(&self, node: &str) -> Arc<dyn Transport>;

    /// Returns an address at which the node with this name can listen. Each name is used for one listener at a time.
    /// All nodes can share an address with port 0.
    fn address(&self, node: &str) -> String;

    /// Returns how long a step of the tests named `streams` may make no progress. The default is 2 s.
    ///
    /// Noticing that a peer or a listener is gone may take two and a half times as long. On a busy machine, the suite waits
    /// longer by itself.
    fn patience(&self) -> Duration {
        Duration::from_secs(2)
    }
}

/// A transport under test whose value is shared by all nodes of a test.
pub struct Plain {
    transport: Arc<dyn Transport>,
    at: Option<String>,
}

impl Plain {
    /// Creates a subject whose nodes listen at `scheme://` and a name.
    #[must_use]
    pub fn new(transport: impl Transport) -> Self {
        Self { transport: Arc::new(transport), at: None }
    }

    /// Creates a subject whose nodes listen at this address, which has port 0.
    #[must_use]
    pub fn at(transport: impl Transport, address: impl Into<String>) -> Self {
        Self { transport: Arc::new(transport), at: Some(address.into()) }
    }
}

impl TransportUnderTest for Plain {
    fn transport(&self, _node: &str) -> Arc<dyn Transport> {
        self.transport.clone()
    }

    fn address(&self, node: &str) -> String {
        // Names must be unique in the process, because tests may share one namespace.
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        match &self.at {
            Some(address) => address.clone(),
            None => format!("{}://{node}-{}", self.transport.scheme(), NEXT.fetch_add(1, Ordering::Relaxed)),
        }
    }
}

impl fmt::Debug for Plain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Plain").field("scheme", &self.transport.scheme()).field("at", &self.at).finish()
    }
}
