//! The comparison of two hosts' stores, for tests with real servers.

use std::time::Duration;

use distributed_actor::{
    Node, SystemError,
    entities::{Entities, StateStore},
};

use crate::Counter;

const COUNTERS: usize = 20;

pub(crate) async fn host(store: impl StateStore, contact: Option<&Node>) -> Result<Node, SystemError> {
    let builder = Node::builder().trust(|_| true).listen("tcp://127.0.0.1:0").join(contact.map(Node::address));
    builder.entities::<Counter>("Counter", Entities::new(store).store_timeout(Duration::from_secs(2))).start().await
}

/// Adds to all counters, and checks their totals.
pub(crate) async fn add_to_all(node: &Node, number: u64, total: u64) {
    for key in 0..COUNTERS {
        let counter = node.entity::<Counter>(key.to_string());
        assert_eq!(counter.add(number).exactly_once().timeout(Duration::from_mins(1)).await, Ok(total));
    }
}

/// Checks that a host with this store cannot join, and that the error names both hosts.
pub(crate) async fn is_refused(store: impl StateStore, serving: &Node) {
    let error = host(store, Some(serving)).await.unwrap_err().to_string();
    assert!(error.contains("different stores") && error.contains(serving.address().as_str()), "{error}");
    assert_eq!(error.matches("tcp://").count(), 2, "{error}");
}
