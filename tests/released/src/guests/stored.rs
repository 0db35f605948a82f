//! What 0.1.4 has added to stored entities: the keys of guests, their aliases in references, and services with a `Dial`.

use distributed_actor::{ActorRef, Dial, Node, NodeId, entities::Entities};
use tokio::net::TcpStream;

use super::Seat;
use crate::{
    PATIENCE,
    rooms::stored::CENTURY,
    store::{self, Store},
    users::needs_user,
    wire::Peer,
};

/// A server, and a guest that has the same id in each run.
struct Scene {
    server: Node,
    guest: Node,
    /// An actor of the guest, whose id is the same in each run, too.
    callback: ActorRef<Peer>,
}

/// The clock is a century ahead, so no result has ended in any test.
#[tokio::main(flavor = "current_thread")]
pub async fn write_ahead(address: &str) {
    tokio::time::pause();
    tokio::time::advance(CENTURY).await;
    tokio::time::resume();
    let scene = Scene::begin(store::open(address).await).await;
    let window = scene.guest.entity::<Seat>("window");
    // All fixtures have the same number of bookings.
    if needs_user(&window.book().exactly_once().key("order").await) {
        window.book().exactly_once().await.unwrap();
    }
    scene.guest_and_program_have_their_own_results().await;
    scene.guest.entity::<Seat>("window").keep(scene.callback.clone().into()).await.unwrap();

    let seat = scene.server.entity::<Seat>("window");
    assert_eq!(seat.call_back().await.unwrap(), [Some("guest".into())]);
    let never_called = Dial::with(std::future::pending::<std::io::Result<TcpStream>>);
    seat.keep(scene.server.service(never_called, "peer").unwrap()).await.unwrap();
    scene.end().await;
}

/// Checks that repeated calls do not run, and that the stored references lead nowhere, also after today's code has written the row.
pub async fn read(store: Store) {
    for round in 0..2 {
        let scene = Scene::begin(store.clone()).await;
        let seat = scene.server.entity::<Seat>("window");
        assert_eq!(seat.book().await, Ok(3 + round));
        scene.guest_and_program_have_their_own_results().await;
        assert_eq!(seat.call_back().await.unwrap(), [None, None]);
        scene.end().await;
    }
}

impl Scene {
    async fn begin(store: Store) -> Self {
        let builder = || Node::builder().call_timeout(PATIENCE);
        let seats = Entities::new(store).open_to_guests().guest_methods(["book", "keep", "call_back"]);
        let server = builder().entities::<Seat>("Seat", seats).start().await.unwrap();
        let guest = builder().id(NodeId::from_bits(7)).start().await.unwrap();
        let callback = guest.spawn(Peer::create("guest".into()));
        let (near, far) = tokio::io::duplex(4096);
        tokio::try_join!(server.accept(far).as_guest(), guest.connect_over(near)).unwrap();
        Self { server, guest, callback }
    }

    async fn guest_and_program_have_their_own_results(&self) {
        let book = async |node: &Node| node.entity::<Seat>("window").book().exactly_once().key("order").await;
        let of_guest = book(&self.guest).await;
        assert!(of_guest == Ok(1) || needs_user(&of_guest), "{of_guest:?}");
        assert_eq!(book(&self.server).await, Ok(2));
    }

    async fn end(self) {
        self.guest.shutdown().await;
        self.server.shutdown().await;
    }
}
