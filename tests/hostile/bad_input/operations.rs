//! The operations of a node itself: their replies, and their documentation.

use std::{assert_matches, collections::BTreeSet};

use distributed_actor::{
    NodeId, SystemError,
    snapshot::{NodeSnapshot, SnapshotRequest},
    system::{Codec, EncodeBuffer, Postcard},
};

use super::{Scene, peer::Peer};

/// Returns an empty snapshot with supervisors that are nested this deeply.
fn nested_snapshot(depth: usize) -> Vec<u8> {
    let mut empty = EncodeBuffer::new();
    Postcard::encode(&NodeSnapshot::default(), &mut empty).unwrap();
    let empty = empty.into_bytes();
    // The supervisors are the fifth list from the end.
    let before = &empty[..empty.len() - 5];
    let after = &empty[empty.len() - 4..];
    // Two texts, one child with three texts, a number and a text, and its supervisor.
    let level = [0, 0, 1, 0, 0, 0, 0, 0, 1];
    [before, &[1], &level.repeat(depth), &[0, 0, 0], after].concat()
}

async fn snapshot_of_peer(scene: &Scene, number: u128, reply: Vec<u8>) -> Result<NodeSnapshot, SystemError> {
    let mut peer = Peer::shake_hands(scene, number).await;
    // Once this is answered, the node knows the peer.
    peer.ask_node("distributed_actor::Node::holds", &[0]).await.unwrap();
    let replying = tokio::spawn(async move { peer.reply_with(&reply).await });
    let snapshot = scene.server.snapshot_of(NodeId::from_bits(number), &SnapshotRequest::new()).await;
    replying.abort();
    snapshot
}

#[tokio::test]
async fn a_snapshot_that_is_nested_too_deeply_is_refused() {
    let scene = Scene::begin().await;
    let snapshot = snapshot_of_peer(&scene, 1, nested_snapshot(100)).await.unwrap();
    let chain =
        std::iter::successors(snapshot.supervisors.first(), |above| above.children.first()?.supervisor.as_ref());
    assert_eq!(chain.count(), 101);

    let error = snapshot_of_peer(&scene, 2, nested_snapshot(20_000)).await.unwrap_err();
    assert_matches!(&error, SystemError::BadReply { why, .. } if why.contains("nested"));
    scene.end().await;
}

/// Returns the operations that `text` names directly behind `before`.
fn operations<'a>(text: &'a str, before: &str) -> BTreeSet<&'a str> {
    let start = format!("{before}distributed_actor::Node::");
    let name = |rest: &'a str| rest.split(|letter: char| !letter.is_ascii_lowercase() && letter != '_').next();
    text.split(&start).skip(1).filter_map(name).collect()
}

/// Returns the text of all files in a folder, and in the folders below it.
fn sources(path: &std::path::Path) -> String {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| sources(&entry.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path).unwrap(),
    }
}

#[test]
fn the_documentation_lists_every_operation_that_needs_permission() {
    let code = sources(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../actor-node/src"));
    let mut in_code = operations(&code, "Permission::new(\"");
    let security = include_str!("../../../SECURITY.md");
    for free in ["holds", "release", "release_earlier"] {
        assert!(in_code.remove(free) && security.contains(&format!("`{free}`")), "{free}");
    }
    assert!(in_code.remove("diagnose") && security.contains("`diagnose` needs the permission of `snapshot`"));
    assert!(in_code.remove("gateway_report") && security.contains("`snapshot`, and so does `gateway_report`"));
    assert!(in_code.remove("service") && security.contains("`service` needs that of `lookup`"));
    assert!(in_code.remove("leave_service") && security.contains("`lookup`, and so does `leave_service`"));
    assert!(in_code.remove("stop_after_queue") && security.contains("stop any actor, also with `stop_after_queue`"));
    assert!(in_code.remove("kill") && in_code.remove("kill_entity") && security.contains("`kill` and `kill_entity`"));
    assert!(in_code.remove("look_for_beacon") && security.contains("compare stores with `look_for_beacon`"));
    for of_posts in ["long_post", "post_senders", "open_posts", "retry_posts", "drop_posts"] {
        assert!(in_code.remove(of_posts) && security.contains(&format!("`{of_posts}` as `")), "{of_posts}");
    }
    // The hook is asked for the subscribed method instead: see `a_peer_watches_only_with_a_method_that_it_may_call`.
    assert!(in_code.remove("watch_readers"));
    assert!(in_code.contains("snapshot"));
    assert_eq!(operations(security, "| `"), in_code);
    assert_eq!(operations(include_str!("../../../actor-node/src/builder/mod.rs"), "| `"), in_code);
}
