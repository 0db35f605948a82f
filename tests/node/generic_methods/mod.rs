//! Methods and constructors with generic parameters of their own.

mod constructors;
mod listed;
mod named;
mod protocols;
mod unlisted;

use distributed_actor::Node;

/// Starts a server, and a client that knows it. The client starts actors there, so it is trusted.
async fn over_tcp() -> (Node, Node) {
    let (server, client) = crate::support::trusting_pair("tcp://127.0.0.1:0").await;
    client.introduce(server.id(), server.addresses());
    (server, client)
}
