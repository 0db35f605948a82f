//! The user of a connection, between a node of the last release and one of today.

use crate::program::Build;

/// The successor has the visitor's build, so a client moves between servers of both builds.
async fn meet([other, own]: [Build; 2]) {
    let mut server = other.start(&["serve-users"]);
    let mut successor = own.start(&["serve-users"]);
    let addresses = server.read_line().await;
    let (lines, site) = addresses.split_once(' ').unwrap();
    let next_addresses = successor.read_line().await;
    let (next_lines, _) = next_addresses.split_once(' ').unwrap();
    own.start(&["visit-users", lines, site, next_lines]).finish().await;
    server.finish().await;
    successor.finish().await;
}

/// The other test of this file relies on the scenario itself being right.
#[tokio::test]
async fn users_of_today_log_in_log_out_and_move_to_another_server() {
    meet([Build::Today; 2]).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_users_log_in_log_out_and_move_between_each_others_servers() {
    for builds in Build::PAIRS {
        meet(builds).await;
    }
}
