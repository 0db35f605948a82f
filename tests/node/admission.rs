//! How a node shares its connection limits between addresses and networks.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

use std::assert_matches;

use std::{
    net::{IpAddr, Ipv6Addr},
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_testkit::{CapturedLog, alone_in_virtual_time, in_own_process};
use actor_transport::stream_connection;
use async_trait::async_trait;
use distributed_actor::{
    Address, Limits, Node, NodeBuilder, SystemError,
    transport::{Connection, Listener, Transport, TransportError},
};
use tokio::{
    io::{DuplexStream, duplex, split},
    sync::mpsc,
    time::{Instant, timeout},
};

type Incoming = mpsc::UnboundedSender<Box<dyn Connection>>;

/// Connections that seem to come from any address.
#[derive(Clone, Default)]
struct Lines {
    listener: Arc<Mutex<Option<Incoming>>>,
}

/// The transport as a client with one address uses it.
struct From(Lines, IpAddr);

const SERVER: &str = "lines://server";

impl Lines {
    /// Connects from `remote` and sends nothing.
    fn connect(&self, remote: impl Into<IpAddr>) -> DuplexStream {
        let (ours, theirs) = duplex(64 * 1024);
        let (reader, writer) = split(theirs);
        let connection = stream_connection(reader, writer, remote.into().to_string(), true);
        let _ = self.listener.lock().unwrap().as_ref().unwrap().send(connection);
        ours
    }

    async fn serve(&self, build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Node {
        let builder = Node::builder().transport(From(self.clone(), [0; 16].into())).listen(SERVER);
        build(builder).start().await.unwrap()
    }

    /// Returns `true` if a node that connects from that address is admitted within a second.
    async fn lets_in(&self, remote: impl Into<IpAddr>) -> Option<Node> {
        let client = Node::builder().transport(From(self.clone(), remote.into())).start().await.unwrap();
        let connected = timeout(Duration::from_secs(1), client.connect(SERVER)).await;
        matches!(connected, Ok(Ok(_))).then_some(client)
    }
}

#[async_trait]
impl Transport for From {
    fn scheme(&self) -> &str {
        "lines"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let (sender, receiver) = mpsc::unbounded_channel();
        *self.0.listener.lock().unwrap() = Some(sender);
        Ok(Box::new(Accepting(address.clone(), receiver)))
    }

    async fn connect(&self, _: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let (reader, writer) = split(self.0.connect(self.1));
        Ok(stream_connection(reader, writer, "server", true))
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct Accepting(Address, mpsc::UnboundedReceiver<Box<dyn Connection>>);

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.0.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        Ok(self.1.recv().await.expect("the test has the sender"))
    }
}

/// Address number `host` of network number `network`, in the given /48.
fn address(site: u16, network: u16, host: u16) -> Ipv6Addr {
    Ipv6Addr::new(0x2001, 0xdb8, site, network, 0, 0, 0, host)
}

/// Silent connections from 3,000 addresses, all of which one host can own.
#[tokio::test(start_paused = true)]
async fn silent_connections_of_one_ipv6_network_do_not_keep_newcomers_out() {
    let lines = Lines::default();
    let _server = lines.serve(|builder| builder).await;
    let silent: Vec<_> = (0..3_000).map(|host| lines.connect(address(1, 1, host))).collect();
    assert!(lines.lets_in([192, 0, 2, 1]).await.is_some());
    assert!(lines.lets_in(address(2, 1, 1)).await.is_some());
    drop(silent);
}

/// More connections than the listener accepts, from so many networks that no per-network limit is reached.
#[tokio::test(start_paused = true)]
async fn a_listener_that_is_full_of_silent_connections_has_room_for_newcomers() {
    let lines = Lines::default();
    let _server = lines.serve(|builder| builder).await;
    let silent: Vec<_> = (0..6_000).map(|network| lines.connect(address(1, network, 1))).collect();
    for site in 2..12 {
        assert!(lines.lets_in(address(site, 1, 1)).await.is_some(), "site {site}");
    }
    drop(silent);
}

/// Existing sessions are not dropped to make room for new ones.
#[tokio::test(start_paused = true)]
async fn a_listener_that_is_full_of_sessions_refuses_newcomers() {
    let lines = Lines::default();
    let mut limits = Limits::default();
    limits.connections_per_listener_max = 2;
    let server = lines.serve(|builder| builder.limits(limits)).await;
    let members = [lines.lets_in([192, 0, 2, 1]).await, lines.lets_in([192, 0, 2, 2]).await];
    assert!(members.iter().all(Option::is_some));
    let begun = Instant::now();
    let newcomer = Node::builder().transport(From(lines.clone(), [192, 0, 2, 3].into())).start().await.unwrap();
    let refused = newcomer.connect(SERVER).await;
    assert_matches!(refused, Err(SystemError::Connect { .. }));
    assert!(begun.elapsed() < Duration::from_secs(1));
    assert_eq!(server.peers().iter().filter(|peer| peer.connected).count(), 2);
}

#[tokio::test(start_paused = true)]
async fn clients_behind_a_trusted_proxy_do_not_share_the_limit_of_one_address() {
    let proxy = IpAddr::from([10, 0, 0, 5]);
    let lines = Lines::default();
    let server = lines.serve(|builder| builder.trusted_proxy(proxy)).await;
    let mut clients = Vec::new();
    for _ in 0..100 {
        clients.push(lines.lets_in(proxy).await.expect("the proxy is trusted"));
    }
    assert_eq!(server.peers().len(), 100);
    let mut others = Vec::new();
    while let Some(client) = lines.lets_in([10, 0, 0, 6]).await {
        others.push(client);
    }
    assert_eq!(others.len(), 64);
}

#[test]
fn the_warning_of_too_many_connections_from_one_address_names_trusted_proxy() {
    in_own_process(|| {
        let log = CapturedLog::start();
        alone_in_virtual_time(async {
            let lines = Lines::default();
            let _server = lines.serve(|builder| builder).await;
            let mut clients = Vec::new();
            for _ in 0..70 {
                clients.extend(lines.lets_in([10, 0, 0, 5]).await);
            }
            assert_eq!(clients.len(), 64);
            assert_eq!(log.lines(&["WARN", "10.0.0.5", "trusted_proxy"]).len(), 1, "{log:?}");
        });
    });
}

#[tokio::test(start_paused = true)]
async fn clients_from_any_loopback_address_are_not_one_stranger_unless_a_limit_is_set() {
    let mut limits = Limits::default();
    for (limit, accepted) in [(limits.connections_per_address_max, 66), (2, 2)] {
        limits.connections_per_address_max = limit;
        for remote in ["127.0.0.1", "127.0.0.6", "127.255.1.1", "::ffff:127.0.0.6", "::1"] {
            let lines = Lines::default();
            let mut clients = Vec::new();
            let _server = lines.serve(|builder| builder.limits(limits.clone())).await;
            for _ in 0..66 {
                clients.extend(lines.lets_in(remote.parse::<IpAddr>().unwrap()).await);
            }
            assert_eq!(clients.len(), accepted, "{remote}");
        }
    }
}
