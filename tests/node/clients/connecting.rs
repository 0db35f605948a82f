//! How connections begin: host names, local clients, and listeners and connections that a node is given.

use std::{assert_matches, net::SocketAddr, sync::Arc, time::Duration};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Address, Context, Limits, Node, NodeId, SystemError, Terminated, distributed_actor,
    transport::{Connection, Listener, PeerConnection, Transport, TransportError, stream_connection},
};
use tokio::{sync::Semaphore, time::sleep};

use crate::support::{Worker, sessions, system, until_in_time};
use crate::switch::Switch;

/// A resolver with four threads, whose look-ups cannot be cancelled. It takes 30 s to give up on a `silent` name.
struct FewThreads(Switch, Arc<Semaphore>);

#[async_trait]
impl Transport for FewThreads {
    fn scheme(&self) -> &str {
        "switch"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        self.0.listen(address).await
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        self.0.connect(address).await
    }

    async fn sockets_of(&self, address: &Address) -> Result<Vec<SocketAddr>, TransportError> {
        let threads = self.1.clone();
        let name = address.rest().to_owned();
        let looking = tokio::spawn(async move {
            let _thread = threads.acquire().await;
            if name.starts_with("silent") {
                sleep(Duration::from_secs(30)).await;
                return Err(TransportError::Other("the name server is silent".into()));
            }
            Ok(Vec::new())
        });
        looking.await.unwrap()
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

#[tokio::test(start_paused = true)]
async fn names_whose_server_is_silent_do_not_keep_others_from_being_resolved() {
    let switch = Switch::default();
    let (server, _) = switch.server("switch://near").await;
    let client = Node::builder().transport(FewThreads(switch, Arc::new(Semaphore::new(4)))).start().await.unwrap();
    for address in ["switch://silent-a", "switch://silent-b", "switch://silent-c"] {
        let client = client.clone();
        tokio::spawn(async move { while client.connect(address).await.is_err() {} });
    }
    sleep(Duration::from_secs(100)).await;
    assert_eq!(client.connect("switch://near").await, Ok(server.id()));
}

#[tokio::test]
async fn clients_on_this_machine_are_not_one_stranger_unless_a_limit_is_set() {
    let mut limits = Limits::default();
    for (limit, accepted) in [(limits.connections_per_address_max, 66), (2, 2)] {
        limits.connections_per_address_max = limit;
        let server = Node::builder().listen("tcp://127.0.0.1:0").limits(limits.clone()).start().await.unwrap();
        // They count from when they are accepted, which is in order.
        let mut earlier = Vec::new();
        for _ in 0..accepted {
            earlier.push(tokio::net::TcpStream::connect(server.address().rest()).await.unwrap());
        }
        match Node::builder().start().await.unwrap().connect(server.address()).await {
            Ok(_) => assert_eq!(limit, 64),
            Err(error) => assert!(limit == 2 && error.to_string().contains("`connections_per_address_max`"), "{error}"),
        }
    }
}

#[tokio::test]
async fn a_node_serves_a_listener_that_it_is_given() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let plain = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addresses = [listener.local_addr(), plain.local_addr()].map(|address| format!("tcp://{}", address.unwrap()));
    let server = Node::builder().listen_on(listener).listen_on(plain).start().await.unwrap();
    for (address, announced) in addresses.iter().zip(server.addresses()) {
        assert_eq!(address, announced.as_str());
        assert_eq!(Node::builder().start().await.unwrap().connect(address).await, Ok(server.id()));
    }

    let exposed = std::net::TcpListener::bind("0.0.0.0:0").unwrap();
    let error = Node::builder().listen_on(exposed).start().await.unwrap_err();
    assert!(error.to_string().contains("danger_allow_plaintext"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_first_lookup_needs_one_connection() {
    let switch = Switch::default();
    let _server = switch.server("switch://a").await;
    for client in [switch.client().await, switch.server("switch://b").await.0] {
        let attempts = switch.wiring().attempts;
        client.lookup::<Worker>("switch://a", "worker").await.unwrap().seen().await.unwrap();
        assert_eq!(switch.wiring().attempts, attempts + 1);
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_that_look_each_other_up_at_once_keep_one_connection_and_lose_no_call() {
    for (delay, is_introduced) in (0..40).flat_map(|delay| [(delay, false), (delay, true)]) {
        for ids in [[1, 2], [2, 1]] {
            let switch = Switch::default();
            switch.wiring().latency = Duration::from_millis(10);
            let start = async |id, address| {
                let node = switch.builder().id(NodeId::from_bits(id)).listen(address).start().await.unwrap();
                node.register("worker", &node.spawn(Worker::default())).unwrap();
                node
            };
            let a = start(ids[0], "switch://a").await;
            let b = start(ids[1], "switch://b").await;
            let call = async |from: &Node, to: &Node, is_introduced| {
                let worker: ActorRef<Worker> = if is_introduced {
                    from.introduce(to.id(), to.addresses());
                    from.resolve(to.find::<Worker>("worker").unwrap().id()).unwrap()
                } else {
                    from.lookup(to.address(), "worker").await.unwrap()
                };
                worker.sleep(Duration::from_millis(100)).await.unwrap();
            };
            let after = async |delay| sleep(Duration::from_millis(delay)).await;
            tokio::join!(
                async {
                    after(20).await;
                    call(&a, &b, false).await;
                },
                async {
                    after(delay).await;
                    call(&b, &a, is_introduced).await;
                }
            );
            assert_eq!((sessions(&a), sessions(&b)), (1, 1));
        }
    }
}

fn pipe() -> [Box<dyn Connection>; 2] {
    <[_; 2]>::from(tokio::io::duplex(4096))
        .map(tokio::io::split)
        .map(|(from, to)| stream_connection(from, to, "pipe", true))
}

async fn join(
    host: &Node,
    plugin: &Node,
) -> (Result<PeerConnection, SystemError>, Result<PeerConnection, SystemError>) {
    let [near, far] = pipe();
    tokio::join!(host.connect_over(near), plugin.accept(far))
}

#[tokio::test(start_paused = true)]
async fn a_given_connection_carries_calls_both_ways_until_it_is_closed_and_another_one_takes_over() {
    let host = Node::builder().trust(|_| true).start().await.unwrap();
    let plugin = Node::builder().trust(|_| true).start().await.unwrap();
    for node in [&host, &plugin] {
        node.register("worker", &node.spawn(Worker::default())).unwrap();
    }
    let (to_plugin, to_host) = join(&host, &plugin).await;
    let to_plugin = to_plugin.unwrap();
    let to_host = to_host.unwrap();
    assert_eq!((to_plugin.node(), to_host.node()), (plugin.id(), host.id()));
    let tool: ActorRef<Worker> = host.lookup(&to_plugin, "worker").await.unwrap();
    let back: ActorRef<Worker> = plugin.service(&to_host, "worker").unwrap();
    assert_eq!((tool.halve(4).await, back.halve(6).await), (Ok(2), Ok(3)));
    assert_matches!(join(&host, &plugin).await, (Err(SystemError::Connect { .. }), Err(SystemError::Connect { .. })));

    let ended = tool.terminated();
    let (lost, ()) = tokio::join!(tool.hang().into_future(), async {
        sleep(Duration::from_secs(1)).await;
        to_host.close();
    });
    assert_matches!((system(lost), ended.await), (SystemError::Network(_), Terminated::NodeLost(_)));
    for connection in [&to_plugin, &to_host] {
        let why = connection.closed().await;
        assert!(why.to_string().contains("its program has ended the session"), "{why}");
    }
    assert_matches!(system(tool.halve(4).await), SystemError::UnknownNode { .. });
    assert_matches!(host.lookup::<Worker>(&to_plugin, "worker").await, Err(SystemError::Connect { .. }));

    // The session does not need its handles.
    assert_matches!(join(&plugin, &host).await, (Ok(_), Ok(_)));
    assert_eq!((tool.halve(4).await, back.halve(6).await), (Ok(2), Ok(3)));
}

#[tokio::test(start_paused = true)]
async fn a_given_connection_without_a_fitting_node_at_its_end_fails_with_the_reason() {
    let node = Node::builder().start().await.unwrap();
    let [near, _silent] = pipe();
    let [far, _mute] = pipe();
    assert!(node.connect_over(near).await.unwrap_err().to_string().contains("no reply within 5000 ms"));
    assert!(node.accept(far).await.unwrap_err().to_string().contains("no handshake in time"));
    let other = Node::builder().cluster_name("other").start().await.unwrap();
    let refused = join(&node, &other).await;
    assert_matches!(refused, (Err(SystemError::Unauthorized { .. }), Err(SystemError::Unauthorized { .. })));
}

struct User(&'static str);

struct Desk;

#[distributed_actor(reentrant)]
impl Desk {
    #[distributed]
    fn user(&self, #[ctx] ctx: &Context<Self>) -> String {
        ctx.get::<User>().0.into()
    }

    /// Returns the user of a nested call, and then its own.
    #[distributed]
    async fn users(&self, other: ActorRef<Desk>, #[ctx] ctx: &Context<Self>) -> (String, String) {
        (other.user().await.unwrap(), ctx.get::<User>().0.into())
    }
}

#[tokio::test(start_paused = true)]
async fn the_value_of_an_accepted_connection_reaches_only_the_methods_that_its_peer_calls() {
    let start = async || Node::builder().provide(User("guest")).start().await.unwrap();
    let server = start().await;
    let local = server.spawn(Desk);
    server.register("desk", &local).unwrap();
    let mut desks = Vec::new();
    for name in ["Ada", "Bob"] {
        let client = start().await;
        let [near, far] = pipe();
        let accepted = tokio::spawn(server.accept(far).with(User("replaced")).with(7_u8).with(User(name)));
        let connection = client.connect_over(near).await.unwrap();
        accepted.await.unwrap().unwrap();
        desks.push((name, client.lookup::<Desk>(&connection, "desk").await.unwrap(), client, connection));
    }
    assert_eq!(local.user().await.unwrap(), "guest");
    for (name, desk, client, connection) in desks {
        assert_eq!(desk.user().await.unwrap(), name);
        for other in [desk.clone(), client.spawn(Desk)] {
            assert_eq!(desk.users(other).await.unwrap(), ("guest".into(), name.into()));
        }
        connection.close();
        until_in_time(|| !server.peers().iter().any(|peer| peer.id == client.id() && peer.connected)).await;
        assert_matches!(join(&client, &server).await, (Ok(_), Ok(_)));
        assert_eq!(desk.user().await.unwrap(), "guest");
    }
}
