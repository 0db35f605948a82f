//! A bank whose books have to balance, whatever its clients and its operators do. `ENTITY_SEEDS` sets the number of runs.
//!
//! Shops pay with keys of their choice, with and without a user. Methods charge a card and fill their outbox. Messages pass
//! interceptors that wait on both sides, and a singleton audits with a supervision tree. Meanwhile the hosts restart one by one, and
//! hosts with wrong stores try to join. A third of the runs also has partitions, in which calls may fail and messages may be lost.

mod actors;
mod clients;
mod messages;
mod world;

use std::time::Duration;

use self::world::World;
use crate::post_simulation::seeds;

#[tokio::test(start_paused = true)]
async fn the_books_balance_in_rolling_restarts() {
    for seed in seeds(6).filter(|seed| seed % 3 != 2) {
        let mut world = World::start(seed, false).await;
        for place in [0, 1, 2] {
            if world.books.below(3) == 0 {
                world.try_wrong_store().await;
            }
            world.restart(place).await;
        }
        world.check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_books_balance_in_partitions() {
    for seed in seeds(6).filter(|seed| seed % 3 == 2) {
        let world = World::start(seed, true).await;
        world.cut_off_auditor(Duration::from_secs(12)).await;
        world.check().await;
    }
}
