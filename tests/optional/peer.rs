//! What a method can learn about its caller's node.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

use distributed_actor::{
    ActorRef, Context, Node, NodeId, distributed_actor, security::DevelopmentCa, transport::TlsTransport,
};

/// Reports its caller.
struct Doorman;

#[distributed_actor]
impl Doorman {
    #[distributed]
    fn who(&self, #[ctx] ctx: &Context<Self>) -> Option<(NodeId, Option<String>, String)> {
        let peer = ctx.peer()?;
        Some((peer.node(), peer.proven_name().map(Into::into), peer.address().into()))
    }

    /// Returns the caller that another doorman reports.
    #[distributed]
    async fn ask(&self, other: ActorRef<Doorman>) -> Option<(NodeId, Option<String>, String)> {
        other.who().await.unwrap()
    }
}

#[tokio::test]
async fn a_method_learns_from_which_node_and_proven_name_its_call_came() {
    let ca = DevelopmentCa::new().unwrap();
    let server = node(&ca, "server").await;
    let doorman = server.spawn(Doorman);
    let other = server.spawn(Doorman);
    assert_eq!(doorman.who().await.unwrap(), None);
    for name in ["anna", "bert"] {
        let client = node(&ca, name).await;
        client.introduce(server.id(), server.addresses());
        let remote: ActorRef<Doorman> = client.resolve(doorman.id()).unwrap();
        // From outside any actor, and from an actor.
        let (node, proven, address) = remote.who().await.unwrap().unwrap();
        assert_eq!((node, proven.as_deref()), (client.id(), Some(name)));
        assert!(address.starts_with("127.0.0.1"), "{address}");
        let caller = client.spawn(Doorman);
        let (node, proven, _) = caller.ask(remote.clone()).await.unwrap().unwrap();
        assert_eq!((node, proven.as_deref()), (client.id(), Some(name)));
        // A call that the server's own actor makes comes from the server.
        assert_eq!(remote.ask(client.resolve(other.id()).unwrap()).await.unwrap(), None);
    }
}

async fn node(ca: &DevelopmentCa, name: &str) -> Node {
    let transport = TlsTransport::new(ca.tls(name).unwrap());
    Node::builder().trust(|_| true).transport(transport).listen("tls://127.0.0.1:0").start().await.unwrap()
}
