//! A transport in memory with host names and a load balancer, whose lines can be slow, stall and break.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, Weak},
    time::Duration,
};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, Node, NodeBuilder,
    transport::{Connection, DialTarget, Listener, Transport, TransportError, stream_connection},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split},
    sync::mpsc,
    task::AbortHandle,
    time::{Instant, sleep, sleep_until},
};

use crate::support::Worker;

/// Leads to each listener in turn.
pub(crate) const BALANCER: &str = "switch://balancer";
/// Leads to one of [`Wiring::pods`] at random, whether or not it listens.
pub(crate) const CLUSTER_IP: &str = "switch://cluster-ip";
/// A host name with an IP address for each of [`Wiring::host`].
pub(crate) const HOST: &str = "switch://host";
/// No attempt to connect gets an answer.
pub(crate) const SILENT: &str = "switch://silent";
/// Leads to the first listener, under another address than it announces.
pub(crate) const PROXY: &str = "switch://proxy";

#[derive(Clone, Default)]
pub(crate) struct Switch(Arc<Mutex<Wiring>>);

/// What becomes of a look-up of [`HOST`].
#[derive(Clone, Copy, Default)]
pub(crate) enum Dns {
    #[default]
    Works,
    Fails,
    Hangs,
}

#[derive(Default)]
pub(crate) struct Wiring {
    listeners: BTreeMap<String, mpsc::UnboundedSender<DuplexStream>>,
    /// Each connection, with the address of its listener.
    pumps: Vec<(String, AbortHandle)>,
    /// When each connection was made, for as long as its dialer has not closed it.
    held: Vec<Weak<Instant>>,
    /// Number of attempts to connect.
    pub(crate) attempts: usize,
    /// The time in one direction, unless the listener has one of its own in `latencies`.
    pub(crate) latency: Duration,
    pub(crate) latencies: BTreeMap<String, Duration>,
    /// Bytes per second, in each direction of a connection.
    pub(crate) bandwidth: Option<u32>,
    /// The listeners to and from which nothing arrives for now.
    pub(crate) stalled: BTreeSet<String>,
    /// Where the IP addresses of [`HOST`] lead.
    pub(crate) host: Vec<&'static str>,
    pub(crate) dns: Dns,
    pub(crate) pods: Vec<&'static str>,
    /// Decides which pod is next.
    pub(crate) seed: u64,
    pub(crate) refusal_time: Duration,
    /// No attempt gets an answer while this is set.
    pub(crate) is_away: bool,
}

impl Switch {
    pub(crate) fn wiring(&self) -> MutexGuard<'_, Wiring> {
        self.0.lock().unwrap()
    }

    pub(crate) fn builder(&self) -> NodeBuilder {
        Node::builder().transport(self.clone())
    }

    pub(crate) async fn client(&self) -> Node {
        self.builder().start().await.unwrap()
    }

    /// Starts a node with a worker under the name `worker`.
    pub(crate) async fn server(&self, address: &str) -> (Node, ActorRef<Worker>) {
        Self::serve(self.builder().listen(address)).await
    }

    /// Starts such a node, which trusts all peers.
    pub(crate) async fn trusting_server(&self, address: &str) -> (Node, ActorRef<Worker>) {
        Self::serve(self.builder().trust(|_| true).listen(address)).await
    }

    async fn serve(builder: NodeBuilder) -> (Node, ActorRef<Worker>) {
        let node = builder.start().await.unwrap();
        let worker = node.spawn(Worker::default());
        node.register("worker", &worker).unwrap();
        (node, worker)
    }

    /// Breaks all connections.
    pub(crate) fn reset(&self) {
        self.wiring().pumps.drain(..).for_each(|(_, pump)| pump.abort());
    }

    /// Breaks the connections to one listener.
    pub(crate) fn reset_at(&self, address: &str) {
        self.wiring().pumps.extract_if(.., |(to, _)| to == address).for_each(|(_, pump)| pump.abort());
    }

    /// Returns the number of connections that are open.
    pub(crate) fn connections(&self) -> usize {
        self.wiring().pumps.iter().filter(|(_, pump)| !pump.is_finished()).count()
    }

    /// Returns the ages of the connections that their dialers have not closed.
    pub(crate) fn held_connections(&self) -> Vec<Duration> {
        self.wiring().held.iter().filter_map(|made_at| Some(made_at.upgrade()?.elapsed())).collect()
    }

    /// Connects to a listener, as a program does that makes its own connections.
    pub(crate) async fn open(self, address: &str) -> io::Result<DuplexStream> {
        let address = if address == CLUSTER_IP { self.draw_pod() } else { address };
        let (listener, is_away, refusal_time) = {
            let mut wiring = self.wiring();
            wiring.attempts += 1;
            wiring.listeners.retain(|_, listener| !listener.is_closed());
            let listener = match address {
                BALANCER => wiring.listeners.iter().nth(wiring.attempts % wiring.listeners.len().max(1)),
                PROXY => wiring.listeners.first_key_value(),
                address => wiring.listeners.get_key_value(address),
            };
            (listener.map(|(to, listener)| (to.clone(), listener.clone())), wiring.is_away, wiring.refusal_time)
        };
        if is_away || address == SILENT {
            std::future::pending::<()>().await;
        }
        self.unstalled(address).await;
        if let Some((to, listener)) = listener {
            let [dialer, acceptor] = self.line(&to);
            if listener.send(acceptor).is_ok() {
                return Ok(dialer);
            }
        }
        sleep(refusal_time).await;
        Err(io::ErrorKind::ConnectionRefused.into())
    }

    fn draw_pod(&self) -> &'static str {
        let mut wiring = self.wiring();
        wiring.seed = wiring.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        wiring.pods[(wiring.seed >> 40) as usize % wiring.pods.len()]
    }

    /// Returns the two ends of a line, which has the settings for this listener.
    pub(crate) fn line(&self, to: &str) -> [DuplexStream; 2] {
        let (dialer, near) = duplex(1 << 16);
        let (far, acceptor) = duplex(1 << 16);
        let (near_in, near_out) = split(near);
        let (far_in, far_out) = split(far);
        let made_at = Arc::new(Instant::now());
        self.wiring().held.push(Arc::downgrade(&made_at));
        let there = self.clone().pump(to.to_owned(), near_in, far_out, Some(made_at));
        let back = self.clone().pump(to.to_owned(), far_in, near_out, None);
        let pumps = tokio::spawn(async { tokio::join!(there, back) });
        self.wiring().pumps.push((to.to_owned(), pumps.abort_handle()));
        [dialer, acceptor]
    }

    /// Carries one direction of a line. Drops `held` when `from` is closed.
    async fn pump(
        self,
        listener: String,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        held: Option<Arc<Instant>>,
    ) {
        let (sender, mut pieces) = mpsc::unbounded_channel();
        let read = async {
            let sender = sender;
            let mut piece = Vec::with_capacity(1 << 16);
            let mut left_at = Instant::now();
            while from.read_buf(&mut piece).await.is_ok_and(|length| length > 0) {
                let wiring = self.wiring();
                let time = wiring.bandwidth.map(|rate| Duration::from_secs(piece.len() as u64) / rate);
                left_at = left_at.max(Instant::now()) + time.unwrap_or_default();
                let _ =
                    sender.send((left_at + *wiring.latencies.get(&listener).unwrap_or(&wiring.latency), piece.clone()));
                piece.clear();
            }
            drop(held);
        };
        let write = async {
            while let Some((arrival, piece)) = pieces.recv().await {
                if arrival > Instant::now() {
                    sleep_until(arrival).await;
                }
                self.unstalled(&listener).await;
                let _ = to.write_all(&piece).await;
            }
            self.unstalled(&listener).await;
            let _ = to.shutdown().await;
        };
        tokio::join!(read, write);
    }

    async fn unstalled(&self, listener: &str) {
        while self.wiring().stalled.contains(listener) {
            sleep(Duration::from_millis(10)).await;
        }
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
        Ok(connection(self.clone().open(address.as_str()).await?))
    }

    async fn sockets_of(&self, address: &Address) -> Result<Vec<SocketAddr>, TransportError> {
        let dns = self.wiring().dns;
        match dns {
            Dns::Fails if address.as_str() == HOST => return Err(TransportError::Other("the host is unknown".into())),
            Dns::Hangs if address.as_str() == HOST => std::future::pending().await,
            _ => {}
        }
        let count = if address.as_str() == HOST { self.wiring().host.len() } else { 0 };
        // The port tells which address is meant. No socket is ever opened.
        Ok((0..).take(count).map(|port| SocketAddr::from(([127, 0, 0, 1], port))).collect())
    }

    async fn connect_to(&self, _: &Address, target: &DialTarget) -> Result<Box<dyn Connection>, TransportError> {
        let address = self.wiring().host[usize::from(target.socket().port())];
        Ok(connection(self.clone().open(address).await?))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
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
