//! An untrusted peer gets the metadata that is set for its call, and inherits no secret of another caller.

use distributed_actor::{ActorRef, Context, Node, distributed_actor, intercept::Intercepted};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

const KEYS: [&str; 6] = ["authorization", "Cookie", "api-key", "session", "user", "own"];

/// Reports the keys that each of its calls has.
struct Listener(UnboundedSender<String>);

#[distributed_actor]
impl Listener {
    #[distributed]
    fn hear(&self, #[ctx] ctx: &Context<Self>) {
        let keys: Vec<_> = KEYS.into_iter().filter(|key| ctx.metadata(key).is_some()).collect();
        self.0.send(keys.join(" ")).unwrap();
    }
}

#[derive(Default)]
struct Front(Option<ActorRef<Listener>>);

#[distributed_actor]
impl Front {
    #[distributed]
    fn keep(&mut self, listener: ActorRef<Listener>) {
        self.0 = Some(listener);
    }

    /// Makes a call, and sends a message. `own` is a key that it sets for both.
    #[distributed]
    async fn pass_on(&self, own: String) {
        let listener = self.0.as_ref().unwrap();
        listener.hear().metadata(&own, "own").send().unwrap();
        listener.hear().metadata(&own, "own").await.unwrap();
    }
}

fn listener(node: &Node) -> (ActorRef<Listener>, UnboundedReceiver<String>) {
    let (sender, heard) = unbounded_channel();
    (node.spawn(Listener(sender)), heard)
}

async fn heard_twice(heard: &mut UnboundedReceiver<String>) -> String {
    let first = heard.recv().await.unwrap();
    assert_eq!(heard.recv().await.unwrap(), first);
    first
}

#[tokio::test(start_paused = true)]
async fn a_callback_inherits_metadata_only_from_a_call_of_its_own_user() {
    for (of_callback, of_caller, expected) in [
        (None, None, "own"),
        (Some("ben"), None, "own"),
        (None, Some("anna"), "own"),
        (Some("ben"), Some("anna"), "own"),
        (Some("anna"), Some("anna"), "session own"),
    ] {
        let server = Node::builder().start().await.unwrap();
        server.register("front", &server.spawn(Front::default())).unwrap();
        let enter = async |user: Option<&str>| {
            let node = Node::builder().start().await.unwrap();
            let (near, far) = tokio::io::duplex(4096);
            let accept = server.accept(far);
            let accept = if let Some(user) = user { accept.user(user) } else { accept };
            let (connection, _) = tokio::try_join!(node.connect_over(near), accept).unwrap();
            (node.lookup::<Front>(&connection, "front").await.unwrap(), node)
        };
        let (front, node) = enter(of_callback).await;
        let (callback, mut heard) = listener(&node);
        front.keep(callback).await.unwrap();
        let (front, _node) = enter(of_caller).await;
        front.pass_on("own".into()).metadata("session", "secret").await.unwrap();
        assert_eq!(heard_twice(&mut heard).await, expected, "{of_caller:?} calls, and {of_callback:?} is called back");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_trusted_server_inherits_credentials_also_in_the_call_that_dials_it() {
    for (builder, own, expected) in [
        (Node::builder(), "own", "session own"),
        (Node::builder(), "authorization", "authorization session"),
        (Node::builder().trust(|_| true), "own", "authorization Cookie api-key session own"),
    ] {
        let third = Node::builder().listen("mem://?").start().await.unwrap();
        let (backend, mut heard) = listener(&third);
        third.register("listener", &backend).unwrap();
        let server = builder.start().await.unwrap();
        server.introduce(third.id(), third.addresses());
        let front = server.spawn(Front(Some(server.resolve(backend.id()).unwrap())));
        for _ in ["before the connection", "on it"] {
            let call = KEYS[..4].iter().fold(front.pass_on(own.into()), |call, key| call.metadata(key, "secret"));
            call.await.unwrap();
            assert_eq!(heard_twice(&mut heard).await, expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn what_a_client_or_its_interceptor_sets_reaches_an_untrusted_server() {
    let server = Node::builder().listen("mem://?").start().await.unwrap();
    let (backend, mut heard) = listener(&server);
    server.register("listener", &backend).unwrap();
    let client = Node::builder().start().await.unwrap();
    let plain: ActorRef<Listener> = client.service(server.address(), "listener").unwrap();
    let with_key = ActorRef::with_interceptor(&plain, async |mut call: Intercepted| {
        call.set_metadata("api-key", "secret");
        Ok(call.run().await)
    });
    with_key.hear().metadata("authorization", "secret").await.unwrap();
    assert_eq!(heard.recv().await.unwrap(), "authorization api-key");
}
