//! Guests reach entities only of the types that are open to them.

use std::{assert_matches, time::Duration};

use actor_core::{ActorSystem, As, MethodInfo, OnceId, OnceKey, RemoteCall};
use actor_testkit::Network;
use distributed_actor::{
    ActorId, ActorRef, CallError, Context, MemoryStore, NodeBuilder, SystemError, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

#[derive(Default, Serialize, Deserialize)]
struct Board(u32);

#[distributed_actor]
impl Board {
    #[distributed]
    fn bump(&mut self) {
        self.0 += 1;
    }

    #[distributed]
    fn count(&self, #[ctx] ctx: &Context<Self>) -> (u32, usize) {
        (self.0, ctx.present().len())
    }

    #[distributed]
    async fn reaches(&self, board: ActorRef<Board>, vault: Option<ActorRef<Vault>>) -> bool {
        board.bump().await.is_ok() && vault.is_none()
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Vault(u32);

#[distributed_actor]
impl Vault {
    #[distributed]
    fn gold(&self) -> u32 {
        self.0
    }
}

#[tokio::test(start_paused = true)]
async fn a_guest_calls_and_watches_only_open_entities_and_operates_none() {
    let network = Network::seeded(1);
    let store = MemoryStore::new();
    let open = Entities::new(store.clone()).open_to_guests().guest_methods(["bump", "count", "reaches"]);
    let server = network
        .node_with(|node| node.guests().entities::<Board>("Board", open).entities::<Vault>("Vault", store))
        .await;
    let guest = network.node().await;
    let board = guest.entity::<Board>("a");
    let vault = guest.entity::<Vault>("a");
    let mut counts = board.count().metadata("user", "anna").live().await.unwrap();
    assert_eq!(counts.next().await.unwrap().unwrap(), (0, 0));
    server.entity::<Board>("a").bump().await.unwrap();
    assert_eq!(counts.next().await.unwrap().unwrap(), (1, 0));
    assert_eq!(board.reaches(guest.entity("b"), None).await, Ok(true));
    let passed = board.reaches(guest.entity("b"), Some(vault.clone())).await;
    assert_matches!(passed, Err(CallError::System(SystemError::BadArguments { .. })));

    let is_refused = |error: SystemError| matches!(error, SystemError::Unauthorized { .. });
    assert!(is_refused(vault.gold().await.unwrap_err().into()));
    assert!(is_refused(vault.gold().live().await.unwrap_err()));
    assert!(is_refused(guest.export_entity::<Board>("a").await.unwrap_err()));
    assert!(is_refused(guest.delete_entity::<Board>("a").await.unwrap_err()));
    assert!(is_refused(ActorRef::kill(&board).await.unwrap_err()));

    // Another guest finds no entity by its number.
    let other = network.node().await;
    for number in 1..10 {
        let guessed: ActorRef<Board> = other.resolve(&ActorId::new(server.id(), number)).unwrap();
        assert_matches!(guessed.bump().await, Err(CallError::System(SystemError::UnknownActor { .. })));
    }
}

struct Screen;

#[distributed_actor]
impl Screen {
    #[distributed]
    fn show(&self) {}
}

#[derive(Default, Serialize, Deserialize)]
struct Room(Option<ActorRef<Screen>>);

#[distributed_actor]
impl Room {
    #[distributed]
    fn join(&mut self, screen: ActorRef<Screen>) {
        self.0 = Some(screen);
    }

    #[distributed]
    async fn slowly(&mut self) -> Option<ActorRef<Screen>> {
        sleep(Duration::from_secs(2)).await;
        self.0.clone()
    }

    #[distributed]
    async fn call_back(&self) -> bool {
        self.0.as_ref().unwrap().show().await.is_ok()
    }
}

#[tokio::test(start_paused = true)]
async fn a_stored_callback_reaches_its_guest_and_no_later_one_with_its_id() {
    let network = Network::seeded(1);
    let open = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["join"]);
    let server = network.node_with(|node| node.guests().entities::<Room>("Room", open)).await;
    let anna = network.node().await;
    let room = server.entity::<Room>("a");
    let screen = anna.spawn(Screen);
    anna.entity::<Room>("a").join(screen.clone()).await.unwrap();
    ActorRef::kill(&room).await.unwrap();
    sleep(Duration::from_secs(10)).await;
    network.reset(&anna, &server);
    sleep(Duration::from_secs(1)).await;
    anna.connect(server.address()).await.unwrap();
    assert_eq!(room.call_back().await, Ok(true));

    ActorRef::kill(&room).await.unwrap();
    network.partition(&anna, &server);
    sleep(Duration::from_mins(1)).await;
    let impostor = network.node_with(|node| node.id(anna.id())).await;
    let fake = impostor.spawn(Screen);
    assert_eq!(fake.id(), screen.id());
    impostor.entity::<Room>("b").join(fake).await.unwrap();
    assert_eq!(room.call_back().await, Ok(false));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_takes_effect_once_gives_its_reference_after_a_reset_and_has_none_of_the_programs_keys() {
    let network = Network::seeded(1);
    let open = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["slowly"]);
    let hosting =
        |node: NodeBuilder| node.guests().admit(|call| Ok::<_, &str>(call.user("anna"))).entities::<Room>("Room", open);
    let server = network.node_with(hosting).await;
    let guest = network.node().await;
    let here = server.entity::<Room>("a");
    let screen = server.spawn(Screen);
    assert_eq!(here.slowly().exactly_once().key("order").await, Ok(None));
    here.join(screen.clone()).await.unwrap();
    let reset = async {
        sleep(Duration::from_secs(1)).await;
        network.reset(&guest, &server);
    };
    let room = guest.entity::<Room>("a");
    let (given, ()) = tokio::join!(room.slowly().exactly_once().key("order"), reset);
    assert_eq!(given.unwrap().unwrap().show().await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_guest_that_chooses_the_ids_of_its_calls_neither_blocks_nor_erases_a_key_of_the_program() {
    let network = Network::seeded(1);
    let open = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["bump"]);
    let hosting = |node: NodeBuilder| {
        node.guests().admit(|call| Ok::<_, &str>(call.user("anna"))).entities::<Board>("Board", open)
    };
    let server = network.node_with(hosting).await;
    let guest = network.node().await;
    let here = server.entity::<Board>("a");
    let board = guest.entity::<Board>("a");
    let method = MethodInfo::find("optional::guest_entities::Board::bump").unwrap();
    for (number, oldest, count) in [(1, 1, 2), (u64::MAX, u64::MAX - 1, 3), (7, u64::MAX, 4)] {
        let mut call = RemoteCall::new(Duration::from_secs(5));
        call.once = Some(OnceId { caller: OnceKey::scoped("", "order").to_bits(), number, oldest });
        guest.remote_call::<As<(), false>>(board.id(), method, guest.make_invocation_encoder(), call).await.unwrap();
        assert_eq!(here.bump().exactly_once().key("order").await, Ok(()));
        assert_eq!(here.count().await, Ok((count, 0)));
    }
}
