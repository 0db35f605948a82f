//! Seeded random traffic of all kinds, with little credit, so that a wrong charge would stop it or end the connection.

use distributed_actor::{Bytes, Limits, NodeBuilder};
use futures::future::join_all;
use tokio::time::{Duration, timeout};

use super::{Random, Scene, lz4};
use crate::support::until_in_time;

#[tokio::test(start_paused = true)]
async fn all_arrives_intact_and_in_order_and_all_credit_returns() {
    for seed in 0..20 {
        let mut random = Random(seed);
        let mut limits = Limits::default();
        limits.chunk_length_max = random.pick(&[1024, 4096, 16 * 1024]);
        limits.message_length_max = 50_000;
        limits.inbound_bytes_max = random.pick(&[100_000, 400_000]);
        limits.stream_bytes_max = random.pick(&[2048, 100_000]);
        let (on_server, on_client) = random.pick(&[(true, true), (true, false), (false, true)]);
        let build = |builder: NodeBuilder, compresses| {
            let builder = builder.limits(limits.clone());
            if compresses { lz4(builder) } else { builder }
        };
        let scene = Scene::with(|builder| build(builder, on_server), |builder| build(builder, on_client)).await;
        scene.network.latency(Duration::from_millis(random.pick(&[0, 1, 20])));
        let stored = some_data(&mut random, 12);
        let work = (0..16).map(|_| exchange(&scene, Random(random.next()))).collect::<Vec<_>>();
        let store = async {
            for bytes in &stored {
                scene.archive.store(bytes.clone()).send().unwrap();
                assert!(scene.archive.take().await.unwrap() == std::slice::from_ref(bytes), "seed {seed}");
            }
        };
        tokio::join!(join_all(work), store);
        for node in [&scene.server, &scene.client] {
            until_in_time(|| node.peers()[0].session.unwrap().inbound_bytes == 0).await;
            assert_eq!(node.peers()[0].session.unwrap().anomalies, 0, "seed {seed}");
            assert_eq!(node.dead_letters(), 0, "seed {seed}");
        }
    }
}

fn some_data(random: &mut Random, count: usize) -> Vec<Bytes> {
    let mut data = Vec::new();
    for _ in 0..count {
        let length_max = random.pick(&[50, 1100, 2200, 15_000]);
        let length = random.below(length_max);
        data.push(random.data(length));
    }
    data
}

/// Makes a call, a call that is given up, or a call with streams in both directions.
async fn exchange(scene: &Scene, mut random: Random) {
    let seed = random.0;
    match random.below(3) {
        0 => {
            let pieces = some_data(&mut random, 3);
            assert!(scene.archive.echo_all(pieces.clone()).await.unwrap() == pieces, "work {seed}");
        }
        1 => {
            let bytes = random.data(45_000);
            let patience = Duration::from_millis(random.pick(&[0, 2, 30, 100]));
            if let Ok(echo) = timeout(patience, scene.archive.echo(bytes.clone())).await {
                assert!(echo.unwrap() == bytes, "work {seed}");
            }
        }
        _ => {
            let items = some_data(&mut random, 12);
            assert!(scene.echo_items(&items).await == items, "work {seed}");
        }
    }
}
