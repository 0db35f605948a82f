//! A refusal names its real cause, and a guard by name lasts.

use std::assert_matches;

use distributed_actor::{
    ActorRef, CallError, Node, NodeBuilder, Outcome, SystemError, Terminated, distributed_actor,
    intercept::{Intercepted, Rejection},
};

use super::Shelf;

async fn serve(builder: NodeBuilder, address: &str) -> Node {
    let server = builder.listen(address).start().await.unwrap();
    server.register("shelf", &server.spawn(Shelf::default())).unwrap();
    server
}

#[tokio::test(start_paused = true)]
async fn a_stop_that_is_refused_says_so_and_names_the_cure() {
    let server = serve(Node::builder(), "mem://?").await;
    let guest = Node::builder().start().await.unwrap();
    let found: ActorRef<Shelf> = guest.lookup(server.address(), "shelf").await.unwrap();
    for shelf in [found, guest.service(server.address(), "shelf").unwrap()] {
        let Terminated::Refused { why } = shelf.stop().await else { panic!("it was not refused") };
        assert!(why.contains("`NodeBuilder::trust`") && why.contains("transport proves no names"), "{why}");
        assert!(ActorRef::is_alive(&shelf) && shelf.bump().await.is_ok());
    }
}

#[tokio::test(start_paused = true)]
async fn a_reference_from_before_a_restart_is_refused_without_advice_to_trust() {
    let server = serve(Node::builder(), "mem://restarts-with-references").await;
    let guest = Node::builder().start().await.unwrap();
    let shelf: ActorRef<Shelf> = guest.service(server.address(), "shelf").unwrap();
    let cart = shelf.open().await.unwrap();
    server.shutdown().await;
    let _server = serve(Node::builder(), "mem://restarts-with-references").await;
    let error = shelf.keep(cart).await.unwrap_err().to_string();
    assert!(error.contains("restarted") && !error.contains("trust"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_hook_fails_a_call_as_one_in_an_interceptor_does() {
    let guards: [fn(NodeBuilder) -> NodeBuilder; 3] = [
        |node| node.intercept(async |_: Intercepted| panic!("on purpose")),
        |node| node.admit::<String>(|_| panic!("on purpose")),
        |node| node.authorize(|_, method| method.actor() == "Node" || panic!("on purpose")),
    ];
    let mut errors = Vec::new();
    for guard in guards {
        let server = serve(guard(Node::builder()), "mem://?").await;
        let guest = Node::builder().start().await.unwrap();
        errors.push(guest.service::<Shelf>(server.address(), "shelf").unwrap().bump().await.unwrap_err());
    }
    assert_matches!(errors[0], CallError::System(SystemError::Service { outcome: Outcome::NotExecuted, .. }));
    assert!(errors.iter().all(|error| *error == errors[0]), "{errors:?}");
}

#[tokio::test(start_paused = true)]
async fn a_guard_by_name_holds_for_as_long_as_its_actor_lives() {
    let guard = async |mut call: Intercepted| {
        if call.is_for("shelf") { Err(Rejection::forbidden("closed")) } else { Ok(call.run().await) }
    };
    let server = serve(Node::builder().intercept(guard), "mem://?").await;
    let guest = Node::builder().start().await.unwrap();
    let former: ActorRef<Shelf> = guest.lookup(server.address(), "shelf").await.unwrap();
    assert!(server.unregister("shelf"));
    server.register("shelf", &server.spawn(Shelf::default())).unwrap();
    server.register("open", &server.spawn(Shelf::default())).unwrap();
    assert_matches!(former.bump().await, Err(CallError::System(SystemError::Unauthorized { .. })));
    assert_eq!(guest.service::<Shelf>(server.address(), "open").unwrap().bump().await, Ok(1));
}

struct Foreman(ActorRef<Shelf>);

#[distributed_actor]
impl Foreman {
    #[distributed]
    async fn stop_shelf(&self) -> Terminated {
        self.0.stop().await
    }
}

#[tokio::test(start_paused = true)]
async fn the_refusal_of_a_backend_shows_a_guest_no_address() {
    let backend = Node::builder().trust(|_| true).admit(|_| Err("no right in postgres://db-7.internal/rights"));
    let backend = serve(backend, "mem://?").await;
    let front = Node::builder().listen("mem://?").start().await.unwrap();
    let shelf = front.lookup(backend.address(), "shelf").await.unwrap();
    front.register("foreman", &front.spawn(Foreman(shelf))).unwrap();
    let guest = Node::builder().start().await.unwrap();
    let how = guest.service::<Foreman>(front.address(), "foreman").unwrap().stop_shelf().await;
    assert_matches!(how, Ok(Terminated::Refused { why }) if why.ends_with("no right in (not shown)"));
}
