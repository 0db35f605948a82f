//! The thread ring with `async fn` and `cast`, whose actors share one dispatcher.

use distributed_actor::{Dispatcher, Node, SpawnOptions};

pub(super) use super::ring::{RESULT, peer};
use super::ring_async::run;

pub(super) async fn ours(node: &Node) -> u64 {
    let dispatcher = Dispatcher::new();
    run(|member| node.spawn_with(member, SpawnOptions::new().dispatcher(&dispatcher))).await
}
