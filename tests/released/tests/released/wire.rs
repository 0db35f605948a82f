//! A node of the last release and one of today call each other. The memory transport does not leave its process.

use distributed_actor::{security::DevelopmentCa, snapshot::SnapshotRequest};

use crate::{program::Build, servers::Server};

/// Today's build visits the last release, and is visited by it. `address` gets the number of the round.
async fn meet(address: impl Fn(usize) -> String, security: &str) {
    for (round, [server, visitor]) in Build::PAIRS.into_iter().enumerate() {
        let mut server = server.start(&["serve", &address(round), security]);
        visitor.start(&["visit", &server.read_line().await, security]).finish().await;
        server.finish().await;
    }
}

async fn meet_by_default([server, client]: [Build; 2]) {
    let mut server = server.start(&["serve-by-default"]);
    client.start(&["visit-by-default", &server.read_line().await]).finish().await;
    server.finish().await;
}

async fn meet_with_certificates(address: &str) {
    let folder = tempfile::tempdir().unwrap();
    DevelopmentCa::new().unwrap().save(&folder).unwrap();
    meet(|_| address.into(), folder.path().to_str().unwrap()).await;
}

/// The other tests of this file rely on the scenario itself being right.
#[tokio::test(flavor = "multi_thread")]
async fn two_nodes_of_today_call_each_other() {
    let server = released::wire::serve("mem://released", "plain").await;
    released::wire::visit(server.address().as_str(), "plain").await;
    let host = released::rooms::remote::host().await;
    released::rooms::remote::visit(host.address().as_str()).await;
    meet_by_default([Build::Today; 2]).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn an_old_node_is_the_client_and_the_server_of_a_node_that_trusts_no_peer() {
    for builds in Build::PAIRS {
        meet_by_default(builds).await;
    }
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_call_each_other_over_tcp() {
    meet(|_| "tcp://127.0.0.1:0".into(), "plain").await;
    meet(|_| "tcp://127.0.0.1:0".into(), "secret").await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_nodes_are_guests_and_come_back_as_new_ones() {
    let server = released::wire::serve_by_default().await;
    for build in [Build::Released, Build::Today] {
        let mut guest = build.start(&["visit-as-guest", server.address().as_str()]);
        for _ in 0..2 {
            assert!(server.dismiss(guest.read_line().await.parse().unwrap()));
        }
        guest.finish().await;
    }
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_call_each_other_over_unix_sockets() {
    let folder = tempfile::tempdir().unwrap();
    meet(|round| format!("unix://{}/{round}", folder.path().display()), "plain").await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_call_each_other_over_tls() {
    meet_with_certificates("tls://127.0.0.1:0").await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_call_each_other_over_quic() {
    meet_with_certificates("quic://127.0.0.1:0").await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_call_each_other_over_websocket() {
    meet(|_| "ws://127.0.0.1:0/actors".into(), "plain").await;
    meet_with_certificates("wss://127.0.0.1:0/actors").await;
}

#[tokio::test]
#[ignore = "needs the released program and a NATS server: see .ci/servers"]
async fn old_and_new_call_each_other_over_nats() {
    let nats = Server::nats().await;
    meet(|round| format!("{}/plain.{round}", nats.address), "plain").await;
    // With certificates, the subject is the node's name.
    meet_with_certificates(&format!("{}/server", nats.address)).await;
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn old_and_new_call_follow_and_administer_each_others_entities() {
    for [host, visitor] in Build::PAIRS {
        let mut host = host.start(&["host-rooms"]);
        visitor.start(&["visit-rooms", &host.read_line().await]).finish().await;
        host.finish().await;
    }
}

#[tokio::test]
#[ignore = "needs the released program: see .ci/servers"]
async fn todays_node_gets_the_snapshot_of_an_old_one() {
    let mut server = Build::Released.start(&["serve", "tcp://127.0.0.1:0", "plain"]);
    let (node, request) = (released::wire::serve("mem://console", "plain").await, SnapshotRequest::new());
    let old = node.connect(server.read_line().await.as_str()).await.unwrap();
    assert_eq!(node.snapshot_of(old, &request).await.unwrap().listed[0].names, ["peer"]);
    server.finish().await;
}
