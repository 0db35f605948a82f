//! A guest's right to an actor lasts as long as the guest needs it.

use std::time::Duration;

use distributed_actor::{Bytes, Node};
use tokio::time::sleep;

use super::{Line, Scene, Shelf, settle};

#[tokio::test(start_paused = true)]
async fn a_large_message_can_use_references_that_were_dropped_after_it_was_sent() {
    let scene = Scene::begin().await;
    let (guest, shop) = scene.guest().await;
    let (cart, other) = (shop.open().await.unwrap(), shop.open().await.unwrap());
    let [cart_here, other_here] = [&cart, &other].map(|actor| scene.server.resolve::<Shelf>(actor.id()).unwrap());
    scene.network.bandwidth(&guest, &scene.server, Some(2 << 20));
    cart.keep_with(Bytes::from(vec![1; 3 << 20]), other).send().unwrap();
    drop(cart);
    sleep(Duration::from_secs(10)).await;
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
    let (scene, guest) = (Scene::begin().await, Node::builder().start().await.unwrap());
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
        let (screen, seat) = (guest.spawn(Shelf::default()), scene.server.spawn(Shelf::default()));
        shop.keep(screen.clone()).await.unwrap();
        seat.link(scene.shop.last().await.unwrap()).await.unwrap();
        settle().await;
        assert_eq!((screen.bump().await, seat.bump().await), (Ok(1), Ok(1)));
        assert!(if guest_fails { &screen } else { &seat }.panic().await.is_err());
        settle().await;
        assert!(screen.bump().await.is_err() && seat.bump().await.is_err());
    }
}
