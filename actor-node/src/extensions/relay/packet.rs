//! The operation that carries the packets of tunnels.

use std::sync::Arc;

use actor_core::{CodecError, EncodeBuffer, NodeId, Postcard};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    message::payload::Payload,
    node::PeerLink,
    operations::operation::{Asking, Needs, Operation},
    server::permission::Permission,
};

/// The node that passes a packet on checks the permission. The two ends of a tunnel need none.
pub(super) static RELAY: Operation<Relayed, Hops> =
    Operation::new(Permission::new("distributed_actor::Node::relay"), Needs::Nothing);

/// The header before the bytes of a packet.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Packet {
    /// Looks for a route to a node. `route` contains the nodes so far, beginning with the one that asks. The answer is
    /// the complete route.
    Open { to: NodeId, route: Vec<NodeId>, tunnel: u64 },
    /// Bytes for the other end of a tunnel. An empty packet means the end of the stream.
    Data { route: Vec<NodeId>, tunnel: TunnelNumber },
}

/// Identifies a tunnel between two nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct TunnelNumber {
    /// `true` on the side that has opened the tunnel. Both nodes may have opened one with the same number.
    pub(crate) is_openers: bool,
    pub(crate) number: u64,
}

/// A packet: its header and its bytes.
pub(super) struct Relayed(pub(super) Packet, pub(super) Bytes);

impl Payload for Relayed {
    fn write(&self, body: &mut EncodeBuffer) -> Result<(), CodecError> {
        self.0.write(body)?;
        body.put_bytes(self.1.clone());
        Ok(())
    }

    fn read(body: &Bytes) -> Result<Self, CodecError> {
        Postcard::take_own(body).map(|(packet, rest)| Self(packet, body.slice_ref(rest)))
    }
}

/// The answer to a packet: the complete route for `Open`, and nothing for `Data`.
pub(super) struct Hops(pub(super) Option<Vec<NodeId>>);

impl Payload for Hops {
    fn write(&self, body: &mut EncodeBuffer) -> Result<(), CodecError> {
        self.0.as_ref().map_or(Ok(()), |route| route.write(body))
    }

    fn read(body: &Bytes) -> Result<Self, CodecError> {
        let route = if body.is_empty() { None } else { Some(Postcard::read_own(body)?) };
        Ok(Self(route))
    }
}

/// Queues a packet, and waits for the answer as long as any connection may stall.
pub(super) fn send_packet(link: &Arc<PeerLink>, packet: Packet, bytes: Bytes) -> Asking<Hops> {
    RELAY.ask_within(link, &Relayed(packet, bytes), link.inner.limits.write_stall_max)
}
