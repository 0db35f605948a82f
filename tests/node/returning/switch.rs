//! A transport in memory that can act as a load balancer, refuse slowly, break connections, and be away.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, Node, NodeBuilder,
    transport::{Connection, Listener, Transport, TransportError, stream_connection},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split},
    sync::mpsc,
    task::AbortHandle,
    time::{Instant, sleep, sleep_until},
};

use crate::support::Worker;

/// Leads to each listener in turn.
pub(super) const BALANCER: &str = "switch://balancer";

#[derive(Clone, Default)]
pub(super) struct Switch(Arc<Mutex<Wiring>>);

#[derive(Default)]
pub(super) struct Wiring {
    listeners: BTreeMap<String, mpsc::UnboundedSender<DuplexStream>>,
    pumps: Vec<AbortHandle>,
    /// Number of attempts to connect.
    pub(super) attempts: usize,
    pub(super) latency: Duration,
    pub(super) refusal_time: Duration,
    /// No attempt gets an answer while this is set.
    pub(super) is_away: bool,
    /// Makes servers refuse the operation `service` as unknown, as those of earlier releases do.
    pub(super) hides_services: bool,
}

impl Switch {
    pub(super) fn wiring(&self) -> MutexGuard<'_, Wiring> {
        self.0.lock().unwrap()
    }

    pub(super) fn builder(&self) -> NodeBuilder {
        Node::builder().transport(self.clone())
    }

    pub(super) async fn client(&self) -> Node {
        self.builder().start().await.unwrap()
    }

    /// Starts a node with a worker under the name `worker`.
    pub(super) async fn server(&self, address: &str) -> (Node, ActorRef<Worker>) {
        let node = self.builder().listen(address).start().await.unwrap();
        let worker = node.spawn(Worker::default());
        node.register("worker", &worker).unwrap();
        (node, worker)
    }

    /// Breaks all connections.
    pub(super) fn reset(&self) {
        self.wiring().pumps.drain(..).for_each(|pump| pump.abort());
    }
}

#[async_trait]
impl Transport for Switch {
    fn scheme(&self) -> &str {
        "switch"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let (sender, incoming) = mpsc::unbounded_channel();
        self.wiring().listeners.insert(address.to_string(), sender);
        Ok(Box::new(Accepting { incoming, address: address.clone() }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let (listener, is_away, refusal_time) = {
            let mut wiring = self.wiring();
            wiring.attempts += 1;
            wiring.listeners.retain(|_, listener| !listener.is_closed());
            let listener = match address.as_str() {
                BALANCER => wiring.listeners.values().nth(wiring.attempts % wiring.listeners.len().max(1)),
                address => wiring.listeners.get(address),
            };
            (listener.cloned(), wiring.is_away, wiring.refusal_time)
        };
        if is_away || address.rest() == "silent" {
            std::future::pending::<()>().await;
        }
        let ((dialer, near), (far, acceptor)) = (duplex(1 << 16), duplex(1 << 16));
        if listener.is_none_or(|listener| listener.send(acceptor).is_err()) {
            sleep(refusal_time).await;
            return Err(io::Error::from(io::ErrorKind::ConnectionRefused).into());
        }
        let ((near_in, near_out), (far_in, far_out)) = (split(near), split(far));
        let (there, back) = (pump(self.clone(), near_in, far_out), pump(self.clone(), far_in, near_out));
        let pumps = tokio::spawn(async { tokio::join!(there, back) });
        self.wiring().pumps.push(pumps.abort_handle());
        Ok(connection(dialer))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

async fn pump(switch: Switch, mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    const OPERATION: &[u8] = b"Node::service";
    let (sender, mut pieces) = mpsc::unbounded_channel();
    let read = async move {
        let mut piece = Vec::with_capacity(1 << 16);
        while from.read_buf(&mut piece).await.is_ok_and(|length| length > 0) {
            let wiring = switch.wiring();
            let operation = piece.windows(OPERATION.len()).position(|bytes| bytes == OPERATION);
            if let Some(start) = operation.filter(|_| wiring.hides_services) {
                piece[start] = b'M';
            }
            let _ = sender.send((Instant::now() + wiring.latency, piece.clone()));
            piece.clear();
        }
    };
    let write = async {
        while let Some((arrival, piece)) = pieces.recv().await {
            if arrival > Instant::now() {
                sleep_until(arrival).await;
            }
            let _ = to.write_all(&piece).await;
        }
        let _ = to.shutdown().await;
    };
    tokio::join!(read, write);
}

fn connection(stream: DuplexStream) -> Box<dyn Connection> {
    let (reader, writer) = split(stream);
    stream_connection(reader, writer, "switch", true)
}

struct Accepting {
    incoming: mpsc::UnboundedReceiver<DuplexStream>,
    address: Address,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        self.incoming.recv().await.map(connection).ok_or_else(|| TransportError::Other("it was replaced".into()))
    }
}
