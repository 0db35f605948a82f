//! Generic methods of entities, and at the gateway.

use std::fmt::Display;

use actor_testkit::Network;
use axum::{body::Body, http::Request};
use distributed_actor::{Context, Gateway, MemoryStore, Node, distributed_actor};
use serde::{Deserialize, Serialize};
use tower::ServiceExt as _;

#[derive(Default, Serialize, Deserialize)]
struct Diary(Vec<String>);

#[distributed_actor]
impl Diary {
    #[distributed(for T in [u32, i32, Vec<bool>])]
    fn note<T: std::fmt::Debug>(&mut self, value: T) -> T {
        self.0.push(format!("{value:?}"));
        value
    }

    #[distributed(for T in [char, String])]
    fn joined<T: Display>(&self, separator: T) -> String {
        self.0.join(&separator.to_string())
    }

    #[distributed]
    fn note_u32(&self) {}

    #[distributed]
    fn pass_on(&mut self, #[ctx] ctx: &Context<Self>, to: String) {
        ctx.post(ctx.entity::<Self>(&to).note(181u32));
        ctx.post(ctx.entity::<Self>(&to).note(-91i32));
    }
}

#[tokio::test(start_paused = true)]
async fn posts_live_values_and_keys_tell_the_instances_apart() {
    let network = Network::seeded(1);
    let server = network.node_with(|node| node.entities::<Diary>("Diary", MemoryStore::new())).await;
    let diary = server.entity::<Diary>("a");
    let mut values = diary.joined(' ').live().await.unwrap();
    server.entity::<Diary>("b").pass_on("a".into()).await.unwrap();
    while values.next().await.unwrap().unwrap() != "181 -91" {}

    for _ in 0..2 {
        assert_eq!(diary.note(0u32).exactly_once().key("key").await.unwrap(), 0);
    }
    let error = diary.note(0i32).exactly_once().key("key").await.unwrap_err();
    assert!(error.to_string().contains("key"), "{error}");
    assert_eq!(diary.joined(String::from(", ")).await.unwrap(), "181, -91, 0");
}

#[tokio::test]
async fn the_gateway_serves_each_instance_and_authorizes_all_by_the_name_of_their_method() {
    let node = Node::builder().start().await.unwrap();
    node.register("diary", &node.spawn(Diary::default())).unwrap();
    let gateway = Gateway::new(&node).expose("diary").bearer_token("secret");
    let gateway = gateway.authorize(|_, _, method| method.method() != "joined").into_service().unwrap();
    let ask = async |verb: &str, path: &str, body: &'static str| {
        let request = Request::builder().method(verb).uri(path).header("authorization", "Bearer secret");
        let request = request.header("content-type", "application/json").body(Body::from(body)).unwrap();
        let response = gateway.clone().oneshot(request).await.unwrap();
        String::from_utf8(axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap().into()).unwrap()
    };
    assert_eq!(ask("POST", "/diary/note%3Ci32%3E", r#"{"value":-91}"#).await, "-91");
    assert_eq!(ask("POST", "/diary/note%3CVec%3Cbool%3E%3E", r#"{"value":[true]}"#).await, "[true]");
    for (verb, path, expected) in [
        ("POST", "/diary/note", "call one of `note<u32>`, `note<i32>`, `note<Vec<bool>>`"),
        ("POST", "/diary/note%3Cu8%3E", "call one of `note<u32>`"),
        ("POST", "/diary/joined", "exposes no method"),
        ("POST", "/diary/joined%3Cchar%3E", "exposes no method"),
        ("GET", "/openapi.json", "/diary/note%3Cu32%3E"),
        ("GET", "/client.ts", "\"note<u32>\": "),
        ("GET", "/diary.proto", "rpc Note_VecBool("),
        ("GET", "/diary.proto", "rpc Note_U32("),
        ("GET", "/diary.proto", "rpc NoteU32("),
    ] {
        let answer = ask(verb, path, "").await;
        assert!(answer.contains(expected), "{path}: {answer}");
    }
}
