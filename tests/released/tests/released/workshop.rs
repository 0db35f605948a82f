//! Wired children, standalone actors and the `stop` of an entity, between a node of the last release and one of today.

use crate::program::Build;

async fn meet([server, visitor]: [Build; 2]) {
    let mut server = server.start(&["serve-workshop"]);
    visitor.start(&["visit-workshop", &server.read_line().await]).finish().await;
    server.finish().await;
}

/// The other test of this file relies on the scenario itself being right.
#[tokio::test]
async fn nodes_of_today_use_wired_children_and_standalone_actors_and_stop_an_entity() {
    meet([Build::Today; 2]).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_nodes_use_wired_children_and_standalone_actors_and_stop_an_entity() {
    for builds in Build::PAIRS {
        meet(builds).await;
    }
}
