//! In-memory transport: `mem://name`, between nodes of one process.
//!
//! Calls are encoded, framed, dispatched and answered as over any transport; only the socket is missing. Addresses
//! belong to a [`MemoryTransport`] and its clones. Nodes on separate transports cannot reach each other.

mod pipe;

use std::{
    collections::HashMap,
    io,
    sync::{Arc, LazyLock, Mutex, MutexGuard},
};

use actor_transport::{Address, Connection, Listener, Transport, TransportError};
use actor_wire::input::without_secrets;
use async_trait::async_trait;
use tokio::sync::mpsc;

pub use self::pipe::memory_pair;

/// Pending connections per listener that have not been accepted yet.
const BACKLOG: usize = 128;

const NAME_TAKEN: &str = "another node listens there already; tests run in one process and share these names, so listen at \
    `mem://?` for a free name, or give the nodes of each test their own `MemoryTransport::new()`";

/// A transport between nodes of one process. Clones share their listeners.
#[derive(Clone, Default)]
pub struct MemoryTransport {
    listening: Arc<Mutex<Listening>>,
}

#[derive(Default)]
struct Listening {
    listeners: HashMap<String, mpsc::Sender<Box<dyn Connection>>>,
    /// The number in the last name that was tried for `mem://?`.
    next: u64,
    /// How many connections were dialed so far.
    connections: u64,
}

impl Listening {
    /// A dropped listener stays in the map, but its channel is closed, so its name is free again.
    fn is_taken(&self, name: &str) -> bool {
        self.listeners.get(name).is_some_and(|known| !known.is_closed())
    }

    fn free_name(&mut self) -> String {
        loop {
            self.next += 1;
            let name = format!("node-{}", self.next);
            if !self.is_taken(&name) {
                return name;
            }
        }
    }
}

impl MemoryTransport {
    /// Creates a transport whose listeners are separate from those of all others.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the transport that all nodes of this process share unless they are given another one.
    #[must_use]
    pub fn shared() -> Self {
        static SHARED: LazyLock<MemoryTransport> = LazyLock::new(MemoryTransport::new);
        SHARED.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Listening> {
        actor_wire::lock(&self.listening)
    }
}

impl std::fmt::Debug for MemoryTransport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemoryTransport").field("listening", &self.lock().listeners.len()).finish()
    }
}

#[async_trait]
impl Transport for MemoryTransport {
    fn scheme(&self) -> &str {
        "mem"
    }

    /// Listens under a name. `mem://?` picks a free one.
    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let (sender, receiver) = mpsc::channel(BACKLOG);
        let mut listening = self.lock();
        let name = if address.rest() == "?" { listening.free_name() } else { address.rest().to_owned() };
        if listening.is_taken(&name) {
            return Err(io::Error::new(io::ErrorKind::AddrInUse, NAME_TAKEN).into());
        }
        let address = format!("mem://{name}").parse().map_err(|error| TransportError::Other(format!("{error}")))?;
        listening.listeners.insert(name, sender);
        Ok(Box::new(Accepting { receiver, address }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let shown = without_secrets(address.as_str());
        let refused =
            |why: &str| io::Error::new(io::ErrorKind::ConnectionRefused, format!("nothing listens at {shown}{why}"));
        let (sender, number) = {
            let mut listening = self.lock();
            listening.connections += 1;
            let sender = listening.listeners.get(address.rest()).cloned().ok_or_else(|| refused(""))?;
            (sender, listening.connections)
        };
        // Each connection has a number in its remote address. Otherwise the limit of connections per address, which is
        // meant for strangers, would count all connections within the process together.
        let (here, there) = memory_pair(&format!("{}, connection {number}", without_secrets(address.rest())));
        sender.send(there).await.map_err(|_| refused(": its node was dropped or shut down"))?;
        Ok(here)
    }

    fn is_local(&self) -> bool {
        true
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct Accepting {
    receiver: mpsc::Receiver<Box<dyn Connection>>,
    address: Address,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        self.receiver.recv().await.ok_or_else(|| TransportError::Other("the listener is closed".into()))
    }
}
