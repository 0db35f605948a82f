//! What the releases have promised still holds. The tests that need a node of a release are run by `.ci/servers`.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]

mod gateway;
mod guests;
mod histories;
mod library;
mod lobby;
mod market;
mod names;
mod own_store;
mod own_transport;
mod program;
mod refused;
mod release;
mod servers;
mod services;
mod stored;
mod upgrade;
mod users;
mod web;
mod wire;
mod workshop;

use self::{program::Build, release::Release};

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_placed_as_in_the_release() {
    let table = released::placement::table().await;
    for release in Release::all() {
        let write = async || {
            let printed = Build::Released.command(&["placement"]).output().await.unwrap();
            String::from_utf8(printed.stdout).unwrap()
        };
        assert_eq!(table, release.fixture("placement.txt", write).await);
    }
}
