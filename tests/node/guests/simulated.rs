//! Guests on a simulated network reach what real ones do.

use actor_testkit::Network;
use distributed_actor::{ActorRef, CallError, SystemError};

use super::{Scene, Shelf, is_unknown};

fn is_out_of_reach(result: Result<u32, CallError>) -> bool {
    matches!(result, Err(CallError::System(SystemError::UnknownNode { .. })))
}

#[tokio::test(start_paused = true)]
async fn a_simulated_guest_calls_neither_another_guest_nor_a_backend() {
    let scene = Scene::begin().await;
    let backend = scene.network.node().await;
    let worker = backend.spawn(Shelf::default());
    backend.register("worker", &worker).unwrap();
    let (anna, annas_shop) = scene.guest().await;
    let (_ben, bens_shop) = scene.guest().await;
    annas_shop.keep(anna.spawn(Shelf::default())).await.unwrap();
    let (_carl, carls_shop) = scene.guest().await;
    for shop in [&bens_shop, &carls_shop] {
        assert!(is_out_of_reach(shop.last().await.unwrap().bump().await));
    }
    let screen = scene.shop.last().await.unwrap();
    assert!(is_out_of_reach(backend.resolve::<Shelf>(screen.id()).unwrap().bump().await));
    assert_eq!(screen.bump().await, Ok(1));

    scene.shop.keep(scene.server.lookup(backend.address(), "worker").await.unwrap()).await.unwrap();
    for shop in [&annas_shop, &bens_shop, &carls_shop] {
        assert!(is_out_of_reach(shop.last().await.unwrap().bump().await));
    }
}

#[tokio::test(start_paused = true)]
async fn a_simulated_node_with_both_kinds_of_listeners_takes_guests_and_trusted_peers() {
    let network = Network::seeded(1);
    let [early, backend] = network.nodes().await;
    let server = network.node_with(|node| node.guests().listen("sim://back")).await;
    let [late, admin] = network.nodes().await;
    let hidden = server.spawn(Shelf::default());
    server.register("shop", &server.spawn(Shelf::default())).unwrap();
    for guest in [&early, &late] {
        let shop: ActorRef<Shelf> = guest.service(server.address(), "shop").unwrap();
        assert_eq!(shop.open().await.unwrap().bump().await, Ok(1));
        assert!(is_unknown(guest.resolve::<Shelf>(hidden.id()).unwrap().bump().await));
    }
    assert_eq!(admin.resolve::<Shelf>(hidden.id()).unwrap().bump().await, Ok(1));
    let worker = backend.spawn(Shelf::default());
    assert_eq!(server.resolve::<Shelf>(worker.id()).unwrap().bump().await, Ok(1));
}
