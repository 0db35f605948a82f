//! Connects nodes that cannot dial each other.

pub(crate) mod forward;
pub(crate) mod packet;
pub(crate) mod tunnel;
pub(crate) mod tunnels;

use std::sync::Arc;

use actor_core::{NodeId, Postcard};
use actor_transport::Address;

use self::{
    packet::{Packet, RELAY},
    tunnels::Tunnels,
};
use crate::{
    node::{
        Inner, PeerLink,
        extension::{Dialing, Extension},
    },
    operation_names::NODE_INSTANCE,
    operations::operation::Handler,
    protocol::CloseReason,
    server::reply::NodeReply,
};

impl Extension for Tunnels {
    fn operations(&self) -> Vec<Handler> {
        vec![RELAY.handler(forward::relay)]
    }

    fn dial(&self, inner: &Arc<Inner>, address: &Address, node: NodeId) -> Option<Dialing> {
        let inner = inner.clone();
        let relay = address.through()?;
        Some(Box::pin(async move { forward::connect(&inner, relay, node).await }))
    }

    /// The tunnels that end here carry the node's last messages and its goodbye.
    fn serves_while_leaving(&self, inner: &Inner, instance: u64, request: &NodeReply, body: &[u8]) -> bool {
        instance == NODE_INSTANCE
            && *request.method().name == *RELAY.name()
            && matches!(Postcard::take_own(body), Ok((Packet::Data { route, .. }, _)) if route.last() == Some(&inner.id))
    }

    fn peer_lost(&self, link: &PeerLink, why: &CloseReason) {
        self.lost(link.peer(), &why.to_string());
    }
}
