//! What a guest can reach, and what it cannot.

mod callbacks;
mod causes;
mod dials;
mod errors;
mod identity;
mod limits;
mod logouts;
mod metadata;
mod model;
mod pending_requests;
mod reference_cycles;
mod refusals;
mod rights;
mod servers;
mod simulated;
mod users;

use std::{assert_matches, collections::BTreeSet, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorId, ActorRef, Bytes, CallError, Context, Node, NodeBuilder, Outcome, SpawnOptions, Streaming, SystemError,
    Terminated, distributed_actor, snapshot::SnapshotRequest, transport::Accept,
};
use futures::{StreamExt, stream};
use tokio::{io::duplex, task::JoinHandle, time::sleep};

/// Serves as the shop, as its carts, and as the callbacks of guests.
#[derive(Default)]
struct Shelf {
    count: u32,
    others: Vec<ActorRef<Shelf>>,
}

#[distributed_actor]
impl Shelf {
    #[distributed(spawn)]
    fn create() -> Self {
        Self::default()
    }

    #[distributed]
    fn bump(&mut self) -> u32 {
        self.count += 1;
        self.count
    }

    #[distributed]
    fn open(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Shelf> {
        ctx.system().spawn(Self::default())
    }

    /// Returns `true` if the shelf has had this reference already.
    #[distributed]
    fn keep(&mut self, other: ActorRef<Shelf>) -> bool {
        let is_known = self.others.contains(&other);
        self.others.push(other);
        is_known
    }

    #[distributed]
    fn kept(&self) -> usize {
        self.others.len()
    }

    #[distributed]
    fn last(&self) -> ActorRef<Shelf> {
        self.others.last().unwrap().clone()
    }

    #[distributed]
    async fn bump_other(&self, other: ActorRef<Shelf>) -> (Result<u32, SystemError>,) {
        (other.bump().await.map_err(Into::into),)
    }

    /// Has the first of the other shelves call `other`.
    #[distributed]
    async fn pass_on(&self, other: ActorRef<Shelf>) -> bool {
        through(&self.others[0], other).await.is_ok()
    }

    #[distributed]
    fn keep_with(&mut self, _load: Bytes, other: ActorRef<Shelf>) {
        self.others.push(other);
    }

    #[distributed]
    fn link(&self, #[ctx] ctx: &Context<Self>, other: ActorRef<Shelf>) {
        ctx.link(&other);
    }

    #[distributed]
    fn link_to_last_only(&self, #[ctx] ctx: &Context<Self>) {
        self.others.iter().for_each(|other| ctx.link(other));
        self.others.iter().rev().skip(1).for_each(|other| ctx.unlink(other));
    }

    #[distributed]
    fn sizes(&self) -> Streaming<usize> {
        Streaming::new(stream::iter(self.others.clone()).map(|other| serde_json::to_string(&other).unwrap().len()))
    }

    #[distributed]
    fn metadata(&self, #[ctx] ctx: &Context<Self>, key: String) -> Option<String> {
        ctx.metadata(&key).map(Into::into)
    }

    #[distributed]
    fn panic(&self) {
        panic!("on purpose");
    }
}

/// A node for guests with the registered actor `shop`, in virtual time.
struct Scene {
    network: Network,
    server: Node,
    shop: ActorRef<Shelf>,
}

impl Scene {
    async fn begin() -> Self {
        Self::with(|builder| builder).await
    }

    async fn with(build: impl FnOnce(NodeBuilder) -> NodeBuilder) -> Self {
        let network = Network::seeded(1);
        let server = network.node_with(|builder| build(builder.guests())).await;
        let shop = server.spawn(Shelf::default());
        server.register("shop", &shop).unwrap();
        Self { network, server, shop }
    }

    /// Returns a new guest, and its reference to the shop.
    async fn guest(&self) -> (Node, ActorRef<Shelf>) {
        self.visit(self.network.node().await)
    }

    /// Returns a new guest that claims the id of another node.
    async fn impostor(&self, of: &Node) -> (Node, ActorRef<Shelf>) {
        self.visit(self.network.node_with(|builder| builder.id(of.id())).await)
    }

    fn visit(&self, guest: Node) -> (Node, ActorRef<Shelf>) {
        let shop = guest.service(self.server.address(), "shop").unwrap();
        (guest, shop)
    }
}

/// A given connection, and the client's reference to the shop.
struct Line {
    shop: ActorRef<Shelf>,
    copying: JoinHandle<()>,
}

impl Line {
    async fn of_guest(server: &Node, client: &Node) -> Result<Self, SystemError> {
        Self::open(server, client, Accept::as_guest).await
    }

    async fn open(server: &Node, client: &Node, prepare: fn(Accept) -> Accept) -> Result<Self, SystemError> {
        let (near, mut one) = duplex(4096);
        let (mut other, far) = duplex(4096);
        let copying = tokio::spawn(async move { drop(tokio::io::copy_bidirectional(&mut one, &mut other).await) });
        let (_, dialed) = tokio::try_join!(prepare(server.accept(far)), client.connect_over(near))?;
        Ok(Self { shop: client.service(&dialed, "shop")?, copying })
    }

    /// Ends the connection without a goodbye.
    fn cut(&self) {
        self.copying.abort();
    }
}

fn is_unknown<T>(result: Result<T, CallError>) -> bool {
    matches!(result, Err(CallError::System(SystemError::UnknownActor { .. })))
}

/// Has the shop call a reference, and returns the result of that call.
async fn through(shop: &ActorRef<Shelf>, other: ActorRef<Shelf>) -> Result<u32, CallError> {
    shop.bump_other(other).await?.0.map_err(Into::into)
}

/// Returns `true` if a call has not run, because it passes a reference that the guest may not pass.
fn is_refused_reference<T>(result: Result<T, CallError>) -> bool {
    let Err(CallError::System(error)) = result else { return false };
    error.outcome() == Outcome::NotExecuted && error.to_string().contains("a guest may pass only")
}

fn is_unauthorized<T>(result: Result<T, impl Into<SystemError>>) -> bool {
    matches!(result.map_err(Into::into), Err(SystemError::Unauthorized { .. }))
}

/// Waits until the nodes have done all that was asked of them.
async fn settle() {
    sleep(Duration::from_secs(1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_guessed_id_is_answered_like_one_that_does_not_exist() {
    let scene = Scene::begin().await;
    let (_anna, shop) = scene.guest().await;
    let (guest, _) = scene.guest().await;
    let cart = shop.open().await.unwrap();
    let closed = scene.server.spawn_with(Shelf::default(), SpawnOptions::new().local_only());
    let mut texts = BTreeSet::new();
    for id in [*cart.id(), *closed.id(), ActorId::new(scene.server.id(), 999)] {
        let guessed: ActorRef<Shelf> = guest.resolve(&id).unwrap();
        let Err(CallError::System(error @ SystemError::UnknownActor { .. })) = guessed.bump().await else {
            panic!("{id} is not unknown");
        };
        texts.insert(error.to_string().replace(&id.to_string(), "ID"));
        guessed.bump().cast().await.unwrap();
        assert_eq!(guessed.terminated().await, Terminated::NoSuchActor);
    }
    assert_eq!(texts.len(), 1, "{texts:?}");
    assert_eq!((cart.bump().await, closed.bump().await), (Ok(1), Ok(1)));
    let end = cart.terminated();
    assert!(cart.panic().await.is_err());
    assert_eq!(end.await, Terminated::Panicked);
}

#[tokio::test(start_paused = true)]
async fn an_actor_is_out_of_reach_once_its_name_or_its_reference_is_gone() {
    let scene = Scene::begin().await;
    let (guest, shop) = scene.guest().await;
    let cart = shop.open().await.unwrap();
    let _kept: ActorRef<Shelf> = scene.server.resolve(cart.id()).unwrap();
    let cart_id = *cart.id();
    let by_id = guest.resolve::<Shelf>(scene.shop.id()).unwrap();
    assert_eq!((cart.bump().await, by_id.bump().await), (Ok(1), Ok(1)));
    drop(cart);
    scene.server.unregister("shop");
    settle().await;
    assert!(is_unknown(guest.resolve::<Shelf>(&cart_id).unwrap().bump().await) && is_unknown(by_id.bump().await));
}

#[tokio::test(start_paused = true)]
async fn a_call_with_a_guessed_reference_in_an_argument_does_not_run() {
    let scene = Scene::begin().await;
    let (anna, annas_shop) = scene.guest().await;
    let (guest, shop) = scene.guest().await;
    let cart = annas_shop.open().await.unwrap();
    let screen = anna.spawn(Shelf::default());
    let backend = scene.network.node().await;
    let secret = backend.spawn(Shelf::default());
    backend.register("secret", &secret).unwrap();
    let service: ActorRef<Shelf> = scene.server.service(backend.address(), "secret").unwrap();
    let remote: ActorRef<Shelf> = scene.server.lookup(backend.address(), "secret").await.unwrap();
    for known in [&cart, &screen] {
        annas_shop.keep(known.clone()).await.unwrap();
    }
    for known in [service, remote] {
        scene.shop.keep(known).await.unwrap();
    }
    let by_id = [&cart, &screen, &secret].map(|actor| guest.resolve::<Shelf>(actor.id()).unwrap());
    for guessed in by_id.into_iter().chain([guest.service(backend.address(), "secret").unwrap()]) {
        assert!(is_refused_reference(through(&shop, guessed.clone()).await));
        assert!(is_refused_reference(shop.keep(guessed).await));
        assert_eq!(shop.kept().await, Ok(4));
    }
    assert_eq!((cart.bump().await, screen.bump().await, secret.bump().await), (Ok(1), Ok(1), Ok(1)));
}

#[tokio::test(start_paused = true)]
async fn a_guest_can_pass_back_what_it_was_sent_but_reaches_no_third_node_through_the_server() {
    let scene = Scene::begin().await;
    let (anna, annas_shop) = scene.guest().await;
    let (guest, shop) = scene.guest().await;
    annas_shop.keep(anna.spawn(Shelf::default())).await.unwrap();
    let cart = shop.open().await.unwrap();
    let annas = shop.last().await.unwrap();
    for given in [cart, annas, guest.resolve(scene.shop.id()).unwrap(), guest.spawn(Shelf::default())] {
        assert_eq!(shop.keep(given.clone()).await, Ok(given.id().node() == anna.id()));
        assert_eq!(scene.shop.last().await.unwrap().bump().await, Ok(1));
    }
    // Only the server leads to this guest.
    let hidden = Node::builder().start().await.unwrap();
    let (near, far) = tokio::io::duplex(4096);
    tokio::spawn(scene.server.accept(far).as_guest());
    let server = hidden.connect_over(near).await.unwrap();
    hidden.lookup::<Shelf>(&server, "shop").await.unwrap().keep(hidden.spawn(Shelf::default())).await.unwrap();
    let far_away = shop.last().await.unwrap();
    assert_matches!(far_away.bump().await, Err(CallError::System(SystemError::UnknownNode { .. })));
    guest.introduce(hidden.id(), &[format!("relay://{}", scene.server.id()).parse().unwrap()]);
    assert!(is_unauthorized(far_away.bump().await));
}

#[tokio::test(start_paused = true)]
async fn no_hook_gives_a_guest_the_operations_of_the_node() {
    let scene = Scene::with(|builder| builder.authorize(|_, _| true).admit(|call| Ok::<_, String>(call))).await;
    let (guest, shop) = scene.guest().await;
    let cart = shop.open().await.unwrap();
    let own = guest.spawn(Shelf::default());
    drop((cart.stop(), crate::stopping::stop_after_method(&cart)));
    assert!(is_unauthorized(ActorRef::kill(&cart).await));
    own.link(cart.clone()).await.unwrap();
    assert!(own.panic().await.is_err());
    assert!(is_unauthorized(guest.spawn_on(scene.server.id(), Shelf::spawn_create()).await));
    assert!(is_unauthorized(guest.snapshot_of(scene.server.id(), &SnapshotRequest::new()).await));
    assert!(is_unauthorized(guest.inspect(cart.id()).await));
    settle().await;
    assert_eq!(cart.bump().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn hooks_restrict_a_guest_further_and_see_no_user_that_it_claims() {
    let scene = Scene::with(|builder| {
        builder.authorize(|_, method| method.method() != "open").admit(|call| {
            let is_welcome = call.peer().is_guest() && call.metadata("user").is_none() && call.credential().is_some();
            if is_welcome { Ok(call) } else { Err("no key") }
        })
    })
    .await;
    let (_guest, stranger) = scene.guest().await;
    let shop = ActorRef::with_credential(&stranger, "key");
    assert!(is_unauthorized(stranger.bump().await) && is_unauthorized(shop.open().await));
    for (key, arrives) in [("user", None), ("tenant", Some("anna".into()))] {
        assert_eq!(shop.metadata(key.into()).metadata(key, "anna").await, Ok(arrives));
    }
}

#[tokio::test(start_paused = true)]
async fn the_node_dials_no_address_of_a_guest() {
    let scene = Scene::begin().await;
    let (guest, shop) = scene.guest().await;
    let elsewhere = scene.network.node().await;
    let own = guest.spawn(Shelf::default());
    let third = elsewhere.spawn(Shelf::default());
    elsewhere.register("third", &third).unwrap();
    assert!(is_refused_reference(through(&shop, guest.resolve(third.id()).unwrap()).await));
    assert!(is_refused_reference(through(&shop, guest.service(elsewhere.address(), "third").unwrap()).await));
    shop.keep(own).await.unwrap();
    let known = scene.server.peers();
    assert!(known.len() == 1 && known[0].addresses.is_empty(), "{known:?}");
    assert!(elsewhere.peers().iter().all(|peer| !peer.connected));
}

#[tokio::test(start_paused = true)]
async fn a_later_listener_is_an_ordinary_one_and_each_peer_learns_only_its_own() {
    let builder = || Node::builder().listen("mem://guests-front").guests().listen("mem://guests-back").trust(|_| true);
    // The variable takes the place of the ordinary listener, and is for guests if there is no such listener.
    let only_guests = Node::builder().listen("mem://unused").guests();
    let alone = only_guests.from_vars("SHOP", [("SHOP_LISTEN", "mem://guests-alone")]).unwrap().start().await.unwrap();
    let server = builder().from_vars("SHOP", [("SHOP_LISTEN", "mem://guests-rear")]).unwrap().start().await.unwrap();
    for (server, address, is_guest) in [
        (&server, "mem://guests-front", true),
        (&server, "mem://guests-rear", false),
        (&alone, "mem://guests-alone", true),
    ] {
        let actor = server.spawn(Shelf::default());
        let client = Node::builder().start().await.unwrap();
        client.connect(address).await.unwrap();
        assert_eq!(client.peers()[0].addresses, [address.parse().unwrap()]);
        assert_eq!(is_unknown(client.resolve::<Shelf>(actor.id()).unwrap().bump().await), is_guest, "{address}");
    }
}
