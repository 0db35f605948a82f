//! Requests that are sent again.

use distributed_actor::{
    MemoryStore, Node, NodeBuilder,
    gateway::Admission,
    intercept::{Ended, Intercepted, Rejection},
};
use hyper::http::request::Builder;

use super::{Board, ask, gateway, loaded, members, node, post};
use crate::web::Web;

fn keyed(path: &str, token: &str, key: &str) -> Builder {
    post(path, token).header("idempotency-key", key)
}

#[tokio::test]
async fn a_key_takes_effect_once_through_any_gateway_and_after_its_node_has_gone() {
    let nodes: [_; 2] = members().await;
    let webs = [Web::of(gateway(&nodes[0])).await, Web::of(gateway(&nodes[1])).await];
    let add = async |web, token, key| ask(web, keyed("/boards/a/add", token, key), r#"{"n": 5}"#).await;
    let first = futures::future::join_all(webs.repeat(4).into_iter().map(|web| add(web, "a", "k"))).await;
    assert_eq!(first, vec![(200, "5".to_owned()); 8]);
    // The user has a new token, and the client quotes the key.
    assert_eq!(add(webs[1], "a2", "\"k\"").await.1, "5");
    assert_eq!([add(webs[0], "b", "k").await.1, add(webs[1], "a", "other").await.1], ["10", "15"]);

    let host = nodes.iter().position(|node| loaded(node) == 1).unwrap();
    let [gone, left] = if host == 0 { nodes } else { [nodes[1].clone(), nodes[0].clone()] };
    gone.shutdown().await;
    assert_eq!([add(webs[1 - host], "a", "k").await.1, add(webs[1 - host], "b", "k").await.1], ["5", "10"]);
    assert_eq!(left.entity::<Board>("a").total().await, Ok(15));
}

#[tokio::test]
async fn a_key_with_other_arguments_is_refused_and_an_error_is_repeated() {
    let node = node().await;
    let web = Web::of(gateway(&node)).await;
    assert_eq!(ask(web, keyed("/boards/a/add", "a", "k"), r#"{"n": 5}"#).await.1, "5");
    assert_eq!(ask(web, keyed("/boards/a/add", "a", "k"), r#"{ "n": "5", "x": 1 }"#).await.1, "5");
    for (path, body) in [("/boards/a/add", r#"{"n": 6}"#), ("/boards/a/set_topic", r#"{"topic": ""}"#)] {
        let (status, text) = ask(web, keyed(path, "a", "k"), body).await;
        assert!(status == 422 && text.contains("other arguments") && text.contains("not-executed"), "{text}");
    }
    for _ in 0..2 {
        let (status, text) = ask(web, keyed("/boards/a/add", "a", "big"), r#"{"n": 18446744073709551615}"#).await;
        assert!(status == 422 && text.contains("TooMuch"), "{text}");
    }
    let add = |key| keyed("/boards/a/add", "a", key);
    for bad in [
        add(""),
        add(&"k".repeat(256)),
        add("1").header("idempotency-key", "2"),
        add("tab.1").header("idempotency-oldest", 2),
    ] {
        assert_eq!(ask(web, bad, r#"{"n": 1}"#).await.0, 400);
    }
    assert_eq!(node.entity::<Board>("a").total().await, Ok(5));
}

#[tokio::test]
async fn a_numbered_call_does_not_run_again_after_its_client_has_gone_on() {
    let node = node().await;
    let web = Web::of(gateway(&node)).await;
    let add = async |token, key, oldest: u64| {
        ask(web, keyed("/boards/a/add", token, key).header("idempotency-oldest", oldest), r#"{"n": 1}"#).await
    };
    assert_eq!([add("a", "t.2", 1).await.1, add("a", "t.1", 1).await.1, add("a", "t.2", 2).await.1], ["1", "2", "1"]);
    assert_eq!([add("b", "t.1", 1).await.1, add("a", "t.3", 3).await.1], ["3", "4"]);
    assert_eq!((add("a", "t.1", 1).await.0, node.entity::<Board>("a").total().await), (500, Ok(4)));
}

const UUID_4: &str = "0b9f7c1e-5a3d-4e2b-9c6f-8d1a2b3c4d5e";
const UUID_7: &str = "01920B7A-3C4D-7E5F-A6B7-C8D9E0F1A2B3";

/// Starts a gateway whose hook names no user, but passes on something that differs between requests.
async fn without_users(builder: NodeBuilder) -> (Node, Web) {
    let node = builder.entities::<Board>("Board", MemoryStore::new()).start().await.unwrap();
    let gateway = super::boards(&node).admit(async |request: &mut Admission| {
        request.set_metadata("address", request.token().unwrap_or_default().to_owned());
        Ok(())
    });
    (node, Web::of(gateway).await)
}

async fn log_anna_in(mut call: Intercepted) -> Result<Ended, Rejection> {
    if call.credential() == Some("anna") {
        call.set_user("anna");
    }
    Ok(call.run().await)
}

#[tokio::test]
async fn without_a_user_only_random_keys_are_taken_and_each_takes_effect_once_whatever_the_hook_passes_on() {
    for builder in [Node::builder(), Node::builder().intercept(log_anna_in)] {
        let (node, web) = without_users(builder).await;
        let add = async |token, key: &str, is_numbered| {
            let request = keyed("/boards/a/add", token, key);
            ask(web, if is_numbered { request.header("idempotency-oldest", 1) } else { request }, r#"{"n": 1}"#).await
        };
        let of_uuid = format!("{}.1", UUID_4.replace("0b9f", "1c0a"));
        let random = [(UUID_4, false), (UUID_7, false), (&of_uuid, true), ("1fz3k9q-x81b2m-15gq0ta-9vd.1", true)];
        for (total, (key, is_numbered)) in (1..).zip(random) {
            for token in ["one", "other"] {
                assert_eq!(add(token, key, is_numbered).await, (200, format!("{total}")), "{key}");
            }
        }
        let others = [
            "order-1001",
            "00000000-0000-0000-0000-000000000000",
            &UUID_4.replace("-4e", "-5e"),
            &UUID_4.replace('-', ""),
        ];
        let clients = ["shop.1", "my-web-shop-one.1", "billing-service-prod-one.1"];
        for (key, is_numbered) in others.map(|key| (key, false)).into_iter().chain(clients.map(|key| (key, true))) {
            let (status, text) = add("one", key, is_numbered).await;
            assert!(status == 400 && text.contains("needs a user") && text.contains("not-executed"), "{key}: {text}");
        }
        assert_eq!(node.entity::<Board>("a").total().await, Ok(4));
    }
}

#[tokio::test]
async fn a_user_whom_an_interceptor_names_may_choose_any_key() {
    let (_node, web) = without_users(Node::builder().intercept(log_anna_in)).await;
    for _ in 0..2 {
        assert_eq!(ask(web, keyed("/boards/a/add", "anna", "order-1001"), r#"{"n": 5}"#).await, (200, "5".into()));
    }
}
