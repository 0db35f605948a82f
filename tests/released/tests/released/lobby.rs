//! A client's logout and the presence of its user, between a node of the last release and one of today.

use crate::program::Build;

async fn meet([server, visitor]: [Build; 2]) {
    let mut server = server.start(&["serve-lobby"]);
    visitor.start(&["visit-lobby", &server.read_line().await]).finish().await;
    server.finish().await;
}

/// The other test of this file relies on the scenario itself being right.
#[tokio::test]
async fn a_user_of_today_is_present_until_its_client_logs_out() {
    meet([Build::Today; 2]).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_users_are_present_until_their_clients_log_out() {
    for builds in Build::PAIRS {
        meet(builds).await;
    }
}
