//! Methods that block the threads of a member of a cluster.

use super::{
    part::{eventually, place},
    scene::{Scene, prove_short},
};

#[tokio::test]
async fn a_member_of_a_cluster_loses_only_one_of_its_own_threads_to_methods_that_block() {
    let scene = Scene::new(|builder| builder.trust(|_| true).join(None::<&str>)).await;
    let second = place(&scene.server, &scene.client);
    prove_short(&second.shared.latch, || second.local.work(false)).await;
    for part in [&scene.slow, &second] {
        part.remote.work(true).send().unwrap();
        eventually(|| part.shared.latch.blocks()).await;
    }
    scene.others_go_on(&scene.slow.shared.latch).await;
    second.shared.latch.open();
}
