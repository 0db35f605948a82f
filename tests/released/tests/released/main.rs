//! What the release has promised still holds. The tests that need a node of the release are run by `.ci/servers`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod gateway;
mod own_store;
mod own_transport;
mod program;
mod servers;
mod stored;
mod upgrade;
mod wire;

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_placed_as_in_the_release() {
    let table = released::placement::table().await;
    let pinned = include_str!("../../fixtures/placement.txt");
    assert_eq!(table.lines().collect::<Vec<_>>(), pinned.lines().collect::<Vec<_>>());
}
