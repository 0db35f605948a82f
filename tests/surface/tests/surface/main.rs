//! Programs as users write them.

mod borrowing;
mod feeding;
mod from_peers;
mod in_memory;
mod in_one_process;
mod messages;
mod near_generated;
mod protocols;
mod shop;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Node, system::DistributedActor};

/// Returns two nodes, and references to one actor: on its own node, and on the other one.
async fn here_and_there<A: DistributedActor<System = Node>>(actor: A) -> ([Node; 2], [ActorRef<A>; 2]) {
    let nodes: [Node; 2] = Network::seeded(1).nodes().await;
    let here = nodes[0].spawn(actor);
    nodes[0].register("actor", &here).unwrap();
    let there = nodes[1].resolve(here.id()).unwrap();
    (nodes, [here, there])
}
