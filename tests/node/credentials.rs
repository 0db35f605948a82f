//! One hook checks the calls of peers, by credentials that go no further.

use std::{
    assert_matches,
    net::IpAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::Postcard;
use actor_testkit::{
    RawPeer,
    protocol::{CallId, Frame, HelloConfig},
};
use distributed_actor::{
    ActorId, ActorRef, Context, Limits, Node, NodeBuilder, NodeId, Outcome, SpawnOptions, Streaming, SystemError,
    distributed_actor,
    system::MethodInfo,
    transport::{MemoryTransport, Transport},
};
use tokio::time::{sleep, timeout};

use crate::support::{LONG, system, until};

struct User(String);

struct Shop;

#[distributed_actor]
trait Till {
    fn open(&self) -> bool;
}

#[distributed_actor]
impl Till for Shop {
    fn open(&self) -> bool {
        true
    }
}

#[distributed_actor]
impl Shop {
    #[distributed]
    fn user(&self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        ctx.try_get::<User>().map(|user| user.0.clone())
    }

    #[distributed]
    async fn ask(&self, other: ActorRef<Shop>) -> Result<Option<String>, String> {
        other.user().await.map_err(|error| error.to_string())
    }

    #[distributed]
    async fn count(&self, mut items: Streaming<u8>) -> Streaming<usize> {
        let mut count = 0;
        while items.next().await.is_some() {
            count += 1;
        }
        Streaming::from_iter([count])
    }

    #[distributed]
    fn ip(&self, #[ctx] ctx: &Context<Self>) -> Option<IpAddr> {
        ctx.peer()?.ip()
    }
}

/// What a hook was asked: the method, the credential, and the metadata `tenant`.
type Asked = Arc<Mutex<Vec<(&'static str, Option<String>, Option<String>)>>>;

/// Returns a node that admits the credentials which begin with `token of`.
fn guarded() -> (NodeBuilder, Asked) {
    let asked = Asked::default();
    let noted = asked.clone();
    let builder = Node::builder().admit(move |call| {
        let credential = call.credential().map(Into::into);
        let tenant = call.metadata("tenant").map(Into::into);
        noted.lock().unwrap().push((call.method().method(), credential, tenant));
        assert_ne!(call.credential(), Some("panic"));
        match call.credential().and_then(|credential| credential.strip_prefix("token of ")) {
            Some(name) => Ok(call.with(User(name.into()))),
            None => Err("log in first"),
        }
    });
    (builder, asked)
}

async fn serve(builder: NodeBuilder, address: &str) -> Node {
    let server = builder.listen(address).start().await.unwrap();
    server.register("shop", &server.spawn(Shop)).unwrap();
    server
}

async fn client_of(server: &Node) -> (Node, ActorRef<Shop>) {
    let client = Node::builder().start().await.unwrap();
    let shop = client.lookup(server.address(), "shop").await.unwrap();
    (client, shop)
}

#[track_caller]
fn assert_refused(error: SystemError, reason: &str) {
    assert_matches!(&error, SystemError::Unauthorized { why } if why.ends_with(reason));
    assert_eq!(error.outcome(), Outcome::NotExecuted);
}

#[tokio::test]
async fn each_call_is_checked_by_the_credential_of_its_own_reference() {
    let (builder, asked) = guarded();
    let server = serve(builder, "tcp://127.0.0.1:0").await;
    let (_client, shop) = client_of(&server).await;
    let [one, other] = ["token of one", "token of other"].map(|token| ActorRef::with_credential(&shop, token));
    for _ in 0..100 {
        let (first, refused, second) = tokio::join!(one.user(), shop.user(), other.user().metadata("tenant", "north"));
        assert_eq!((first.unwrap().unwrap(), second.unwrap().unwrap()), ("one".into(), "other".into()));
        assert_refused(system(refused), "log in first");
    }
    assert_eq!(asked.lock().unwrap()[2], ("user", Some("token of other".into()), Some("north".into())));
    assert_eq!(one.ip().await.unwrap(), Some([127, 0, 0, 1].into()));
    let broken = system(ActorRef::with_credential(&shop, "panic").user().await);
    assert_matches!(broken, SystemError::Service { outcome: distributed_actor::Outcome::NotExecuted, .. });
    assert_eq!(one.downgrade().upgrade().unwrap().user().await.unwrap().unwrap(), "one");
    assert_eq!(server.find::<Shop>("shop").unwrap().user().await.unwrap(), None);
}

#[tokio::test]
async fn no_message_stream_protocol_or_operation_gets_around_the_hook() {
    let server = serve(guarded().0.trust(|_| true), "mem://?").await;
    let (client, shop) = client_of(&server).await;
    let mine = ActorRef::with_credential(&shop, "token of me");
    assert_refused(system(ActorRef::<dyn Till>::from(&shop).open().await), "log in first");
    assert!(ActorRef::<dyn Till>::from(&mine).open().await.unwrap());
    assert_refused(system(shop.count(Streaming::from_iter([1, 2])).await), "log in first");
    assert_eq!(mine.count(Streaming::from_iter([1, 2])).await.unwrap().next().await, Some(Ok(2)));
    mine.user().cast().await.unwrap();
    shop.user().cast().await.unwrap();
    until(|| server.dead_letters() > 0).await;
    drop(shop.stop());
    until(|| client.dead_letters() > 0).await;
    assert_eq!(mine.user().await.unwrap().unwrap(), "me");
    assert_eq!((server.dead_letters(), client.dead_letters()), (1, 1), "the refused message and the refused stop");
}

#[tokio::test]
async fn a_credential_reaches_neither_a_callback_nor_the_receiver_of_its_reference() {
    let server = serve(guarded().0.trust(|_| true), "mem://?").await;
    let (builder, asked) = guarded();
    let third = serve(builder, "mem://?").await;
    let (client, shop) = client_of(&server).await;
    let other = ActorRef::with_credential(&client.service::<Shop>(third.address(), "shop").unwrap(), "token of third");
    let shop = ActorRef::with_credential(&shop, "token of admin");
    let refusal = shop.ask(other.clone()).await.unwrap_err().to_string();
    assert!(refusal.contains("log in first") && !format!("{shop:?} {:?}", shop.user()).contains("token"), "{refusal}");
    assert_eq!(*asked.lock().unwrap(), [("user", None, None)]);
    assert_eq!(other.user().await.unwrap().unwrap(), "third");
}

#[tokio::test(start_paused = true)]
async fn a_service_keeps_its_credential_over_a_restart() {
    let client = Node::builder().start().await.unwrap();
    let shop = client.service::<Shop>("mem://guarded-shop", "shop").unwrap();
    let shop = ActorRef::with_credential(&shop, "token of me");
    for _ in 0..2 {
        let server = serve(guarded().0, "mem://guarded-shop").await;
        assert_eq!(shop.user().await.unwrap().unwrap(), "me");
        server.shutdown().await;
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test]
async fn a_long_credential_passes_and_one_beyond_the_limit_names_it() {
    let server = serve(guarded().0, "mem://?").await;
    let (_client, shop) = client_of(&server).await;
    let with_length = |length| ActorRef::with_credential(&shop, format!("token of {}", "x".repeat(length)));
    assert_eq!(with_length(8000).user().await.unwrap().unwrap().len(), 8000);
    for length in [8200, 70_000] {
        let error = system(with_length(length).user().await);
        assert_matches!(&error, SystemError::Unencodable { why, .. } if why.contains("credential"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_credential_stands_at_the_front_of_the_chain() {
    let memory = MemoryTransport::new();
    let node = Node::builder().trust(|_| true).transport(memory.clone()).listen("mem://node").start().await.unwrap();
    let mut peer = RawPeer::connect(&memory as &dyn Transport, node.address()).await.unwrap();
    peer.dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).await.unwrap();
    let shop = ActorRef::<Shop>::remote(&node, ActorId::new(NodeId::from_bits(7), 1));
    let shop = ActorRef::with_credential(&shop, "secret");
    shop.user().send().unwrap();
    let _ = timeout(Duration::from_millis(10), shop.user()).await;
    let mut chains = Vec::new();
    while chains.len() < 2 {
        let received = timeout(LONG, peer.receive()).await.unwrap().unwrap().unwrap();
        if let Frame::Call { request, .. } | Frame::Cast { request, .. } = received.frame().unwrap() {
            chains.push(request.chain.to_vec());
        }
    }
    assert_eq!(chains, [b"\0\x06\0secret\0"; 2]);
}

/// Another version of the shop.
mod later {
    use super::*;

    pub(super) struct Shop;

    #[distributed_actor(name = "node::credentials::Shop")]
    impl Shop {
        #[distributed]
        pub(super) fn user(&self, _id: u64) -> bool {
            true
        }

        #[distributed]
        pub(super) fn count(&self, _items: Streaming<String>) {}

        #[distributed]
        pub(super) fn ip(&self, #[ctx] _ctx: &Context<Self>, _prefers_v6: Option<bool>) -> Option<IpAddr> {
            None
        }

        #[distributed]
        pub(super) fn close(&self) {}
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_caller_learns_nothing_of_methods_signatures_or_actors() {
    let (builder, asked) = guarded();
    let server = serve(builder.trust(|_| true), "mem://?").await;
    let (client, shop) = client_of(&server).await;
    let closed = server.spawn_with(Shop, SpawnOptions::new().local_only());
    let later = |id| ActorRef::<later::Shop>::remote(&client, id);
    let shop = later(*shop.id());
    let closed = later(*closed.id());
    let missing = later(ActorId::new(server.id(), 77));
    let service = client.service::<later::Shop>(server.address(), "shop").unwrap();
    let refusal =
        |method| SystemError::Unauthorized { why: format!("node::credentials::Shop::{method}: log in first").into() };
    for shop in [&shop, &closed, &missing, &service] {
        assert_eq!(system(shop.user(1).await), refusal("user"));
        assert_eq!(system(shop.count(Streaming::from_iter([])).await), refusal("count"));
        assert_eq!(system(shop.ip(None).await), refusal("ip"));
        assert_eq!(system(shop.close().await), refusal("close"));
    }

    let [shop, closed, missing] = [shop, closed, missing].map(|shop| ActorRef::with_credential(&shop, "token of me"));
    asked.lock().unwrap().clear();
    assert_matches!(system(shop.user(1).await), SystemError::SignatureMismatch { .. });
    assert_matches!(system(shop.close().await), SystemError::UnknownMethod { .. });
    assert_refused(system(closed.ip(None).await), "closed to other nodes");
    assert_matches!(system(missing.ip(None).await), SystemError::UnknownActor { .. });
    let methods: Vec<_> = asked.lock().unwrap().iter().map(|(method, ..)| *method).collect();
    assert_eq!(methods, ["user", "close", "ip", "ip"], "the hook is asked once for each call");
}

#[tokio::test(start_paused = true)]
async fn a_refused_peer_gets_no_schema_and_the_same_answer_for_what_does_not_exist() {
    let hooks =
        [(guarded().0, "", ": log in first"), (Node::builder().authorize(|_, _| false), "PERMISSION_DENIED: ", "")];
    for (builder, code, reason) in hooks {
        let memory = MemoryTransport::new();
        let server = builder.trust(|_| true).transport(memory.clone()).listen("mem://node").start().await.unwrap();
        let shop = server.spawn(Shop);
        let mut peer = RawPeer::connect(&memory as &dyn Transport, server.address()).await.unwrap();
        peer.dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).await.unwrap();
        let user = "node::credentials::Shop::user";
        let worker = "node::remote_spawn::worker::PingWorker::create";
        assert!([user, worker].iter().all(|name| MethodInfo::find(name).is_some()));
        // The name, the name whose hash is sent, and the structure.
        let methods = [(user, user, 0), (user, user, 7), ("a::b", user, 7), ("a::c", "a::c", 7), (worker, worker, 7)];
        let mut slot = 0;
        for (index, (name, hashed, structure)) in (0..).zip(methods) {
            let hash = MethodInfo::hash_of(hashed);
            peer.send(&Frame::DefineMethod { index, hash, name, signature: "another", structure }).await.unwrap();
            for instance in [shop.id().instance(), 77, 0] {
                let request = RawPeer::request(&ActorId::new(server.id(), instance), index, &[]);
                peer.send(&Frame::Cast { slot, request }).await.unwrap();
                peer.send(&Frame::Call { id: CallId { slot, generation: 0 }, request }).await.unwrap();
                slot += 1;
                loop {
                    match timeout(LONG, peer.receive()).await.unwrap().unwrap().unwrap().frame().unwrap() {
                        Frame::Error { error, .. } => {
                            let refusal = SystemError::Unauthorized { why: format!("{code}{name}{reason}").into() };
                            assert_eq!(Postcard::read_own::<SystemError>(error).unwrap(), refusal);
                            break;
                        }
                        frame => assert!(!matches!(frame, Frame::Schema { .. } | Frame::Reply { .. }), "{frame:?}"),
                    }
                }
            }
        }
    }
}

#[distributed_actor]
trait Scale<W> {
    fn weigh(&self, weight: W) -> W;
}

#[distributed_actor]
impl Scale<u8> for Shop {
    fn weigh(&self, weight: u8) -> u8 {
        weight
    }
}

#[tokio::test(start_paused = true)]
async fn a_hook_that_allows_one_instance_of_a_protocol_does_not_hide_that_an_actor_is_gone() {
    let builder =
        Node::builder().authorize(|_, method| method.actor() == "Node" || method.name().ends_with("Scale<u8>::weigh"));
    let server = serve(builder, "mem://?").await;
    let (client, shop) = client_of(&server).await;
    let scale = |id| ActorRef::<dyn Scale<u8>>::remote(&client, id);
    let present = scale(*shop.id());
    let missing = scale(ActorId::new(server.id(), 77));
    assert_eq!(present.weigh(3).await.unwrap(), 3);
    assert_matches!(system(missing.weigh(3).await), SystemError::UnknownActor { .. });
}
