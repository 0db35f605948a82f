//! A peer that does not announce the encoding with names is never sent it.

use actor_testkit::{
    RawPeer,
    protocol::{CallId, Frame, HelloConfig},
};
use distributed_actor::{Limits, MemoryTransport, Node, NodeId, system::MethodInfo};

use crate::positions::Keeper;

fn says_upgrade(error: &[u8]) -> bool {
    String::from_utf8_lossy(error).contains("needs the encoding with names")
}

#[tokio::test(start_paused = true)]
async fn results_and_items_reach_an_older_peer_only_if_they_are_compact() {
    let memory = MemoryTransport::new();
    let node = Node::builder().transport(memory.clone()).listen("mem://node").start().await.unwrap();
    let keeper = node.spawn(Keeper::default());
    let mut peer = RawPeer::connect(&memory, node.address()).await.unwrap();
    peer.dial(HelloConfig::new(NodeId::from_bits(7), Limits::default())).await.unwrap();
    for (index, method) in (0..).zip(["basket", "baskets"]) {
        let method = MethodInfo::find(&format!("types::positions::Keeper::{method}")).unwrap();
        peer.define(index, method).await.unwrap();
    }
    for (slot, method, arguments) in [(0, 0, &[3][..]), (1, 0, &[0]), (2, 1, &[])] {
        let request = RawPeer::request(keeper.id(), method, arguments);
        peer.send(&Frame::Call { id: CallId { slot, generation: 0 }, request }).await.unwrap();
    }
    let (mut values, mut refusals) = (Vec::new(), 0);
    while refusals < 2 {
        match peer.receive().await.unwrap().expect("the connection stays").frame().unwrap() {
            Frame::Reply { id, payload, .. } if id.slot < 2 => values.push(payload.to_vec()),
            Frame::Items { payload, .. } if !payload.is_empty() => values.push(payload.to_vec()),
            Frame::Error { error, .. } | Frame::ItemsEnd { error, .. } => {
                assert!(says_upgrade(error));
                refusals += 1;
            }
            _ => {}
        }
    }
    assert_eq!(values, [[3, 2, 1, 7]; 2]);
}
