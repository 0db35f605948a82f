//! The fuzz targets: one function for each parser. It panics if one of its checks fails.
//!
//! They are plain functions, so that `cargo test` can run them on the corpora without a fuzzer.
#![forbid(unsafe_code)]

mod compressed;
#[cfg(test)]
mod corpus;
mod decode;
mod frame;
mod hello;
mod operation;
mod pair;
mod record;
mod session;
mod store;
mod value;

use std::sync::OnceLock;

use actor_core::DecodeContext;
use actor_node::Node;
use tokio::runtime::Runtime;

pub use actor_cluster::__fuzz::receive as cluster;
pub use actor_gateway::__fuzz::{json, protobuf, socket};

pub use self::{
    compressed::{compressed, compressed_seeds},
    frame::frame,
    hello::hello,
    operation::{OPERATIONS, operation, reply},
    pair::pair,
    record::{record, record_seeds},
    session::session,
    store::{store, store_seeds},
    value::{value, version},
};

/// A fuzz target: its name, and the function that takes the input.
pub type Target = (&'static str, fn(&[u8]));

/// All targets, by the names of their binaries and corpora.
pub const TARGETS: [Target; 15] = [
    ("cluster", cluster),
    ("compressed", compressed),
    ("decode", decode),
    ("frame", frame),
    ("hello", hello),
    ("json", json),
    ("operation", operation),
    ("pair", pair),
    ("protobuf", protobuf),
    ("record", record),
    ("reply", reply),
    ("session", session),
    ("socket", socket),
    ("store", store),
    ("value", value),
];

/// Decodes the input as types of every shape, as a node would.
pub fn decode(data: &[u8]) {
    /// The runtime is kept because the node runs in it.
    static NODE: OnceLock<(Runtime, DecodeContext)> = OnceLock::new();
    let (_, context) = NODE.get_or_init(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        let node = runtime.block_on(Node::builder().start()).expect("a node that neither listens nor dials");
        (runtime, DecodeContext::new(node))
    });
    decode::decode_any(data, context);
}
