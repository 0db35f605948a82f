//! What a call keeps on its way through a gateway: the reference's credential and home, and the client's address.

use std::{net::SocketAddr, time::Duration};

use axum::Router;
use distributed_actor::{ActorRef, Context, Gateway, MemoryStore, Node, NodeBuilder, Streaming, distributed_actor};
use futures::StreamExt as _;
use hyper::Request;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::net::TcpListener;

use super::{Events, ask, socket::Socket, tabs::serve};
use crate::{
    grpc::wire::{bytes, number, unary, varint},
    web::Web,
};

#[derive(Default, Serialize, Deserialize)]
struct Vault(u32);

#[distributed_actor]
impl Vault {
    #[distributed]
    fn add(&mut self, n: u32) -> u32 {
        self.0 += n;
        self.0
    }

    #[distributed]
    fn coins(&self) -> Streaming<u32> {
        (7..8).collect()
    }

    #[distributed]
    async fn count(&self, coins: Streaming<u32>) -> usize {
        coins.count().await
    }

    #[distributed]
    fn node(&self, #[ctx] ctx: &Context<Self>) -> String {
        ctx.system().name().into()
    }

    #[distributed]
    fn ip(&self, #[ctx] ctx: &Context<Self>) -> String {
        ctx.peer().and_then(|peer| peer.ip()).map_or("none".into(), |ip| ip.to_string())
    }
}

const METHODS: [&str; 5] = ["add", "coins", "count", "node", "ip"];

fn host(name: &str, store: &MemoryStore) -> NodeBuilder {
    Node::builder().name(name).listen("tcp://127.0.0.1:0").trust(|_| true).entities::<Vault>("Vault", store.clone())
}

#[tokio::test]
async fn every_kind_of_call_carries_the_credential_of_the_exposed_reference() {
    let there = host("there", &MemoryStore::new());
    let there = there.admit(|call| if call.credential() == Some("sesame") { Ok(call) } else { Err("no token") });
    let there = there.start().await.unwrap();
    let here = Node::builder().trust(|_| true).start().await.unwrap();
    there.register("vault", &there.spawn(Vault(0))).unwrap();
    let found: ActorRef<Vault> = here.lookup(there.address(), "vault").await.unwrap();
    for plain in [found, here.service(there.address(), "vault").unwrap(), here.entity("key")] {
        let vault = ActorRef::with_credential(&plain, "sesame");
        let gateway = Gateway::new(&here).expose_actor("plain", &plain).expose_actor("vault", &vault);
        let mut gateway = gateway.expose_found("found", move || Some(vault.clone()));
        for name in ["plain", "vault", "found"] {
            gateway = gateway.expose_methods(name, METHODS);
        }
        let web = Web::of(gateway).await;
        let mut socket = Socket::open(web, "/socket", &[]).await.unwrap();
        for (number, name, service) in [(1, "vault", "vault.Vault"), (2, "found", "found.Found")] {
            let there = r#""there""#.to_owned();
            assert_eq!(web.post(&format!("/{name}/node"), "").await, (200, there.clone()));
            assert_eq!(socket.call(&format!("/{name}/node"), json!({}), "").await, (json!(200), there));
            assert_eq!(unary(web.0, &format!("{service}/Node"), &[]).await.unwrap(), bytes(1, "there"));
            assert_eq!(unary(web.0, &format!("{service}/Coins"), &[]).await.unwrap(), varint(1, 7));
            assert_eq!(Events::open(web, Request::post(format!("/{name}/coins"))).await.data().await, "7");
            assert_eq!(web.post(&format!("/{name}/count"), r#"{"coins":[1,2]}"#).await, (200, "2".into()));
            let keyed = Request::post(format!("/{name}/add"))
                .header("idempotency-key", format!("0198c0de-5b1e-7c3a-9f00-00000000000{number}"));
            assert_eq!(ask(web, keyed, r#"{"n":0}"#).await, (200, "0".into()));
        }
        let (status, text) = web.post("/plain/node", "").await;
        assert!(status != 200 && text.contains("no token"), "{status} {text}");
    }
}

#[tokio::test]
async fn an_exposed_entity_is_still_reached_after_it_has_moved_to_the_gateways_node() {
    let store = MemoryStore::new();
    let there = host("there", &store).join(None::<&str>).start().await.unwrap();
    let here = host("here", &store).join([there.address()]).start().await.unwrap();
    for node in [&here, &there] {
        node.cluster().wait_until(|view| view.alive() == 2, Duration::from_mins(1)).await.unwrap();
    }
    let mut vaults = (0..).map(|key: u32| here.entity::<Vault>(key.to_string()));
    let web = loop {
        let vault = vaults.next().unwrap();
        if vault.node().await.unwrap() == "there" {
            break Web::of(Gateway::new(&here).expose_actor("vault", &vault).expose_methods("vault", METHODS)).await;
        }
    };
    assert_eq!(web.post("/vault/add", r#"{"n":1}"#).await, (200, "1".into()));
    there.shutdown().await;
    assert_eq!(web.post("/vault/add", r#"{"n":1}"#).await, (200, "2".into()));
    assert_eq!(web.post("/vault/node", "").await, (200, r#""here""#.into()));
}

#[tokio::test]
async fn a_method_sees_the_ip_address_of_the_client_if_the_gateway_knows_it() {
    let node = host("here", &MemoryStore::new()).start().await.unwrap();
    node.register("named", &node.spawn(Vault(0))).unwrap();
    let gateway = Gateway::new(&node).expose("named").expose_actor("vault", &node.spawn(Vault(0)));
    let gateway = gateway.expose_entities::<Vault>("vaults").expose_methods("vaults", METHODS).admit(super::anyone);
    let routes = Router::new().fallback_service(gateway.clone().into_service().unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let informed = Web(listener.local_addr().unwrap());
    tokio::spawn(
        axum::serve(listener, routes.clone().into_make_service_with_connect_info::<SocketAddr>()).into_future(),
    );
    for (web, ip) in
        [(Web::of(gateway).await, "127.0.0.1"), (informed, "127.0.0.1"), (Web(serve(routes).await), "none")]
    {
        let mut socket = Socket::open(web, "/socket", &[]).await.unwrap();
        let expected = json!(ip).to_string();
        for path in ["/named/ip", "/vault/ip", "/vaults/a/ip"] {
            assert_eq!(web.post(path, "").await.1, expected, "{path}");
            assert_eq!(socket.call(path, json!({}), "").await.1, expected, "{path}");
        }
        assert_eq!(Events::open(web, Request::get("/vaults/a/ip")).await.data().await, expected);
        assert_eq!(unary(web.0, "vaults.Vaults/Ip", &[bytes(number("key"), "a")]).await.unwrap(), bytes(1, ip));
    }
}
