//! Host names with several addresses, and addresses that mean something else on another host.

use std::{
    env, fs,
    io::Write,
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, Limits, Node, SystemError,
    cluster::DnsName,
    transport::{Connection, Listener, TcpTransport, Transport, TransportError},
};
use tokio::net::TcpListener;

use super::Hosts;
use crate::{
    addresses::call_after_outage,
    authority::{Authority, SECURE, until_meshed},
    environment::EnvProcess,
    support::Echo,
};

/// Gives a name these IP addresses.
fn name(name: &str, addresses: &[&str]) {
    let path = env::var("HOSTS_FILE").expect("`.ci/hosts` has made the hosts");
    let mut file = fs::OpenOptions::new().append(true).open(path).unwrap();
    for address in addresses {
        writeln!(file, "{address} {name}").unwrap();
    }
}

/// Returns the IP addresses of a name, in the order in which the system offers them.
async fn addresses_of(name: &str) -> Vec<String> {
    tokio::net::lookup_host((name, 0)).await.unwrap().map(|socket| socket.ip().to_string()).collect()
}

#[tokio::test]
#[ignore = "needs network namespaces: see .ci/hosts"]
async fn members_with_certificates_for_their_host_names_find_each_other() {
    let ca = Authority::new();
    let hosts = [("a.test", "127.0.1.1"), ("b.test", "127.0.1.2"), ("c.test", "127.0.1.3")];
    for (host, address) in hosts {
        name(host, &[address]);
        name("shop.test", &[address]);
    }
    let mut port = 5400;
    for scheme in SECURE {
        for way in ["contact", "discovery", "service as contact"] {
            port += 1;
            let service = format!("{scheme}://shop.test:{port}");
            let mut nodes = Vec::new();
            for (host, _) in hosts {
                let builder = ca.node(&[host, "shop.test"]).listen(format!("{scheme}://{host}:{port}"));
                let builder = match way {
                    "contact" => builder.join([format!("{scheme}://a.test:{port}")]),
                    "discovery" => builder.discover(DnsName::new(&service).unwrap()),
                    _ => builder.join([&service]),
                };
                nodes.push(builder.start().await.unwrap());
            }
            until_meshed(&nodes).await;
        }
    }
}

#[tokio::test]
#[ignore = "needs network namespaces: see .ci/hosts"]
async fn the_next_address_of_a_name_is_tried_if_the_first_is_silent() {
    let ca = Authority::new();
    let hosts = Hosts::start(1).await;
    name("two.test", &["127.0.2.1", "127.0.2.2"]);
    let [silent, good] = &addresses_of("two.test").await[..] else { panic!("the name has two addresses") };
    let mut port = 5500;
    for drops_packets in [false, true] {
        if drops_packets {
            hosts.drop_at(0, &format!("ip daddr {silent}"));
        }
        for scheme in ["tcp", "ws", "tls", "quic", "wss"] {
            port += 1;
            // Like a process that is frozen.
            let _stream = TcpListener::bind((&**silent, port)).await.unwrap();
            let _datagrams = std::net::UdpSocket::bind((&**silent, port)).unwrap();
            let server = ca.node(&["two.test"]).listen(format!("{scheme}://{good}:{port}")).start().await.unwrap();
            server.register("echo", &server.spawn(Echo)).unwrap();
            let client = ca.node(&["client"]).start().await.unwrap();
            let echo: ActorRef<Echo> = client.lookup(format!("{scheme}://two.test:{port}"), "echo").await.unwrap();
            assert_eq!(echo.echo("hello".into()).await.unwrap(), "hello");
        }
    }
    let _listener = TcpListener::bind((&**good, 5599)).await.unwrap();
    let address = "tcp://two.test:5599".parse().unwrap();
    assert_eq!(TcpTransport::new().connect(&address).await.unwrap().remote(), *good);
}

/// Counts the connections to other addresses than the server's.
struct Counting(Arc<AtomicUsize>);

#[async_trait]
impl Transport for Counting {
    fn scheme(&self) -> &str {
        "tcp"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        TcpTransport::new().listen(address).await
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        self.0.fetch_add(usize::from(!address.rest().starts_with("10.77.0.2:")), Ordering::Relaxed);
        TcpTransport::new().connect(address).await
    }

    fn is_exposed(&self, address: &Address) -> bool {
        !address.is_loopback()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces: see .ci/hosts"]
async fn a_client_with_the_address_of_its_server_does_not_dial_itself_in_an_outage() {
    let hosts = Hosts::start(1).await;
    for (port, listen) in [(5301, "tcp://0.0.0.0:5301"), (5302, "tcp://127.0.0.1:5302,tcp://10.77.0.2:5302")] {
        let mut program = Command::new("ip");
        program.args(["netns", "exec", &format!("{}1", hosts.prefix)]).arg(env::current_exe().unwrap());
        let variables = [("SHOP_LISTEN", listen), ("SHOP_DANGER_ALLOW_PLAINTEXT", "true")];
        let _server = EnvProcess::start(program, variables.map(|(name, value)| (name.into(), value.into())).into());

        let mut limits = Limits::default();
        limits.dial_time_max = Duration::from_millis(500);
        let strays = Arc::new(AtomicUsize::new(0));
        let client = Node::builder().limits(limits).transport(Counting(strays.clone())).danger_allow_plaintext();
        let client = client.listen(format!("tcp://0.0.0.0:{port}")).start().await.unwrap();
        let echo: ActorRef<Echo> = client.lookup(format!("tcp://10.77.0.2:{port}"), "echo").await.unwrap();

        hosts.drop_at(0, "ip saddr 10.77.0.2");
        // The first call waits until the connection counts as lost. The next ones dial.
        loop {
            match SystemError::from(echo.echo("lost".into()).await.unwrap_err()) {
                SystemError::Connect { .. } => break,
                SystemError::Network(_) | SystemError::Deadline { .. } => {}
                error => panic!("{error}"),
            }
        }
        hosts.heal();
        assert_eq!(call_after_outage(&echo).await.unwrap(), "again");
        assert_eq!(strays.load(Ordering::Relaxed), 0);
    }
}
