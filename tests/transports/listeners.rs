//! A listener that cannot accept, as in a process that has run out of file descriptors.

use std::{
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use distributed_actor::{
    Node,
    transport::{Address, Connection, Listener, MemoryTransport, Transport, TransportError},
};
use tokio::time::{Instant, sleep};

#[tokio::test(start_paused = true)]
async fn a_listener_that_fails_pauses_and_recovers_within_a_second() {
    let transport = Starved { memory: MemoryTransport::new(), shortage: Arc::default() };
    let shortage = transport.shortage.clone();
    let server = Node::builder().transport(transport.clone()).listen("starved://localhost:1").start().await.unwrap();
    let client = Node::builder().transport(transport).start().await.unwrap();

    // The last pause has just begun at the end of this time.
    sleep(Duration::from_millis(1640)).await;
    let failures = shortage.failures.lock().unwrap().clone();
    let pauses: Vec<u128> = failures.windows(2).map(|pair| (pair[1] - pair[0]).as_millis()).collect();
    assert_eq!(pauses, [10, 20, 40, 80, 160, 320, 500, 500]);

    shortage.is_over.store(true, Ordering::SeqCst);
    let freed = Instant::now();
    client.connect(server.address()).await.unwrap();
    assert!(freed.elapsed() < Duration::from_secs(1), "{:?}", freed.elapsed());
}

#[derive(Default)]
struct Shortage {
    is_over: AtomicBool,
    /// When each `accept` has failed.
    failures: Mutex<Vec<Instant>>,
}

/// A transport in memory whose listeners fail until the shortage is over.
#[derive(Clone)]
struct Starved {
    memory: MemoryTransport,
    shortage: Arc<Shortage>,
}

#[async_trait]
impl Transport for Starved {
    fn scheme(&self) -> &str {
        "starved"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let listener = self.memory.listen(address).await?;
        Ok(Box::new(StarvedListener { listener, address: address.clone(), shortage: self.shortage.clone() }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        self.memory.connect(address).await
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct StarvedListener {
    listener: Box<dyn Listener>,
    address: Address,
    shortage: Arc<Shortage>,
}

#[async_trait]
impl Listener for StarvedListener {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        if !self.shortage.is_over.load(Ordering::SeqCst) {
            self.shortage.failures.lock().unwrap().push(Instant::now());
            return Err(io::Error::other("too many open files").into());
        }
        self.listener.accept().await
    }
}
