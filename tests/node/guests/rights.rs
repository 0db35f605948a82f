//! A guest's right to an actor lasts as long as the guest needs it.

use std::time::Duration;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Bytes, Node};
use tokio::time::sleep;

use super::{Line, Scene, Shelf, is_unknown, settle};

#[tokio::test(start_paused = true)]
async fn large_messages_can_use_references_that_were_dropped_after_they_were_sent() {
    let scene = Scene::begin().await;
    let (guest, shop) = scene.guest().await;
    let cart = shop.open().await.unwrap();
    let other = shop.open().await.unwrap();
    let [cart_here, other_here] = [&cart, &other].map(|actor| scene.server.resolve::<Shelf>(actor.id()).unwrap());
    scene.network.bandwidth(&guest, &scene.server, Some(2 << 20));
    queue_messages(&cart).await;
    cart.keep_with(Bytes::from(vec![1; 3 << 20]), other).send().unwrap();
    drop(cart);
    sleep(Duration::from_secs(20)).await;
    assert_eq!(cart_here.last().await, Ok(other_here));
}

#[tokio::test(start_paused = true)]
async fn dropping_a_reference_from_before_a_long_absence_leaves_a_new_one_alone() {
    let scene = Scene::begin().await;
    scene.network.latency(Duration::from_millis(20));
    scene.shop.keep(scene.server.spawn(Shelf::default())).await.unwrap();
    let (guest, shop) = scene.guest().await;
    let old = shop.last().await.unwrap();
    scene.network.partition(&guest, &scene.server);
    sleep(Duration::from_secs(40)).await;
    scene.network.heal();
    shop.bump().await.unwrap();
    drop(old);
    let new = shop.last().await.unwrap();
    settle().await;
    assert_eq!(new.bump().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn each_absence_has_the_whole_time_for_a_reconnect() {
    let scene = Scene::begin().await;
    let guest = Node::builder().start().await.unwrap();
    let mut line = Line::of_guest(&scene.server, &guest).await.unwrap();
    let cart = line.shop.open().await.unwrap();
    for round in 1..4 {
        line.cut();
        sleep(Duration::from_secs(10)).await;
        line = Line::of_guest(&scene.server, &guest).await.unwrap();
        assert_eq!(cart.bump().await, Ok(round));
    }
}

#[tokio::test(start_paused = true)]
async fn the_node_can_link_an_actor_to_that_of_a_guest() {
    for guest_fails in [true, false] {
        let scene = Scene::begin().await;
        let (guest, shop) = scene.guest().await;
        let screen = guest.spawn(Shelf::default());
        let seat = scene.server.spawn(Shelf::default());
        for other in [guest.spawn(Shelf::default()), screen.clone()] {
            shop.keep(other).await.unwrap();
            seat.keep(scene.shop.last().await.unwrap()).await.unwrap();
        }
        seat.link_to_last_only().await.unwrap();
        sleep(Duration::from_secs(100)).await;
        assert_eq!((screen.bump().await, seat.bump().await), (Ok(1), Ok(1)));
        assert!(if guest_fails { &screen } else { &seat }.panic().await.is_err());
        settle().await;
        assert!(screen.bump().await.is_err() && seat.bump().await.is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn a_reference_that_a_stream_only_serializes_is_not_given() {
    let scene = Scene::begin().await;
    let (guest, shop) = scene.guest().await;
    let secret = scene.server.spawn(Shelf::default());
    scene.shop.keep(secret.clone()).await.unwrap();
    shop.sizes().await.unwrap().next().await.unwrap().unwrap();
    assert!(is_unknown(guest.resolve::<Shelf>(secret.id()).unwrap().bump().await));
}

#[tokio::test(start_paused = true)]
async fn without_guests_a_link_leads_from_the_node_of_its_actor_and_not_from_that_of_its_reference() {
    let network = Network::seeded(1);
    let home = network.node().await;
    let other = network.node().await;
    let far = network.node().await;
    let target = far.spawn(Shelf::default());
    home.connect(far.address()).await.unwrap();
    let linking = home.spawn(Shelf::default());
    linking.link(other.resolve(target.id()).unwrap()).await.unwrap();
    settle().await;
    assert!(linking.panic().await.is_err());
    settle().await;
    assert!(target.bump().await.is_err());
}

/// Queues messages for some seconds on a line of 2 MiB a second.
async fn queue_messages(cart: &ActorRef<Shelf>) {
    for _ in 0..40 {
        cart.keep_with(Bytes::from(vec![1; 200_000]), cart.clone()).cast().await.unwrap();
    }
}

/// Returns a guest with its shop and a cart, on a slow line. The shop gives the returned actor of the server to each caller.
async fn guest_on_slow_line(scene: &Scene) -> (Node, [ActorRef<Shelf>; 3]) {
    let (guest, shop) = scene.guest().await;
    let seat_here = scene.server.spawn(Shelf::default());
    scene.shop.keep(seat_here.clone()).await.unwrap();
    let cart = shop.open().await.unwrap();
    scene.network.bandwidth(&guest, &scene.server, Some(2 << 20));
    scene.network.latency(Duration::from_millis(100));
    (guest, [shop, cart, seat_here])
}

#[tokio::test(start_paused = true)]
async fn a_reference_that_is_given_and_dropped_again_during_an_upload_holds_for_its_messages() {
    let scene = Scene::begin().await;
    let (_guest, [shop, cart, seat_here]) = guest_on_slow_line(&scene).await;
    drop(shop.last().await.unwrap());
    // The server's question about the seat is on its way.
    sleep(Duration::from_millis(150)).await;
    cart.keep_with(Bytes::from(vec![1; 2 << 20]), cart.clone()).cast().await.unwrap();
    let seat = shop.last().await.unwrap();
    for _ in 0..20 {
        seat.keep_with(Bytes::from(vec![1; 200_000]), cart.clone()).cast().await.unwrap();
    }
    drop(seat);
    sleep(Duration::from_secs(30)).await;
    assert_eq!(seat_here.kept().await, Ok(20));
}

#[tokio::test(start_paused = true)]
async fn a_reference_that_is_given_and_dropped_again_during_an_upload_leaves_no_right() {
    let scene = Scene::begin().await;
    let (guest, [shop, cart, seat_here]) = guest_on_slow_line(&scene).await;
    let seat = shop.last().await.unwrap();
    let first = shop.open().await.unwrap();
    let other = shop.open().await.unwrap();
    drop(first);
    // While the server asks about the first, the next releases wait, and the seat is given again.
    sleep(Duration::from_millis(50)).await;
    drop((seat, other));
    sleep(Duration::from_millis(50)).await;
    let again = shop.last().await.unwrap();
    queue_messages(&cart).await;
    settle().await;
    drop(again);
    sleep(Duration::from_secs(30)).await;
    assert!(is_unknown(guest.resolve::<Shelf>(seat_here.id()).unwrap().bump().await));
}
