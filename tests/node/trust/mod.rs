//! Each peer is a guest, unless the node trusts it. `tests/optional/trust.rs` has the cases that need a feature.

mod addresses;
mod hook;
mod refusals;
mod servers;
mod table;

use distributed_actor::{Node, NodeBuilder};

use self::table::{Right, check_table, plain_ways};

fn listening() -> NodeBuilder {
    Node::builder().listen("mem://?")
}

#[tokio::test(start_paused = true)]
async fn only_trust_gives_a_peer_more_than_calls_for_each_way_of_connecting_in_both_directions() {
    check_table(&plain_ways(), &Right::ALL).await;
}
