//! A transport that simulates network failures.

pub(crate) mod faults;
mod halves;

use std::{fmt, sync::Arc};

use actor_transport::{Address, Connection, DialTarget, Listener, Proof, Receiver, Sender, Transport, TransportError};
use async_trait::async_trait;

pub use self::faults::{Fault, Faults, Way};
use self::{
    faults::FaultHandle,
    halves::{FaultyReceiver, FaultySender},
};

/// A transport that wraps another one and breaks, cuts and stalls its connections, at any byte.
///
/// It works with every transport, in both directions, for outgoing and incoming connections. Faults take effect
/// immediately, for existing and for new connections.
///
/// ```
/// use actor_testkit::{Fault, Faulty, Way};
/// use actor_node::Node;
/// use transport_memory::MemoryTransport;
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let memory = MemoryTransport::new();
/// let server = Node::builder().transport(memory.clone()).listen("mem://server").start().await?;
/// let faulty = Faulty::new(memory);
/// let faults = faulty.faults();
/// let client = Node::builder().transport(faulty).start().await?;
/// faults.set(Way::In, 10, Fault::Reset);
/// assert!(client.connect(server.address()).await.is_err());
/// faults.heal();
/// assert_eq!(client.connect(server.address()).await?, server.id());
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Faulty {
    transport: Arc<dyn Transport>,
    faults: Faults,
}

impl Faulty {
    /// Wraps a transport. Its connections work normally until a fault is [set](Faults::set).
    #[must_use]
    pub fn new(transport: impl Transport) -> Self {
        Self::over(Arc::new(transport))
    }

    /// Wraps a shared transport.
    #[must_use]
    pub fn over(transport: Arc<dyn Transport>) -> Self {
        Self { transport, faults: Faults::default() }
    }

    /// Returns the control for this transport's faults.
    #[must_use]
    pub fn faults(&self) -> Faults {
        self.faults.clone()
    }
}

#[async_trait]
impl Transport for Faulty {
    fn scheme(&self) -> &str {
        self.transport.scheme()
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let listener = self.transport.listen(address).await?;
        Ok(Box::new(FaultyListener { listener, faults: self.faults.clone() }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        self.faults.reach().await?;
        Ok(FaultyConnection::over(self.transport.connect(address).await?, &self.faults))
    }

    async fn sockets_of(&self, address: &Address) -> Result<Vec<std::net::SocketAddr>, TransportError> {
        self.transport.sockets_of(address).await
    }

    async fn connect_to(&self, address: &Address, target: &DialTarget) -> Result<Box<dyn Connection>, TransportError> {
        self.faults.reach().await?;
        Ok(FaultyConnection::over(self.transport.connect_to(address, target).await?, &self.faults))
    }

    fn is_exposed(&self, address: &Address) -> bool {
        self.transport.is_exposed(address)
    }

    fn is_local(&self) -> bool {
        self.transport.is_local()
    }

    fn own_names(&self) -> Vec<String> {
        self.transport.own_names()
    }
}

struct FaultyListener {
    listener: Box<dyn Listener>,
    faults: Faults,
}

#[async_trait]
impl Listener for FaultyListener {
    fn address(&self) -> Address {
        self.listener.address()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        let connection = self.listener.accept().await?;
        Ok(FaultyConnection::over(connection, &self.faults))
    }
}

struct FaultyConnection {
    connection: Box<dyn Connection>,
    handle: FaultHandle,
}

impl FaultyConnection {
    fn over(connection: Box<dyn Connection>, faults: &Faults) -> Box<dyn Connection> {
        Box::new(Self { connection, handle: FaultHandle::new(faults) })
    }
}

#[async_trait]
impl Connection for FaultyConnection {
    fn remote(&self) -> String {
        self.connection.remote()
    }

    fn keeps_integrity(&self) -> bool {
        self.connection.keeps_integrity()
    }

    async fn establish(&mut self) -> Result<(), TransportError> {
        self.connection.establish().await
    }

    fn proof(&self) -> Proof {
        self.connection.proof()
    }

    fn channel_binding(&self) -> Option<[u8; 32]> {
        self.connection.channel_binding()
    }

    fn has_costly_writes(&self) -> bool {
        self.connection.has_costly_writes()
    }

    fn bulk_streams(&self) -> usize {
        self.connection.bulk_streams()
    }

    fn split(self: Box<Self>) -> (Box<dyn Receiver>, Box<dyn Sender>) {
        let streams = 1 + self.connection.bulk_streams();
        let (receiver, sender) = self.connection.split();
        let handle = Arc::new(self.handle);
        let receiver = FaultyReceiver::new(receiver, streams, handle.clone());
        (Box::new(receiver), Box::new(FaultySender::new(sender, streams, handle)))
    }
}

impl fmt::Debug for Faulty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Faulty").field("scheme", &self.scheme()).field("faults", &self.faults).finish()
    }
}
