//! What the tests run in a page. A wrong result panics.

#![cfg(target_family = "wasm")]

use std::{future::pending, time::Duration};

use distributed_actor::{
    ActorRef, Bytes, Context, Node, distributed_actor,
    supervision::{Child, Strategy, Supervisor},
};
use page_tests::{Glass, Mirror, exercise};
use wasm_bindgen::prelude::*;

struct Sum(u32);

#[distributed_actor]
impl Sum {
    #[on_start]
    fn begin(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.attach(futures::stream::iter(1..=3), |me, n| me.add(n));
        ctx.call_after(Duration::from_millis(30), |me| me.add(10));
    }

    #[local]
    fn add(&mut self, n: u32) -> u32 {
        self.0 += n;
        self.0
    }
}

/// A node with one actor, and a reference to the server's.
#[wasm_bindgen]
pub struct Checks {
    node: Node,
    own: ActorRef<dyn Mirror>,
    server: ActorRef<dyn Mirror>,
}

#[wasm_bindgen]
impl Checks {
    pub async fn start(address: String) -> Self {
        let node = Node::builder().call_timeout(Duration::from_secs(60)).start().await.unwrap();
        // This replaces any hook of the node, as pages do.
        console_error_panic_hook::set_once();
        Self { own: node.spawn(Glass::default()).into(), server: node.service(address, "mirror").unwrap(), node }
    }

    pub async fn local(&self) {
        exercise(&self.own).await;
        let tree = Supervisor::builder(Strategy::OneForOne).child(Child::new("sum", || Sum(0)));
        let tree = tree.start(&self.node).await.unwrap();
        let sum: ActorRef<Sum> = tree.child("sum").unwrap();
        // The timer fires only if this loop lets the browser run.
        while sum.add(0).await.unwrap() < 16 {}
        tree.stop().await;
        assert_eq!(self.node.within(Duration::from_millis(5), pending::<()>()).await, None);
        let refusal = Node::builder().listen("ws://127.0.0.1:0").start().await.unwrap_err();
        assert!(refusal.to_string().contains("cannot listen"), "{refusal}");
    }

    pub async fn remote(&self) {
        exercise(&self.server).await;
        assert_eq!(ActorRef::with_credential(&self.server, "key").token().await, Ok(Some("key".into())));
    }

    pub async fn meet(&self) {
        self.server.meet(self.own.clone()).await.unwrap();
    }

    /// Returns the result of a short call, or of one that never ends.
    pub async fn call(&self, hangs: bool) -> String {
        if hangs {
            return format!("{:?}", self.server.hang().await);
        }
        format!("{:?}", self.server.reflect(Bytes::new()).timeout(Duration::from_secs(2)).await)
    }

    pub async fn shut_down(&self) {
        self.node.shutdown().await;
    }

    pub fn crash(&self) {
        panic!("on purpose");
    }
}
