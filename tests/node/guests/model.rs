//! Guests open carts, lose their connections and are dismissed at random, while all of them guess ids.

use std::time::Duration;

use actor_wire::split_mix;
use distributed_actor::{ActorId, ActorRef};

use super::{Scene, Shelf, is_unknown, settle, through};

/// The number of a guest, and its reference.
type Holder = (usize, ActorRef<Shelf>);

#[tokio::test(start_paused = true)]
async fn each_guest_reaches_exactly_the_carts_that_it_holds() {
    for seed in actor_testkit::seeds(10) {
        let scene = Scene::begin().await;
        let guests = [scene.guest().await, scene.guest().await, scene.guest().await];
        // The server keeps all carts alive. The model says which guest holds each of them.
        let mut carts: Vec<(ActorRef<Shelf>, Option<Holder>)> = Vec::new();
        let mut rounds = super::rounds::Rounds::begin(&scene, &guests, seed).await;
        for step in 0..60 {
            let random = split_mix(seed.wrapping_mul(1000).wrapping_add(step)) as usize;
            let (number, place) = (random % 3, (random >> 8) % carts.len().max(1));
            let (guest, shop) = &guests[number];
            match (random >> 16) % 6 {
                0 | 1 => {
                    let cart = shop.open().await.unwrap();
                    carts.push((scene.server.resolve(cart.id()).unwrap(), Some((number, cart))));
                }
                2 => carts.iter_mut().skip(place).take(1).for_each(|(_, holder)| *holder = None),
                3 => scene.network.reset(guest, &scene.server),
                4 => {
                    scene.server.dismiss(guest.id());
                    rounds.dismissed(number).await;
                    carts.iter_mut().for_each(|(_, holder)| drop(holder.take_if(|(holder, _)| *holder == number)));
                }
                _ if carts.iter().any(|(_, holder)| holder.as_ref().is_some_and(|(holder, _)| *holder == number)) => {
                    scene.network.reset(guest, &scene.server);
                    let (impostor, attempt) = scene.impostor(guest).await;
                    assert!(attempt.bump().timeout(Duration::from_millis(500)).await.is_err(), "seed {seed}");
                    impostor.close();
                }
                _ => {}
            }
            settle().await;
            rounds.step(seed).await;
            for (cart, holder) in &carts {
                let (id, holds): (ActorId, _) =
                    (*cart.id(), holder.as_ref().is_some_and(|(holder, _)| *holder == number));
                let guessed: ActorRef<Shelf> = guest.resolve(&id).unwrap();
                assert_eq!(is_unknown(through(shop, guessed.clone()).await), !holds, "seed {seed}, step {step}");
                assert_eq!(is_unknown(guessed.bump().await), !holds, "seed {seed}, step {step}");
            }
        }
        rounds.end(seed).await;
    }
}
