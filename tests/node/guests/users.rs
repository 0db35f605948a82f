//! A connection has a user, until that user logs out.

use std::time::Duration;

use distributed_actor::{ActorRef, Context, Node, SystemError, distributed_actor, transport::Accept};
use tokio::{
    io::duplex,
    time::{Instant, sleep},
};

use super::{Line, Scene, Shelf, is_unauthorized, is_unknown, settle};
use crate::tab::Tab;

/// A client with one service.
pub(super) struct Visitor {
    pub(super) node: Node,
    pub(super) tab: Tab,
    pub(super) shop: ActorRef<Shelf>,
}

impl Visitor {
    pub(super) async fn new(server: &Node, user: &'static str) -> Self {
        Self::with(Tab::new(server, user)).await
    }

    pub(super) async fn with(tab: Tab) -> Self {
        let node = Node::builder().start().await.unwrap();
        let shop = node.service(tab.dial.clone(), "shop").unwrap();
        Self { node, tab, shop }
    }

    /// Returns a cart of the visitor, and the server's reference to a new actor of the visitor.
    pub(super) async fn cart_and_callback(&self, scene: &Scene) -> (ActorRef<Shelf>, ActorRef<Shelf>) {
        self.shop.keep(self.node.spawn(Shelf::default())).await.unwrap();
        (self.shop.open().await.unwrap(), scene.shop.last().await.unwrap())
    }
}

/// Returns the user as which a call runs.
pub(super) async fn user_at(shop: &ActorRef<Shelf>) -> Result<String, SystemError> {
    Ok(shop.metadata("user".into()).await?.unwrap_or_default())
}

struct Porter(ActorRef<Shelf>);

#[distributed_actor]
impl Porter {
    /// Returns the user of this call, and that of a nested one.
    #[distributed]
    async fn users(&self, #[ctx] ctx: &Context<Self>) -> [Option<String>; 2] {
        let nested = ctx.system().spawn(Shelf::default()).metadata("user".into()).await.unwrap();
        [ctx.metadata("user").map(Into::into), nested]
    }

    /// Returns the metadata that the shop's latest callback sees.
    #[distributed]
    async fn shown(&self, key: String) -> Option<String> {
        self.0.last().await.unwrap().metadata(key).await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn a_callback_shows_a_guest_its_own_user_and_no_other() {
    let scene = Scene::begin().await;
    scene.server.register("porter", &scene.server.spawn(Porter(scene.shop.clone()))).unwrap();
    let anna = Visitor::new(&scene.server, "anna").await;
    let porter: ActorRef<Porter> = anna.node.service(anna.tab.dial.clone(), "porter").unwrap();
    let ways: [fn(Accept) -> Accept; 3] =
        [|accept| accept.as_guest().user("anna"), |accept| accept.as_guest().user("bert"), Accept::as_guest];
    for (prepare, user) in ways.into_iter().zip([Some("anna"), None, None]) {
        let client = Node::builder().trust(|_| true).start().await.unwrap();
        let line = Line::open(&scene.server, &client, prepare).await.unwrap();
        line.shop.keep(client.spawn(Shelf::default())).await.unwrap();
        assert_eq!(porter.shown("user".into()).await.unwrap().as_deref(), user);
        let tenant = porter.shown("tenant".into()).metadata("tenant", "north").await.unwrap();
        assert_eq!(tenant.as_deref(), user.and(Some("north")));
    }
}

#[tokio::test(start_paused = true)]
async fn each_call_has_the_user_of_its_connection_whatever_it_claims() {
    let scene = Scene::with(|builder| {
        builder.admit(|call| if call.metadata("user") == Some("anna") { Ok(call) } else { Err("not anna") })
    })
    .await;
    scene.server.register("porter", &scene.server.spawn(Porter(scene.shop.clone()))).unwrap();
    let ways: [fn(Accept) -> Accept; 2] = [|accept| accept.as_guest().user("anna"), |accept| accept.user("anna")];
    for prepare in ways {
        let client = Node::builder().start().await.unwrap();
        let (near, far) = duplex(4096);
        let (_, line) = tokio::try_join!(prepare(scene.server.accept(far)), client.connect_over(near)).unwrap();
        let porter: ActorRef<Porter> = client.service(&line, "porter").unwrap();
        let anna = Ok([Some("anna".into()), Some("anna".into())]);
        assert_eq!(porter.users().await, anna);
        assert_eq!(porter.users().metadata("user", "ben").await, anna);
        assert_eq!(porter.users().metadata("tenant", "north").await, anna);
        assert_eq!(scene.server.dismiss_user("anna"), 1);
        line.closed().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_user_without_a_name_or_with_an_endless_one_is_refused() {
    let scene = Scene::begin().await;
    for (length, is_valid) in [(0, false), (1, true), (1024, true), (1025, false)] {
        let client = Node::builder().start().await.unwrap();
        let (near, far) = duplex(4096);
        let accept = scene.server.accept(far).as_guest().user("x".repeat(length));
        let (accepted, dialed) = tokio::join!(accept, client.connect_over(near));
        for result in [accepted, dialed] {
            match result {
                Err(SystemError::Unauthorized { why }) => assert!(!is_valid && why.contains("1 to 1024"), "{why}"),
                result => assert!(is_valid && result.is_ok(), "{length}: {result:?}"),
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_keeps_its_cart_and_its_callbacks_only_as_the_same_user() {
    let ways: [fn(Accept) -> Accept; 2] = [|accept| accept.as_guest().user("anna"), Accept::as_guest];
    for (before, after) in [(0, 0), (1, 0), (1, 1)] {
        let scene = Scene::begin().await;
        let client = Node::builder().start().await.unwrap();
        let line = Line::open(&scene.server, &client, ways[before]).await.unwrap();
        let cart = line.shop.open().await.unwrap();
        let _kept: ActorRef<Shelf> = scene.server.resolve(cart.id()).unwrap();
        line.shop.keep(client.spawn(Shelf::default())).await.unwrap();
        line.cut();
        settle().await;
        let line = Line::open(&scene.server, &client, ways[after]).await.unwrap();
        assert_eq!(user_at(&line.shop).await.unwrap(), ["anna", ""][after]);
        assert_eq!(is_unknown(cart.bump().await), before != after);
        assert_eq!(scene.shop.last().await.unwrap().bump().await.is_err(), before != after);
        assert_eq!(line.shop.open().await.unwrap().bump().await, Ok(1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_hostile_client_that_comes_back_as_another_user_is_a_new_guest() {
    for next in ["anna", "bert"] {
        let scene = Scene::begin().await;
        let visitor = Visitor::with(Tab::hostile(&scene.server, "anna")).await;
        let (cart, callback) = visitor.cart_and_callback(&scene).await;
        let _kept: ActorRef<Shelf> = scene.server.resolve(cart.id()).unwrap();
        visitor.tab.jar().user = Some(next);
        visitor.tab.cut();
        settle().await;
        assert_eq!(user_at(&visitor.shop).await.unwrap(), next);
        assert_eq!(is_unknown(cart.bump().await), next == "bert");
        assert_eq!(callback.bump().await.is_err(), next == "bert");
        assert_eq!(visitor.shop.open().await.unwrap().bump().await, Ok(1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_frees_the_references_of_a_guest_at_once() {
    let scene = Scene::begin().await;
    let anna = Visitor::new(&scene.server, "anna").await;
    let (cart, callback) = anna.cart_and_callback(&scene).await;
    let end = scene.server.resolve::<Shelf>(cart.id()).unwrap().terminated();
    let begun = Instant::now();
    anna.node.shutdown().await;
    end.await;
    assert!(callback.bump().await.is_err() && cart.bump().await.is_err());
    assert!(begun.elapsed() < Duration::from_millis(100), "{:?}", begun.elapsed());
    assert_eq!((scene.server.dismiss_user("anna"), anna.tab.jar().dials), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn another_user_who_claims_the_id_of_a_guest_does_not_end_it() {
    let scene = Scene::begin().await;
    let anna = Visitor::new(&scene.server, "anna").await;
    let (cart, callback) = anna.cart_and_callback(&scene).await;
    let impostor = Node::builder().id(anna.node.id()).start().await.unwrap();
    assert!(Line::open(&scene.server, &impostor, |accept| accept.as_guest().user("ben")).await.is_err());
    assert_eq!((cart.bump().await, callback.bump().await), (Ok(1), Ok(1)));
}

#[tokio::test(start_paused = true)]
async fn a_logout_ends_all_connections_of_its_user_and_no_others() {
    let scene = Scene::begin().await;
    let writer = Visitor::new(&scene.server, "anna").await;
    let reader = Visitor::new(&scene.server, "anna").await;
    let ben = Visitor::new(&scene.server, "ben").await;
    let (cart, callback) = writer.cart_and_callback(&scene).await;
    let (bens_cart, bens_callback) = ben.cart_and_callback(&scene).await;
    reader.shop.kept().await.unwrap();
    writer.tab.jar().user = None;
    reader.tab.jar().user = None;
    assert_eq!(scene.server.dismiss_user("anna"), 2);
    assert_eq!((scene.server.dismiss_user("anna"), scene.server.dismiss_user("nobody")), (0, 0));
    settle().await;
    assert!(is_unauthorized(reader.shop.bump().await) && is_unauthorized(writer.shop.bump().await));
    assert!(is_unauthorized(cart.bump().await) && callback.bump().await.is_err());
    assert_eq!((bens_cart.bump().await, bens_callback.bump().await, ben.tab.jar().dials), (Ok(1), Ok(1), 1));
    assert_eq!(scene.shop.bump().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_logout_during_an_outage_leaves_nothing_for_the_next_login() {
    let scene = Scene::begin().await;
    let anna = Visitor::new(&scene.server, "anna").await;
    let (cart, callback) = anna.cart_and_callback(&scene).await;
    anna.tab.jar().is_offline = true;
    anna.tab.cut();
    settle().await;
    assert_eq!(scene.server.dismiss_user("anna"), 0);
    anna.tab.jar().is_offline = false;
    assert_eq!(user_at(&anna.shop).await.unwrap(), "anna");
    assert!(is_unknown(cart.bump().await) && callback.bump().await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_logout_refuses_a_handshake_in_flight_only_of_its_user() {
    let scene = Scene::begin().await;
    for (dismissed, is_polled) in [("anna", false), ("anna", true), ("ben", true)] {
        let client = Node::builder().start().await.unwrap();
        let (near, far) = duplex(4096);
        let accept = tokio::spawn(scene.server.accept(far).as_guest().user("anna"));
        if is_polled {
            settle().await;
        }
        scene.server.dismiss_user(dismissed);
        assert_eq!(is_unauthorized(client.connect_over(near).await), dismissed == "anna");
        assert_eq!(is_unauthorized(accept.await.unwrap()), dismissed == "anna");
    }
}

#[tokio::test(start_paused = true)]
async fn closing_a_former_connection_leaves_the_present_one_alone() {
    for user in ["anna", "bert"] {
        let scene = Scene::begin().await;
        let visitor = Visitor::with(Tab::hostile(&scene.server, "anna")).await;
        visitor.shop.bump().await.unwrap();
        visitor.tab.jar().user = Some(user);
        visitor.tab.cut();
        settle().await;
        let (cart, callback) = visitor.cart_and_callback(&scene).await;
        let [former, present] = <[_; 2]>::try_from(visitor.tab.jar().accepted.clone()).unwrap();
        former.close();
        assert_eq!((cart.bump().await, callback.bump().await, visitor.shop.bump().await), (Ok(1), Ok(1), Ok(2)));

        // The latest connection stands for the guest, even while that is away.
        visitor.tab.jar().is_offline = true;
        visitor.tab.cut();
        present.closed().await;
        former.close();
        visitor.tab.jar().is_offline = false;
        sleep(Duration::from_secs(5)).await;
        assert_eq!(cart.bump().await, Ok(2));
        visitor.tab.jar().is_offline = true;
        visitor.tab.cut();
        settle().await;
        visitor.tab.jar().accepted.last().unwrap().close();
        visitor.tab.jar().is_offline = false;
        visitor.shop.bump().await.unwrap();
        assert!(is_unknown(cart.bump().await));
    }
}

/// Anna's calls are refused between the end of her rights and that of her connection, which takes a second thread.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_message_of_another_user_is_lost_at_a_logout() {
    let server = Node::builder().start().await.unwrap();
    let shop = server.spawn(Shelf::default());
    server.register("shop", &shop).unwrap();
    let anna = Visitor::new(&server, "anna").await;
    let ben = Visitor::new(&server, "ben").await;
    let annas_shop = anna.shop.clone();
    let calling = tokio::spawn(async move {
        loop {
            futures::future::join_all((0..16).map(|_| annas_shop.kept().into_future())).await;
        }
    });
    for _logout in 0..200 {
        // It takes the server some time to drop these.
        let _carts = futures::future::join_all((0..20).map(|_| anna.shop.open().into_future())).await;
        server.dismiss_user("anna");
        for _ in 0..10 {
            ben.shop.bump().cast().await.unwrap();
        }
    }
    calling.abort();
    assert_eq!(ben.shop.bump().await, Ok(2001));
}
