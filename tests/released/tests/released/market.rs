//! Replicas, generic methods and `Via`, between a node of the last release and one of today.

use crate::program::Build;

/// The second server has the visitor's build, so the replicas are of both builds.
async fn meet([other, own]: [Build; 2]) {
    let mut first = other.start(&["serve-market", "first"]);
    let mut second = own.start(&["serve-market", "second"]);
    own.start(&["visit-market", &first.read_line().await, &second.read_line().await]).finish().await;
    first.finish().await;
    second.finish().await;
}

/// The other test of this file relies on the scenario itself being right.
#[tokio::test]
async fn nodes_of_today_use_replicas_generic_methods_and_other_encodings() {
    meet([Build::Today; 2]).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_nodes_use_replicas_generic_methods_and_other_encodings() {
    for builds in Build::PAIRS {
        meet(builds).await;
    }
}
