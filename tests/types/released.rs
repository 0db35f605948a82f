//! A peer that does not announce the encoding with names is never sent it.

use actor_testkit::{
    RawPeer,
    protocol::{CallId, Frame, HelloConfig},
};
use distributed_actor::{ActorId, ActorRef, Limits, MemoryTransport, Node, NodeId, system::MethodInfo};

use crate::{
    positions::Keeper,
    upgrades::{
        Year,
        v1::{Shop, Totals},
    },
};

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

#[tokio::test(start_paused = true)]
async fn a_part_of_unknown_structure_reaches_an_older_peer_without_names() {
    let (memory, peer_id) = (MemoryTransport::new(), NodeId::from_bits(7));
    let node = Node::builder().transport(memory.clone()).listen("mem://node").start().await.unwrap();
    let years = || [(Year(2024), Totals { paid: 90, owed: 10 })].into();
    let compact = [1, 0xe8, 0x0f, 90, 10];
    let shop = node.spawn(Shop { booked: Some(years()) });
    let mut peer = RawPeer::connect(&memory, node.address()).await.unwrap();
    peer.dial(HelloConfig::new(peer_id, Limits::default())).await.unwrap();
    peer.define(0, MethodInfo::find("types::Shop::book").unwrap()).await.unwrap();
    let request = RawPeer::request(shop.id(), 0, &compact);
    peer.send(&Frame::Call { id: CallId { slot: 0, generation: 0 }, request }).await.unwrap();
    let mut values = Vec::new();
    while values.len() < 2 {
        match peer.receive().await.unwrap().expect("the connection stays").frame().unwrap() {
            Frame::Reply { payload, .. } => {
                values.push(payload.to_vec());
                let theirs = ActorRef::<Shop>::resolve(&node, ActorId::new(peer_id, 1)).unwrap();
                tokio::spawn(async move { theirs.book(years()).await });
            }
            Frame::Call { request, .. } => values.push(request.payload.to_vec()),
            error @ Frame::Error { .. } => panic!("{error:?}"),
            _ => {}
        }
    }
    assert_eq!(values, [[&[1][..], &compact].concat(), compact.to_vec()]);
}
