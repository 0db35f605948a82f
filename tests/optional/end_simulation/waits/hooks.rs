//! Scenes with the hooks of standalone actors.

use std::time::Duration;

use distributed_actor::{SpawnOptions, standalone};
use futures::FutureExt;
use tokio::time::sleep;

use super::{
    MS, Plan, SECOND,
    actors::{Count, Library, Puppet},
};
use crate::{client_simulation::one_of, random::Random};

pub(super) async fn write_through_library(plan: Plan, random: &mut Random) {
    let writer = standalone::spawn(Puppet::default());
    let node = writer.system().clone();
    let rows = Count::default();
    let mut next = None;
    for _ in 0..one_of(random, &[1, 2, 8]) {
        let library = Library { next, rows: rows.clone(), time: 2 * MS };
        next = Some(match random.below(3) {
            0 => standalone::spawn(library),
            1 => node.spawn_cloned(library),
            _ => node.spawn_pool(2, move || library.clone()),
        });
    }
    let library = next.unwrap();
    let _kept = one_of(random, &[true, false]).then(|| library.clone());
    if !plan.has_threads && random.below(2) == 0 {
        standalone::spawn(Puppet::default()).send_to_itself(50 * MS).send().unwrap();
    }
    if !plan.has_threads && random.below(3) == 0 {
        let busy = library.clone();
        tokio::spawn(async move { while busy.write(0).await.is_ok() {} });
    }
    let is_one_way = random.below(2) == 0;
    let is_lazy = random.below(3) == 0;
    let write = async move {
        sleep(5 * MS).await;
        let library = if is_lazy {
            standalone::spawn(Library { next: Some(library), rows: Count::default(), time: 2 * MS })
        } else {
            library
        };
        if is_one_way { library.write(1).send().unwrap() } else { library.write(1).await.unwrap() }
    };
    writer.run_at_stop(write.boxed()).await.unwrap();
    node.shutdown().await;
    assert_eq!(rows.get(), 1);
}

pub(super) async fn are_slow(random: &mut Random) {
    let time = SECOND * one_of(random, &[15, 100]);
    let timeout = one_of(random, &[12 * SECOND, 200 * SECOND, Duration::MAX]);
    let hooks = Count::default();
    let slow = || Some(hooks.after(async move { sleep(time).await }));
    let actor = standalone::spawn_with(
        Puppet { at_start: slow(), at_stop: slow(), owned: None },
        SpawnOptions::new().call_timeout(timeout),
    );
    let started = actor.ping().timeout(300 * SECOND).await;
    if timeout < time {
        let error = started.unwrap_err().to_string();
        return assert!(error.contains("12000 ms (see `SpawnOptions::call_timeout`)"), "{error}");
    }
    started.unwrap();
    let node = actor.system().clone();
    let kept = one_of(random, &[true, false]).then_some(actor);
    match (random.below(2), &kept) {
        (0, Some(actor)) => drop(actor.stop().await),
        (0, None) => node.all_actors_ended().await,
        _ => node.shutdown().await,
    }
    assert_eq!(hooks.get(), 2);
}
