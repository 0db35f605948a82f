//! Reports the figures of a node's gateways. They have an operation of their own, because the form of a diagnosis is released.

use std::sync::Arc;

use actor_core::{NodeId, SystemError};

use super::snapshot::{Inspection, SNAPSHOT};
use crate::{
    node::{Node, extension::Extension as _},
    operations::operation::{Needs, Operation},
    server::permission::Permission,
    snapshot::{GatewayCounters, GatewayReport},
};

pub(super) static GATEWAY_REPORT: Operation<(), Option<GatewayReport>> =
    Operation::new(Permission::new("distributed_actor::Node::gateway_report"), Needs::Other(&SNAPSHOT.permission));

impl Node {
    /// Returns the counters that the node's gateways share.
    #[doc(hidden)]
    #[must_use]
    pub fn gateway_counters(&self) -> Arc<GatewayCounters> {
        Inspection::of(&self.inner).gateways.clone()
    }

    /// Returns the figures of the gateways of another node, or of this one.
    #[doc(hidden)]
    pub async fn gateway_report(&self, node: NodeId) -> Result<Option<GatewayReport>, SystemError> {
        if node == self.inner.id {
            return Ok(self.gateway_counters().report());
        }
        GATEWAY_REPORT.ask(&self.inner.link_by_id(node)?, &()).await
    }
}
