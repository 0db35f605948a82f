//! A gateway does not go around the hooks of its node unnoticed.

use std::assert_matches;

use distributed_actor::{Gateway, Node, NodeBuilder, gateway::GatewayError};
use hyper::Request;

use super::site::{Account, Login};
use crate::web::Web;

#[tokio::test]
async fn a_gateway_beside_a_hook_of_its_node_needs_a_guard_of_its_own() {
    let hooks: [fn(NodeBuilder) -> NodeBuilder; 2] =
        [|node| node.admit(|_| Err("log in first")), |node| node.authorize(|_, _| false)];
    for hook in hooks {
        // An interceptor may only write a log.
        let node = hook(Node::builder()).intercept(Login::new()).start().await.unwrap();
        let gateway = Gateway::new(&node).expose("shop");
        assert_matches!(gateway.clone().into_service(), Err(GatewayError::Unguarded));
        let error = gateway.clone().serve("127.0.0.1:0").await.unwrap_err().to_string();
        assert!(
            error.contains("`bearer_token`") && error.contains("public, say so with `Gateway::authorize`"),
            "{error}"
        );

        gateway.clone().bearer_token("secret").into_service().unwrap();
        gateway.clone().authorize(|_, _, _| true).into_service().unwrap();
        gateway.admit(async |_| Ok(())).into_service().unwrap();
    }
    let node = Node::builder().intercept(Login::new()).start().await.unwrap();
    Gateway::new(&node).expose("shop").into_service().unwrap();
}

#[tokio::test]
async fn a_panic_in_either_hook_of_a_gateway_is_a_fault_of_the_server() {
    let node = Node::builder().start().await.unwrap();
    node.register("account", &node.spawn(Account::default())).unwrap();
    let gateway = Gateway::new(&node).expose("account");
    for gateway in
        [gateway.clone().admit(async |_| panic!("on purpose")), gateway.authorize(|_, _, _| panic!("on purpose"))]
    {
        assert_eq!(Web::of(gateway).await.begin(Request::post("/account/cents"), "").await.status(), 500);
    }
}
