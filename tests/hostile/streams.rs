//! Peers that send streams against the rules, or without an end.

use actor_node::protocol::Frame;
use actor_testkit::RawPeer;
use distributed_actor::Limits;
use tokio::time::timeout;

use crate::{
    isolated::isolated,
    scene::{SUM, Scene},
    support,
};

const MIB: usize = 1 << 20;

fn items(stream: u64, count: u32, payload: &[u8]) -> Frame<'_> {
    Frame::Items { stream, count, needs_credit: true, total: None, payload }
}

/// The arguments of a method that takes one stream.
fn arguments(stream: u64) -> Vec<u8> {
    [&[0][..], &stream.to_le_bytes(), &1_u64.to_le_bytes()].concat()
}

/// Calls a method that reads this stream.
async fn call(scene: &Scene, peer: &mut RawPeer, slot: u16, stream: u64) {
    peer.send(&items(stream, 0, &[])).await.unwrap();
    peer.send(&scene.call(slot, 0, SUM, &arguments(stream))).await.unwrap();
}

/// Returns `true` if the next answer is a value, and `false` if it is an error.
async fn is_answered(peer: &mut RawPeer) -> bool {
    loop {
        let frame = timeout(support::LONG, peer.receive()).await.unwrap().unwrap().expect("the node has closed");
        match frame.frame().unwrap() {
            Frame::Reply { thrown, .. } => return !thrown,
            Frame::Error { .. } => return false,
            Frame::Goodbye { text, .. } => panic!("{text}"),
            _ => {}
        }
    }
}

/// More items, more bytes, or a longer item than the node has room for.
#[test]
fn streams_beyond_their_limits_end_the_connection_of_their_peer_alone() {
    isolated(async {
        let scene = Scene::begin().await;
        let payload = [1; 16 * 1024];
        let too_long =
            Frame::Items { stream: 1, count: 1, needs_credit: false, total: Some(1 << 30), payload: &payload };
        let too_many = items(1, 1025, &payload[..1025]);
        let frames = [(&too_long, 1, "announced"), (&too_many, 1, "items"), (&items(1, 1, &payload), 17, "items")];
        for (number, (frame, times, reason)) in (1..).zip(frames) {
            let mut peer = scene.peer(number).await;
            peer.send(&items(1, 0, &[])).await.unwrap();
            for _ in 0..times {
                peer.send(frame).await.unwrap();
            }
            let said = timeout(support::LONG, peer.goodbye()).await.unwrap().unwrap();
            assert!(said.as_deref().is_some_and(|said| said.contains(reason)), "{said:?}");
        }
        scene.end().await;
    });
}

/// Thousands of streams, each with as many items as it has credit for, which no method reads.
#[test]
fn streams_without_an_end_or_a_reader_use_bounded_memory() {
    isolated(async {
        let mut limits = Limits::default();
        limits.inbound_bytes_per_node_max = 32 * MIB as u64;
        let scene = Scene::with(limits).await;
        let mut peer = scene.peer(1).await;
        let payload = [1; 16 * 1024];
        let mut most = 0;
        'sent: for stream in 1..=1000 {
            for _ in 0..16 {
                // Sending fails if the node has given the peer up.
                if peer.send(&items(stream, 1, &payload)).await.is_err() {
                    break 'sent;
                }
            }
            most = most.max(scene.grown());
        }
        scene.goes_on().await;
        assert!(most < 48 * MIB, "{most} bytes");
        drop(peer);
        scene.end().await;
    });
}

/// A method reads what a peer says is a stream, and the node goes on whatever that is.
#[test]
fn a_method_that_reads_invalid_items_fails_and_others_of_the_peer_go_on() {
    isolated(async {
        let scene = Scene::begin().await;
        let mut peer = scene.peer(1).await;
        call(&scene, &mut peer, 0, 1).await;
        peer.send(&items(1, 3, &[1, 2, 3])).await.unwrap();
        peer.send(&Frame::ItemsEnd { stream: 1, error: &[] }).await.unwrap();
        assert!(is_answered(&mut peer).await);
        // No number, fewer items than announced, and more of them.
        for (slot, (count, payload)) in (1..).zip([(1, &[0xff; 11][..]), (3, &[1, 2]), (1, &[1, 2, 3])]) {
            call(&scene, &mut peer, slot, u64::from(slot) + 1).await;
            peer.send(&items(u64::from(slot) + 1, count, payload)).await.unwrap();
            assert!(!is_answered(&mut peer).await);
        }
        // A stream that was read before.
        peer.send(&scene.call(4, 0, SUM, &arguments(2))).await.unwrap();
        assert!(!is_answered(&mut peer).await);
        drop(peer);
        scene.end().await;
    });
}
