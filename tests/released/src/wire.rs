//! Two nodes that use every kind of message with each other.

use std::{assert_matches, time::Duration};

use distributed_actor::{
    ActorRef, Bytes, CallError, Context, Exit, ExitReason, Node, NodeBuilder, Outcome, Streaming, SystemError,
    Terminated, distributed_actor,
    security::DevelopmentCa,
    transport::{NatsTransport, QuicTransport, TlsTransport, WebSocketTransport},
};
use serde::{Deserialize, Serialize};

use crate::{PATIENCE, values::Varied};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Odd {
    number: u64,
}

#[distributed_actor]
pub trait Named {
    async fn name(&mut self) -> String;
}

pub struct Peer {
    name: String,
    notes: Vec<u32>,
}

#[distributed_actor]
impl Peer {
    #[distributed(spawn)]
    pub(crate) fn create(name: String) -> Self {
        Self { name, notes: Vec::new() }
    }

    #[distributed]
    fn echo(&self, varied: Varied, bytes: Bytes) -> (Varied, Bytes) {
        (varied, bytes)
    }

    #[distributed]
    fn halve(&self, number: u64) -> Result<u64, Odd> {
        if number.is_multiple_of(2) { Ok(number / 2) } else { Err(Odd { number }) }
    }

    #[distributed]
    pub fn note(&mut self, note: u32) -> Vec<u32> {
        self.notes.push(note);
        self.notes.clone()
    }

    #[distributed]
    pub(crate) fn tenant(&self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        ctx.metadata("tenant").map(|tenant| tenant.to_string())
    }

    #[distributed(cancellable)]
    async fn hang(&mut self) {
        std::future::pending::<()>().await;
    }

    #[distributed]
    fn count(&self, to: u32) -> Streaming<u32> {
        Streaming::from_iter(0..to)
    }

    #[distributed]
    fn pipe(&self, items: Streaming<Varied>) -> Streaming<Varied> {
        items
    }

    #[distributed]
    async fn ask_name(&mut self, other: ActorRef<dyn Named>) -> Result<(String, ActorRef<dyn Named>), SystemError> {
        match other.name().await {
            Ok(name) => Ok((name, other)),
            Err(CallError::System(error)) => Err(error),
        }
    }

    #[distributed]
    fn link(&self, #[ctx] ctx: &Context<Self>, other: ActorRef<Peer>) {
        ctx.link(&other);
    }

    #[distributed]
    fn fail(&self, #[ctx] ctx: &Context<Self>) {
        ctx.fail(ExitReason::new(Exit::Failed, "on purpose"));
    }
}

#[distributed_actor]
impl Named for Peer {
    async fn name(&mut self) -> String {
        self.name.clone()
    }
}

/// `security` is `plain`, `secret`, or the folder of a certificate authority.
fn builder(name: &str, security: &str) -> NodeBuilder {
    let builder = crate::trusting().call_timeout(PATIENCE);
    match security {
        "plain" => builder,
        "secret" => builder.shared_secret([7; 32]),
        folder => {
            let tls = DevelopmentCa::load(folder).unwrap().tls(name).unwrap();
            builder
                .transport(TlsTransport::new(tls.clone()))
                .transport(QuicTransport::new(tls.clone()))
                .transport(WebSocketTransport::secure(tls.clone()))
                .transport(NatsTransport::secure(tls))
        }
    }
}

pub async fn serve(address: &str, security: &str) -> Node {
    open(builder("server", security).listen(address)).await
}

pub async fn open(builder: NodeBuilder) -> Node {
    let node = builder.start().await.unwrap();
    node.register("peer", &node.spawn(Peer::create("server".into()))).unwrap();
    node
}

/// Serves without any setting.
pub async fn serve_by_default() -> Node {
    open(Node::builder().listen("tcp://127.0.0.1:0")).await
}

/// Does all that needs no trust, without any setting for it.
pub async fn visit_by_default(address: &str) {
    let node = Node::builder().call_timeout(PATIENCE).start().await.unwrap();
    let peer: ActorRef<Peer> = node.lookup(address, "peer").await.unwrap();
    calls(&peer).await;
    streams(&peer).await;
    callback(&node, &peer).await;
    assert!(node.lookup::<Peer>(address, "missing").await.is_err());
    let ended = peer.terminated();
    peer.fail().await.unwrap();
    assert!(!matches!(ended.await, Terminated::NodeLost(_)));
    node.shutdown().await;
}

/// Does what a guest may do, is dismissed when it has written a line, and does it again.
pub async fn visit_as_guest(address: &str) {
    let node = builder("visitor", "plain").start().await.unwrap();
    let own: ActorRef<dyn Named> = node.spawn(Peer::create("visitor".into())).into();
    for _ in 0..2 {
        let peer: ActorRef<Peer> = node.lookup(address, "peer").await.unwrap();
        streams(&peer).await;
        assert_eq!(peer.ask_name(own.clone()).await.unwrap(), ("visitor".into(), own.clone()));
        assert!(node.spawn_on(peer.id().node(), Peer::spawn_create("started".into())).await.is_err());
        // The last release has another variant for a refusal, with the same words.
        let refusal = peer.stop().await.to_string();
        assert!(refusal.contains("not authorized"), "{refusal}");
        let end = peer.terminated();
        assert_eq!(peer.halve(8).await, Ok(4));
        println!("{}", node.id());
        assert_matches!(end.await, Terminated::NodeLost(_));
    }
}

/// Calls the node that `serve` has started, and is called by it.
pub async fn visit(address: &str, security: &str) {
    let node = builder("visitor", security).start().await.unwrap();
    let peer: ActorRef<Peer> = node.lookup(address, "peer").await.unwrap();
    calls(&peer).await;
    streams(&peer).await;
    callback(&node, &peer).await;
    remote_spawn(&node, &peer).await;
    links(&node, &peer).await;
    assert!(node.lookup::<Peer>(address, "missing").await.is_err());
    assert_eq!(peer.stop().await, Terminated::Stopped);
    let gone = peer.halve(2).await;
    assert_matches!(gone, Err(CallError::System(SystemError::UnknownActor { .. })));
    node.shutdown().await;
}

async fn calls(peer: &ActorRef<Peer>) {
    // The long message travels in chunks.
    for (varied, length) in [(Varied::full(), 0), (Varied::default(), 3_000_000)] {
        let bytes: Bytes = (0..length).map(|at: u32| (at % 251) as u8).collect();
        assert!(peer.echo(varied.clone(), bytes.clone()).await.unwrap() == (varied, bytes));
    }
    assert_eq!(peer.halve(8).await, Ok(4));
    assert_eq!(peer.halve(7).await, Err(CallError::Actor(Odd { number: 7 })));
    assert_eq!(peer.halve(6).exactly_once().await, Ok(3));
    assert_eq!(peer.tenant().metadata("tenant", "acme").await.unwrap().as_deref(), Some("acme"));
    for note in 0..200 {
        peer.note(note).cast().await.unwrap();
    }
    // The next call is served only if the deadline has cancelled this method.
    let CallError::System(late) = peer.hang().timeout(Duration::from_millis(50)).await.unwrap_err();
    assert_matches!(late, SystemError::Deadline { .. } if late.outcome() != Outcome::Executed);
    assert_eq!(peer.note(200).await.unwrap(), (0..=200).collect::<Vec<_>>());
}

async fn streams(peer: &ActorRef<Peer>) {
    // More items than a stream has credit for.
    let mut numbers = peer.count(5000).await.unwrap();
    for number in 0..5000 {
        assert_eq!(numbers.next().await, Some(Ok(number)));
    }
    assert_eq!(numbers.next().await, None);
    drop(peer.count(100_000).await.unwrap());

    let mut back = peer.pipe(Streaming::from_iter([Varied::full(), Varied::default()])).await.unwrap();
    assert_eq!(back.next().await, Some(Ok(Varied::full())));
    assert_eq!(back.next().await, Some(Ok(Varied::default())));
    assert_eq!(back.next().await, None);
}

async fn callback(node: &Node, peer: &ActorRef<Peer>) {
    let own: ActorRef<dyn Named> = node.spawn(Peer::create("visitor".into())).into();
    let (name, back) = peer.ask_name(own.clone()).await.unwrap();
    assert_eq!((name.as_str(), &back), ("visitor", &own));
    assert!(back.is_local());
}

async fn remote_spawn(node: &Node, peer: &ActorRef<Peer>) {
    let started = node.spawn_on(peer.id().node(), Peer::spawn_create("started".into())).await.unwrap();
    assert_eq!(peer.ask_name(started.into()).await.unwrap().0, "started");
}

/// A failure crosses a link in both directions, whichever node has made the link.
async fn links(node: &Node, peer: &ActorRef<Peer>) {
    for (linker, failing) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        let remote = node.spawn_on(peer.id().node(), Peer::spawn_create("there".into())).await.unwrap();
        let pair = [node.spawn(Peer::create("here".into())), remote];
        let ended = tokio::spawn(pair[1 - failing].terminated());
        pair[linker].link(pair[1 - linker].clone()).await.unwrap();
        // A call in each direction has passed behind the link and the watch.
        pair[1].ask_name(pair[0].clone().into()).await.unwrap();
        pair[failing].fail().await.unwrap();
        match tokio::time::timeout(PATIENCE, ended).await.unwrap().unwrap() {
            Terminated::Failed(reason) => {
                assert_eq!((reason.exit(), reason.root().why()), (Exit::Linked, "on purpose"))
            }
            other => panic!("{other:?}"),
        }
    }
}
