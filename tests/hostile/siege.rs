//! Attacks from four connections over TCP, which another client must not notice.

use std::time::Duration;

use actor_node::protocol::{CallId, ChunkOf, Frame};
use actor_testkit::RawPeer;
use tokio::time::sleep;

use crate::besiege::{Target, besiege};

/// Sends the same bytes as fast as the node takes them, until it closes the connection.
async fn flood(target: &Target, peer: &mut RawPeer, bytes: &[u8]) -> Option<()> {
    while target.goes_on() {
        peer.send_bytes(bytes).await.ok()?;
        while peer.try_receive().is_some() {}
    }
    Some(())
}

#[test]
fn messages_that_are_announced_and_not_sent() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        for slot in 0..2 {
            peer.send(&target.call(slot, 0, &[0; 16 * 1024], Some(4 << 20))).await.ok()?;
        }
        while target.goes_on() {
            peer.send(&Frame::Ping).await.ok()?;
            sleep(Duration::from_millis(110)).await;
        }
        Some(())
    });
}

#[test]
fn replies_that_are_not_read() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        for slot in 0..1000 {
            // A MiB each.
            peer.send(&target.call(slot, 1, &[0x80, 0x80, 0x40], None)).await.ok()?;
        }
        while target.goes_on() {
            peer.send(&Frame::Ping).await.ok()?;
            sleep(Duration::from_millis(110)).await;
        }
        Some(())
    });
}

#[test]
fn arguments_that_take_many_times_their_length() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        // As many numbers as bytes, of eight bytes each.
        let mut arguments = vec![1_u8; 4 << 20];
        arguments[..4].copy_from_slice(&[0xfc, 0xff, 0xff, 0x01]);
        let mut chunks = arguments.chunks(16 * 1024);
        for slot in 0..2 {
            peer.send(&target.call(slot, 2, chunks.next()?, Some(4 << 20))).await.ok()?;
            for payload in chunks.by_ref() {
                let of = ChunkOf::Call(CallId { slot, generation: 0 });
                peer.send(&Frame::Chunk { of, payload }).await.ok()?;
            }
            chunks = arguments.chunks(16 * 1024);
        }
        sleep(Duration::from_millis(100)).await;
        Some(())
    });
}

#[test]
fn introductions_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        while target.goes_on() {
            let mut bytes = Vec::new();
            for _ in 0..1000 {
                bytes.extend(
                    peer.encode(&Frame::Introduce { node: target.node(), addresses: vec!["tcp://10.0.0.1:1"] }),
                );
            }
            peer.send_bytes(bytes).await.ok()?;
        }
        Some(())
    });
}

#[test]
fn definitions_of_methods_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        let mut bytes = Vec::new();
        for index in 0..1000 {
            let name = "some::Actor::method";
            let signature = "fn(u64) -> u64";
            bytes.extend(peer.encode(&Frame::DefineMethod {
                index,
                hash: index.into(),
                name,
                signature,
                structure: 0,
            }));
        }
        flood(&target, &mut peer, &bytes).await
    });
}

#[test]
fn gossip_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        let bytes = peer.encode(&Frame::System(&[7; 20])).repeat(1000);
        flood(&target, &mut peer, &bytes).await
    });
}

#[test]
fn watches_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        let instance = target.victim.instance();
        let watch = [peer.encode(&Frame::Watch { instance }), peer.encode(&Frame::Unwatch { instance })].concat();
        flood(&target, &mut peer, &watch.repeat(1000)).await
    });
}
